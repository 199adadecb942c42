"""The example of docs/examples/patroni, with unmodified Patroni from the virtual environment KC_TEST_PATRONI."""

import json
import os
import shutil
import tempfile
from pathlib import Path

import pytest

from kcontroller_chaos.history import read_history
from pytest_kcontroller.infra.timing import scaled
from tests.tools.programs import run_kcontroller
from tests.tools.required import skip_or_fail

pytestmark = pytest.mark.timeout(scaled(600))

EXAMPLE = Path(__file__).parents[3] / "docs/examples/patroni"
SESSION_TIMEOUT_MS = 20_000


class Run:
    def __init__(self, directory, environment, *, synchronous):
        shutil.copytree(EXAMPLE, directory)
        campaign = directory / "failover.toml"
        # The example's deadline would measure this machine's load.
        campaign.write_text(campaign.read_text().replace("within_s = 25", "within_s = 120"))
        if synchronous:
            template = directory / "patroni.yml"
            template.write_text(template.read_text().replace("synchronous_mode: false", "synchronous_mode: true"))
        self.ran = run_kcontroller(
            "campaign", "run", "failover.toml", cwd=directory, env=environment, timeout=scaled(300)
        )
        assert self.ran.returncode in (0, 1), self.ran.stdout + self.ran.stderr
        (run,) = directory.glob("runs/patroni/*")
        verdicts = json.loads((run / "verdicts.json").read_text())
        self.figures = verdicts["figures"]
        self.invariants = {entry["name"].partition("(")[0]: entry["verdict"] for entry in verdicts["invariants"]}
        history = read_history(run / "history")
        self.applied = {event["fault"]: event for event in history.of("fault.applied")}
        completed = [step for step in history.operations() if step["type"] == "ok"]
        self.acknowledged = {step["value"]: step for step in completed if step["f"] == "write"}
        self.stored = {value for step in completed if step["f"] == "read" for value in step["value"]}


@pytest.fixture(scope="module")
def runs():
    patroni = os.environ.get("KC_TEST_PATRONI")
    postgres = sorted(Path("/usr/lib/postgresql").glob("*/bin/postgres"))
    if not patroni or not postgres:
        skip_or_fail("patroni", "needs Debian's PostgreSQL, and KC_TEST_PATRONI (see contributing/maintaining.md)")
    environment = {**os.environ, "PATH": f"{patroni}/bin:{postgres[-1].parent}:{os.environ['PATH']}"}
    # pytest's temporary directories are closed to the user postgres.
    with tempfile.TemporaryDirectory() as directory:
        Path(directory).chmod(0o755)
        return {
            name: Run(Path(directory, name), environment, synchronous=name == "synchronous")
            for name in ("asynchronous", "synchronous")
        }


def test_the_client_is_short():
    assert len((EXAMPLE / "client.py").read_text().splitlines()) <= 30


@pytest.mark.exhaustive
def test_asynchronous_replication_loses_the_writes_of_the_cut(runs):
    run = runs["asynchronous"]
    assert run.applied["cut"]["t_us"] < run.applied["crash"]["t_us"]
    assert run.ran.returncode == 1, run.ran.stdout
    assert [name for name, verdict in run.invariants.items() if verdict != "held"] == ["no-lost-writes"]
    cut = run.applied["cut"]
    lost = {value for value in run.acknowledged if value not in run.stored}
    assert run.figures["writes_lost"] == len(lost) > 0
    assert {run.acknowledged[value]["node"] for value in lost} == {cut["node"]}
    by_old_primary = sorted(
        (step for step in run.acknowledged.values() if step["node"] == cut["node"]), key=lambda step: step["t_us"]
    )
    during_cut = [step["value"] for step in by_old_primary if step["t_us"] > cut["t_us"]]
    # The first may have been replicated just before the cut.
    assert len(during_cut) > 1 and lost.issuperset(during_cut[1:])
    assert by_old_primary[0]["value"] in run.stored


@pytest.mark.exhaustive
def test_synchronous_replication_loses_nothing(runs):
    run = runs["synchronous"]
    assert run.ran.returncode == 0, run.ran.stdout
    assert set(run.invariants.values()) == {"held"}
    assert run.figures["writes_lost"] == 0 and run.stored.issuperset(run.acknowledged)
    assert len({step["node"] for step in run.acknowledged.values()}) == 2


@pytest.mark.exhaustive
def test_the_failover_waits_for_the_session_to_expire(runs):
    for run in runs.values():
        # The last heartbeat is at most a third of the timeout before the kill.
        assert run.figures["failover_ms"] > SESSION_TIMEOUT_MS * 2 / 3
        assert f"failover in {run.figures['failover_ms'] / 1000:.1f} s" in run.ran.stdout
