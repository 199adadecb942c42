"""The time limits of a contract, with the meter of Linux and the meter of other systems. These tests run on all systems."""

import os
import subprocess
import sys
import threading
import time

import pytest

from kcontroller_plugins import builtin_strategy
from kcontroller_plugins.selectors.offline import OfflineSelector
from pytest_kcontroller.model.election import ElectionReason
from pytest_kcontroller.testing import checking, watching
from pytest_kcontroller.testing.progress import Progress
from pytest_kcontroller.testing.recipe import Recipe
from pytest_kcontroller.testing.selector_rules import SelectorRules
from pytest_kcontroller.testing.strategy_rules import StrategyRules
from pytest_kcontroller.testing.worker import _Checker
from tests.tools.tiers import exhaustive_except

RULES = SelectorRules((ElectionReason.OFFLINE,), own_rule=True)
LIMIT_S = 0.05
"""Only for the limit that a test expects to expire."""


def spin():
    while True:
        pass


def nap():
    time.sleep(0.005)  # noqa: TID251


def lock():
    threading.Event().wait()


def keep_the_gil():
    sum(range(10**15))


def exit_at_once():
    os._exit(7)


def print_and_exit():
    print("\u0141\u00f3d\u017a")
    exit_at_once()


class Stalls(OfflineSelector):
    def __init__(self, in_select=int, in_check=int):
        self.in_select = in_select
        self.in_check = in_check

    def select(self, partition, reason):
        self.in_select()
        return super().select(partition, reason)

    def kcontroller_check(self, partition, reason, choice):
        self.in_check()


def violations(limit_s=60, **options):
    return checking.check(Recipe.of(Stalls, options), RULES, limit_s).violations


@pytest.mark.slow
@pytest.mark.parametrize("stall", exhaustive_except([spin, nap, lock, keep_the_gil], keep_the_gil))
def test_a_stalled_call_fails_the_time_rule_without_the_status_of_a_process(stall, monkeypatch):
    monkeypatch.setattr(watching, "METER", watching.ReferenceMeter)
    assert list(violations(LIMIT_S, in_select=stall)) == ["time"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("stall", "problem"),
    [(lock, "did not return within"), (keep_the_gil, "did not return within"), (exit_at_once, "with status 7")],
)
def test_an_own_rule_that_never_returns_fails_with_its_input(stall, problem, monkeypatch):
    monkeypatch.setattr(checking, "OWN_RULE_LIMIT_S", LIMIT_S)
    (violation,) = violations(in_check=stall).values()
    assert violation.rule == "own-rule"
    assert problem in violation.problem
    assert "replicas=[0]" in violation.call


def test_a_call_that_waits_for_a_cpu_as_long_as_the_parent_is_within_its_limit(tmp_path, monkeypatch):
    """A busy machine gives the parent little CPU time too, however many polls pass."""
    monkeypatch.setattr(watching, "_spin", lambda _: 1e-5)
    with Progress(tmp_path / "progress") as progress:

        def poll_for_a_minute():
            meter = watching.ReferenceMeter(os.getpid(), progress.calls, 1)
            return [meter.exceeded(0.05) for _ in range(1200)]

        assert not any(progress.calls.timed({}, 1, poll_for_a_minute))


@pytest.mark.parametrize(("partitions", "calls_per_batch"), [(1, 50), (10, 50), (11, 25), (250, 2), (251, 1), (600, 1)])
def test_fewer_large_requests_share_a_limit(tmp_path, partitions, calls_per_batch):
    case = {"brokers": [0, 1], "partitions": partitions, "replication_factor": 2}
    strategy = builtin_strategy("striped")
    with Progress(tmp_path / "progress") as progress:
        checker = _Checker(StrategyRules(), (strategy, strategy), progress)
        for _ in range(calls_per_batch):
            checker._call(case)
        assert progress.calls.batch == 1
        checker._call(case)
        assert progress.calls.batch == 2


@pytest.mark.slow
def test_a_batch_that_exceeds_its_limit_between_two_polls_stops_the_worker(tmp_path):
    program = """
import pathlib, sys
from pytest_kcontroller.testing.progress import Progress
calls = Progress(pathlib.Path(sys.argv[1])).calls
for number in range(3):
    calls.timed({"number": number}, 1, lambda: sum(range(10_000_000)))
"""
    with Progress(tmp_path / "progress") as progress:
        progress.calls.limit_s = 0.001
        subprocess.run([sys.executable, "-c", program, tmp_path / "progress"], check=False)
        assert progress.calls.expired
        assert progress.case() == {"number": 0}


@pytest.mark.slow
def test_a_plugin_can_print_letters_outside_the_code_page(monkeypatch):
    monkeypatch.setenv("PYTHONIOENCODING", "cp1252")
    (violation,) = violations(in_select=print_and_exit).values()
    assert "ended its process with status 7" in violation.problem
