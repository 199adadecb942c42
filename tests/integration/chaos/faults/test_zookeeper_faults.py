"""Each fault on ZooKeeper's servers is observed and healed, and the cluster recovers."""

import json
from pathlib import Path
from typing import Any

import pytest

from kcontroller_chaos.catalogue import load_catalogue
from kcontroller_chaos.catalogue.placement import needs_peer_proxies
from kcontroller_chaos.evaluation.verdict import evaluate_run
from kcontroller_chaos.faults._zookeeper import ServerFault
from pytest_kcontroller import Chaos, KCluster
from pytest_kcontroller.cli import main
from pytest_kcontroller.cluster.capabilities import ZOOKEEPERS
from pytest_kcontroller.errors import EnvironmentFailure, UsageError
from pytest_kcontroller.infra.timing import scaled
from tests.tools.ensemble_states import is_healthy, leader, modes, states
from tests.tools.tiers import exhaustive_except_every

pytestmark = pytest.mark.kcontroller(zookeeper=3, nodes=2, backends=["process"])

CAMPAIGNS = Path(__file__).parents[4] / "chaos" / "campaigns"
KINDS = [
    kind.classes[0]
    for kind in load_catalogue(installed=False).kinds.values()
    if issubclass(kind.classes[0], ServerFault) and not needs_peer_proxies(kind.classes[0])
]


def wait_for_leader(kcluster: KCluster, other_than: int) -> None:
    """The followers take a while to notice that their leader is paused."""
    cluster = kcluster._cluster

    async def another() -> str | None:
        reported = await cluster.capability(ZOOKEEPERS).zookeeper_modes(1)
        return None if "leader" in [reported[server] for server in reported if server != other_than] else str(reported)

    kcluster.backend.driver.call(cluster.wait_until("another leads", another, timeout_s=scaled(30)))


@pytest.mark.slow
def test_restart(kcluster_module: KCluster, chaos: Chaos) -> None:
    with chaos.fault("zookeeper_restart") as fault:
        (server,) = fault.observed()["servers"]
        assert states(kcluster_module)[server - 1] is None
        assert fault.nodes == ()
        kcluster_module.create_topic("of-two", partitions=2, replication_factor=2)  # two are enough
    assert is_healthy(kcluster_module)


@pytest.mark.exhaustive
@pytest.mark.kcontroller(zookeeper=1, nodes=1, backends=["process"])
def test_admin_write_times_out_while_zookeeper_is_down(kcluster: KCluster, monkeypatch: pytest.MonkeyPatch) -> None:
    """The waiting test is also the one that would heal the fault."""
    kcluster.create_topic("orders")
    kcluster.wait_until_converged()
    monkeypatch.setattr("pytest_kcontroller.cluster.base.ZOOKEEPER_S", 1.0)
    with kcluster.chaos.fault("zookeeper_restart"):
        reported = (
            r"ZooKeeper has not responded for \S+ s while the topic 'orders' was marked for deletion: was it stopped"
        )
        with pytest.raises(EnvironmentFailure, match=reported):
            kcluster.delete_topic("orders")
    monkeypatch.undo()
    kcluster.wait_until_converged()


@pytest.mark.slow
def test_pause(kcluster_module: KCluster, chaos: Chaos) -> None:
    before = leader(kcluster_module)
    with chaos.fault("zookeeper_pause", server="leader") as fault:
        assert fault.observed() | {"t_us": 0} == {"servers": [before], "state": "T", "answers": False, "t_us": 0}
        wait_for_leader(kcluster_module, before)
        kcluster_module.create_topic("under-another", partitions=2, replication_factor=2)
    assert is_healthy(kcluster_module)


@pytest.mark.slow
def test_kill_leader(kcluster_module: KCluster, chaos: Chaos) -> None:
    before = leader(kcluster_module)
    with chaos.fault("zookeeper_kill_leader") as fault:
        evidence = fault.observed()
        assert evidence["servers"] == [before]
        assert evidence["leader"] == leader(kcluster_module) != before
        kcluster_module.create_topic("of-another-leader", partitions=2, replication_factor=2)
    assert is_healthy(kcluster_module)


@pytest.mark.slow
def test_lose_quorum(kcluster_module: KCluster, chaos: Chaos) -> None:
    with chaos.fault("zookeeper_lose_quorum") as fault:
        assert len(fault.observed()["servers"]) == 2
        assert list(modes(kcluster_module).values()) == [None] * 3
    assert is_healthy(kcluster_module)
    kcluster_module.create_topic("after-all", partitions=2, replication_factor=2)
    assert is_healthy(kcluster_module)


@pytest.mark.exhaustive
def test_externally_reverted_fault_ends_early(kcluster_module: KCluster, chaos: Chaos) -> None:
    servers = kcluster_module._cluster.capability(ZOOKEEPERS)
    fault = chaos.inject("zookeeper_pause")
    (server,) = fault.observed()["servers"]
    kcluster_module.backend.driver.call(servers.recover_zookeeper([server]))
    what = f"ended early: ZooKeeper server {server} was paused, but is running again"
    with pytest.raises(EnvironmentFailure, match=what):
        fault.heal()


@pytest.mark.slow
@pytest.mark.parametrize("fault", exhaustive_except_every(4, KINDS), ids=lambda fault: fault.kind)
def test_fault_without_effect_is_not_observed(
    kcluster_module: KCluster, chaos: Chaos, fault: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def inject_server(*_: object) -> None:
        """Does nothing."""

    monkeypatch.setattr(fault, "inject_server", inject_server)
    monkeypatch.setattr(fault, "within_s", lambda *_: 1.0)
    injected = chaos.inject(fault.kind)
    with pytest.raises(EnvironmentFailure, match=rf"the fault {fault.kind}-\d was not observed: no evidence within"):
        injected.heal()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("kind", "more", "what"),
    [
        (
            "zookeeper_restart",
            {"target": "controller"},
            "zookeeper_restart affects ZooKeeper's servers, not 'contr",
        ),
        ("kill", {"target": "zookeeper"}, "kill affects a node, not `zookeeper`"),
        ("lagging_follower", {}, "set zookeeper=3 and peer_proxies=True"),
        ("zookeeper_pause", {"server": "one"}, "'one' is not known"),
    ],
)
def test_invalid_arguments_are_rejected(
    kcluster_module: KCluster, chaos: Chaos, kind: str, more: Any, what: str
) -> None:
    with pytest.raises(UsageError, match=what):
        chaos.inject(kind, **more)
    assert kcluster_module.controller is not None


@pytest.mark.exhaustive
@pytest.mark.kcontroller(zookeeper=1, nodes=1)
def test_standalone_server(kcluster: KCluster, chaos: Chaos) -> None:
    """The single server matches every role, but has no leader to kill."""
    with pytest.raises(UsageError, match="zookeeper_kill_leader needs an ensemble, but ZooKeeper has one server"):
        chaos.inject("zookeeper_kill_leader")
    kcluster.create_topic("before")
    for kind in ("zookeeper_restart", "zookeeper_pause"):
        with chaos.fault(kind, server="leader") as fault:
            assert fault.observed()["servers"] == [1]
        kcluster.wait_until_converged()
    kcluster.check()


PAUSED = """
[campaign]
name = "paused"
duration_s = 15
seeds = "1"

[cluster]
nodes = 1

[[topics]]
name = "orders"

[[faults]]
kind = "zookeeper_pause"
target = "zookeeper"
at_s = 0
duration_s = 6
"""


@pytest.mark.exhaustive
def test_expiry_of_the_harness_session_is_not_overload(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The long pause usually expires that session, unless ZooKeeper receives a ping first when it resumes."""
    monkeypatch.setattr("pytest_kcontroller.cluster.admin.session.TIMEOUT_MS", 2000)
    (tmp_path / "paused.toml").write_text(PAUSED)
    status = main(["campaign", "run", str(tmp_path / "paused.toml"), "--out", str(tmp_path / "runs")])
    (path,) = tmp_path.glob("runs/paused/*/verdicts.json")
    found = json.loads(path.read_text())
    assert (found["overloaded"], found["overall"], status) == ([], "held", 0)


@pytest.mark.exhaustive
def test_ensemble_campaign_passes(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """ZooKeeper's leader and the controller die together. The verdict uses the logs of all three servers."""
    status = main(["campaign", "run", str(CAMPAIGNS / "ensemble.toml"), "--seeds", "1", "--out", str(tmp_path)])
    reported = capsys.readouterr()
    assert status == 0, reported.out + reported.err
    (run,) = tmp_path.glob("*/*")
    value = json.loads((run / "verdicts.json").read_text())
    assert [part["verdict"] for part in value["parts"].values()] == ["held"] * 5
    assert [fault["id"] for fault in value["faults"] if fault["observed_us"]] == ["leader", "controller", "majority"]
    assert len([*(run / "zookeeper").glob("server-*/log.*")]) >= 3
    (run / "history" / "zookeeper.jsonl").unlink()
    assert evaluate_run(run)["transactions"] == value["transactions"] > 0


@pytest.mark.exhaustive
def test_noop_fault_is_reported_as_not_observed(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    file = tmp_path / "one.toml"
    fault = '[[faults]]\nkind = "zookeeper_restart"\nat_s = 0\n'
    file.write_text(f'[campaign]\nname = "one"\nduration_s = 1\n[cluster]\nnodes = 1\n{fault}')
    out = str(tmp_path / "runs")
    assert main(["campaign", "run", str(file), "--noop-fault", "zookeeper_restart", "--out", out]) == 6
    assert "not observed: fault-0 (zookeeper_restart)" in capsys.readouterr().out
    assert main(["campaign", "run", str(file), "--backend", "sim", "--out", out]) == 2
    assert "backend 'sim' does not support ZooKeeper servers" in capsys.readouterr().err
