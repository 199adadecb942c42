"""Steps of a contract that need no worker process: its settings, the check of one input, and the scenarios' roles."""

from types import SimpleNamespace

import pytest

from kcontroller_plugins import RankingStrategy, builtin_strategy
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.testing.name_discovery import discover_names
from pytest_kcontroller.testing.names import NO_NAMES
from pytest_kcontroller.testing.progress import Progress
from pytest_kcontroller.testing.rules import SAME_INSTANCES, checked_waivers
from pytest_kcontroller.testing.scenario_names import Renaming
from pytest_kcontroller.testing.scenarios import ScenarioRun, Scenarios
from pytest_kcontroller.testing.strategy_rules import StrategyRules
from pytest_kcontroller.testing.worker import _Checker


@pytest.mark.parametrize("waive", ["spread", 1])
def test_waivers_must_be_a_list(waive):
    with pytest.raises(UsageError, match="is not a list of rules"):
        checked_waivers(waive, StrategyRules(), where="waive")


def test_a_list_of_racks_stays_one_group():
    names = discover_names(object(), {"racks": ["east", "west"], "spare_rack": "north"})
    assert sorted(names.racks.groups) == [("east", "west"), ("north",)]


def test_two_instances_must_agree(tmp_path):
    instances = tuple(builtin_strategy("capacity-weighted", capacities={broker: 2}) for broker in (0, 1))
    checker = _Checker(StrategyRules(), instances, Progress(tmp_path / "progress"))
    assert [violation.rule for violation in checker._new_violations({"brokers": [0, 1]})] == [SAME_INSTANCES]


def test_the_own_rule_gets_no_invalid_result(tmp_path):
    class PlacesNothing:
        name = "mine"

        def assign(self, request, draw):
            return {}

        def kcontroller_check(self, request, placement):
            return False

    plugin = PlacesNothing()
    checker = _Checker(StrategyRules(own_rule=True), (plugin, plugin), Progress(tmp_path / "progress"))
    assert [violation.rule for violation in checker._new_violations({"brokers": [0]})] == ["placement"]


def test_requests_that_exclusions_reject_get_a_note(tmp_path):
    class Cordon(RankingStrategy):
        def allows(self, slot, broker):
            return broker.id != 0

    checker = _Checker(StrategyRules(), (Cordon(), Cordon()), Progress(tmp_path / "progress"))
    assert checker._new_violations({"brokers": [0, 1], "replication_factor": 1}) == []
    assert list(checker.notes()) == []

    assert checker._new_violations({"brokers": [0, 1], "replication_factor": 2}) == []
    (note,) = checker.notes()
    assert note.startswith("allows() left too few brokers for 1 of 2 contract inputs, such as ")
    assert "replication_factor=2" in note


def test_scenarios_give_the_brokers_different_roles():
    scenario = {"cluster": {"nodes": list(range(6))}, "workload": []}
    roles = {tuple(Renaming.of(scenario, NO_NAMES, NO_NAMES, turn).brokers.values()) for turn in range(4)}
    assert len(roles) == 4


def test_a_selectors_scenarios_do_not_count_the_default_strategy():
    selector = {"name": "mine", "reason": "offline", "calls": 3}
    strategy = {"name": "rack-aware", "reason": None, "calls": 1}
    run = ScenarioRun("outage", SimpleNamespace(details={"plugin_calls": [selector, strategy]}), [])
    scenarios = Scenarios(SimpleNamespace(selectors={"offline": "mine"}), waived=(), runs=[run])
    assert scenarios.calls == [selector]
