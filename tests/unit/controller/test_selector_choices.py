"""Validation and isolation of a plugin selector's choices. In each test, broker 1 of 1, 2 and 3 dies."""

import dataclasses
from collections.abc import Callable
from typing import Any

import pytest

from pytest_kcontroller.model.election import BrokerView, ElectionReason, LeaderChoice, PartitionView
from pytest_kcontroller.plugin.manager import load_plugins
from tests.tools.controller_box import ControllerBox

Choose = Callable[[PartitionView], Any]
DEFAULTS = load_plugins(installed=False).selectors_for({})
PARTITIONS = ("t-0", "t-1")


class CustomSelector:
    name = "mine"

    def __init__(self, choose: Choose) -> None:
        self._choose = choose

    def select(self, partition: PartitionView, reason: ElectionReason) -> Any:
        return self._choose(partition)


def elected(choose: Choose) -> tuple[list[tuple[int, tuple[int, ...]]], list[int], list[str]]:
    """Returns both partitions' (leader, ISR), the recipients for t-0, and the reasons for rejected choices."""
    with ControllerBox(
        brokers=(1, 2, 3), selectors={**DEFAULTS, ElectionReason.OFFLINE: CustomSelector(choose)}
    ) as box:
        box.create_topic("t", [[1, 2, 3]] * 2)
        box.start()
        box.forget()
        box.remove_broker(1)
        states = [box.state(name) for name in PARTITIONS]
        recipients = [sent.broker for sent in box.sent("LeaderAndIsr") if "t-0" in sent.entries]
        reasons = [bad["why"] for bad in box.events("selector.bad-answer")]
        return [(state.leader, state.isr) for state in states], list(dict.fromkeys(recipients)), reasons


def live(view: PartitionView) -> list[int]:
    return [replica for replica in view.isr if view.brokers.live(replica)]


def test_accepts_lists_as_well_as_tuples() -> None:
    assert elected(lambda view: LeaderChoice(3, live(view), [3, 2])) == ([(3, (2, 3))] * 2, [2, 3], [])  # type: ignore[arg-type]


def test_reusing_a_list_does_not_change_earlier_choice() -> None:
    isr: list[int] = []

    def choose(view: PartitionView) -> LeaderChoice:
        isr[:] = live(view)[1 if view.partition else 0 :]
        return LeaderChoice(3, isr)  # type: ignore[arg-type]

    assert elected(choose) == ([(3, (2, 3)), (3, (3,))], [2, 3], [])


@pytest.mark.parametrize(
    "choose",
    [
        lambda view: LeaderChoice(3, set(live(view))),  # type: ignore[arg-type]
        lambda view: LeaderChoice(3, frozenset(live(view))),  # type: ignore[arg-type]
        lambda view: LeaderChoice(3, (replica for replica in live(view))),  # type: ignore[arg-type]
        lambda _view: LeaderChoice(3, 3),  # type: ignore[arg-type]
        lambda _view: LeaderChoice(3, (3.0, 2)),  # type: ignore[arg-type]
        lambda _view: LeaderChoice(True, (True, 2)),
        lambda _view: LeaderChoice(3, (2, 3), (replica for replica in (2, 3))),  # type: ignore[arg-type]
        lambda _view: LeaderChoice(3, (2, 3), {2, 3}),  # type: ignore[arg-type]
        lambda _view: LeaderChoice(3, (2, 3), (True, 2)),
        lambda _view: LeaderChoice(3, (2, 3), 0),  # type: ignore[arg-type]
    ],
)
def test_rejects_other_broker_id_types(choose: Choose) -> None:
    states, recipients, reasons = elected(choose)
    assert (states, recipients) == ([(2, (2, 3))] * 2, [2, 3])
    assert len(reasons) == 2
    assert all(why.endswith(" must identify brokers by integer ids, in lists or tuples") for why in reasons)


def assign(view: PartitionView) -> None:
    view.assignment.replicas = (7,)  # type: ignore[misc]


def revive(view: PartitionView) -> None:
    view.brokers.brokers[7] = BrokerView(id=7)  # type: ignore[index]


def count(view: PartitionView) -> None:
    view.brokers.leader_counts[2] = 9  # type: ignore[index]


@pytest.mark.parametrize(
    ("change", "raises"),
    [(assign, dataclasses.FrozenInstanceError), (revive, TypeError), (count, TypeError)],
)
def test_partition_view_is_read_only(change: Callable[[PartitionView], None], raises: type[Exception]) -> None:
    def choose(view: PartitionView) -> LeaderChoice:
        change(view)
        return LeaderChoice(7, (7,))

    states, _recipients, reasons = elected(choose)
    assert states == [(2, (2, 3))] * 2
    assert [why.split("(")[0] for why in reasons] == [f"the selector raised {raises.__name__}"] * 2


def test_forced_mutation_affects_only_a_copy() -> None:
    def choose(view: PartitionView) -> LeaderChoice:
        object.__setattr__(view.assignment, "replicas", (7,))
        object.__setattr__(view.brokers, "brokers", {7: BrokerView(id=7)})
        object.__setattr__(view, "isr", (7,))
        return LeaderChoice(7, (7,))

    assert elected(choose) == ([(2, (2, 3))] * 2, [2, 3], ["leader 7 is not live"] * 2)


def test_later_mutation_does_not_change_earlier_choice() -> None:
    choice = LeaderChoice(3, (2, 3))

    def choose(view: PartitionView) -> LeaderChoice:
        if view.partition:
            object.__setattr__(choice, "leader", 1)
        return choice

    assert elected(choose) == ([(3, (2, 3)), (2, (2, 3))], [2, 3], ["leader 1 is not live"])
