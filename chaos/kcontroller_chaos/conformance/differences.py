"""Compares the results of one step in two logs."""

from collections.abc import Iterator, Mapping
from dataclasses import asdict, dataclass
from enum import StrEnum
from itertools import pairwise
from typing import Any

from kcontroller_chaos.conformance.recordings import MISMATCHES, Entry
from kcontroller_chaos.conformance.situation import Situation, assignments_in, topic_of
from pytest_kcontroller.zookeeper.znodes import DELETE_TOPICS, TOPICS, parse_state_path


class Aspect(StrEnum):
    """What differs, with `{}` for the subject. They are compared in this order, so that causes come before effects."""

    SETTLING = "whether the controller settles"
    EXITED = "the nodes that have exited"
    RESPONSE = "the response"
    PARTITION_RESPONSE = "the response for {partition}"
    ASSIGNMENT = "the assignments of {partition} in its topic znode"
    REWRITES = "the number of writes to the topic znode of {topic} that change no assignment"
    STATE = "the writes to the state znode of {partition}"
    REQUESTS = "the requests to broker {broker} for {partition}"
    METADATA = "the metadata of {partition} on broker {broker}"
    BROKERS = "the live brokers and their racks on broker {broker}"
    PLAN = "the entry for {partition} in /admin/reassign_partitions"
    ZNODE = "whether {path} exists"
    AUDIT = "{subject}"
    """Its `recorded` side is the value that follows from ZooKeeper. No deliberate difference excuses it."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Difference:
    step: int
    aspect: Aspect
    recorded: Any
    actual: Any
    topic: str = ""
    partition: str = ""
    """Such as `t0-1`."""
    broker: str = ""
    path: str = ""
    subject: str = ""

    @property
    def what(self) -> str:
        return self.aspect.format(
            topic=self.topic, partition=self.partition, broker=self.broker, path=self.path, subject=self.subject
        )


def differences(step: int, recorded: Entry, actual: Entry, before: tuple[Situation, Situation]) -> list[Difference]:
    """Returns the differences of a step. If a controller never settled, its other results mean nothing."""
    if recorded.get("restless") or actual.get("restless"):
        settled = [not entry.get("restless") for entry in (recorded, actual)]
        return [Difference(step=step, aspect=Aspect.SETTLING, recorded=settled[0], actual=settled[1])]
    recorded_results = dict(_results(recorded, before[0], known=recorded))
    actual_results = dict(_results(actual, before[1], known=recorded))
    found = [
        Difference(
            step=step,
            aspect=aspect,
            recorded=recorded_results.get(key),
            actual=actual_results.get(key),
            **dict(subject),
        )
        for key in sorted({*recorded_results, *actual_results})
        if recorded_results.get(key) != actual_results.get(key)
        for aspect, subject in [key]
    ]
    found += [
        Difference(step=step, aspect=Aspect.AUDIT, recorded=expected, actual=value, subject=subject)
        for subject, expected, value in actual.get(MISMATCHES, ())
    ]
    return sorted(found, key=lambda difference: list(Aspect).index(difference.aspect))


Key = tuple[Aspect, tuple[tuple[str, str], ...]]


def _key(aspect: Aspect, **subject: str) -> Key:
    if "partition" in subject:
        subject["topic"] = topic_of(subject["partition"])
    return aspect, tuple(subject.items())


def _results(entry: Entry, before: Situation, *, known: Entry) -> Iterator[tuple[Key, Any]]:
    """Yields each result that is compared on its own. An optional one is compared only if `known` has it."""
    yield _key(Aspect.EXITED), entry.get("exited") or None
    yield from _responses(entry["ans"])
    for path, values in entry["znodes"].items():
        if (tp := parse_state_path(path)) is not None:
            yield _key(Aspect.STATE, partition=str(tp)), values
        else:
            yield from _assignment_changes(path.rpartition("/")[2], values, before)
    for broker, got in entry["got"].items():
        for partition, requests in _by_partition(got).items():
            yield _key(Aspect.REQUESTS, partition=partition, broker=broker), requests
    for broker, cache in entry["cache"].items():
        for partition, state in cache.items():
            # Its controller epoch depends on which controller last read the state.
            yield _key(Aspect.METADATA, partition=partition, broker=broker), {k: state[k] for k in state if k != "ce"}
    for broker, racks in entry.get("brokers", {}).items() if "brokers" in known else ():
        yield _key(Aspect.BROKERS, broker=broker), racks
    for partition, replicas in entry.get("plan", {}).items() if "plan" in known else ():
        yield _key(Aspect.PLAN, partition=partition), replicas
    for parent, names in entry["nodes"].items():
        for name in names:
            topic = name if parent in (TOPICS, DELETE_TOPICS) else ""
            yield _key(Aspect.ZNODE, path=f"{parent}/{name}", topic=topic), True


def _assignment_changes(topic: str, values: list[Any], before: Situation) -> Iterator[tuple[Key, Any]]:
    """Splits the writes to a topic znode by partition, because Kafka handles a request's partitions in hash order."""
    written = [{name: assignment for name, assignment in before.assignments.items() if topic_of(name) == topic}]
    written += [assignments_in(topic, value) for value in values]
    for name in sorted({name for assignments in written for name in assignments}):
        changes = [new.get(name) for old, new in pairwise(written) if old.get(name) != new.get(name)]
        shown = [
            {key: list(ids) for key, ids in asdict(assignment).items()} if assignment else "absent"
            for assignment in changes
        ]
        yield _key(Aspect.ASSIGNMENT, partition=name), shown or None
    yield _key(Aspect.REWRITES, topic=topic), sum(old == new for old, new in pairwise(written)) or None


def _responses(response: Any) -> Iterator[tuple[Key, Any]]:
    """Splits a response into its error and its parts for single partitions."""
    match response:
        case ["shutdown", error, list(remaining)]:
            parts: Mapping[str, Any] = {f"{t}-{p}": "remains on the broker" for t, p in remaining}
        case ["move", error, list(results)]:
            parts = {f"{t}-{p}": {"error": code} for t, p, code in results}
        case ["alter", error, list(topics)]:
            names = ("error", "leader", "le", "isr", "rec", "pe")
            parts = {f"{t}-{p}": dict(zip(names, rest, strict=False)) for t, results in topics for p, *rest in results}
        case _:
            error = response
            parts = {}
    yield _key(Aspect.RESPONSE), error or None
    for partition, part in parts.items():
        yield _key(Aspect.PARTITION_RESPONSE, partition=partition), part


def _by_partition(got: list[list[Any]]) -> dict[str, list[Any]]:
    """Groups entries by partition, because order matters only within one partition on one stub."""
    found: dict[str, list[Any]] = {}
    for kind, topic, partition, state in got:
        found.setdefault(f"{topic}-{partition}", []).append({kind: state})
    return found
