"""Listed, generated and replayed faults on the requests of a service. Set KC_ALL_ERRORS=1 for ten generated seeds."""

import json
import os
from pathlib import Path

import pytest

from pytest_kcontroller.infra.timing import scaled
from tests.tools.campaign_command import only_run, verdicts
from tests.tools.programs import run_kcontroller

pytestmark = [pytest.mark.jvm, pytest.mark.exhaustive, pytest.mark.timeout(900)]

SERVICE = Path(__file__).with_name("billing.py")
CAMPAIGN = """
[campaign]
name = "billing"
duration_s = {duration_s}

[cluster]
nodes = {nodes}
kafka_release = "4.4.0"
session_timeout_ms = 6000
config."offsets.topic.num.partitions" = 1
config."transaction.state.log.num.partitions" = 1
config."group.initial.rebalance.delay.ms" = 0

[thresholds]
max_records_duplicated = 0

[[topics]]
name = "orders"
replication_factor = {nodes}

[[topics]]
name = "invoices"
replication_factor = {nodes}

[[workload]]
kind = "produce"
topic = "orders"
idempotent = true
rate = 10

[[workload]]
kind = "command"
command = "{{python}} {service} {{security}}/librdkafka.properties {mode}"
ready = "log:billed"
catch_up_s = 90
expect = [{{ topic = "invoices", source = "orders" }}]
"""
LISTED = """
[[faults]]
kind = "request_error"
request = "{request}"
error = "{error}"
at_s = 0
"""
OPTIONAL = "if_possible = true\n"
GENERATED = """
[generator]
faults = ["produce_error", "request_error", "drop_reply", "hold_request", "kill"]
targets = ["random"]
every_s = [0.5, 1.5]
lasting_s = [1, 2]
max_concurrent = 2
heal_before_end_s = 2
"""


@pytest.fixture
def run(tmp_path, kafka_release):
    kafka_release("4.4.0")

    def run(faults, *, seed=1, **values):
        (tmp_path / "billing.toml").write_text(CAMPAIGN.format(service=SERVICE, **values) + faults)
        result = run_kcontroller(
            "campaign", "run", "billing.toml", "--seeds", seed, "--out", "runs", cwd=tmp_path, timeout=scaled(400)
        )
        print(result.stdout, result.stderr)
        return only_run(tmp_path / "runs")

    return run


def verdict_of(directory, invariant):
    return next(entry["verdict"] for entry in verdicts(directory)["invariants"] if entry["name"] == invariant)


def kinds_of_events(directory, writer):
    lines = (directory / "history" / f"{writer}.jsonl").read_text().splitlines()
    return [json.loads(line)["kind"] for line in lines]


def test_a_fenced_service_is_restarted(run):
    directory = run(LISTED.format(request="EndTxn", error="PRODUCER_FENCED"), nodes=1, duration_s=5, mode="exits")
    assert verdicts(directory)["overall"] == verdict_of(directory, "applications-stay-up") == "held"
    assert kinds_of_events(directory, "engine").count("workload.restarted") == 1
    traffic = {"traffic.fetched", "traffic.produced", "traffic.committed", "traffic.joined", "traffic.assigned"}
    assert traffic <= set(kinds_of_events(directory, "relay"))


def test_an_exit_after_a_rebalance_is_a_crash(run):
    faults = LISTED.format(request="TxnOffsetCommit", error="ILLEGAL_GENERATION")
    assert verdict_of(run(faults, nodes=1, duration_s=5, mode="exits"), "applications-stay-up") == "violated"


def test_a_fault_that_hits_nothing_blocks_no_other(run):
    unsent = LISTED.format(request="ConsumerGroupHeartbeat", error="NOT_COORDINATOR") + OPTIONAL + "duration_s = 13\n"
    sent = LISTED.format(request="EndTxn", error="NOT_COORDINATOR") + OPTIONAL
    kinds = kinds_of_events(run(unsent + sent, nodes=1, duration_s=14, mode=""), "engine")
    assert kinds.count("fault.skipped") == kinds.count("fault.observed") == 1


@pytest.mark.fixed_times("the generator chooses the times")
@pytest.mark.parametrize("seed", range(1, 11 if os.environ.get("KC_ALL_ERRORS") else 2))
def test_a_correct_service_holds_under_generated_faults(run, tmp_path, seed):
    directory = run(GENERATED, seed=seed, nodes=3, duration_s=20, mode="")
    assert verdicts(directory)["overall"] == "held"
    assert "request.disturbed" in kinds_of_events(directory, "relay")
    if seed == 1:
        replay = run_kcontroller("replay", directory, "--out", "replays", cwd=tmp_path, timeout=scaled(400))
        assert replay.returncode == 0, replay.stdout + replay.stderr
        assert "request.disturbed" in kinds_of_events(only_run(tmp_path / "replays"), "relay")
