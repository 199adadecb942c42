"""Which leader a partition should have: its first replica, or the choice of a selector that defines preferred leaders.

A selector's choice may depend on anything that the controller knows, so it is read from `selector.preferred`. An election
stays pending until the selector is asked and keeps the leader, or until the state is written.
"""

from collections import defaultdict
from collections.abc import Iterator
from itertools import pairwise
from typing import NamedTuple

from kcontroller_chaos.analysis.intervals import FOREVER
from kcontroller_chaos.history.typed import SelectorPreferredRow
from kcontroller_chaos.invariants._duties.facts import Due, Facts
from pytest_kcontroller.controller.machines.partitions import FIRST_LEADER
from pytest_kcontroller.model.cluster import NO_LEADER, TopicPartition
from pytest_kcontroller.model.election import ElectionReason
from pytest_kcontroller.model.history import LeaderElected, SelectorDefinesPreferred, SelectorPreferred


class PendingElection(NamedTuple):
    """A time in which a preferred election has work to do on a partition, provided that `node` can lead."""

    tp: TopicPartition
    start_us: int
    end_us: int
    node: int
    target: str
    """The leader to elect, in words."""


def pending_elections(facts: Facts) -> Iterator[PendingElection]:
    """Yields nothing if a selector may have declined any election without a record."""
    if facts.history.of(SelectorDefinesPreferred):
        yield from _unconfirmed_leaders(facts)
    elif not facts.health.selectors.is_unrecorded(ElectionReason.PREFERRED):
        yield from _displaced_first_replicas(facts)


def _displaced_first_replicas(facts: Facts) -> Iterator[PendingElection]:
    for period, assignment, state in facts.lasting:
        if not assignment.replicas:
            continue
        node = assignment.replicas[0]
        if node in state.isr and state.leader not in (node, NO_LEADER):
            target = f"the preferred replica {node} of {period.tp}"
            yield PendingElection(period.tp, period.start_us, period.end_us, node, target)


def _unconfirmed_leaders(facts: Facts) -> Iterator[PendingElection]:
    choices = defaultdict[TopicPartition, list[SelectorPreferredRow]](list)
    for row in facts.history.rows(SelectorPreferred):
        choices[TopicPartition(row["topic"], row["partition"])].append(row)
    for period, _, state in facts.lasting:
        if state.leader == NO_LEADER:
            continue
        during = [row for row in choices[period.tp] if period.start_us < row["t_us"] < period.end_us]
        kept_us = [row["t_us"] for row in during if row["leader"] in (state.leader, NO_LEADER)]
        for start_us, end_us in pairwise([period.start_us, *kept_us, period.end_us]):
            yield PendingElection(period.tp, start_us, end_us, state.leader, _selected_leader(period.tp))


def selected_leaders(facts: Facts) -> Iterator[Due]:
    """If the selector defines preferred leaders, each first leader and each preferred leader is its latest choice."""
    if not facts.history.of(SelectorDefinesPreferred):
        return
    choices: dict[tuple[int, TopicPartition], int] = {}
    for row in facts.history.rows(SelectorPreferred, LeaderElected):
        tp = TopicPartition(row["topic"], row["partition"])
        if row["kind"] == SelectorPreferred.kind:
            choices[row["epoch"], tp] = row["leader"]
        elif row["reason"] in (FIRST_LEADER, ElectionReason.PREFERRED):
            choice = choices.pop((row["epoch"], tp), None)
            left_to_controller = choice == NO_LEADER and row["reason"] == FIRST_LEADER
            if choice != row["leader"] and not left_to_controller:
                what = f"the election of {_selected_leader(tp)}, which got the leader {row['leader']},"
                yield Due(what, tp, (row["t_us"], FOREVER), facts.health.controller)


def _selected_leader(tp: TopicPartition) -> str:
    return f"the selector's preferred leader of {tp}"
