"""The run of release 2.0.0 with a health check replays on processes, because `sim` cannot run the check."""

import pytest

from kcontroller_chaos.search import StoredRun, run
from tests.tools.stored_runs import unpacked


@pytest.mark.slow
@pytest.mark.fixed_times("a replay keeps the times of the stored schedule")
def test_the_run_replays_with_its_verdict(tmp_path):
    (old,) = unpacked("2.0.0", tmp_path).glob("health/*")
    stored = StoredRun.load(old, out=tmp_path / "runs")
    (replayed,) = run(stored.spec)
    assert stored.reproduced_by(replayed)
    checks = [entry for entry in replayed.details["invariants"] if entry["name"] == "healthy-after-healing"]
    assert [entry["verdict"] for entry in checks] == ["held"]
