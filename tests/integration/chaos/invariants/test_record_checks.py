"""The record invariants on whole runs: against an independent count, and against Apache Kafka's brokers."""

import json
import tomllib
from dataclasses import replace
from pathlib import Path

import pytest

from kcontroller_chaos.campaign.toml_format import document_lines
from kcontroller_chaos.invariants import kcontroller_invariants
from kcontroller_chaos.search import InProcessExecutor, RunSpec
from pytest_kcontroller import KafkaReleases
from pytest_kcontroller.infra.kafka import RELEASE_VARIABLE

pytestmark = pytest.mark.simulated

UNSAFE = """
[campaign]
name = "unsafe"
duration_s = 14

[thresholds]
max_records_lost = inf

[cluster]
nodes = 3
session_timeout_ms = 2000

[cluster.config]
"unclean.leader.election.enable" = true
"replica.lag.time.max.ms" = 2000

[[topics]]
name = "orders"
partitions = 3
replication_factor = 2

[[workload]]
kind = "produce"
acks = 1

[[workload]]
kind = "consume"

# Node 0 is alone in its ISRs when it dies, so the election is unclean.
[[faults]]
kind = "partition"
mode = "data"
target = "node:0"
at_s = 1
duration_s = 4.5

[[faults]]
kind = "kill"
target = "node:0"
at_s = 5
duration_s = 3

# Node 2 dies before it can shrink an ISR, so the election is clean.
[[faults]]
kind = "partition"
mode = "data"
target = "node:2"
at_s = 11
duration_s = 1.5

[[faults]]
kind = "kill"
target = "node:2"
at_s = 12
duration_s = 3
"""


def count_lost(run: Path) -> int:
    """Counts the acknowledged values that no replica has at the end. The invariant uses the leader's log."""
    steps = [json.loads(line) for line in (run / "operations.jsonl").read_text().splitlines()]
    done = [step for step in steps if step["type"] == "ok"]
    acknowledged = {step["value"] for step in done if step["f"] == "produce"}
    stored = {value for step in done if step["f"] == "read-replica" for _, _, value in step["records"]}
    return len(acknowledged - stored)


def test_reported_losses_equal_an_independent_count(tmp_path: Path) -> None:
    (run,) = InProcessExecutor().run([RunSpec(campaign=UNSAFE, backend="sim", out=tmp_path)])
    assert run.details is not None
    assert run.directory is not None
    assert run.verdict == "held", run.details["parts"]
    records = run.details["records"]
    assert run.details["figures"]["records_lost"] == records["lost"] == count_lost(run.directory) > 0
    assert set(records["lost_by_cause"]) == {"unclean-election", "acks-below-all"}
    assert set(records["rewritten_by_cause"]) == {"unclean-election"}
    assert records["isr_shrinks"] > 0


@pytest.mark.exhaustive
def test_kafka_loses_nothing_with_durable_settings(kafka_release: KafkaReleases, tmp_path: Path) -> None:
    """A busy host may expire a JVM's session, which makes the run `environment`. The records must be right anyway."""
    kafka_release("3.9.1")  # skips the test if the release is unavailable
    spec = RunSpec.from_file("builtin:records", backend="kafka", out=tmp_path, env={RELEASE_VARIABLE: "3.9.1"})
    campaign = tomllib.loads(spec.campaign)
    campaign["cluster"]["session_timeout_ms"] = 6000  # a starting JVM exits if it misses the campaign's 2 s
    campaign["generator"]["lasting_s"] = [1.5, 10]  # so that faults still outlast a session
    campaign["campaign"]["duration_s"] = 24
    (run,) = InProcessExecutor().run([replace(spec, campaign="\n".join(document_lines(campaign)))])
    assert run.details is not None, run.error
    assert run.directory is not None
    applicable = [
        cls
        for cls in kcontroller_invariants()
        if not (cls.needs_consumers or cls.needs_expect or cls.needs_audit or cls.needs_controllers)
    ]
    names = {cls.name for cls in applicable if cls.needs_records}
    assert names <= {entry["name"] for entry in run.details["invariants"] if entry["verdict"] == "held"}, run.details
    assert [entry for entry in run.details["invariants"] if entry["verdict"] == "violated"] == []
    records = run.details["records"]
    assert records["lost"] == count_lost(run.directory) == 0
    assert records["acknowledged_during_faults"] > 0
