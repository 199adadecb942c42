"""Each rule of the contracts catches a faulty plugin, and the built-in plugins pass."""

import itertools
import os
import random  # noqa: TID251 - a faulty plugin uses it
import sys
import threading
import time
from dataclasses import replace
from typing import Any

import pytest

from kcontroller_plugins.assignments.rack_aware import RackAwareStrategy
from kcontroller_plugins.assignments.striped import StripedStrategy
from kcontroller_plugins.selectors.offline import OfflineSelector
from pytest_kcontroller import testing
from pytest_kcontroller.model.assignment import AssignmentError
from pytest_kcontroller.model.election import ElectionReason, LeaderChoice
from pytest_kcontroller.plugin.manager import load_plugins
from pytest_kcontroller.testing import selector_rules, strategy_rules
from pytest_kcontroller.testing.checking import check
from pytest_kcontroller.testing.names import NO_NAMES
from pytest_kcontroller.testing.progress import Progress
from pytest_kcontroller.testing.recipe import Recipe
from pytest_kcontroller.testing.report import Report
from pytest_kcontroller.testing.rules import Outcome, sampled_cases
from pytest_kcontroller.testing.selector_rules import SelectorRules
from pytest_kcontroller.testing.strategy_rules import StrategyRules
from pytest_kcontroller.testing.worker import _Checker
from tests.tools.tiers import exhaustive_except, exhaustive_except_every

OFFLINE = SelectorRules((ElectionReason.OFFLINE,))
INSTANCES = itertools.count()


class Selector:
    """The built-in `offline` selector, whose clean choices a subclass spoils."""

    def __init__(self):
        self.number, self.calls = next(INSTANCES), iter(range(sys.maxsize))  # `count` cannot be pickled

    def select(self, partition, reason):
        choice = OfflineSelector().select(partition, reason)
        return choice and self.spoil(choice, partition)

    def spoil(self, choice, view):
        return choice


def rotated(choice, steps):
    in_sync = [replica for replica in choice.isr if replica in choice.recipients]
    return replace(choice, leader=in_sync[steps % len(in_sync)])


class Raises(Selector):
    def spoil(self, choice, view):
        return [choice for _ in choice.isr][1]


class Exits(Selector):
    def spoil(self, choice, view):
        os._exit(7)


class ElectsTheDead(Selector):
    def spoil(self, choice, view):
        return replace(choice, leader=view.isr[0]) if choice.leader in view.isr else choice


class GivesUp(Selector):
    def spoil(self, choice, view):
        return choice if len(choice.isr) > 1 else None


class ShrinksTheIsr(Selector):
    def spoil(self, choice, view):
        return replace(choice, isr=(choice.leader,))


class KeepsTheDead(Selector):
    def spoil(self, choice, view):
        return replace(choice, isr=view.isr) if choice.leader in view.isr else choice


class NotifiesTheLeaderOnly(Selector):
    def spoil(self, choice, view):
        return replace(choice, recipients=(choice.leader,))


class NotifiesEveryBroker(Selector):
    def spoil(self, choice, view):
        return replace(choice, recipients=[broker.id for broker in view.brokers])


class ChangesTheView(Selector):
    def spoil(self, choice, view):
        object.__setattr__(view, "isr", choice.isr)
        return choice


class TakesTurns(Selector):
    def spoil(self, choice, view):
        return rotated(choice, next(self.calls))


class RollsDice(Selector):
    def spoil(self, choice, view):
        return rotated(choice, random.randrange(6))


class KnowsItsInstance(Selector):
    def spoil(self, choice, view):
        return rotated(choice, self.number)


class HashesTheName(Selector):
    def spoil(self, choice, view):
        return rotated(choice, hash(str(view)))


class Sleeps(Selector):
    def spoil(self, choice, view):
        return threading.Event().wait()


class HoldsTheInterpreter(Selector):
    def spoil(self, choice, view):
        return sum(itertools.repeat(0))


class IsSlow(Selector):
    def spoil(self, choice, view):
        until = time.process_time() + 0.01  # the same CPU time on every machine
        while time.process_time() < until:
            pass
        return choice


class IndexesById(Selector):
    def spoil(self, choice, view):
        return [choice, choice, choice, choice][choice.leader]


class ElectsThePreviousLeader(Selector):
    def spoil(self, choice, view):
        returned = view.brokers.live(view.previous_leader) and view.previous_leader in view.assignment.replicas
        return replace(choice, leader=view.previous_leader) if returned and not view.unclean_allowed else choice


class ExpectsOnlyReplicas(Selector):
    def spoil(self, choice, view):
        assert set(view.isr) <= set(view.assignment.replicas)
        return choice


class ReadsSecondReplicas(Selector):
    def spoil(self, choice, view):
        if len(view.assignment.replicas) > 1:
            assert all(len(replicas) > 1 for replicas in view.existing.values())
        return choice


class TrustsEqualLogs(Selector):
    needs_log_ends = "unclean"

    def spoil(self, choice, view):
        end = view.log_ends.get(choice.leader)
        equal = [replica for replica in view.log_ends if view.log_ends[replica] == end]
        return replace(choice, isr=equal) if end and end.end_offset else choice


class Strategy:
    """The built-in `rack-aware` strategy, whose result a subclass spoils."""

    def __init__(self):
        self.number, self.calls = next(INSTANCES), iter(range(sys.maxsize))  # `count` cannot be pickled

    def assign(self, request, draw):
        return self.spoil(RackAwareStrategy().assign(request, draw), request)

    def spoil(self, result, request):
        return result


def shifted(result, steps):
    """Gives each partition the replicas of another one."""
    replicas = list(result.values())
    return {partition: replicas[(index + steps) % len(replicas)] for index, partition in enumerate(result)}


class NeedsRacks(Strategy):
    def spoil(self, result, request):
        return request.brokers[0].rack.lower() and result


class Rejects(Strategy):
    def spoil(self, result, request):
        if request.replication_factor < 2:
            raise AssignmentError("use at least 2 replicas")
        return result


class RepeatsABroker(Strategy):
    def spoil(self, result, request):
        return result if request.first_partition else {p: (r[0],) * len(r) for p, r in result.items()}


class NumbersFromZero(Strategy):
    def spoil(self, result, request):
        return result if request.first_partition in request.existing else dict(enumerate(result.values()))


class Piles(Strategy):
    def spoil(self, result, request):
        return dict.fromkeys(result, result[request.first_partition])


class FillsOneRack(Strategy):
    def assign(self, request, draw):
        by_rack = sorted(request.brokers, key=lambda broker: broker.rack or "")
        return StripedStrategy().assign(replace(request, brokers=tuple(by_rack)), draw)


class LowestIdLeads(Strategy):
    def spoil(self, result, request):
        return {partition: sorted(replicas) for partition, replicas in result.items()}


class LowestIdsFollow(Strategy):
    def spoil(self, result, request):
        if request.brokers[0].rack:
            return result
        ids = [broker.id for broker in request.brokers]
        return {p: list(dict.fromkeys([r[0], *ids]))[: len(r)] for p, r in result.items()}


class ChangesTheRequest(Strategy):
    def spoil(self, result, request):
        object.__setattr__(request.brokers[0], "replicas", 1)
        return result


class Remembers(Strategy):
    def spoil(self, result, request):
        return shifted(result, next(self.calls))


class ShiftsByInstance(Strategy):
    def spoil(self, result, request):
        return shifted(result, self.number)


class HashesTheTopic(Strategy):
    def spoil(self, result, request):
        return shifted(result, hash(request.topic))


class NeverReturns(Strategy):
    def spoil(self, result, request):
        while True:
            pass


class SortsPartialRacks(Strategy):
    def assign(self, request, draw):
        if any(broker.rack for broker in request.brokers):
            sorted(broker.rack for broker in request.brokers)
        return super().assign(request, draw)


class RebalancesFromZero(Strategy):
    def spoil(self, result, request):
        return dict(enumerate(result.values())) if request.first_partition in request.existing else result


class AllowsFiveReplicas(Strategy):
    def spoil(self, result, request):
        assert request.replication_factor <= 5
        return result


class NeedsASmallDisk(Strategy):
    def spoil(self, result, request):
        assert any(broker.bytes < 2**41 for broker in request.brokers)
        return result


class PlansTheFirstRequest(Strategy):
    def assign_all(self, requests, draw):
        return [self.assign(requests[0], draw)]


SELECTORS = {
    ElectsThePreviousLeader: "safety",
    ExpectsOnlyReplicas: "exceptions",
    ReadsSecondReplicas: "exceptions",
    TrustsEqualLogs: "safety",
    Raises: "exceptions",
    Exits: "exceptions",
    ElectsTheDead: "safety",
    GivesUp: "availability",
    ShrinksTheIsr: "isr",
    KeepsTheDead: "isr",
    NotifiesTheLeaderOnly: "recipients",
    NotifiesEveryBroker: "recipients",
    ChangesTheView: "unchanged-input",
    TakesTurns: "same-across-calls",
    KnowsItsInstance: "same-across-instances",
    HashesTheName: "same-across-processes",
    Sleeps: "time",
    HoldsTheInterpreter: "time",
    IsSlow: "time",
}
STRATEGIES = {
    SortsPartialRacks: "exceptions",
    RebalancesFromZero: "placement",
    AllowsFiveReplicas: "exceptions",
    NeedsASmallDisk: "exceptions",
    PlansTheFirstRequest: "placement",
    NeedsRacks: "exceptions",
    Rejects: "rejections",
    RepeatsABroker: "placement",
    NumbersFromZero: "added-partitions",
    Piles: "spread",
    FillsOneRack: "racks",
    LowestIdLeads: "leader-balance",
    LowestIdsFollow: "replica-balance",
    ChangesTheRequest: "unchanged-input",
    Remembers: "same-across-calls",
    ShiftsByInstance: "same-across-instances",
    HashesTheTopic: "same-across-processes",
    NeverReturns: "time",
}
FAULTY = SELECTORS | STRATEGIES
NEED_A_WORKER = (Exits, HashesTheName, HashesTheTopic, Sleeps, HoldsTheInterpreter, IsSlow, NeverReturns)
"""Only another process can see these bugs."""


def checked(plugin: object, rules: Any, limit_s: float = 1) -> Report:
    return check(Recipe.of(plugin, {}), rules, limit_s)


def broken(report: Report, rule: str = "") -> set[str]:
    """A plugin whose calls differ may differ in every other respect too."""
    implied = {"same-across-instances", "same-across-processes"} if rule == "same-across-calls" else set()
    return set(report.violations) - implied


def test_every_rule_has_a_faulty_plugin() -> None:
    # test_contract_names.py, test_contract_preference.py and test_contract_policies.py have the others.
    elsewhere = {*selector_rules.POLICIES, selector_rules.STABLE, "own-rule"}
    assert {*SELECTORS.values(), *elsewhere} == set(selector_rules.RULES)
    elsewhere = {"consistent-racks", "own-rule"}
    assert {*STRATEGIES.values(), *elsewhere} == {*strategy_rules.RULES, *strategy_rules.BALANCE_RULES}


def rules_for(plugin: type) -> Any:
    """A fault often also breaks `unclean-election` or `consistent-racks`, which these rules only note."""
    if plugin in SELECTORS:
        return replace(SelectorRules.of(plugin, ["offline"], where=""), strict_policies=False)
    return StrategyRules(balanced=STRATEGIES[plugin].endswith("balance"), strict_policies=False)


@pytest.mark.slow
@pytest.mark.parametrize("plugin", exhaustive_except(FAULTY, *NEED_A_WORKER))
def test_a_faulty_plugin_breaks_only_its_rule(plugin: type) -> None:
    rule = FAULTY[plugin]
    assert broken(checked(plugin, rules_for(plugin)), rule) == {rule}


@pytest.mark.slow
@pytest.mark.parametrize(
    "plugin", exhaustive_except_every(2, [plugin for plugin in FAULTY if plugin not in NEED_A_WORKER])
)
def test_an_input_of_the_contract_exposes_a_faulty_plugin(plugin: type, tmp_path) -> None:
    """Stops at the first such input, which costs a fraction of a whole contract."""
    rules = rules_for(plugin)
    cases = itertools.chain(sampled_cases(rules, NO_NAMES), rules.small_cases(NO_NAMES))
    with Progress(tmp_path / "progress") as progress:
        checker = _Checker(rules, (plugin(), plugin()), progress)
        assert any(violation.rule == FAULTY[plugin] for case in cases for violation in checker._violations(case))


@pytest.mark.slow
def test_a_failure_shows_the_rule_and_a_smallest_call_that_can_be_repeated() -> None:
    report = checked(GivesUp(), OFFLINE)
    assert report.explain("availability").splitlines() == [
        "availability: no leader is elected, although broker 0 is live and in sync",
        "  rule    the selector elects a leader whenever the built-in selector finds one in the ISR",
        "  input   selector.select(partition_view(replicas=[0], isr=[0], leader=-1, reason='offline'), "
        "ElectionReason.OFFLINE)",
        "  result  None",
    ]
    names = {**vars(testing), "ElectionReason": ElectionReason, "selector": OfflineSelector()}
    assert eval(report.violations["availability"].call, names) == LeaderChoice(0, (0,), (0,))


@pytest.mark.slow
def test_a_hang_names_its_input_and_leaves_the_other_rules_unchecked() -> None:
    report = checked(HoldsTheInterpreter, OFFLINE, 0.1)
    assert "replicas=[0], isr=[0], leader=-1," in report.violations["time"].call
    assert set(report.unchecked) == set(OFFLINE.descriptions) - {"time"}


@pytest.mark.exhaustive
def test_hypothesis_shrinks_a_failure_that_needs_sparse_ids() -> None:
    assert "(replicas=[4], isr=[4], leader=-1, reason='offline')" in checked(IndexesById, OFFLINE).explain("exceptions")


@pytest.mark.exhaustive
def test_a_check_is_reproducible() -> None:
    first, second = checked(RollsDice, OFFLINE), checked(RollsDice, OFFLINE)
    assert "same-across-calls" in first.violations
    assert first == second


@pytest.mark.parametrize(("racks", "excused"), [({0: "a"}, True), ({0: "a", 1: "b"}, False), ({}, False)])
def test_a_strategy_may_reject_partial_racks(racks: dict[int, str], excused: bool) -> None:
    request = testing.assignment_request([0, 1], racks=racks, partial_racks=True)
    outcome = Outcome("", error=AssignmentError("rejected"))
    assert ("rejections" not in dict(StrategyRules().evaluate({}, request, outcome, lambda _: outcome))) == excused


@pytest.mark.exhaustive
def test_the_options_of_the_strategy_contract() -> None:
    assert not broken(checked(FillsOneRack, StrategyRules(rack_aware=False)))
    assert not broken(checked(Rejects, StrategyRules(may_reject=True)))


BUILTIN = load_plugins(installed=False)
KNOWN_FLAWS = {
    "noop": {"safety", "availability", "preferred-election", "reassigned-election", "unclean-election"},
    "offline@0.8.0": {"safety"},
    "reassigned@0.8.0": {"safety"},
    "controlled-shutdown@0.8.0": {"safety"},
    "controlled-shutdown@0.8.2": {"safety"},
}


@pytest.mark.slow
@pytest.mark.parametrize(
    "name", exhaustive_except(BUILTIN.selectors.names, "controlled-shutdown", "preferred", "reassigned")
)
def test_built_in_selectors_pass_except_for_their_known_flaws(name: str) -> None:
    selector = BUILTIN.selectors.get(name)
    report = checked(selector, SelectorRules.of(selector, None, where=""))
    assert broken(report) == KNOWN_FLAWS.get(name, set()), list(map(report.explain, report.violations))


@pytest.mark.exhaustive
@pytest.mark.parametrize("name", BUILTIN.assignments.names)
def test_built_in_strategies_pass(name: str) -> None:
    report = checked(BUILTIN.assignments.get(name), StrategyRules(balanced=name in ("striped", "rack-aware")))
    assert not list(map(report.explain, report.violations))


@pytest.mark.parametrize(
    ("isr", "problem"), [((1,), "the ISR loses [2], which are live and in sync"), ((1, 2), ""), ((0, 1, 2), "")]
)
def test_the_isr_rule_applies_if_the_preferred_replica_cannot_lead(isr: tuple[int, ...], problem: str) -> None:
    view = testing.partition_view([0, 1, 2], leader=2, dead=[0], reason="preferred")
    assert dict(selector_rules.evaluate_choice(LeaderChoice(1, isr), view, ElectionReason.PREFERRED))["isr"] == problem


class PlansAll(StripedStrategy):
    def __init__(self, results):
        self.results = results

    def assign_all(self, requests, draw):
        return self.results


@pytest.mark.parametrize(
    ("results", "extra", "valid"),
    [
        ([{0: (1, 0)}], {"existing": {0: [0, 2]}}, True),
        ([{0: (1, 1)}], {"existing": {0: [0, 2]}}, False),
        ([], {"existing": {0: [0, 2]}}, False),
        ([], {}, True),
        ([], {"existing": {0: [0, 1]}, "first_partition": 1}, True),
    ],
)
def test_assign_all_places_only_existing_partitions(results: list[Any], extra: dict[str, Any], valid: bool) -> None:
    rules, case = StrategyRules(), {"brokers": [0, 1], "partitions": 1, "replication_factor": 2, **extra}
    request = rules.build(case)
    outcome = rules.call(PlansAll(results), case, request)
    assert (testing.assignment_rejection(outcome.value, request) is None) == valid
    assert valid or "assign_all" in outcome.text


def test_a_broker_that_gets_nothing_counts_in_the_balance() -> None:
    request = testing.assignment_request([0, 1], partitions=2, replication_factor=1)
    problems = dict(strategy_rules._balance_problems({0: (0,), 1: (0,)}, request, {}))
    assert problems["leader-balance"] == "the preferred leaders per broker are {0: 2, 1: 0}"
    assert problems["replica-balance"] == "the replicas per broker are {0: 2, 1: 0}"
