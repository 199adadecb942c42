"""The timed invariants find bugs whose evidence a later failover erases, and excuse only what a fault prevents."""

import asyncio
from pathlib import Path

import pytest

from kcontroller_chaos.campaign.file import load_campaign
from kcontroller_chaos.runner.run import Options, run_once
from pytest_kcontroller.broker.replicas import Replicas
from pytest_kcontroller.controller import failover
from pytest_kcontroller.controller.batch import Requests
from pytest_kcontroller.controller.configs import Configs
from pytest_kcontroller.controller.controller import Controller
from pytest_kcontroller.controller.events import broker_change
from pytest_kcontroller.controller.events.reelect import Reelect
from pytest_kcontroller.controller.machines.partitions import PartitionMachine
from pytest_kcontroller.controller.machines.replicas import ReplicaMachine
from pytest_kcontroller.node.main import Node
from pytest_kcontroller.wire.errors import ErrorCode

pytestmark = pytest.mark.simulated

CAMPAIGN = """
[campaign]
name = "progress"
duration_s = 12

[cluster]
nodes = 4
session_timeout_ms = 1000
{cluster}

[[topics]]
name = "orders"
replicas = [[1, 2], [2, 1]]
{topic}
"""


def node_fault(kind: str, node: int, at_s: float = 1, **keys: object) -> str:
    lines = [
        f"{key} = {value!r}" for key, value in {"kind": kind, "target": f"node:{node}", "at_s": at_s, **keys}.items()
    ]
    return "\n".join(("[[faults]]", *lines, ""))


KILL_LEADER = node_fault("kill", 1, duration_s=3)
FAILOVER = node_fault("session_expiry", 0, 7, mode="server")
"""Node 0 is the first controller. Its successor repairs whatever it has left undone."""


@pytest.fixture
def run(tmp_path: Path):
    def run(*faults: str, cluster: str = "", topic: str = "") -> dict[str, dict]:
        file = tmp_path / "progress.toml"
        file.write_text(CAMPAIGN.format(cluster=cluster, topic=topic) + "".join(faults))
        result = asyncio.run(run_once(load_campaign(file), 1, Options(out=tmp_path, backend="sim")))
        assert result.verdict in ("held", "violated"), result.details["parts"]
        return {entry["name"]: entry for entry in result.details["invariants"]}

    return run


def violated(entries: dict[str, dict]) -> set[str]:
    return {name for name, entry in entries.items() if entry["verdict"] == "violated"}


def assert_found_only_in_time(entries: dict[str, dict], name: str, seen: str) -> None:
    assert name in violated(entries) and seen in entries[name]["seen"], entries[name]
    assert not [other for other in violated(entries) if other.endswith("-after-healing")]


def skip(monkeypatch, owner: object, name: str, when, result: object = None) -> None:
    """Makes an async function return `result` at once for the arguments that `when` accepts."""
    original = getattr(owner, name)

    async def buggy(*arguments):
        return result if when(*arguments) else await original(*arguments)

    monkeypatch.setattr(owner, name, buggy)


def delay(monkeypatch, owner: object, name: str, when) -> None:
    original = getattr(owner, name)

    async def buggy(*arguments):
        if when(*arguments):
            await asyncio.sleep(0.8)
        return await original(*arguments)

    monkeypatch.setattr(owner, name, buggy)


def test_correct_nodes_meet_every_deadline(run):
    entries = run(KILL_LEADER, FAILOVER)
    timed = {entry["verdict"] for name, entry in entries.items() if name.endswith("-in-time")}
    assert (timed, violated(entries)) == ({"held"}, set())


def test_no_election_until_a_node_restarts(run, monkeypatch):
    skip(monkeypatch, Reelect, "handle", lambda *_: True)
    assert_found_only_in_time(run(node_fault("kill", 0, duration_s=3)), "controller-in-time", "there is no controller")


def test_slow_failover(run, monkeypatch):
    delay(monkeypatch, failover, "load", lambda term: term.context.epoch > 1)
    assert_found_only_in_time(run(FAILOVER), "controller-in-time", "has not finished its failover")


def test_deposed_controller_stays_until_its_session_ends(run, monkeypatch):
    skip(monkeypatch, Controller, "resign_if_moved", lambda controller: controller.active, "other")
    assert_found_only_in_time(
        run(node_fault("depose", 0), FAILOVER), "deposed-resign-in-time", "node 0 has lost /controller"
    )


def test_late_registration(run, monkeypatch):
    delay(monkeypatch, Node, "_register", lambda node, store, previous: previous)
    assert_found_only_in_time(run(FAILOVER), "registered-in-time", "node 0 is not registered")


def lose_elections(monkeypatch) -> None:
    skip(monkeypatch, PartitionMachine, "trigger_online", lambda machine, cause, *_: cause == "BrokerChange", False)


@pytest.mark.parametrize(
    "other",
    [
        "",
        node_fault("partition", 3, 0.5, mode="all", duration_s=5),
        node_fault("partition", 0, 0.5, mode="control", duration_s=5),
        node_fault("latency", 2, 0.5, mode="zookeeper", delay_ms=100, duration_s=5),
    ],
    ids=["alone", "another node is cut off", "the controller reaches no broker", "another node is slow"],
)
def test_missing_election_is_found_beside_unrelated_faults(run, monkeypatch, other):
    lose_elections(monkeypatch)
    entries = run(other, KILL_LEADER, FAILOVER)
    assert_found_only_in_time(entries, "leaders-in-time", "orders-0 has the live in-sync replica 2")
    assert entries["leaders-in-time"]["witness"]["t_us"] < 4_000_000


def test_missing_unclean_election(run, monkeypatch):
    skip(monkeypatch, Configs, "unclean", lambda *_: True, {"orders": False})
    faults = KILL_LEADER, node_fault("kill", 2, 3, duration_s=4)
    assert violated(run(*faults)) == set()
    entries = run(*faults, topic='config = { "unclean.leader.election.enable" = "true" }')
    assert_found_only_in_time(entries, "leaders-in-time", "allows unclean election and has the live replica 1")


def test_dead_follower_stays_in_the_isr(run, monkeypatch):
    skip(monkeypatch, ReplicaMachine, "_offline", lambda *_: True, {})
    assert_found_only_in_time(run(KILL_LEADER, FAILOVER), "dead-leave-isr-in-time", "the dead broker 1")


def test_brokers_do_not_learn_that_a_broker_without_replicas_died(run, monkeypatch):
    skip(monkeypatch, broker_change, "on_replicas_become_offline", lambda *_: True)
    entries = run(node_fault("kill", 3, duration_s=3), FAILOVER)
    assert_found_only_in_time(entries, "metadata-in-time", "has [0, 1, 2, 3] as the brokers")


def test_restarted_broker_gets_no_full_update(run, monkeypatch):
    skip(monkeypatch, Requests, "update_metadata", lambda requests, brokers, *partitions: brokers == [3] and partitions)
    entries = run(node_fault("kill", 3, duration_s=3), FAILOVER)
    assert_found_only_in_time(entries, "metadata-in-time", "node 3 has nothing as the")


def test_follower_ignores_a_new_leader_epoch(run, monkeypatch):
    original = Replicas.lead_or_follow

    def buggy(replicas, tp, topic_id, entry, live):
        ignored = entry.controller_epoch == 1 and entry.leader_epoch > 0
        return (ErrorCode.NONE, None) if ignored else original(replicas, tp, topic_id, entry, live)

    monkeypatch.setattr(Replicas, "lead_or_follow", buggy)
    assert "node 2 has (1, 0) as the (leader, leader epoch)" in run(KILL_LEADER, FAILOVER)["roles-in-time"]["seen"]


@pytest.mark.parametrize(
    "cause",
    [
        node_fault("stall", 0, 0.5, mode="controller-events", duration_s=4),
        node_fault("stall", 0, 0.5, mode="sender", duration_s=4),
        node_fault("hold_request", 2, 0.5, duration_s=4),
        node_fault("latency", 0, 0.5, mode="zookeeper", delay_ms=150, duration_s=4),
        node_fault("latency", 2, 0.5, mode="control", delay_ms=900, duration_s=4),
        node_fault("partition", 2, 0.5, mode="inbound", duration_s=4),
    ],
    ids=["stalled events", "stalled sender", "held request", "slow ZooKeeper", "slow broker", "unreachable broker"],
)
def test_fault_on_the_path_excuses_the_delay(run, cause):
    assert violated(run(cause, KILL_LEADER)) == set()


def test_switched_off(run, monkeypatch):
    lose_elections(monkeypatch)
    entries = run(KILL_LEADER, FAILOVER, cluster="timed_invariants = false")
    assert "leaders-in-time" not in entries and violated(entries) == set()


def test_a_failed_log_directory_excuses_only_its_own_replicas(run, monkeypatch):
    faults = node_fault("log_dir_failure", 2, directory=0, duration_s=9), node_fault("kill", 1, 7, duration_s=2)
    cluster = 'log_dirs = 2\nconfig = { "replica.high.watermark.checkpoint.interval.ms" = 500 }'
    assert not violated(run(*faults, cluster=cluster))
    lead_or_follow = Replicas.lead_or_follow

    def ignore_after_a_failure(self, tp, *arguments):
        ignored = self._offline and tp not in self._offline
        return (ErrorCode.NONE, None) if ignored else lead_or_follow(self, tp, *arguments)

    monkeypatch.setattr(Replicas, "lead_or_follow", ignore_after_a_failure)
    assert_found_only_in_time(run(*faults, cluster=cluster), "roles-in-time", "node 2 has")
