"""Validates a user's settings for an embedded server, and turns them into lines of zoo.cfg and JVM options."""

import re
from collections.abc import Mapping
from typing import NamedTuple

from pytest_kcontroller.errors import UsageError

_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9_.-]*")
_VALUE = re.compile(r"[ -\[\]-~]*")
"""Printable ASCII without a backslash. Escaping would not do: after a reconfig, ZooKeeper rewrites zoo.cfg unescaped."""
_RESERVED = re.compile(
    r"(server|group|weight|admin|metricsProvider|multiAddress|4lw)\..*|.*(Port|PortAddress|Dir)"
    r"|dynamicConfigFile|oraclePath|peerType|quorumListenOnAllIPs"
)
"""The settings that open a port, name an address or a directory, or define the ensemble, and the four-letter words."""
READ_ONLY = "readonlymode.enabled"
"""ZooKeeper reads this only as a system property. Other names in zoo.cfg become the property `zookeeper.NAME`."""
_NEEDS_DIRECT_LINKS = re.compile(r"(reconfigEnabled|sslQuorum|quorum\.auth\.enableSasl)=\s*true\s*", re.IGNORECASE)
"""With reconfiguration, servers adopt the leader's addresses. TLS and SASL forbid rewriting a message."""


class UserConfig(NamedTuple):
    """Further lines of zoo.cfg, and further JVM options."""

    lines: tuple[str, ...] = ()
    jvm: tuple[str, ...] = ()

    def check_allows_peer_proxies(self) -> None:
        """Raises UsageError for a setting that does not work with proxies between the servers."""
        for line in self.lines:
            if _NEEDS_DIRECT_LINKS.fullmatch(line):
                raise UsageError(f"peer_proxies=True does not work with {line}", hint="remove one of them")


NO_CONFIG = UserConfig()


def parse_config(settings: object) -> UserConfig:
    """Raises UsageError unless `settings` maps names that the harness does not reserve to plain values."""
    if not isinstance(settings, Mapping):
        raise UsageError(f"{settings!r} is not a dict", hint='write it like {"reconfigEnabled": True}')
    lines = [_line(name, value) for name, value in settings.items()]
    return UserConfig(tuple(lines), tuple(f"-D{line}" for line in lines if line.startswith(f"{READ_ONLY}=")))


def _line(name: object, value: object) -> str:
    if not isinstance(name, str) or not _NAME.fullmatch(key := name.removeprefix("zookeeper.")):
        raise UsageError(f"{name!r} is not the name of a setting", hint="use letters, digits, '.', '_' and '-'")
    if _RESERVED.fullmatch(key):
        hint = "remove it; the fixtures choose the ports, addresses, directories, members and four-letter words"
        raise UsageError(f"{name} cannot be set", hint=hint)
    text = str(value).lower() if isinstance(value, bool) else str(value)
    if not isinstance(value, str | int | float) or not _VALUE.fullmatch(text):
        hint = "use a boolean, a number, or one line of printable ASCII without a backslash"
        raise UsageError(f"the value of {name} is invalid", hint=hint)
    return f"{key}={text}"
