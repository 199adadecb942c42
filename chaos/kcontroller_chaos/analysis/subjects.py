"""What a violation is about, according to its witness."""

import re
from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

from kcontroller_chaos.analysis.violations import Violation

_PARTITION = re.compile(r"(?P<topic>[\w.-]+)-(?P<number>\d{1,9})\b")
_NODE = re.compile(r"(?:node-)?(\d{1,10})(?:\.\d+)?")
_TOPIC_PATH = re.compile(r"/(?:brokers/topics|admin/delete_topics|config/topics)/([^/]+)(?:/partitions/(\d{1,9}))?")


class Subject(NamedTuple):
    """What a violation is about. None and empty values are not named by the violation."""

    topic: str | None = None
    partition: int | None = None
    node_set: frozenset[int] = frozenset()
    path: str | None = None
    """A znode that belongs to no topic."""

    def conflicts_with(self, other: Subject) -> bool:
        pairs = ((self.topic, other.topic), (self.partition, other.partition), (self.path, other.path))
        if any(own is not None and others is not None and own != others for own, others in pairs):
            return True
        return bool(self.node_set and other.node_set) and self.node_set.isdisjoint(other.node_set)

    def overlaps(self, other: Subject) -> bool:
        """Whether both name the same topic, or a common node."""
        return bool((self.topic and self.topic == other.topic) or self.node_set & other.node_set)

    def covers(self, other: Subject) -> bool:
        """Whether this names the topic or znode of `other` or, if it names only nodes, all nodes of `other`."""
        if self.topic or self.path:
            return (self.topic, self.path) == (other.topic, other.path)
        return bool(other.node_set) and other.node_set <= self.node_set


def subjects_of(violation: Violation, *, from_text: bool) -> list[Subject]:
    """Returns at least one subject. With `from_text`, the message supplies the partitions if the witness has no topic."""
    witness: Mapping[str, Any] = violation.witness or {}
    involved = frozenset(_nodes(witness) if violation.nodes is None else violation.nodes)
    path = witness["path"] if isinstance(witness.get("path"), str) else None
    topic = witness.get("topic")
    number = witness.get("partition")
    if isinstance(topic, str) and (type(number) is int or number is None):
        return [Subject(topic, number, involved)]

    partitions = _partitions_in_witness(witness)
    if not partitions:
        if match := _TOPIC_PATH.match(path or ""):
            topic, number = match.groups()
            return [Subject(topic, None if number is None else int(number), involved)]
        if from_text:
            partitions = _partitions_in_text(violation.where) or _partitions_in_text(violation.seen)
    if not partitions:
        return [Subject(node_set=involved, path=path)]
    return [Subject(topic, number, involved) for topic, number in partitions]


def _partitions_in_witness(witness: Mapping[str, Any]) -> list[tuple[str, int]]:
    names = witness.get("partitions")
    if not isinstance(names, list):
        names = [witness.get("partition") or witness.get("what")]
    matches = [_PARTITION.fullmatch(name) for name in names if isinstance(name, str)]
    return [(match["topic"], int(match["number"])) for match in matches if match]


def _partitions_in_text(text: str) -> list[tuple[str, int]]:
    """Returns the topic and the number of each partition that the text names.

    `node-1` looks like a partition, but is none.
    """
    return [(topic, int(number)) for topic, number in _PARTITION.findall(text) if topic != "node"]


def _nodes(witness: Mapping[str, Any]) -> Iterator[int]:
    for key in ("node", "broker"):
        if match := _NODE.fullmatch(str(witness.get(key))):
            yield int(match[1])
