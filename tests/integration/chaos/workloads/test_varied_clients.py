"""Batches, bursts and probes keep the record invariants right while leaders and topic configs change."""

from collections import defaultdict
from dataclasses import replace
from pathlib import Path

import pytest

from kcontroller_chaos.admin.set_config import SetConfig
from kcontroller_chaos.campaign.schedule import build_schedule
from kcontroller_chaos.checking import Outcome
from kcontroller_chaos.history.operations import FILE_NAME, OperationsFile
from kcontroller_chaos.search.in_process import InProcessExecutor
from kcontroller_chaos.search.spec import RunSpec
from pytest_kcontroller.broker.log.producers import ProducerStates

pytestmark = pytest.mark.simulated

CAMPAIGN = """
[campaign]
name = "varied"
duration_s = 8
[cluster]
nodes = 3
session_timeout_ms = 1000
[[topics]]
name = "orders"
replicas = [[1, 2, 0]]
[[workload]]
kind = "produce"
rate = 2
batch = 4
burst = 3
[[workload]]
kind = "probe"
rate = 60
timeout_s = 0.2
[[faults]]
kind = "kill"
target = "node:1"
at_s = 3
duration_s = 2
"""
SPEC = RunSpec(campaign=CAMPAIGN, backend="sim", keep=False)


def test_a_correct_cluster_holds(tmp_path: Path) -> None:
    (run,) = InProcessExecutor().run([replace(SPEC, keep=True, out=tmp_path)])
    assert run.verdict == Outcome.HELD
    assert run.directory is not None
    steps = list(OperationsFile(run.directory / FILE_NAME))
    assert {step.get("api") for step in steps} == {None, "PRODUCE", "FETCH", "LIST_OFFSETS", "OFFSET_FOR_LEADER_EPOCH"}
    assert {"NOT_LEADER_OR_FOLLOWER", "CORRUPT_MESSAGE"} <= {step.get("error") for step in steps if step.get("probe")}
    assert any(step.get("batch_index") and step["type"] == "ok" for step in steps if step["workload"] == "produce-0")


def test_a_leader_that_appends_retries_is_found(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(ProducerStates, "check", lambda *_: None)
    (run,) = InProcessExecutor().run([SPEC])
    assert "no-duplicate-records" in run.violated


def test_generated_config_changes_are_valid_and_go_both_ways() -> None:
    generator = '[generator]\nfaults = ["kill"]\nadmin = ["set_config"]\nevery_s = [0.01, 0.05]\nmax_concurrent = 9\n'
    campaign = replace(
        SPEC, campaign=f"{CAMPAIGN}{generator}lasting_s = [0.01, 0.02]\nheal_before_end_s = 1"
    ).load_campaign()
    values = defaultdict[str, set[str]](set)
    for action in (action for seed in range(5) for action in build_schedule(campaign, seed).actions):
        if isinstance(change := action.definition, SetConfig):
            assert change.check_cluster_size(3) is None
            values[change.setting].add(change.value)
    assert values["min.insync.replicas"] == {"1", "2", "3", ""}
    assert values["message.timestamp.type"] == {"CreateTime", "LogAppendTime"}
