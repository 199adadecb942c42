"""Reads a cluster's replicas from the output of `kafka-topics.sh --describe` or `kcat -L`, or from reassignment JSON.

docs/3-reference/campaigns.md (Layout files) lists what is reproduced, and what is an error.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import NamedTuple

from kcontroller_chaos.layouts import kcat_output
from kcontroller_chaos.layouts.describe_output import (
    DELETIONS,
    LEADERS,
    OFFLINE,
    PARTITION,
    SHRUNK,
    parse_describe,
)
from kcontroller_chaos.layouts.listing import Listing, read_pasted
from kcontroller_chaos.layouts.reassignment_json import CURRENT, LOG_DIRS, OBJECT, parse_reassignment
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.utils import file_kinds

FORMATS = "use the output of `kafka-topics.sh --describe` or `kcat -L`, or JSON of `kafka-reassign-partitions.sh`"
ALL_OR_NONE = "list all partitions of a topic, or none"
MIXED = "replica counts differ within these topics (an export need not mark reassignments in progress)"
_FOR_PLANS = {
    OFFLINE: "these partitions have offline replicas or no leader",
    SHRUNK: "these partitions have replicas out of sync, which Kafka does not elect",
    DELETIONS: "these topics are being deleted, so Kafka does not move them",
    LEADERS: None,
    LOG_DIRS: None,
}
"""Rewords the notes that describe a run. None marks a note that does not concern a plan."""

Topics = dict[str, dict[int, tuple[int, ...]]]


class ListedState(NamedTuple):
    leader: int
    """Negative if the partition has none."""
    isr: tuple[int, ...]


@dataclass(frozen=True, slots=True)
class Layout:
    brokers: tuple[int, ...]
    """The sorted ids of all brokers with a replica, including replicas that are being removed."""
    topics: Mapping[str, tuple[tuple[int, ...], ...]]
    """The replicas of each partition, preferred leader first. A reassignment in progress counts as completed."""
    configs: Mapping[str, Mapping[str, str]] = field(default_factory=dict, compare=False)
    """The configs of each topic whose header has the field `Configs:`."""
    omitted: Mapping[str, str] = field(default_factory=dict, compare=False)
    """What the file contains besides, such as shrunk ISRs or unknown fields -> where."""
    states: Mapping[tuple[str, int], ListedState] = field(default_factory=dict, compare=False)
    """Topic and partition number -> leader and ISR. Empty if the format has none."""
    live_brokers: tuple[int, ...] | None = field(default=None, compare=False)
    """The brokers that were running. Like `controller`, it is None unless the file is from kcat."""
    controller: int | None = field(default=None, compare=False)
    offline: tuple[int, ...] = field(default=(), compare=False)
    """The brokers with an offline replica, because they or one of their disks failed. Only Confluent prints them."""
    moving: tuple[str, ...] = field(default=(), compare=False)
    """The names of the partitions that the file marks as being reassigned."""
    from_kcat: bool = field(default=False, compare=False)
    """kcat does not mark a reassignment, and lists the old and the new replicas together."""

    @property
    def notes(self) -> tuple[str, ...]:
        """What is `omitted`. Show these to the user."""
        return tuple(f"{what}: {names}" for what, names in self.omitted.items())

    @property
    def plan_notes(self) -> list[str]:
        """The notes that concern a reassignment plan for this cluster."""
        return [f"{text}: {names}" for what, names in self.omitted.items() if (text := _FOR_PLANS.get(what, what))]


def read_layout(path: Path) -> Layout:
    """Reads a layout file in any of the formats. Raises UsageError with the place of the first error."""
    with file_kinds.expecting(path, "a layout file"):
        return _layout(_listing(read_pasted(path), path), path)


def _listing(text: str, path: Path) -> Listing:
    if kcat_output.TEXT.search(text) and not PARTITION.search(text):
        return replace(kcat_output.parse_kcat_text(text, path), from_kcat=True)
    if kcat_output.is_json(text) and not PARTITION.search(text):
        return replace(kcat_output.parse_kcat_json(text, path), from_kcat=True)
    has_json = '"partitions"' in text
    if has_json:
        is_json = text.lstrip().startswith("{") or not PARTITION.search(text)
    else:
        is_json = bool(OBJECT.search(text)) and "topic:" not in text.lower()
    if is_json:
        return parse_reassignment(text, path, CURRENT)
    listing = parse_describe(text, path)
    if has_json:
        listing.omit("only the output of --describe is read", "the JSON in the file is ignored")
    return listing


def _layout(listing: Listing, path: Path) -> Layout:
    topics: Topics = {header.topic: {} for header in listing.headers}
    for partition in listing.partitions:
        replicas = partition.target()
        if topics.setdefault(partition.topic, {}).setdefault(partition.number, replicas) != replicas:
            what = f"{partition.name} is listed twice, with different replicas"
            raise UsageError(what, where=partition.where, hint="remove one")
    if not listing.partitions:
        raise UsageError("lists no partitions", where=str(path), hint=FORMATS)
    _check_partition_counts(listing, topics, path)
    _check_replication_factors(listing)
    for topic, numbered in topics.items():
        if len({len(replicas) for replicas in numbered.values()}) > 1:
            listing.omit(MIXED, topic)
    return Layout(
        tuple(sorted({broker for partition in listing.partitions for broker in partition.replicas})),
        {topic: tuple(numbered[n] for n in sorted(numbered)) for topic, numbered in topics.items()},
        {header.topic: header.configs for header in listing.headers if header.configs is not None},
        listing.abridged,
        _states(listing),
        listing.live_brokers,
        listing.controller,
        tuple(sorted(listing.offline)),
        tuple(one.name for one in listing.partitions if one.adding or one.removing),
        listing.from_kcat,
    )


def _states(listing: Listing) -> dict[tuple[str, int], ListedState]:
    return {
        (one.topic, one.number): ListedState(one.leader, one.isr)
        for one in listing.partitions
        if one.leader is not None
    }


def _check_partition_counts(listing: Listing, topics: Topics, path: Path) -> None:
    # A topic may be described twice, and have grown in between.
    headers = {header.topic: header for header in sorted(listing.headers, key=lambda header: header.partitions)}
    for topic, numbered in topics.items():
        header = headers.get(topic)
        for number in range(max(len(numbered), header.partitions if header else 0, 1)):
            if number not in numbered:
                what = f"partition {number} of the topic {topic!r} is missing"
                raise UsageError(what, where=header.where if header else str(path), hint=ALL_OR_NONE)
        if header and header.partitions < len(numbered):
            what = f"the topic {topic!r} has `PartitionCount: {header.partitions}`, but {len(numbered)} partitions"
            raise UsageError(what, where=header.where, hint="correct the header, or delete it")


def _check_replication_factors(listing: Listing) -> None:
    """Kafka prints the replica count of one partition. The release decides which, and whether moving replicas count."""
    counts = {
        (partition.topic, len(partition.replicas) - len(moving))
        for partition in listing.partitions
        for moving in ((), partition.adding, partition.removing)
    }
    for header in listing.headers:
        if (factor := header.replication_factor) is not None and (header.topic, factor) not in counts:
            what = (
                f"the topic {header.topic!r} has `ReplicationFactor: {factor}`, but no partition has that many replicas"
            )
            raise UsageError(what, where=header.where, hint="correct the header, or delete it")
