"""Triggers on znodes, the target `server-of:` and `zookeeper_wipe`, with a user's program on a real ZooKeeper."""

import json
import sys
from pathlib import Path

import pytest

from kcontroller_chaos.history.read import read_history
from kcontroller_chaos.znode_invariants import one_owner, owned_after_healing
from pytest_kcontroller import KSystems
from pytest_kcontroller.cli import main
from pytest_kcontroller.errors import EnvironmentFailure, UsageError
from pytest_kcontroller.infra.zookeeper.four_letter_words import read_connections

ELECT = Path(__file__).parents[2] / "data" / "programs" / "elect.py"
COMMAND = [sys.executable, ELECT, "{zk}", "{id}", "{session_timeout_ms}"]
LEADER = "/my/leader"

pytestmark = [pytest.mark.kcontroller(backends=["process"]), pytest.mark.slow]


@pytest.mark.exhaustive
def test_triggers_server_target_and_wipe_on_an_ensemble(kc_system: KSystems, monkeypatch: pytest.MonkeyPatch) -> None:
    system = kc_system(COMMAND, nodes=1, zookeeper=3, session_timeout_ms=15_000)
    system.wait_for_owner(LEADER)

    fault = system.chaos.inject(
        "latency", mode="zookeeper", target="node:0", when="znode.created:/go", until="znode.deleted:/go"
    )
    assert not system.history.of("fault.asked")
    system.zk.create("/go")
    fault.observed()
    assert not system.history.of("fault.healed")
    system.zk.delete("/go")
    system.backend.driver.call(fault._ended["healed"].wait())
    fault.heal()
    with pytest.raises(UsageError, match=r"when='healed:x' is not a trigger on a znode"):
        system.chaos.inject("pause", target="node:0", when="healed:x")
    with monkeypatch.context() as patch:
        patch.setattr("pytest_kcontroller.fixtures.cluster.chaos.WAIT_S", 0.05)
        with pytest.raises(
            EnvironmentFailure, match=r"was not applied: znode.created:/go did not happen .* last happened"
        ):
            system.chaos.inject("pause", target="node:0", when="znode.created:/go").heal()

    session = system.zk.exists(LEADER).ephemeralOwner
    servers = system._cluster.zookeeper.servers  # type: ignore[attr-defined]
    listed = {
        n: read_connections(system.backend.driver.call(one.four_letter_word("cons"))) for n, one in servers.items()
    }
    with system.chaos.fault("zookeeper_pause", target=f"server-of:owner-of:{LEADER}") as paused:
        evidence = paused.observed()
        with pytest.raises(EnvironmentFailure, match="cannot wipe ZooKeeper during another fault"):
            system.chaos.inject("zookeeper_wipe")
    assert evidence["servers"] == [number for number, sessions in listed.items() if session in sessions]
    assert (evidence["client"], evidence["client_session"]) == (0, hex(session))

    before = [txn["zxid"] for txn in system.history.of("zk.txn")]
    with system.chaos.fault("zookeeper_wipe") as wipe:
        assert wipe.observed()["zxid"] == 1 << 48
    assert system.zk.get_children("/") == ["zookeeper"]
    system.restart(0)
    assert system.wait_for_owner(LEADER) == 0
    system.check(one_owner(LEADER)[0], owned_after_healing(LEADER))
    zxids = [txn["zxid"] for txn in system.history.of("zk.txn")]
    assert zxids[: len(before)] == before
    assert zxids == sorted(set(zxids)) and zxids[-1] > 1 << 48


WIPES = f"""
[campaign]
name = "wipes"
duration_s = 12

[cluster]
nodes = 1

[system]
command = "{{python}} {ELECT} {{zk}} {{id}} {{session_timeout_ms}}"
ready = "znode:{LEADER}"
ready_s = 17

[[faults]]
id = "first"
kind = "zookeeper_wipe"
at_s = 0

[[faults]]
kind = "kill"
target = "node:0"
when = "healed:first"

[[faults]]
kind = "zookeeper_wipe"
when = "znode.created:{LEADER}"
after_ms = 500

[[invariants]]
kind = "one_owner"
path = "{LEADER}"

[[invariants]]
kind = "owned_after_healing"
path = "{LEADER}"
"""


@pytest.mark.exhaustive
def test_a_client_that_is_stuck_after_a_wipe_is_a_violation(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The node leads again after the first wipe, because it is restarted, but not after the second."""
    monkeypatch.setattr("kcontroller_chaos.runner.engine.CONVERGE_S", 1.0)
    (file := tmp_path / "wipes.toml").write_text(WIPES)
    assert main(["campaign", "run", str(file), "--out", str(tmp_path / "runs")]) == 1
    (run,) = (path.parent for path in (tmp_path / "runs").glob("*/*/run.json"))
    verdicts = json.loads((run / "verdicts.json").read_text())
    assert [one["outcome"] for one in verdicts["failovers"]] == ["regained", "unfinished"]
    violated = sorted(one["name"] for one in verdicts["invariants"] if one["verdict"] == "violated")
    assert violated == ["nodes-stay-up", f"owned-after-healing({LEADER})"]
    history = read_history(run / "history")
    assert len(history.of("fault.observed")) == 3
    elected = [txn["zxid"] >> 48 for txn in history.txns if any(op.get("path") == LEADER for op in txn.get("ops", ()))]
    assert elected == [0, 1]
    assert [txn["zxid"] for txn in history.txns if txn["type"] == "wipe"] == [1 << 48, 2 << 48]
