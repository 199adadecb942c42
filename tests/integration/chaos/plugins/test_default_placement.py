"""In `builtin:explore`, a topic that the default strategy placed excuses the user's invariants, and nothing else."""

import sys
from dataclasses import replace

import pytest

from kcontroller_chaos.checking import Outcome
from kcontroller_chaos.invariants.strategy_results_valid import StrategyResultsValid
from kcontroller_chaos.search import InProcessExecutor, RunSpec, StoredRun, StoredSchedule, describe, regression

pytestmark = pytest.mark.simulated

MODULE = "retiring"
PLUGIN = """
from kcontroller_chaos.checking import SAFETY, Verdict
from kcontroller_chaos.invariants import Invariant
from kcontroller_plugins import RankingStrategy
from pytest_kcontroller.hookspecs import hookimpl


class Retire(RankingStrategy):
    name = "retire"

    def allows(self, slot, broker):
        return broker.id != 0


class BreaksOwnRule(Retire):
    name = "breaks-own-rule"

    def kcontroller_check(self, request, placement):
        assert False, "not like this"


class Mine(Invariant):
    name = "mine"
    kind = SAFETY
    expected = "the impossible"
    source = "our runbook"

    def check(self, history):
        return Verdict.violated(1, seen="it broke", where="here", witness={})


class Holds(Mine):
    name = "holds"

    def check(self, history):
        return Verdict.of(1)


@hookimpl
def kcontroller_assignment_strategies():
    return [Retire, BreaksOwnRule]


@hookimpl
def kcontroller_invariants():
    return [Mine, Holds]
"""
CAMPAIGN = """
[campaign]
name = "explore"
duration_s = 1

[cluster]
nodes = 2
assignment_fallback = true

[thresholds]
faults_applied = 0
operations_ok = 0

[[topics]]
name = "fits"
replication_factor = 1

[[topics]]
name = "wide"
replication_factor = 2
"""
"""Stands for a seed of `builtin:explore` with two brokers, at a fraction of its cost."""
SPEC = RunSpec(
    campaign=CAMPAIGN, file="builtin:explore", backend="sim", plugins=(MODULE,), assignment="retire", keep=False
)


@pytest.fixture(autouse=True)
def plugin(tmp_path, monkeypatch):
    (tmp_path / f"{MODULE}.py").write_text(PLUGIN)
    monkeypatch.syspath_prepend(tmp_path)
    yield
    sys.modules.pop(MODULE, None)


def run(spec):
    (summary,) = InProcessExecutor().run([spec])
    return summary


def test_the_run_its_replay_and_its_regression_test_hold(tmp_path):
    first = run(replace(SPEC, keep=True, out=tmp_path))
    replay = replace(StoredRun.load(first.directory).spec, keep=False)
    test = regression.spec_in(regression.source_of(replace(SPEC, schedule=StoredSchedule(1, ())), "mine"))

    for summary in (first, run(replay), run(replace(test, keep=False))):
        assert summary.verdict == Outcome.HELD
        assert "mine" in summary.never_exercised
        assert "holds" not in summary.never_exercised
        (note,) = [note for note in summary.notes if "default strategy placed an initial topic" in note]
        assert "may be why mine was violated" in note
        assert note.endswith("it saw: it broke")
        assert not describe.never_exercised_notes(summary), "pytest would warn, which `-W error` makes a failure"


@pytest.mark.parametrize(
    ("change", "violated"),
    [
        ({"file": "explore.toml"}, "mine"),
        ({"campaign": CAMPAIGN.replace("nodes = 2", "nodes = 3")}, "mine"),
        ({"assignment": "breaks-own-rule"}, StrategyResultsValid.name),
    ],
    ids=["the user's campaign", "the strategy placed every topic", "the plugin's own rule"],
)
def test_the_excuse_is_no_wider_than_its_cause(change, violated):
    assert run(replace(SPEC, **change)).violated == (violated,)


def test_limits_still_count():
    fault = '[[faults]]\nkind = "kill"\ntarget = "controller"\nat_s = 0\nduration_s = 1\n'
    campaign = CAMPAIGN.replace("[thresholds]", "[thresholds]\nmax_recovery_ms = 1") + fault

    (violated,) = run(replace(SPEC, campaign=campaign)).violated

    assert "recovery" in violated
