"""The rules excuse what a RankingStrategy's exclusions cause, and nothing else."""

import json
from dataclasses import replace

import pytest

from kcontroller_plugins import RankingStrategy, builtin_strategy
from pytest_kcontroller.cli import main
from pytest_kcontroller.hookspecs import hookimpl
from pytest_kcontroller.model.assignment import AssignmentError
from pytest_kcontroller.plugin.assigning import Assigner
from pytest_kcontroller.plugin.placement_judge import PlacementJudge
from pytest_kcontroller.testing import assignment_request, check_strategy_call
from pytest_kcontroller.testing.strategy_rules import StrategyRules

LARGE_TOPIC = {"brokers": [0, 1, 2], "partitions": 60}
TWELVE = {"brokers": list(range(12)), "racks": dict(enumerate("abcd" * 3))}


class Cordon(RankingStrategy):
    name = "cordon"

    def allows(self, slot, broker):
        return broker.id != 0


class Lopsided(Cordon):
    def rank(self, slot, broker):
        return broker.id


class HidesBroker(Cordon):
    def assign(self, request, draw):
        return super().assign(replace(request, brokers=request.brokers[:-1]), draw)


class Rejects(Cordon):
    def rank(self, slot, broker):
        raise AssignmentError("the cluster is frozen")


class OnePerRack(Cordon):
    def allows(self, slot, broker):
        return all(broker.rack != chosen.rack for chosen in slot.chosen)


class ZeroLast(Lopsided):
    """Broker 0 has the best rank, and is the only choice for the last replica."""

    def allows(self, slot, broker):
        return broker.id == 0 or len(slot.chosen) < slot.request.replication_factor - 1


class NeedsWorstLeader(Lopsided):
    def allows(self, slot, broker):
        return len(slot.chosen) < 5 or slot.chosen[0].id == 11 or broker == slot.chosen[-1]


class ZeroLeads(Cordon):
    def allows(self, slot, broker):
        return bool(slot.chosen) or broker.id == 0


class Capped(Cordon):
    def allows(self, slot, broker):
        return broker.replicas < 3


class Unrelated:
    name = "unrelated"
    allows = Cordon.allows

    def assign(self, request, draw):
        return builtin_strategy("striped").assign(replace(request, brokers=request.brokers[1:]), draw)


@hookimpl
def kcontroller_assignment_strategies():
    return [Cordon]


def breaches_in_a_run(strategy, case):
    assigner = Assigner(
        strategy, builtin_strategy("striped"), lambda count: 0, limit_s=60, judge=PlacementJudge(strategy)
    )
    events = []
    assigner.record = events.append
    try:
        assert assigner.assign(assignment_request(**case)).bad_answer is None
    except AssignmentError as error:
        assert error.by == strategy.name
    return [event.rule for event in events if event.kind == "plugin.breach"]


def problems_in_the_contract(strategy, case, **options):
    rules = StrategyRules(rack_aware=True, **options)
    request = rules.build(case)
    return dict(rules.evaluate(case, request, rules.call(strategy, case, request), call=None))


@pytest.mark.parametrize(
    ("strategy", "case"),
    [
        (Cordon, LARGE_TOPIC),
        (Cordon, LARGE_TOPIC | {"replication_factor": 3}),
        (Cordon, TWELVE | {"replication_factor": 12}),
        (OnePerRack, TWELVE | {"replication_factor": 5}),
        (ZeroLast, TWELVE | {"replication_factor": 6}),
        (NeedsWorstLeader, TWELVE | {"replication_factor": 6}),
        (ZeroLeads, LARGE_TOPIC | {"racks": dict(enumerate("aab")), "replication_factor": 2}),
    ],
)
def test_an_exclusion_needs_no_waiver(strategy, case):
    assert breaches_in_a_run(strategy(), case) == []
    check_strategy_call(strategy, **case)


@pytest.mark.parametrize(
    ("strategy", "case", "rule"),
    [
        (Lopsided, LARGE_TOPIC, "spread"),
        (HidesBroker, LARGE_TOPIC, "spread"),
        (HidesBroker, LARGE_TOPIC | {"replication_factor": 2}, "rejections"),
        (Rejects, LARGE_TOPIC, "rejections"),
        (Unrelated, LARGE_TOPIC, "spread"),
        (Unrelated, LARGE_TOPIC | {"replication_factor": 3}, "rejections"),
    ],
)
def test_a_breach_with_another_cause_remains(strategy, case, rule):
    assert breaches_in_a_run(strategy(), case) == [rule]
    with pytest.raises(AssertionError, match=f"^{rule}:"):
        check_strategy_call(strategy, **case)


def test_a_large_cluster_keeps_a_broker_for_the_slot_that_needs_it():
    request = assignment_request(brokers=list(range(50)), partitions=2, replication_factor=4)
    assert ZeroLast().assign(request, lambda count: 0) == {0: (1, 2, 3, 0), 1: (1, 2, 3, 0)}


@pytest.mark.parametrize(
    ("strategy", "case", "message"),
    [
        (Cordon, LARGE_TOPIC | {"replication_factor": 3}, "too few brokers for 3 replicas of partition 0$"),
        (NeedsWorstLeader, TWELVE | {"replication_factor": 6}, "the search stopped at its limit"),
        (OnePerRack, TWELVE | {"replication_factor": 5}, "the search stopped at its limit"),
        (
            Capped,  # a placement exists: broker 3 in every partition
            {"brokers": [0, 1, 2, 3], "replicas": {0: 2, 1: 2, 2: 2}, "partitions": 3, "replication_factor": 2},
            "after placing 2 earlier partitions$",
        ),
    ],
)
def test_a_rejection_claims_only_what_the_search_proved(strategy, case, message):
    with pytest.raises(AssignmentError, match=message):
        strategy().assign(assignment_request(**case), lambda count: 0)


@pytest.mark.parametrize("existing", [{}, {0: [0, 1, 3]}])
def test_only_an_excluded_rack_may_stay_unused(existing):
    case = {"brokers": list(range(5)), "racks": dict(enumerate("abbbc")), "replication_factor": 3, "existing": existing}
    assert problems_in_the_contract(Cordon(), case)["racks"] == ""
    assert "use 1 of 2 possible racks" in problems_in_the_contract(HidesBroker(), case)["racks"]


@pytest.mark.parametrize("allowed", range(2, 8))
def test_ties_balance_the_allowed_brokers(allowed):
    for factor in range(1, allowed):
        case = {"brokers": list(range(allowed + 1)), "partitions": allowed, "replication_factor": factor}
        even = problems_in_the_contract(Cordon(), case, balanced=True)
        uneven = problems_in_the_contract(Lopsided(), case, balanced=True)
        for rule in ("leader-balance", "replica-balance"):
            assert not even[rule] and uneven[rule]


def test_rebalance_counts_an_excluded_broker_as_drained(tmp_path, capsys):
    layout = tmp_path / "layout.json"
    partitions = [{"topic": "orders", "partition": number, "replicas": [0, number + 1]} for number in range(2)]
    layout.write_text(json.dumps({"version": 1, "partitions": partitions}))
    assert (
        main(["rebalance", str(layout), "--plugin", __name__, "--assignment=cordon", "--racks=0=a,1=b,2=b", "--json"])
        == 0
    )
    result = json.loads(capsys.readouterr().out)
    assert result["drained"] == [0]
    assert result["after"]["partitions_sharing_a_rack"] == 0


@pytest.mark.exhaustive
def test_a_cordon_passes_the_contract_and_the_scenarios(tmp_path, monkeypatch, pytestconfig):
    monkeypatch.syspath_prepend(pytestconfig.rootpath)  # the workers import this module
    monkeypatch.chdir(tmp_path)
    assert main(["plugins", "check", "cordon", "--plugin", __name__, "--scenarios", "--balanced"]) == 0
