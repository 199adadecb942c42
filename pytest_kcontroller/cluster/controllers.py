"""The setting `controllers`, with which built-in nodes control Kafka's brokers, and what does not work with it."""

from __future__ import annotations

from typing import TYPE_CHECKING

from pytest_kcontroller.errors import NotOnThisBackend

if TYPE_CHECKING:
    from pytest_kcontroller.cluster.base import ClusterSettings

__tracebackhide__ = True  # makes pytest show the test's call, not these frames

MAX_CONTROLLERS = 9
SERIES = "3.9"
"""The Kafka releases that accept the request versions of the built-in controller."""

_CREATES_TOPICS = "the built-in controller serves the topic, election and reassignment requests"
_UNSUPPORTED_CONFIG = {
    "inter.broker.protocol.version": f"the built-in controller sends the request versions of Kafka {SERIES}",
    "authorizer.class.name": f"{_CREATES_TOPICS}, and calls no authorizer",
    "create.topic.policy.class.name": f"{_CREATES_TOPICS}, and calls no Java policy",
    "controller.quota.window.num": f"{_CREATES_TOPICS}, and has no quotas",
    "controller.quota.window.size.seconds": f"{_CREATES_TOPICS}, and has no quotas",
    "remote.log.storage.system.enable": "the built-in controller does not support tiered storage",
}
"""The broker settings that need Kafka's own controller, each with the reason."""
_INTERNAL_FACTORS = ("offsets.topic.replication.factor", "transaction.state.log.replication.factor")


def check_controllers(settings: ClusterSettings, *, on_kafka: bool, where: str = "") -> None:
    """Raises NotOnThisBackend if `settings` has controllers and something that does not work with them.

    `on_kafka` is whether the backend runs Apache Kafka's brokers. It starts nothing.
    """
    if settings.controllers and (problem := _find_problem(settings, on_kafka)) is not None:
        what, hint = problem
        raise NotOnThisBackend(f"controllers={settings.controllers} {what}", where=where, hint=hint)


def check_plugins_on_kafka(settings: ClusterSettings, where: str = "") -> None:
    """Raises NotOnThisBackend for a selector that no built-in controller would run, and for a mutant."""
    if (selectors := settings.own_selectors) and not settings.controllers:
        what = f"Apache Kafka brokers do not support leader selectors: {selectors}"
        hint = "set `controllers = 2`, so that built-in nodes control the brokers, or choose another backend"
        raise NotOnThisBackend(what, where=where, hint=hint)
    if settings.mutant:
        what = f"Apache Kafka brokers do not support mutants: {settings.mutant}"
        raise NotOnThisBackend(what, where=where, hint="remove the setting, or choose another backend")


def _find_problem(settings: ClusterSettings, on_kafka: bool) -> tuple[str, str] | None:
    from pytest_kcontroller.infra.kafka import RELEASE
    from pytest_kcontroller.infra.kafka.sources import selected_source
    from pytest_kcontroller.model.kafka_config import DEFAULT_REPLICATION_FACTOR

    if settings.program is not None:
        return "does not apply to your own program", "remove `controllers`"
    if not on_kafka:
        what = "needs Apache Kafka's brokers: on this backend, every node can be the controller"
        return what, "use the kafka backend, or remove `controllers`"
    source = selected_source(settings.kafka_release)
    if not (source.is_apache_release and source.value.startswith(f"{SERIES}.")):
        what = f"does not work with {source.name}: the built-in controller sends the request versions of Kafka {SERIES}"
        return what, f"use the release {RELEASE}, or remove `controllers`"
    if settings.mutant:
        what = f"does not work with the mutant {settings.mutant}: a mutant may change code that Kafka's brokers replace"
        return what, "run the mutant on built-in nodes"
    if settings.timed_invariants:
        what = "does not work with `timed_invariants`: their deadlines need events that Kafka's brokers do not record"
        return what, "remove `timed_invariants`"
    factors = (DEFAULT_REPLICATION_FACTOR.name, *_INTERNAL_FACTORS)  # of the topics that a Kafka broker creates itself
    for name, value in settings.config.items():
        if name in _UNSUPPORTED_CONFIG:
            what = f"does not work with the Kafka setting {name!r}: {_UNSUPPORTED_CONFIG[name]}"
            return what, "remove the setting, or `controllers`"
        if name in factors and str(value).isdecimal() and int(str(value)) > settings.nodes:
            why = "Kafka counts the controllers as brokers, so it would create topics that it otherwise refuses"
            return f"does not work with {name}={value}: {why}", f"use at most {settings.nodes}, or more `nodes`"
    return None
