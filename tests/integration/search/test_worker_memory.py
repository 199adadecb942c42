"""Runs start only as far as they fit in memory, and one whose worker was killed starts again."""

import json
import sys
from dataclasses import replace

import pytest

from kcontroller_chaos.search import LocalExecutor, RunSpec, run
from kcontroller_chaos.search.memory import MemoryBudget
from pytest_kcontroller.errors import KControllerError

CAMPAIGN = """
campaign = { name = "small", duration_s = 2 }
cluster = { selectors.offline = "killing" }
topics = [{ name = "orders", replicas = [[1, 0, 2]] }]
faults = [{ kind = "kill", target = "node:1", at_s = 0 }]
"""
PLUGIN = """
import os, signal
from kcontroller_plugins import RankingSelector
from pytest_kcontroller.hookspecs import hookimpl

class Killing(RankingSelector):
    name = "killing"

    def rank(self, partition, broker):
        if os.path.exists("kill"):
            if not os.path.exists("always"):
                os.remove("kill")
            os.kill(os.getpid(), signal.SIGKILL)
        return 0

@hookimpl
def kcontroller_leader_selectors():
    return [Killing()]
"""
SMALL = RunSpec(campaign="", file="small.toml", backend="sim")
LARGE = replace(SMALL, file="large.toml")
posix = pytest.mark.skipif(sys.platform == "win32", reason="Windows has no SIGKILL")


@pytest.mark.exhaustive
def test_each_campaign_is_measured_before_its_runs_share_the_memory():
    budget = MemoryBudget(1000, SMALL, 100)

    assert budget.admits(SMALL, [SMALL] * 4)
    assert not budget.admits(SMALL, [SMALL] * 5)
    assert budget.admits(LARGE, [SMALL])
    assert not budget.admits(LARGE, [LARGE])

    budget.observe(LARGE, 400, has_ended=True)
    assert budget.admits(SMALL, [LARGE])
    assert not budget.admits(LARGE, [LARGE])
    assert not budget.admits(LARGE, [SMALL, SMALL])


@pytest.mark.exhaustive
def test_a_run_that_never_fits_runs_alone():
    assert MemoryBudget(1, SMALL, 100).admits(SMALL, [])


@pytest.fixture
def spec(tmp_path, monkeypatch):
    (tmp_path / "killing.py").write_text(PLUGIN)
    (tmp_path / "kill").touch()
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path)
    yield replace(SMALL, campaign=CAMPAIGN, plugins=("killing",), out=tmp_path / "runs")
    sys.modules.pop("killing", None)


@posix
@pytest.mark.slow
def test_the_seed_of_a_killed_worker_runs_again_with_fewer_jobs(spec):
    with LocalExecutor(2) as workers:
        (summary,) = run(spec, executor=workers)

    assert summary.verdict == "held"
    assert "lack of memory, so it ran again with 1 job" in summary.output
    assert [json.loads(path.read_text())["verdict"] for path in spec.out.glob("*/*/run.json")] == ["held"]


@posix
@pytest.mark.slow
def test_a_run_that_is_killed_alone_names_memory(spec, tmp_path):
    (tmp_path / "always").touch()

    with pytest.raises(KControllerError, match="killed, probably for lack of memory"):
        run(spec)
