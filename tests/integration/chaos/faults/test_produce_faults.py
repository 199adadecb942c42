"""Faults on Produce hit exactly their requests, and excuse nothing else."""

import asyncio
import json
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import pytest

from kcontroller_chaos.audit.leader.report import RESPONSES
from kcontroller_chaos.campaign.file import load_campaign
from kcontroller_chaos.campaign.schedule import build_schedule
from kcontroller_chaos.faults._requests import MAX_COUNT, REQUEST_WAIT_S
from kcontroller_chaos.faults.produce_error import ERRORS
from kcontroller_chaos.history.read import read_history
from kcontroller_chaos.runner.run import Options, run_once
from kcontroller_chaos.search import RunSpec, StoredSchedule
from pytest_kcontroller import KCluster
from pytest_kcontroller.broker.replication.handlers import produce
from pytest_kcontroller.cli import main
from pytest_kcontroller.controller.machines.partitions import PartitionMachine
from pytest_kcontroller.errors import EnvironmentFailure, ProduceError
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.node import produce_faults
from pytest_kcontroller.runtime.holds import AFTER_APPEND
from pytest_kcontroller.wire.errors import ErrorCode
from tests.tools.campaign_texts import copy_in_report, shrunk_text
from tests.tools.tiers import exhaustive_except

pytestmark = pytest.mark.simulated

CAMPAIGN = """
[campaign]
name = "produce"
duration_s = {duration_s}

[cluster]
nodes = 3
session_timeout_ms = 1000

[[topics]]
name = "orders"
replicas = [[0, 1]]

[[topics]]
name = "idle"
replicas = [[2, 1]]
"""
"""Node 0 is the controller, and leads the only partition with a producer."""
DROP = {"kind": "drop_reply", "request": "Produce"}
REJECT = {"kind": "produce_error", "error": "MESSAGE_TOO_LARGE"}
EACH_FAULT = pytest.mark.parametrize("keys", [DROP, REJECT], ids=["drop_reply", "produce_error"])


def table(name: str, keys: dict[str, object]) -> str:
    lines = [f"{key} = {json.dumps(value)}\n" for key, value in keys.items()]
    return f"[[{name}]]\n{''.join(lines)}"


def fault(keys: dict[str, object], **more: object) -> str:
    return table("faults", {"target": "node:0", "at_s": 1, **keys, **more})


def producer(**keys: object) -> str:
    return table("workload", {"kind": "produce", "topic": "orders", **keys})


@dataclass
class Outcome:
    verdict: str
    details: Any
    directory: Path

    @property
    def violated(self) -> set[str]:
        return {entry["name"] for entry in self.details["invariants"] if entry["verdict"] == "violated"}

    def events(self, kind: str) -> list[Any]:
        return list(read_history(self.directory / "history").of(kind))

    def results(self) -> list[tuple[str, str | None]]:
        """Returns the outcome and the error of each write that did not succeed."""
        steps = read_history(self.directory / "history").operations()
        writes = [step for step in steps if step["f"] == "produce"]
        return [(step["type"], step.get("error")) for step in writes if step["type"] in ("fail", "info")]


Run = Callable[..., Outcome]


@pytest.fixture
def run(tmp_path: Path) -> Run:
    def run(*tables: str, duration_s: float = 3) -> Outcome:
        file = tmp_path / "produce.toml"
        file.write_text(CAMPAIGN.format(duration_s=duration_s) + "".join(tables))
        result = asyncio.run(run_once(load_campaign(file), 1, Options(out=tmp_path, backend="sim")))
        return Outcome(result.verdict, result.details, result.path)

    return run


@pytest.mark.parametrize("error", exhaustive_except(ERRORS, "UNKNOWN_PRODUCER_ID", "REQUEST_TIMED_OUT"))
def test_every_client_survives_an_error_and_no_broker_is_blamed(run: Run, error: str) -> None:
    clients = producer(), producer(idempotent=True), producer(acks=1), producer(acks=0)
    probe = table("workload", {"kind": "probe", "topic": "orders"})
    outcome = run(*clients, probe, fault(REJECT, error=error, count=40, at_s=0))
    assert outcome.verdict == "held", outcome.details["parts"]
    assert [event["error"] for event in outcome.events("produce.disturbed")] == [error] * 40


def test_a_rejected_record_fails_and_is_not_stored(run: Run) -> None:
    outcome = run(producer(), fault(REJECT, error="TOPIC_AUTHORIZATION_FAILED", count=3))
    assert outcome.verdict == "held", outcome.details["parts"]
    assert outcome.results() == [("fail", "TOPIC_AUTHORIZATION_FAILED")] * 3


@pytest.mark.parametrize(("idempotent", "results"), [(False, [("info", "NETWORK_EXCEPTION")] * 3), (True, [])])
def test_only_an_idempotent_producer_retries_after_a_dropped_response(
    run: Run, idempotent: bool, results: list[object]
) -> None:
    outcome = run(producer(idempotent=idempotent), fault(DROP, count=3))
    assert outcome.verdict == "held", outcome.details["parts"]
    assert outcome.results() == results


def test_overlapping_faults_keep_their_own_counts(run: Run) -> None:
    faults = fault(REJECT, count=2), fault(REJECT, count=3), fault(DROP, count=1), fault(DROP, count=2)
    outcome = run(producer(), *faults)
    assert outcome.verdict == "held", outcome.details["parts"]
    hit_by = sorted(event["point"].rpartition(":")[2] for event in outcome.events("produce.disturbed"))
    assert hit_by == ["fault-0"] * 2 + ["fault-1"] * 3 + ["fault-2"] + ["fault-3"] * 2


NEIGHBOUR = table("topics", {"name": "orders-0", "replicas": [[0, 1], [0, 1]]})
"""Node 0 leads these partitions too, and their names start like that of the target."""


def hit_partitions(outcome: Outcome) -> set[str]:
    return {partition for event in outcome.events("produce.disturbed") for partition in event["partitions"]}


@EACH_FAULT
@pytest.mark.parametrize(
    ("target", "hit"), [("leader-of:orders-00", {"orders-0"}), ("node:0", {"orders-0", "orders-0-0", "orders-0-1"})]
)
def test_only_a_target_that_names_a_partition_spares_the_others(
    run: Run, keys: dict[str, object], target: str, hit: set[str]
) -> None:
    outcome = run(NEIGHBOUR, producer(), producer(topic="orders-0"), fault(keys, target=target, count=9))
    assert outcome.verdict == "held", outcome.details["parts"]
    assert hit_partitions(outcome) == hit


@pytest.mark.parametrize("error", ["MESSAGE_TOO_LARGE", "REQUEST_TIMED_OUT"])
def test_the_other_partitions_of_a_request_are_handled(run: Run, error: str) -> None:
    """The probe writes several partitions at once, and the auditors check each result."""
    probe = table("workload", {"kind": "probe", "topic": "orders-0", "rate": 50})
    faults = [
        fault(REJECT, error=error, target=f"leader-of:orders-0-{number}", count=10, at_s=number) for number in (0, 1)
    ]
    outcome = run(NEIGHBOUR, probe, *faults)
    assert outcome.verdict == "held", outcome.details["parts"]
    hits = {
        (event["point"].rpartition(":")[2], *set(event["partitions"])) for event in outcome.events("produce.disturbed")
    }
    assert hits == {("fault-0", "orders-0-0"), ("fault-1", "orders-0-1")}


def test_a_fault_on_an_idle_partition_names_it(run: Run) -> None:
    idle = fault(REJECT, target="leader-of:orders-0-1", duration_s=1)
    outcome = run(NEIGHBOUR, producer(), idle, fault(DROP, at_s=2))
    (missed,) = outcome.events("fault.not-observed")
    assert "the fault hit no Produce request for orders-0-1" in missed["why"]


@pytest.mark.parametrize(
    ("workload", "targets"),
    [
        ({"kind": "produce", "topic": "orders"}, {"leader-of:orders-0"}),
        ({"kind": "consume"}, {"random"}),
        ({"kind": "command", "command": "true", "consumes": ["idle"]}, {"random"}),
        ({"kind": "command", "command": "true", "consumes": ["idle"], "expect": "ORDERS"}, {"leader-of:orders-0"}),
    ],
    ids=["producer", "consumer", "undeclared", "expected"],
)
def test_the_generator_names_only_written_partitions(
    tmp_path: Path, workload: dict[str, object], targets: set[str]
) -> None:
    clients = table("workload", workload).replace('"ORDERS"', '[{topic = "orders", source = "idle"}]')
    generator = '[generator]\nfaults = ["produce_error"]\ntargets = ["leader"]\n'
    file = tmp_path / "generated.toml"
    file.write_text(CAMPAIGN.format(duration_s=60) + clients + generator)
    actions = build_schedule(load_campaign(file), 1).actions
    assert {action.target for action in actions} == targets
    assert {action.parameters["count"] for action in actions} == {1}


def lasted_s(outcome: Outcome) -> float:
    applied = outcome.events("fault.applied")[0]
    (healed,) = (event for event in outcome.events("fault.healed") if event["fault"] == applied["fault"])
    return float(healed["t_us"] - applied["t_us"]) / 1e6


def test_a_fault_without_an_end_stops_at_its_limit(run: Run) -> None:
    outcome = run(producer(rate=1), fault(REJECT, count=1000))
    assert outcome.verdict == "held", outcome.details["parts"]
    assert lasted_s(outcome) == pytest.approx(REQUEST_WAIT_S, abs=0.1)
    assert [event["trigger"] for event in outcome.events("trigger.missed")] == [
        "Produce request 1000 of the fault fault-0"
    ]


def test_a_duration_ends_the_fault_before_its_count(run: Run) -> None:
    outcome = run(producer(), fault(REJECT, count=1000, duration_s=1))
    assert outcome.verdict == "held", outcome.details["parts"]
    assert lasted_s(outcome) == pytest.approx(1, abs=0.1)


GATE = "[thresholds]\nmax_longest_outage_s = 1\n"


@EACH_FAULT
@pytest.mark.parametrize("end", [{"duration_s": 1}, {"until": "observed:fault-1"}], ids=["duration_s", "until"])
def test_a_fault_with_an_end_and_no_count_hits_every_request(
    run: Run, keys: dict[str, object], end: dict[str, object]
) -> None:
    later = fault({"kind": "latency"}, target="node:2", at_s=2)
    outcome = run(producer(), fault(keys, **end), later)
    assert outcome.verdict == "held", outcome.details["parts"]
    hits_us = [event["t_us"] for event in outcome.events("produce.disturbed")]
    assert (hits_us[-1] - hits_us[0]) / 1e6 == pytest.approx(lasted_s(outcome), abs=0.3)
    assert lasted_s(outcome) > 0.6


def test_only_a_new_fault_on_produce_with_an_end_has_no_limit() -> None:
    faults = (
        fault(REJECT, duration_s=1),
        fault(REJECT),
        fault(REJECT, duration_s=1, count=2),
        fault(DROP, request="UpdateMetadata", duration_s=1),
    )
    text = CAMPAIGN.format(duration_s=3) + producer() + "".join(faults)

    def counts(spec: RunSpec) -> list[int]:
        return [listed.fault.parameters["count"] for listed in spec.load_campaign().faults]

    new = RunSpec(campaign=text)
    stored = replace(new, schedule=StoredSchedule(1, ()))
    assert counts(new) == [MAX_COUNT, 1, 2, 1]
    assert counts(replace(stored, defaults=new.load_campaign().defaults)) == counts(new)

    shrunk = RunSpec(campaign=shrunk_text(text))
    for of_earlier_release in (stored, shrunk, copy_in_report(text)):
        assert counts(of_earlier_release) == [1, 1, 2, 1]


@pytest.mark.parametrize(("keys", "violated"), [({"count": 1}, set()), ({}, {"max_longest_outage_s"})])
def test_a_gate_measures_the_duration_unless_a_count_is_stated(
    run: Run, keys: dict[str, object], violated: set[str]
) -> None:
    outcome = run(producer(), fault(REJECT, duration_s=2, **keys), GATE, duration_s=4)
    assert outcome.violated == violated


def test_the_plan_says_when_a_fault_without_an_end_is_healed(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    file = tmp_path / "produce.toml"
    file.write_text(CAMPAIGN.format(duration_s=3) + producer() + fault(REJECT, count=100))
    assert main(["campaign", "plan", str(file)]) == 0
    assert "after 100 requests, at most 30 s" in capsys.readouterr().out


@pytest.mark.parametrize(
    ("keys", "start"), [(DROP, {"when": "observed:fault-0"}), (REJECT, {"at_s": 2})], ids=["trigger", "time"]
)
def test_the_fault_ends_with_its_broker(run: Run, keys: dict[str, object], start: dict[str, object]) -> None:
    kill = table("faults", {"kind": "kill", "target": "node:0", "duration_s": 0.5, **start})
    outcome = run(producer(), fault(keys, count=1000), kill, duration_s=5)
    assert outcome.verdict == "held", outcome.details["parts"]
    assert lasted_s(outcome) < 2


@pytest.mark.parametrize(
    "tables",
    [
        [fault(REJECT, duration_s=1)],
        [fault(DROP, target="node:2", duration_s=1), producer()],
        [fault(DROP, duration_s=1), producer(acks=0)],
    ],
    ids=["no producer", "another broker", "no response to drop"],
)
def test_a_fault_that_hits_no_request_is_not_observed(run: Run, tables: list[str]) -> None:
    outcome = run(*tables)
    assert outcome.verdict == "environment"
    (missed,) = outcome.events("fault.not-observed")
    assert "the fault hit no Produce request" in missed["why"]


def test_a_starved_fault_names_the_fault_that_took_its_requests(run: Run) -> None:
    outcome = run(producer(rate=2), fault(REJECT, count=1000, duration_s=scaled(7)), fault(DROP, at_s=2, duration_s=1))
    (missed,) = outcome.events("fault.not-observed")
    assert "the overlapping fault fault-0 took the Produce requests" in missed["why"]


@pytest.mark.slow
@EACH_FAULT
def test_a_late_election_is_found_during_the_fault(
    run: Run, monkeypatch: pytest.MonkeyPatch, keys: dict[str, object]
) -> None:
    """The election does happen, so only a deadline finds the bug. The controller's requests are hit all the time."""
    kill = fault({"kind": "kill"}, target="node:2", at_s=1.5, duration_s=5)
    tables = producer(rate=20), fault(keys, count=1000, duration_s=6), kill
    assert run(*tables, duration_s=8).verdict == "held"
    original = PartitionMachine.trigger_online

    async def late(machine: PartitionMachine, cause: str, *arguments: Any) -> Any:
        if cause == "BrokerChange":
            await asyncio.sleep(1.5)
        return await original(machine, cause, *arguments)

    monkeypatch.setattr(PartitionMachine, "trigger_online", late)
    violated = run(*tables, duration_s=8).violated
    assert "leaders-in-time" in violated
    assert all(name.endswith("-in-time") or name == "due-work-is-done" for name in violated), violated


@pytest.mark.slow
@EACH_FAULT
def test_a_wrong_state_is_found_during_the_fault(tmp_path: Path, keys: dict[str, object]) -> None:
    """With KAFKA-3143, the next controller leaves the dead one in the ISR."""
    topic = table("topics", {"name": "busy", "replicas": [[1, 0], [2, 0]]})
    faults = fault(keys, target="others", count=1000, duration_s=5) + fault({"kind": "kill"}, at_s=1.5, duration_s=4)
    file = tmp_path / "mutant.toml"
    file.write_text(CAMPAIGN.format(duration_s=7) + topic + producer(topic="busy") + faults)
    command = ["campaign", "run", str(file), "--backend", "sim", "--seeds", "1", "--out", str(tmp_path)]
    assert main(command) == 0
    assert main([*command, "--mutant", "KAFKA-3143"]) == 1


@EACH_FAULT
def test_the_same_error_without_a_cause_is_found_once_the_count_is_spent(
    run: Run, monkeypatch: pytest.MonkeyPatch, keys: dict[str, object]
) -> None:
    original = produce._admit

    def reject(manager: Any, *arguments: Any) -> Any:
        if 3 < asyncio.get_running_loop().time() < 6:
            raise produce.PartitionError(ErrorCode.CORRUPT_MESSAGE, "a planted bug")
        return original(manager, *arguments)

    monkeypatch.setattr(produce, "_admit", reject)
    injected = {**keys, "error": "CORRUPT_MESSAGE"} if keys is REJECT else keys
    outcome = run(producer(), fault(injected, count=1, duration_s=7), duration_s=8)
    assert outcome.violated == {"leader-errors-have-causes", "due-work-is-done"}


def test_a_broker_that_returns_another_error_than_the_injected_one_is_blamed(
    run: Run, monkeypatch: pytest.MonkeyPatch
) -> None:
    original = produce_faults._insert_rejections

    def swap(topic: Any, results: Any, errors: dict[str, str]) -> None:
        original(topic, results, dict.fromkeys(errors, "CORRUPT_MESSAGE"))

    monkeypatch.setattr(produce_faults, "_insert_rejections", swap)
    assert run(producer(), fault(REJECT)).violated == {"leader-errors-have-causes"}


def test_a_follower_may_stay_in_the_isr_while_every_record_is_rejected(run: Run) -> None:
    """After UNKNOWN_SERVER_ERROR, the producer cannot tell that the leader has nothing new."""
    cut = fault({"kind": "partition"}, mode="data", target="node:1", at_s=1.01, duration_s=60)
    errors = fault(REJECT, error="UNKNOWN_SERVER_ERROR", count=1000, duration_s=61)
    outcome = run(producer(rate=1), errors, cut, duration_s=63)
    assert outcome.verdict == "held", outcome.details["parts"]


def test_a_broker_that_hides_a_wrong_success_behind_the_error_is_blamed(
    run: Run, monkeypatch: pytest.MonkeyPatch
) -> None:
    original = produce_faults._fail_appended

    def misplace(response: Any, holds: Any) -> bool:
        failed = original(response, holds)
        response.responses[0].partition_responses[0].base_offset += failed
        return failed

    monkeypatch.setattr(produce_faults, "_fail_appended", misplace)
    assert run(producer(), fault(REJECT, error="REQUEST_TIMED_OUT")).violated == {RESPONSES}


def test_a_real_timeout_does_not_count_as_the_injected_error(run: Run) -> None:
    """Only the records with acks=0 are appended without an error while the follower is cut off."""
    cut = fault({"kind": "partition"}, mode="data", target="node:1", at_s=0.5, duration_s=8)
    errors = fault(REJECT, error="REQUEST_TIMED_OUT", count=1000, duration_s=6)
    alone = run(producer(timeout_s=1), cut, errors, duration_s=9)
    assert ("info", "REQUEST_TIMED_OUT") in alone.results()
    assert not alone.events("produce.disturbed")
    mixed = run(producer(timeout_s=1), producer(acks=0), cut, errors, duration_s=9)
    assert mixed.verdict == "held", mixed.details["parts"]


@EACH_FAULT
def test_the_kafka_backend_refuses_the_fault_without_a_users_client(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], keys: dict[str, object]
) -> None:
    file = tmp_path / "produce.toml"
    file.write_text(CAMPAIGN.format(duration_s=3) + producer() + fault(keys))
    assert main(["campaign", "run", str(file), "--backend", "kafka", "--out", str(tmp_path / "runs")]) == 2
    error = capsys.readouterr().err
    assert f"{keys['kind']} spares the built-in workloads" in error
    assert not (tmp_path / "runs").exists()


@pytest.mark.kcontroller(backend="sim", nodes=1)
def test_the_fixture_rejects_and_drops(kcluster: KCluster, chaos: Any) -> None:
    kcluster.create_topic("orders")
    kcluster.wait_until_converged()
    with chaos.fault("produce_error", error="MESSAGE_TOO_LARGE"), pytest.raises(ProduceError, match="TOO_LARGE"):
        kcluster.produce("orders", ["rejected"])
    with chaos.fault("produce_error", count=3):
        kcluster.produce("orders", ["retried"])
    with chaos.fault("drop_reply", request="Produce"):
        kcluster.produce("orders", ["once"])
    kcluster.create_topic("invoices")
    with chaos.fault("produce_error", error="MESSAGE_TOO_LARGE", target="leader-of:invoices-0"):
        kcluster.produce("orders", ["spared"])
        with pytest.raises(ProduceError, match="TOO_LARGE"):
            kcluster.produce("invoices", ["rejected"])
    assert [record.value for record in kcluster.consume("orders")] == [b"retried", b"once", b"spared"]
    kcluster.check()

    with pytest.raises(EnvironmentFailure, match="hit no Produce request"):
        chaos.inject("produce_error").heal()
    with pytest.raises(EnvironmentFailure, match="waited for a LeaderAndIsr request"):
        chaos.inject("drop_reply").heal()


@pytest.mark.parametrize("error", AFTER_APPEND)
@pytest.mark.kcontroller(backend="sim", nodes=2)
def test_an_error_after_the_append_leaves_the_record(kcluster: KCluster, chaos: Any, error: str) -> None:
    kcluster.create_topic("orders", assignment={0: [0, 1]})
    kcluster.wait_until_converged()
    with chaos.fault("produce_error", error=error, target=0), pytest.raises(ProduceError, match=error):
        kcluster.produce("orders", ["in doubt"], acks=1)
    with chaos.fault("produce_error", error=error, target=0, count=2):
        kcluster.produce("orders", ["once"])  # an idempotent retry
    assert [record.value for record in kcluster.consume("orders")] == [b"in doubt", b"once"]
    kcluster.check()


@pytest.mark.parametrize(
    "end", [{"duration_s": 60}, {"until": "znode.created:/end"}, {}], ids=["duration_s", "until", "block"]
)
@pytest.mark.kcontroller(backend="sim", nodes=1)
def test_the_fixture_hits_every_request_of_a_fault_with_an_end(
    kcluster: KCluster, chaos: Any, end: dict[str, object]
) -> None:
    kcluster.create_topic("orders")
    for name, keys in {"counted": {"count": 1}, "lasting": {}}.items():
        with chaos.fault("produce_error", error="MESSAGE_TOO_LARGE", **end, **keys):
            for number in range(2):
                with suppress(ProduceError):
                    kcluster.produce("orders", [f"{name}-{number}"])
    assert [record.value for record in kcluster.consume("orders")] == [b"counted-1"]
