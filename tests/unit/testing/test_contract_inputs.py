"""The contracts' inputs have every feature of the inputs that plugins get in a hunt and in `rebalance`."""

import json
from dataclasses import dataclass
from pathlib import Path

import pytest

from pytest_kcontroller.cli import main
from pytest_kcontroller.model.election import ElectionReason
from pytest_kcontroller.testing.names import NO_NAMES
from pytest_kcontroller.testing.rules import sampled_cases
from pytest_kcontroller.testing.selector_rules import SelectorRules
from pytest_kcontroller.testing.strategy_rules import StrategyRules
from tests.tools.planned_layouts import without_racks
from tests.tools.tiers import exhaustive
from tests.unit.testing import input_features
from tests.unit.testing.input_features import LOG, Planner, Selector, Strategy, features

PLUGIN = ["--plugin", input_features.__name__]
LAYOUT = {"a": [[1, 2], [2, 3], [3], [1, 2, 3]], "b": [[1, 2], [1, 2]], "c": [[3]]}
SIZES = {1: {"a-0": 10, "a-3": 0, "b-0": 7, "b-1": 7}, 4: {"elsewhere-0": 500}}
REPLACED_REASSIGNMENT = """
campaign = { name = "replaced", duration_s = 8 }
cluster = { nodes = 5, session_timeout_ms = 1000, racks = { 1 = "a", 2 = "b" } }
topics = [{ name = "t", replicas = [[1, 2], [2, 1]] }, { name = "u", partitions = 1, replication_factor = 2 }]
faults = [
    { kind = "kill", target = "node:4", at_s = 0, duration_s = 7 },
    { kind = "kill", target = "node:1", at_s = 3, duration_s = 4 },
]
workload = [
    { kind = "admin", action = "legacy_reassign", topic = "t", partition = 0, replicas = [3, 4], at_s = 2 },
    { kind = "admin", action = "reassign", topic = "t", partition = 0, replicas = [0], at_s = 5 },
]
"""
"""Broker 3 leads when the second reassignment drops it. A hunt rarely gets there, and has no partial racks."""


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PYTHONPATH", str(Path(__file__).parents[3]))
    input_features.seen.clear()


def recorded():
    """Returns the (call, feature) pairs since the last call."""
    lines = Path(LOG).read_text().splitlines()
    Path(LOG).unlink()
    input_features.seen.clear()
    return {(call, feature) for call, found in map(json.loads, lines) for feature in found}


def in_contract(rules, plugin):
    for case in sampled_cases(rules, NO_NAMES):
        rules.call(plugin, case, rules.build(case))
    return recorded()


@pytest.mark.exhaustive
def test_the_contracts_have_the_features_of_a_hunt():
    selectors = [f"--selector={reason}=recording" for reason in ElectionReason]
    assert main(["hunt", "--max-runs=4", "--max-seconds=600", "--assignment=recording", *selectors, *PLUGIN]) == 0
    Path("replaced.toml").write_text(REPLACED_REASSIGNMENT)
    assert (
        main(["campaign", "run", "replaced.toml", "--backend=sim", "--assignment=recording", *selectors, *PLUGIN]) == 0
    )
    real = recorded()
    assert ("offline", ".isr[] within .assignment.replicas[]: False") in real
    assert {call for call, _ in real} == {*ElectionReason, "assign"}
    real -= in_contract(StrategyRules(), Strategy())
    for reason in ElectionReason:
        real -= in_contract(SelectorRules.of(Selector, [reason], where=""), Selector())
    assert not sorted(real)


@pytest.mark.slow
@pytest.mark.parametrize("strategy", [Strategy, exhaustive(Planner)])
def test_the_contract_has_the_features_of_rebalance(strategy):
    partitions = [
        {"topic": topic, "partition": number, "replicas": replicas}
        for topic in LAYOUT
        for number, replicas in enumerate(LAYOUT[topic])
    ]
    Path("layout.json").write_text(json.dumps({"partitions": partitions}))
    listed = {broker: [{"partition": tp, "size": size} for tp, size in SIZES[broker].items()] for broker in SIZES}
    brokers = [{"broker": broker, "logDirs": [{"logDir": "/d", "partitions": listed[broker]}]} for broker in SIZES]
    Path("sizes.json").write_text(json.dumps({"version": 1, "brokers": brokers}))
    live = without_racks(range(1, 6))
    for options in (live, "--brokers 2-4 --racks 1=a,2=a,3=a,4=b", f"--brokers 1-5 --log-dirs sizes.json {live}"):
        assert main(["rebalance", "layout.json", "--assignment", strategy.name, *options.split(), *PLUGIN]) == 0
    assert not sorted(recorded() - in_contract(StrategyRules(), strategy()))


@pytest.mark.slow
def test_a_selector_may_elect_any_live_member_of_the_isr():
    """The selector prefers the current leader, which the second reassignment drops."""
    Path("replaced.toml").write_text(REPLACED_REASSIGNMENT)
    assert main(["campaign", "run", "replaced.toml", "--backend=sim", "--selector=offline=last-live", *PLUGIN]) == 0


def test_a_new_field_has_features():
    @dataclass
    class View:
        isr: tuple[int, ...]
        observers: tuple[int, ...]

    assert set(features(View((1, 2), (3,)))) - set(features(View((1, 2), (2,)))) >= {
        ".observers[] apart from .isr[]: True",
        ".observers[] within .isr[]: False",
    }
