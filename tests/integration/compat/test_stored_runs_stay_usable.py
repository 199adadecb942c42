"""No limit for new input, and no newer invariant, fails on a run that an earlier release stored."""

import json
import shutil

import pytest

from kcontroller_chaos.campaign.file import load_campaign
from kcontroller_chaos.catalogue import load_catalogue
from kcontroller_chaos.history.read import read_history
from kcontroller_chaos.search import InProcessExecutor, RunSpec, StoredRun, replay, run, shrink
from pytest_kcontroller.errors import UsageError
from tests.tools.stored_runs import CURRENT, LEGACY, RUNS

pytestmark = [pytest.mark.simulated, pytest.mark.slow]

REJECTED = {
    "latency": '[[faults]]\nkind = "latency"\ndelay_ms = 300000\nat_s = 1\n',
    "missing partition": '[[faults]]\nkind = "kill"\ntarget = "leader-of:none-0"\nat_s = 1\n',
    "reserved id": '[[faults]]\nid = "admin-7"\nkind = "kill"\nat_s = 1\n',
    "file size": f"# {'x' * 17 * 2**20}\n",
}


def stored_with(tmp_path, text):
    path = shutil.copytree(LEGACY, tmp_path / "stored")
    with (path / "campaign.toml").open("a") as file:
        file.write(f"\n{text}")
    return path


@pytest.mark.parametrize("name", REJECTED)
def test_a_stored_campaign_loads_although_it_is_rejected_as_new_input(tmp_path, name):
    path = stored_with(tmp_path, REJECTED[name])
    with pytest.raises(UsageError):
        load_campaign(path / "campaign.toml")
    assert StoredRun.load(path).spec.schedule == StoredRun.load(LEGACY).spec.schedule


@pytest.mark.exhaustive
def test_a_run_above_the_limits_is_replayed_and_shrunk(tmp_path, monkeypatch):
    monkeypatch.setattr("kcontroller_chaos.campaign.checks.MAX_GENERATED", 1)
    monkeypatch.setattr("kcontroller_chaos.campaign.tables.MAX_ENTRIES", 1)
    path = stored_with(tmp_path, '[generator]\nfaults = ["kill"]\nevery_s = [0.1, 0.1]\nheal_before_end_s = 1\n')
    options = {"out": tmp_path / "again", "executor": InProcessExecutor()}
    assert replay(path, **options).violated == StoredRun.load(path).violated
    result = shrink(path, **options)
    assert [action.id for action in result.actions] == ["crash"]
    assert result.test is not None


def test_a_stored_latency_above_the_limit_is_observed(tmp_path):
    path = stored_with(tmp_path, "")
    action = {"seed": 1, "id": "slow", "what": "fault", "kind": "latency", "stream": "s", "mode": "control"}
    action |= {"target": "controller", "at_us": 0, "parameters": {"delay_ms": 230_000}}
    (path / "schedule.jsonl").write_text(json.dumps(action))
    (fault,) = replay(path, out=tmp_path / "again", executor=InProcessExecutor()).details["faults"]
    assert fault["observed_us"] is not None


@pytest.mark.parametrize("path", RUNS, ids=lambda path: path.name)
def test_an_invariant_is_never_exercised_if_the_run_lacks_its_events(path):
    history = read_history(path / "history")
    verdicts = {one: one.check(history) for one in load_catalogue().invariants}
    newer = [verdict for one, verdict in verdicts.items() if one.timed or one.name == "no-internal-errors"]
    if history.schema < 4:
        assert all(one.verdict == "never exercised" and "nothing to check: the " in one.seen for one in newer)
    else:
        assert sum(one.verdict == "held" for one in newer) > len(newer) / 2


def test_a_timed_invariant_is_never_exercised_if_it_was_off(tmp_path):
    text = (CURRENT / "campaign.toml").read_text().replace("[cluster]\n", "[cluster]\ntimed_invariants = false\n")
    (summary,) = run(RunSpec(campaign=text, backend="sim", out=tmp_path), executor=InProcessExecutor())
    history = read_history(summary.directory / "history")
    verdicts = [one.check(history) for one in load_catalogue().invariants if one.timed]
    assert {(one.verdict, "`timed_invariants` off" in one.seen) for one in verdicts} == {("never exercised", True)}
