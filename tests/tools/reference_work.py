"""Finds harm and measures delays in the work file of the reference service. It uses none of the product's analysis."""

import itertools
import json
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

OVERLAP = "unfenced overlap"
TWO_LEADERS = "two leaders at the end"
NO_WORK = "no work at the end"

STOPPING_S = 0.5
"""A term that worked this close to the end lasted until the nodes were stopped."""
IDLE_S = 3
RESOLUTION_S = 0.4
"""A healthy node writes a record, and gets a response from ZooKeeper, at least this often."""


@dataclass(frozen=True)
class Record:
    """A line of the work file."""

    time_s: float
    node: int
    term: str | None = None
    """Set if the node worked as the leader."""
    epoch: int | None = None
    contact_s: float = 0
    """When the node sent the last poll that ZooKeeper responded to."""
    registered: bool = True
    """Whether that poll found the node's member znode."""
    exits: bool = False
    member: str | None = None
    """The name of the node's member znode."""
    members: list[str] = field(default_factory=list, hash=False)
    """The member znodes that the last poll found."""
    connected_s: float = 0
    """When the node last opened a connection to ZooKeeper."""
    next_since_s: float | None = None
    """Set while the node prepares to lead: when it found itself next in line."""

    @property
    def connected(self) -> bool:
        return self.time_s - self.contact_s < RESOLUTION_S


@dataclass
class Term:
    node: int
    epoch: int | None
    first_s: float
    last_s: float


@dataclass(frozen=True)
class Delay:
    """Bounds on the longest delay of a run. A limit between the two may hold or be violated."""

    least_s: float
    most_s: float


def read_work(file: Path) -> list[Record]:
    records = [Record(**json.loads(line)) for line in file.read_text().splitlines()]
    return sorted(records, key=lambda record: record.time_s)


def find_harm(records: list[Record]) -> list[str]:
    """Returns the kinds of harm. An epoch fences only a leader that stops in the end."""
    terms = find_terms(records)
    end_s = max((record.time_s for record in records), default=0)
    all_exited = all(of_node[-1].exits for of_node in by_node(records))
    overlaps = [
        (first, second)
        for first, second in itertools.combinations(terms, 2)
        if first.node != second.node and max(first.first_s, second.first_s) < min(first.last_s, second.last_s)
    ]
    found = {
        OVERLAP: any(first.epoch == second.epoch for first, second in overlaps),
        TWO_LEADERS: any(min(first.last_s, second.last_s) > end_s - STOPPING_S for first, second in overlaps),
        NO_WORK: all_exited or all(term.last_s < end_s - IDLE_S for term in terms),
    }
    return [harm for harm, happened in found.items() if happened]


def measure_delays(records: list[Record]) -> dict[str, Delay]:
    """Returns the delay that each kind of invariant limits. Slow links and faults on ZooKeeper are not allowed for."""
    return {
        "failover_within": measure_failover(records),
        "steps_down_within": measure_step_down(records),
        "ephemeral_back_within": measure_registration(records),
    }


def measure_failover(records: list[Record]) -> Delay:
    """At least the time that a connected follower saw no work, and at most the time without a connected leader."""
    waiting = set()
    last_work = None
    for record in records:
        if record.term:
            last_work = record
        elif last_work and last_work.node != record.node and record.time_s - last_work.time_s > RESOLUTION_S:
            waiting.add(record)
    least_s = longest_stretch(records, lambda record: record.connected and record in waiting)
    most_s = longest_gap(records, lambda record: record.connected and bool(record.term))
    return Delay(least_s, most_s + RESOLUTION_S)


def measure_step_down(records: list[Record]) -> Delay:
    """The time that a leader worked without ZooKeeper. Only the upper bound includes pauses."""
    least_s = longest_stretch(records, lambda record: bool(record.term) and not record.connected)
    most_s = max((record.time_s - record.contact_s for record in records if record.term), default=0)
    return Delay(least_s, most_s + RESOLUTION_S)


def measure_registration(records: list[Record]) -> Delay:
    """At least the time that a node saw its znode missing, and at most the time that it did not see the znode."""
    least_s = longest_stretch(records, lambda record: record.connected and not record.registered)
    gaps = [longest_gap(of_node, lambda record: record.connected and record.registered) for of_node in by_node(records)]
    return Delay(least_s, max(gaps, default=0) + RESOLUTION_S)


def longest_stretch(records: list[Record], matches: Callable[[Record], bool]) -> float:
    """Returns the longest time for which one node kept writing records that match."""
    longest_s = 0.0
    for of_node in by_node(records):
        stretch_s = 0.0
        for earlier, later in itertools.pairwise(of_node):
            step_s = later.time_s - earlier.time_s
            continues = step_s < RESOLUTION_S and matches(earlier) and matches(later)
            stretch_s = stretch_s + step_s if continues else 0
            longest_s = max(longest_s, stretch_s)
    return longest_s


def longest_gap(records: list[Record], matches: Callable[[Record], bool]) -> float:
    """Returns the longest time from a record that matches to the next one, or to the last record."""
    times = [record.time_s for record in records if matches(record) or record is records[-1]]
    return max((later - earlier for earlier, later in itertools.pairwise(times)), default=0)


def find_terms(records: list[Record]) -> list[Term]:
    terms: dict[str, Term] = {}
    for record in records:
        if record.term:
            term = terms.setdefault(record.term, Term(record.node, record.epoch, record.time_s, record.time_s))
            term.last_s = record.time_s
    return list(terms.values())


def by_node(records: list[Record]) -> list[list[Record]]:
    groups: dict[int, list[Record]] = {}
    for record in records:
        groups.setdefault(record.node, []).append(record)
    return list(groups.values())
