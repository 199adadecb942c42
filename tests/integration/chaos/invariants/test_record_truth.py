"""Compares the losses that the record invariants excuse with the bytes that the simulator's faults destroyed."""

from collections import Counter
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from kcontroller_chaos.analysis.clients.records.causes import Causes
from kcontroller_chaos.analysis.clients.records.ledger import Ledger
from kcontroller_chaos.analysis.clients.records.terms import ACKS_BELOW_ALL, RESTART_DURING_FAILOVER, UNEXPLAINED
from kcontroller_chaos.history.read import read_history
from kcontroller_chaos.search import InProcessExecutor, RunSpec
from pytest_kcontroller.broker.log.layout import SEGMENT
from pytest_kcontroller.cluster.sim.capabilities import SimDisks, SimFaults
from pytest_kcontroller.sim.disk import SimDisk
from pytest_kcontroller.wire.records import InvalidBatchError, decode_records, split_batches

pytestmark = pytest.mark.simulated

TOPICS = {"unflushed", "flushed", "batched", "timed"}
CAMPAIGN = """
[campaign]
name = "truth"
duration_s = 10

[cluster]
nodes = 3
log_dirs = 2
session_timeout_ms = 1000
config = { "replica.lag.time.max.ms" = 1000, "replica.high.watermark.checkpoint.interval.ms" = 500 }

[[topics]]
name = "unflushed"
replicas = [[0, 1]]

[[topics]]
name = "flushed"
replicas = [[1]]
config = { "flush.messages" = 1 }

[[topics]]
name = "batched"
replicas = [[2]]
config = { "flush.messages" = 4 }

[[topics]]
name = "timed"
replicas = [[1, 2]]
config = { "flush.ms" = 800 }

[[workload]]
kind = "produce"
rate = 4
timeout_s = 1

[generator]
faults = ["power_failure:lost", "power_failure:torn", "disk_wipe", "log_dir_failure", "graceful_stop", "partition:data"]
every_s = [0.5, 2]
lasting_s = [0.5, 3]
max_concurrent = 2
targets = ["random", "leader"]
heal_before_end_s = 1
"""


@dataclass(frozen=True)
class Stored:
    """A record on a node's disk."""

    node: int
    partition: str
    offset: int
    value: str


def stored(node: int, disk: SimDisk) -> set[Stored]:
    found = set[Stored]()
    for name in (name for name in disk.files if name.endswith(SEGMENT)):
        with suppress(InvalidBatchError):  # a torn batch
            for _, batch in split_batches(disk.read_durable(name) or b""):
                partition = name.split("/")[-2]
                found |= {Stored(node, partition, r.offset, (r.value or b"").decode()) for r in decode_records(batch)}
    return found


@pytest.fixture
def destroyed(monkeypatch: pytest.MonkeyPatch) -> set[Stored]:
    """Collects the records that each fault removes from a disk."""
    found = set[Stored]()

    def observed(method: Callable[..., Any]) -> Callable[..., Any]:
        def call(self: Any, node: int, **options: Any) -> Any:
            disk = self._nodes[node].disk
            before, result = stored(node, disk), method(self, node, **options)
            found.update(before - stored(node, disk))
            return result

        return call

    monkeypatch.setattr(SimDisks, "wipe", observed(SimDisks.wipe))
    monkeypatch.setattr(SimFaults, "revert_last_write", observed(SimFaults.revert_last_write))
    return found


def compare(spec: RunSpec, destroyed: set[Stored]) -> Counter[tuple[str, str, bool]]:
    """Counts the lost records by topic, by cause, and by whether a fault destroyed them on a leader that is excused."""
    destroyed.clear()
    (run,) = InProcessExecutor().run([spec])
    assert run.directory is not None
    history = read_history(run.directory / "history")
    ledger, counts = Ledger(history.operations(), {}, lambda _: None), Counter[tuple[str, str, bool]]()
    causes = Causes(history, ledger.partitions)
    for tp, partition in ledger.partitions.items():
        log, leaders = partition.final_log(), causes.of(tp)
        assert log is not None
        for value in partition.produced.keys() - {record.value for record in log}:
            if (produced := partition.produced[value]).outcome != "ok":
                continue
            seen = produced.acknowledgement
            cause = leaders.explain(seen, log[seen.offset].leader_epoch if seen.offset < len(log) else None)
            excused = [term.leader for term in leaders.terms if term.may_lack(seen)]
            is_true = any(Stored(node, str(tp), seen.offset, value) in destroyed for node in excused)
            if cause == RESTART_DURING_FAILOVER and not is_true:  # a follower kept the record that the leader had lost
                places = {(one.node, one.partition, one.offset) for one in destroyed}
                is_true = any((term.leader, str(tp), seen.offset) in places for term in leaders.diverged)
            counts[tp.topic, cause, is_true] += 1
    assert run.details is not None
    assert counts.total() == run.details["records"]["lost"]
    return counts


@pytest.mark.slow
@pytest.mark.parametrize(
    "seeds", [range(1, 9), pytest.param(range(9, 49), marks=pytest.mark.exhaustive)], ids=["few", "many"]
)
def test_every_excused_loss_was_destroyed_by_a_fault(tmp_path: Path, destroyed: set[Stored], seeds: range) -> None:
    counts = Counter[tuple[str, str, bool]]()
    for seed in seeds:
        counts += compare(RunSpec(campaign=CAMPAIGN, backend="sim", seed=seed, out=tmp_path), destroyed)
    assert {key for key in counts if not key[2] or key[1] in (UNEXPLAINED, ACKS_BELOW_ALL)} == set()
    assert {topic for topic, _, _ in counts} == TOPICS


@pytest.mark.exhaustive
def test_power_failures_hide_no_bug_that_loses_flushed_records(tmp_path: Path, destroyed: set[Stored]) -> None:
    """Only with `flush.messages` = 1 can the checker know exactly which records a power failure destroys."""
    counts, campaign = Counter[tuple[str, str, bool]](), CAMPAIGN.replace('"disk_wipe", ', "")
    for seed in range(1, 6):
        counts += compare(
            RunSpec(campaign=campaign, backend="sim", seed=seed, out=tmp_path, mutant="EMPTIED-LOGS"), destroyed
        )
    assert {cause for topic, cause, _ in counts if topic == "flushed"} == {UNEXPLAINED}
    assert {topic for topic, cause, _ in counts if cause == UNEXPLAINED} == TOPICS
