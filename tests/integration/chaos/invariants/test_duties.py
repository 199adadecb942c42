"""Each duty is found undone when a bug stops it after a controller change, although a later failover catches up on it."""

import asyncio
import json
from dataclasses import dataclass
from pathlib import Path

import pytest

from kcontroller_chaos import backends
from kcontroller_chaos.campaign.file import load_campaign
from kcontroller_chaos.checking import InvariantEntry, Outcome
from kcontroller_chaos.runner.run import Options, run_once
from pytest_kcontroller.broker.isr import IsrSender
from pytest_kcontroller.broker.log_dir import LogDirs
from pytest_kcontroller.broker.replication.leader import Leader
from pytest_kcontroller.cli import main
from pytest_kcontroller.controller import failover, notifications, reassignment
from pytest_kcontroller.controller.events import (
    alter_partition,
    api_partition_reassignment,
    replica_leader_election,
)
from pytest_kcontroller.controller.events.auto_preferred_replica_leader_election import (
    AutoPreferredReplicaLeaderElection,
)
from pytest_kcontroller.controller.events.config_change import ConfigChange
from pytest_kcontroller.controller.events.controlled_shutdown import ControlledShutdown
from pytest_kcontroller.controller.events.leader_and_isr_response import LeaderAndIsrResponseReceived
from pytest_kcontroller.controller.events.partition_modifications import PartitionModifications
from pytest_kcontroller.controller.events.topic_change import TopicChange
from pytest_kcontroller.controller.events.topic_deletion import TopicDeletion
from pytest_kcontroller.controller.events.zk_partition_reassignment import ZkPartitionReassignment
from pytest_kcontroller.controller.term import Term
from pytest_kcontroller.wire.errors import ApiError, ErrorCode
from tests.tools.duty_campaigns import CAMPAIGN, FAILOVERS, REBALANCE, Bug, admin, fault_section, skipped
from tests.tools.tiers import exhaustive_except_every

pytestmark = [pytest.mark.simulated, pytest.mark.slow]


TWO_DIRS = 'log_dirs = 2\nconfig = { "replica.high.watermark.checkpoint.interval.ms" = 100 }'


BOUNCE = fault_section("kill", "node:1", 1, 2)
DEAD_ISR = fault_section("kill", "node:1", 1, 3.5) + fault_section("kill", "node:2", 3, 8)
"""Node 1 is back at 4.5 s, but only the dead node 2 is in sync."""


@dataclass(frozen=True)
class Case:
    duty: str
    bug: Bug
    actions: str
    cluster: str = ""


MOVE = "replicas = [3, 2]"
UNCLEAN = 'setting = "unclean.leader.election.enable"\nvalue = "true"'
CASES = {
    "new topic": Case(
        "first_leaders", skipped(TopicChange), admin("create_topic", "partitions = 1\nreplication_factor = 2", "new")
    ),
    "added partitions": Case(
        "first_leaders", skipped(PartitionModifications), admin("add_partitions", "partitions = 4")
    ),
    "follower": Case(
        "isr_expansions",
        skipped(
            alter_partition.AlterPartition, "respond", lambda event, _: event.error_response(ErrorCode.NOT_CONTROLLER)
        ),
        BOUNCE,
    ),
    "deletion": Case("request_znodes", skipped(TopicDeletion), admin("delete_topic")),
    "reassignment znode": Case("reassignments", skipped(ZkPartitionReassignment), admin("reassign", MOVE)),
    "reassignment's end": Case("reassignments", skipped(alter_partition, "complete"), admin("reassign", MOVE)),
    "reassignment request": Case(
        "accepted_reassignments",
        skipped(api_partition_reassignment, "start", lambda _, asked: dict.fromkeys(asked, ApiError())),
        admin("reassign", f"{MOVE}\nby_request = true"),
    ),
    "election znode": Case(
        "request_znodes", skipped(replica_leader_election.PreferredReplicaElection), admin("elect_preferred")
    ),
    "preferred election": Case(
        "preferred_elections", skipped(replica_leader_election, "_run_elections"), BOUNCE + admin("elect_preferred")
    ),
    "preferred request": Case(
        "preferred_elections",
        skipped(replica_leader_election, "_run_elections"),
        BOUNCE + admin("request_elect_preferred"),
    ),
    "unclean default": Case("unclean_elections", skipped(ConfigChange), DEAD_ISR + admin("set_config", UNCLEAN, "")),
    "periodic rebalance": Case("rebalances", skipped(AutoPreferredReplicaLeaderElection), BOUNCE, REBALANCE % 1),
    "first rebalance": Case("rebalances", skipped(AutoPreferredReplicaLeaderElection), BOUNCE, REBALANCE % 300),
    "unclean config": Case(
        "unclean_elections",
        skipped(ConfigChange),
        DEAD_ISR + admin("set_config", UNCLEAN),
    ),
    "unclean request": Case(
        "unclean_elections", skipped(replica_leader_election, "_run_elections"), DEAD_ISR + admin("elect_unclean")
    ),
    "notification": Case(
        "request_znodes",
        skipped(notifications, "_delete"),
        fault_section("log_dir_failure", "leader-of:orders-0", 3, 3),
        TWO_DIRS,
    ),
    "failed log directory": Case(
        "failed_log_dirs",
        skipped(LeaderAndIsrResponseReceived),
        fault_section("log_dir_failure", "leader-of:orders-0", 3, 3),
        TWO_DIRS,
    ),
    "controlled shutdown": Case(
        "controlled_shutdowns",
        skipped(ControlledShutdown, "_move_partitions", lambda *_: []),
        fault_section("graceful_stop", "node:1", 4, 1),
    ),
}


def run(tmp_path: Path, actions: str, cluster: str = "") -> dict[str, InvariantEntry]:
    """Runs a campaign. Returns the violated invariants."""
    file = tmp_path / "duties.toml"
    file.write_text(CAMPAIGN.format(cluster=cluster) + actions)
    result = asyncio.run(run_once(load_campaign(file), 1, Options(out=tmp_path, backend=backends.simulated().name)))
    assert result.details is not None, result.error
    violated = {entry["name"]: entry for entry in result.details["invariants"] if entry["verdict"] == Outcome.VIOLATED}
    assert violated or result.verdict == Outcome.HELD, result.details["parts"]
    return violated


@pytest.mark.parametrize("name", exhaustive_except_every(3, CASES))
def test_work_that_stops_after_a_failover_is_found(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, name: str) -> None:
    case = CASES[name]
    assert run(tmp_path, FAILOVERS + case.actions, case.cluster) == {}
    case.bug(monkeypatch)
    violated = run(tmp_path, FAILOVERS + case.actions, case.cluster)
    assert (violated["due-work-is-done"]["witness"] or {})["duty"] == case.duty


def test_a_replica_added_to_an_offline_partition_need_not_be_elected(tmp_path: Path) -> None:
    all_dead = fault_section("kill", "node:1", 1, 9) + fault_section("kill", "node:2", 3, 7)
    unclean = 'config = { "unclean.leader.election.enable" = true }'
    assert run(tmp_path, all_dead + admin("reassign", MOVE), unclean) == {}


def test_a_client_that_is_not_served_is_found(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    produce = FAILOVERS + '[[workload]]\nkind = "produce"\ntopic = "other"\nrate = 1\n'
    assert run(tmp_path, produce) == {}
    monkeypatch.setattr(Leader, "advance_high_watermark", lambda *_: False)
    assert "the produce on other-0" in run(tmp_path, produce)["due-work-is-done"]["seen"]


def test_a_lagging_follower_that_stays_in_the_isr_is_found(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    actions = (
        fault_section("partition", "node:0", 2, 5) + 'mode = "data"\n[[workload]]\nkind = "produce"\ntopic = "other"\n'
    )
    lag = 'config = { "replica.lag.time.max.ms" = 1000 }'
    assert run(tmp_path, actions, lag) == {}
    monkeypatch.setattr(Leader, "shrunk_isr", lambda *_: None)
    assert "replica 0, which cannot fetch" in run(tmp_path, actions, lag)["due-work-is-done"]["seen"]


def test_a_replica_that_stays_out_of_the_isr_is_found(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(IsrSender, "wake", lambda _: None)
    seen = run(tmp_path, BOUNCE)["cluster-recovers"]["seen"]
    assert seen == "the cluster did not converge: orders-0 has the ISR [2], its live replicas are [1, 2]"


def test_a_deleted_replica_that_stays_on_disk_is_found(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(LogDirs, "delete", lambda *_: None)
    assert (
        "still has it on disk" in run(tmp_path, FAILOVERS + admin("delete_topic"), TWO_DIRS)["cluster-recovers"]["seen"]
    )


def test_endless_writes_are_found(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async def raise_an_epoch(event: AutoPreferredReplicaLeaderElection, term: Term) -> None:
        await reassignment.raise_leader_epoch(term, next(iter(term.context.leadership)))
        term.schedule(1, event)

    monkeypatch.setattr(AutoPreferredReplicaLeaderElection, "process", raise_an_epoch)
    assert "did not come to rest" in run(tmp_path, BOUNCE, REBALANCE % 1)["cluster-recovers"]["seen"]


def test_a_rebalance_that_is_disabled_is_found(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(failover, "schedule_first", lambda term: term.schedule(5, AutoPreferredReplicaLeaderElection()))
    assert list(run(tmp_path, FAILOVERS + BOUNCE)) == ["rebalance-only-if-enabled"]


def test_a_follower_need_not_catch_up_only_while_its_disk_is_full(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    produce = '[[workload]]\nkind = "produce"\ntopic = "other"\nrate = 5\n'
    lag = 'config = { "replica.lag.time.max.ms" = 1000, "replica.fetch.backoff.ms" = 250 }'
    assert run(tmp_path, fault_section("disk_full", "node:0", 0.5, 6) + produce, lag) == {}
    monkeypatch.setattr(IsrSender, "wake", lambda _: None)
    violated = run(tmp_path, BOUNCE + fault_section("disk_full", "node:1", 3.5, 0.5) + produce, lag)
    assert (violated["due-work-is-done"]["witness"] or {})["duty"] == "isr_expansions"


@pytest.mark.parametrize(("topic", "found"), [("orders", False), ("other", True)])
def test_a_rate_limit_excuses_only_a_follower_with_records_to_copy(
    topic: str, found: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The leaders request no ISR change, so node 1 stays out of the ISRs of `orders` once it is back."""
    throttle = fault_section("bandwidth", "node:2", 0.3, 9) + 'mode = "data"\nrate_kb_s = 100\n'
    produce = f'[[workload]]\nkind = "produce"\ntopic = "{topic}"\nrate = 2\n'
    monkeypatch.setattr(IsrSender, "wake", lambda _: None)
    witness = run(tmp_path, BOUNCE + throttle + produce)["due-work-is-done"]["witness"] or {}
    assert (witness["duty"], witness["healthy_us"] < 9_300_000) == ("isr_expansions", found)


def test_waived_work_is_counted_by_fault_and_shown(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (file := tmp_path / "c.toml").write_text(
        CAMPAIGN.format(cluster="") + fault_section("pause", "node:1", 1, 4) + 'id = "nap"\n'
    )
    assert main(["campaign", "run", str(file), "--backend", "sim", "-v", "--out", str(tmp_path)]) == 0
    entries = json.loads(next(tmp_path.rglob("verdicts.json")).read_text())["invariants"]
    counts = next(entry["obligations"] for entry in entries if entry["name"] == "due-work-is-done")
    assert (counts["violated"], list(counts["waived"])) == (0, ["nap (pause)"])
    waived = counts["waived"]["nap (pause)"]
    assert f"due-work-is-done: {counts['met']} met, 0 violated, 0 undecided, {waived} waived" in capsys.readouterr().out


def test_a_cluster_without_due_work_does_not_exercise_the_invariant(tmp_path: Path) -> None:
    (file := tmp_path / "c.toml").write_text(CAMPAIGN.format(cluster="") + fault_section("depose", "controller", 1))
    result = asyncio.run(run_once(load_campaign(file), 1, Options(out=tmp_path, backend=backends.simulated().name)))
    verdicts = {entry["name"]: entry["verdict"] for entry in result.details["invariants"]}
    assert (verdicts["due-work-is-done"], verdicts["controller-in-time"]) == ("never exercised", "held")
