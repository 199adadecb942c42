"""How a RankingStrategy searches for the replicas of a partition, and what it blames if it finds none."""

import copy
import threading
from dataclasses import replace

import pytest

from kcontroller_plugins import RankingStrategy, builtin_strategy
from pytest_kcontroller.model.assignment import InvalidReplicationFactorError
from pytest_kcontroller.model.exclusions import TooFewAllowedError, complete_exclusions
from pytest_kcontroller.model.history import PluginBreach
from pytest_kcontroller.plugin.assigning import Assigner
from pytest_kcontroller.plugin.placement_judge import PlacementJudge
from pytest_kcontroller.testing import assignment_request, check_strategy_call, seeded_draw


class LowestId(RankingStrategy):
    def __init__(self, reserved=()):
        self.reserved = reserved
        """The positions that only broker 0 may take."""

    def allows(self, slot, broker):
        return broker.id == 0 or len(slot.chosen) not in self.reserved

    def rank(self, slot, broker):
        return broker.id


def place(strategy, brokers, **request):
    return strategy.assign(assignment_request(range(brokers), **request), seeded_draw())


def test_an_invalid_request_raises_kafkas_error():
    with pytest.raises(InvalidReplicationFactorError):
        LowestId().assign(replace(assignment_request([0]), replication_factor=2), seeded_draw())


def test_an_existing_partition_may_have_no_replicas():
    assert place(LowestId(), 2, first_partition=1, existing={0: []}) == {1: (0,)}


def test_brokers_without_a_rack_share_none():
    assert place(LowestId(), 3, replication_factor=2, racks={2: "a"}, partial_racks=True) == {0: (0, 1)}


def test_a_broker_that_a_later_slot_needs_counts_as_excluded():
    placement = place(LowestId(reserved=[1]), 3, replication_factor=2)
    assert placement == {0: (1, 0)}
    assert placement.excluded[0] == {0: {0}, 1: {1, 2}}


def test_a_finished_search_blames_the_exclusions():
    with pytest.raises(TooFewAllowedError):
        place(LowestId(reserved=[1, 2]), 3, replication_factor=3)


def test_the_only_broker_for_the_last_of_many_slots_is_kept_for_it():
    assert place(LowestId(reserved=[7]), 8, replication_factor=8) == {0: (1, 2, 3, 4, 5, 6, 7, 0)}


class InOneRack(RankingStrategy):
    name = "in-one-rack"

    def __init__(self, avoided=None):
        self.avoided = avoided

    def allows(self, slot, broker):
        return not slot.chosen or broker.rack == slot.chosen[0].rack

    def rank(self, slot, broker):
        return broker.rack == self.avoided


TWO_RACKS = {"brokers": range(5), "racks": dict(enumerate("aabbb")), "partitions": 100}


@pytest.mark.parametrize("avoided", [None, "a"], ids=["tried by the search", "never tried"])
@pytest.mark.parametrize("seed", range(3))
def test_a_rack_that_is_too_small_does_not_break_spread(seed, avoided):
    check_strategy_call(InOneRack(avoided), **TWO_RACKS, replication_factor=3, seed=seed)


def test_an_unused_rack_that_is_large_enough_breaks_spread():
    with pytest.raises(AssertionError, match=r"brokers \[0, 1\] get no replica"):
        check_strategy_call(InOneRack("a"), **TWO_RACKS, replication_factor=2)


class CountsCalls(InOneRack):
    def __init__(self, exempt=()):
        super().__init__("a")
        self.exempt = exempt
        self.calls = 0

    def allows(self, slot, broker):
        self.calls += 1
        if slot.partition in self.exempt and slot.chosen and slot.chosen[0].rack == "a":
            return True
        return super().allows(slot, broker)

    def rank(self, slot, broker):
        return broker.rack != "b"


def test_the_search_for_unusable_brokers_costs_about_as_much_as_the_placement():
    strategy = CountsCalls()
    racks = dict(enumerate("aabbbccddeeffgg"))
    placement = place(strategy, 15, racks=racks, partitions=300, replication_factor=3)
    assert strategy.calls < 2.1 * 15 * 300 * 3
    assert complete_exclusions(placement)[299][0] == set(racks) - {2, 3, 4}


@pytest.mark.parametrize(("partitions", "exempt"), [(100, [55]), (1000, [987])], ids=["in the call", "after it"])
def test_a_rack_that_only_some_partitions_can_use_breaks_spread(partitions, exempt):
    request = TWO_RACKS | {"partitions": partitions}
    with pytest.raises(AssertionError, match=r"brokers \[0, 1\] get no replica"):
        check_strategy_call(CountsCalls(exempt), **request, replication_factor=3)


def test_the_search_ends_in_the_call_if_allows_ignores_the_partition():
    placement = place(InOneRack("a"), 5, racks=TWO_RACKS["racks"], partitions=1000, replication_factor=3)
    assert placement.finish_search is None
    assert placement.excluded[999][0] == {0, 1}


LARGE = assignment_request(**TWO_RACKS | {"partitions": 1000}, replication_factor=3)


@pytest.mark.parametrize(("exempt", "problems"), [([], []), ([987], ["brokers [0, 1] get no replica"])])
def test_a_run_finishes_the_search(exempt, problems):
    judge = PlacementJudge(CountsCalls(exempt))
    assigner = Assigner(CountsCalls(exempt), builtin_strategy("striped"), seeded_draw(), limit_s=60, judge=judge)
    events = []
    assigner.record = events.append
    assert assigner.assign(LARGE).bad_answer is None
    assert [event.why for event in events if isinstance(event, PluginBreach)] == problems


def test_a_placement_can_be_copied_without_its_strategy():
    strategy = CountsCalls()
    strategy.lock = threading.Lock()
    placement = strategy.assign(LARGE, seeded_draw())
    assert placement.finish_search is not None
    copied = copy.deepcopy(placement)
    assert copied == placement
    assert copied.excluded[999][0] == {0, 1}


def test_allows_is_not_called_after_an_overridden_assign():
    class WithState(CountsCalls):
        def assign(self, request, draw):
            placement = super().assign(request, draw)
            del self.exempt
            return placement

    assert complete_exclusions(WithState().assign(LARGE, seeded_draw()))[999][0] == {0, 1}


def test_a_search_that_times_out_excuses_no_broker():
    def hang(slot, broker):
        while True:
            strategy.calls += 1

    strategy = CountsCalls()
    placement = strategy.assign(LARGE, seeded_draw())
    strategy.allows = hang
    (breach,) = PlacementJudge(strategy).placed(LARGE, placement, placement, limit_s=0.001)
    assert breach.rule == "spread"
    assert "needs a higher plugin_limit_s" in breach.why
