"""Checks the setting `security`, which puts Kafka's clients behind SASL or TLS.

Each broker gets one more listener, whose proxy is a part of the broker's client link. The harness's own probes and
clients keep the plaintext listener, whose address no other client learns.
"""

from __future__ import annotations

import re
from importlib.util import find_spec
from typing import TYPE_CHECKING

from pytest_kcontroller.errors import MissingExtraError, NotOnThisBackend, UsageError
from pytest_kcontroller.model.security import LISTENER_PREFIX, has_sasl, has_tls

if TYPE_CHECKING:
    from pytest_kcontroller.cluster.base import ClusterSettings

__tracebackhide__ = True  # makes pytest show the test's call, not these frames

FIRST_RELEASE = (2, 7)
"""The first release that reads PEM (KIP-651)."""
_KEPT_BY_RELAY = ("ssl.client.auth", "ssl.principal.mapping.rules")
_OF_SASL = re.compile(r"(listener\.name\.[^.]*\.([\w-]+\.)?)?sasl\.")


def check_security(settings: ClusterSettings, where: str = "") -> None:
    """Raises UsageError if Kafka's brokers cannot have this `security`. Starts nothing."""
    from pytest_kcontroller.infra.kafka.sources import selected_source

    if not settings.is_secure:
        return
    name = f'security="{settings.security}"'
    if settings.controllers:
        raise NotOnThisBackend(f"{name} does not work with `controllers`", where=where, hint="remove one of them")
    source = selected_source(settings.kafka_release)
    if source.is_opaque or (source.is_apache_release and tuple(map(int, source.value.split("."))) < FIRST_RELEASE):
        hint = "use a release or the jars of Kafka 2.7 or later"
        raise NotOnThisBackend(f"{name} does not work with {source.name}", where=where, hint=hint)
    if has_tls(settings.security) and find_spec("trustme") is None:
        raise MissingExtraError(name, "tls")


def check_security_config(settings: ClusterSettings, where: str = "") -> None:
    """Raises UsageError for a setting of `config` that has no effect without another `security`."""
    for name in map(str, settings.config):
        needs_sasl = _OF_SASL.match(name) and not has_sasl(settings.security)
        if needs_sasl or (name.startswith(LISTENER_PREFIX) and not settings.is_secure):
            hint = 'set `security` of the cluster, such as security="SASL_SSL", or remove the setting'
            raise UsageError(f"config: {name} has no effect on a {settings.security} listener", where=where, hint=hint)


def own_tls_setting(settings: ClusterSettings) -> str:
    """Returns a setting of `config` on certificates, protocols or ciphers, which a relay would hide from the clients."""
    names = map(str, settings.config) if has_tls(settings.security) else ()
    for name in names:
        short_name = name.removeprefix(LISTENER_PREFIX)
        if short_name.startswith("ssl.") and short_name not in _KEPT_BY_RELAY:
            return name
    return ""
