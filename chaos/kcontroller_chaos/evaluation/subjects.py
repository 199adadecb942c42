"""What a violation is about, according to its witness."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

from kcontroller_chaos.analysis.violations import Violation

_PARTITION = re.compile(r"([\w.-]+)-(\d{1,9})\b")
_NODE = re.compile(r"(?:node-)?(\d{1,10})(?:\.\d+)?")
_TOPIC_PATH = re.compile(r"/(?:brokers/topics|admin/delete_topics|config/topics)/([^/]+)(?:/partitions/(\d{1,9}))?")


class Subject(NamedTuple):
    """None and empty values are not named by the violation."""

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
    listed = witness["partitions"] if isinstance(witness.get("partitions"), list) else [number or witness.get("what")]
    found = [match for name in listed if isinstance(name, str) and (match := _PARTITION.fullmatch(name))]
    if not found and (match := _TOPIC_PATH.match(path or "")):
        return [Subject(match[1], None if match[2] is None else int(match[2]), involved)]
    if not found and from_text:
        texts = (violation.where, violation.seen)
        found = next(
            filter(None, ([one for one in _PARTITION.finditer(text) if one[1] != "node"] for text in texts)), []
        )
    return [Subject(one[1], int(one[2]), involved) for one in found] or [Subject(node_set=involved, path=path)]


def _nodes(witness: Mapping[str, Any]) -> Iterator[int]:
    for key in ("node", "broker"):
        if match := _NODE.fullmatch(str(witness.get(key))):
            yield int(match[1])
