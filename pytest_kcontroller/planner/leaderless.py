"""Keeps the partitions without a leader out of a plan.

A new replica of such a partition stays empty. An unclean election can make it the leader, which destroys the records.
"""

from collections.abc import Sequence

from kcontroller_chaos.layouts.layout import Layout
from pytest_kcontroller.planner.figures import Change, changes_of
from pytest_kcontroller.planner.live_brokers import LiveBrokers, name_brokers
from pytest_kcontroller.plugin.rebalancing import Topics
from pytest_kcontroller.utils.wording import abridge

_MAX_NAMED = 20


def find_moves(layout: Layout, placed: Topics, live: LiveBrokers) -> list[Change]:
    """Returns the changes that give a partition without a leader another set of replicas."""

    def lacks_leader(change: Change) -> bool:
        state = layout.states.get((change.topic, change.number))
        if state is None:
            return set(live.down(change.old)) == set(change.old)
        return state.leader < 0

    moves = [change for change in changes_of(layout.topics, placed) if set(change.new) != set(change.old)]
    return list(filter(lacks_leader, moves))


def revert(placed: Topics, moves: Sequence[Change]) -> Topics:
    """Returns `placed` without these moves."""
    topics = {topic: list(partitions) for topic, partitions in placed.items()}
    for move in moves:
        topics[move.topic][move.number] = move.old
    return topics


def brokers_of(moves: Sequence[Change]) -> list[int]:
    """Returns the brokers that have these partitions today, sorted."""
    return sorted({broker for move in moves for broker in move.old})


def describe(moves: Sequence[Change], *, checked: bool) -> str:
    """Returns the note on the reverted moves. `checked` says that the own rule was applied before that."""
    names = abridge([f"{move.topic}-{move.number}" for move in moves], limit=_MAX_NAMED)
    note = (
        f"partitions without a leader, which the plan leaves where they are: {len(moves)} ({names}); "
        f"keep the data of {name_brokers(brokers_of(moves))}, restore a leader, and then export and plan again"
    )
    return f"{note}; the own rule was checked with these moves included" if checked else note
