"""Reads a cluster's topics and replicas from the output of `kafka-topics.sh --describe`, or from reassignment JSON."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from kcontroller_chaos.catalogue.key import short_repr
from pytest_kcontroller.cluster.admin.reassignments import replica_list_error
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.model import file_kinds
from pytest_kcontroller.model.text_files import MIB, parse_json, read_text
from pytest_kcontroller.model.topic_names import RULE, topic_name_error

MAX_LAYOUT_BYTES = 16 * MIB
FORMATS = "use the output of `kafka-topics.sh --describe`, or one JSON document of `kafka-reassign-partitions.sh`"
SAME_COUNT = (
    "give all partitions of a topic the same number, as Kafka requires of a new topic. If a reassignment is in"
    " progress, describe the topic after it, or with --bootstrap-server instead of --zookeeper"
)

_NUMBER = r"[0-9]{1,10}"
_IDS = rf"{_NUMBER}(?:, ?{_NUMBER})*"
# Kafka 0.8.0 prints the labels in lower case. Requiring `Isr:` detects a line that was cut within its replicas.
_PARTITION = re.compile(
    rf"\bTopic:\s*(\S+)\s+Partition:\s*({_NUMBER})\s+Leader:\s*\S+\s+Replicas:\s*({_IDS})\s+Isr:", re.IGNORECASE
)
_REMOVING = re.compile(rf"\bRemoving Replicas:\s*({_IDS})")
_HEADER = re.compile(rf"\bTopic:\s*(\S+)\s+(?:TopicId:\s*\S+\s+)?PartitionCount:\s*({_NUMBER})")
_FRAGMENT = re.compile(r"^\s*Topic:|\bReplicas:\s*[0-9]", re.IGNORECASE)


@dataclass(frozen=True, slots=True)
class Layout:
    brokers: tuple[int, ...]
    """The sorted ids of all brokers with a replica, including replicas that are being removed."""
    topics: Mapping[str, tuple[tuple[int, ...], ...]]
    """The replicas of each partition, preferred leader first. A reassignment in progress counts as completed."""


@dataclass(frozen=True, slots=True)
class _Partition:
    where: str
    topic: str
    number: int
    replicas: tuple[int, ...]
    removing: tuple[int, ...] = ()


def read_layout(path: Path) -> Layout:
    """Reads a layout file in either format. Raises UsageError with the place of the first error."""
    with file_kinds.expecting(path, "a layout file"):
        return _read_layout(path)


def _read_layout(path: Path) -> Layout:
    text = read_text(path, max_bytes=MAX_LAYOUT_BYTES)
    if text.lstrip().startswith("{"):
        return _layout(_from_json(parse_json(text, path), path), {}, path)
    counts = {header[1]: int(header[2]) for header in _HEADER.finditer(text)}
    return _layout(_from_describe(text, path), counts, path)


def _from_describe(text: str, path: Path) -> Iterator[_Partition]:
    """Skips lines that are not about topics, such as a shell prompt or a log message."""
    for number, line in enumerate(text.split("\n"), start=1):
        if found := _PARTITION.search(line):
            removing = _REMOVING.search(line)
            removed = _ids(removing[1]) if removing else ()
            yield _Partition(f"{path}:{number}", found[1], int(found[2]), _ids(found[3]), removed)
        elif _FRAGMENT.search(line) and not _HEADER.search(line):
            hint = "expected `Topic: T Partition: N Leader: N Replicas: N,N Isr: N,N`; was the line wrapped or cut?"
            raise UsageError(f"cannot parse {short_repr(line.strip())}", where=f"{path}:{number}", hint=hint)


def _ids(text: str) -> tuple[int, ...]:
    return tuple(map(int, text.split(",")))


def _from_json(document: Mapping[str, Any], path: Path) -> Iterator[_Partition]:
    if not isinstance(entries := document.get("partitions"), list):
        raise UsageError('has no list "partitions"', where=str(path), hint=FORMATS)
    for index, entry in enumerate(entries):
        where = f"{path}: `partitions[{index}]`"
        match entry:
            case {"topic": str(topic), "partition": number, "replicas": list(replicas)} if all(
                type(each) is int and each >= 0 for each in (number, *replicas)
            ):
                yield _Partition(where, topic, number, tuple(replicas))
            case _:
                hint = 'write {"topic": "orders", "partition": 0, "replicas": [1, 2]}'
                raise UsageError(f"{short_repr(entry)} is not a partition", where=where, hint=hint)


def _layout(partitions: Iterable[_Partition], counts: Mapping[str, int], path: Path) -> Layout:
    """Validates the partitions. `counts` has the partition counts that the file states."""
    topics: dict[str, dict[int, tuple[int, ...]]] = {name: {} for name in counts}
    brokers: set[int] = set()
    for each in partitions:
        if (why := topic_name_error(each.topic)) is not None:
            raise UsageError(why, where=each.where, hint=RULE)
        name, replicas = f"{each.topic}-{each.number}", tuple(one for one in each.replicas if one not in each.removing)
        if (why := replica_list_error(replicas, replicas)) is not None:
            raise UsageError(f"replicas of {name}: {why}", where=each.where, hint="list distinct broker ids")
        if topics.setdefault(each.topic, {}).setdefault(each.number, replicas) != replicas:
            raise UsageError(f"{name} is listed twice, with different replicas", where=each.where, hint="remove one")
        brokers.update(each.replicas)
    if not brokers:
        raise UsageError("lists no partitions", where=str(path), hint=FORMATS)
    for topic, numbered in topics.items():
        for number in range(max(len(numbered), counts.get(topic, 1))):
            if number not in numbered:
                hint = "list all partitions of a topic, or none"
                raise UsageError(f"partition {number} of the topic {topic!r} is missing", where=str(path), hint=hint)
            if len(numbered[number]) != len(numbered[0]):
                what = f"partitions 0 and {number} of the topic {topic!r} have different numbers of replicas"
                raise UsageError(what, where=str(path), hint=SAME_COUNT)
    ordered = {topic: tuple(numbered[n] for n in sorted(numbered)) for topic, numbered in topics.items()}
    return Layout(tuple(sorted(brokers)), ordered)
