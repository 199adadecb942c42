"""Mode `client` of `latency`, `bandwidth` and `reset` disturbs the clients of one broker, and excuses nothing else."""

import asyncio
from collections import Counter
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import confluent_kafka
import pytest

from kcontroller_chaos.campaign.file import load_campaign
from kcontroller_chaos.history import read_history
from kcontroller_chaos.history.read import History
from kcontroller_chaos.runner.run import Options, run_once
from pytest_kcontroller import Chaos, KCluster
from pytest_kcontroller.broker.replication.handlers import produce
from pytest_kcontroller.controller.events.topic_change import TopicChange
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.runtime.ports import ConnectionClosedError
from tests.tools import duty_campaigns
from tests.tools.duty_campaigns import FAILOVERS, admin, fault_section, skipped
from tests.tools.tiers import exhaustive_except

MUTANT_CAMPAIGNS = Path(__file__).parents[4] / "chaos" / "campaigns" / "mutants"
KINDS = {"latency": "delay_ms = 400", "bandwidth": "rate_kb_s = 1", "reset": ""}
"""Maps each kind to the TOML line with its strength."""

CAMPAIGN = """
[campaign]
name = "clients"
duration_s = {duration_s}

[[topics]]
name = "orders"
replicas = [[0, 1, 2], [1, 2, 0]]
"""
PRODUCER = '[[workload]]\nkind = "produce"\n'


def on_clients(kind: str, target: str, at_s: float, duration_s: float | None = None) -> str:
    return fault_section(kind, target, at_s, duration_s) + f'mode = "client"\n{KINDS[kind]}\n'


def violations(directory: Path, campaign: str, seed: int = 1, mutant: str | None = None) -> list[str]:
    """Runs a campaign on `sim`, and returns the violated invariants. Without any, the run must hold."""
    file = directory / "clients.toml"
    file.write_text(campaign)
    options = Options(out=directory, backend="sim", mutant=mutant)
    result = asyncio.run(run_once(load_campaign(file), seed, options))
    assert result.details is not None, result.error
    violated = [entry["name"] for entry in result.details["invariants"] if entry["verdict"] == "violated"]
    assert violated or result.verdict == "held", [part["detail"] for part in result.details["parts"].values()]
    return violated


def history_of(directory: Path, sections: str, duration_s: float = 7) -> History:
    assert violations(directory, CAMPAIGN.format(duration_s=duration_s) + sections) == []
    (run,) = directory.glob("clients/*/run.json")
    return read_history(run.parent / "history")


def slow_sends(history: History) -> Iterator[tuple[int, float]]:
    """Yields the partition and the start in seconds of each send that took more than 0.1 s."""
    started_us = {}
    for step in history.operations():
        if step["type"] == "invoke":
            started_us[step["id"]] = step["t_us"]
        elif step["f"] == "produce" and step["t_us"] - started_us[step["id"]] > 100_000:
            yield step["partition"], started_us[step["id"]] / 1e6


GATE = "[thresholds]\nmax_longest_outage_s = 5\n"


@pytest.mark.simulated
def test_one_round_trip_proves_a_delay(tmp_path: Path) -> None:
    history = history_of(tmp_path, PRODUCER + on_clients("latency", "node:0", 1, 0.8) + GATE, duration_s=3)
    (applied,) = history.of("fault.applied")
    (healed,) = history.of("fault.healed")
    assert healed["t_us"] - applied["t_us"] == pytest.approx(800_000, abs=100_000)


def test_a_key_of_another_mode_is_refused_with_the_mode(tmp_path: Path) -> None:
    with pytest.raises(UsageError, match="latency has no key `peer` in mode `client`"):
        history_of(tmp_path, on_clients("latency", "node:0", 1) + "peer = 1\n")


def test_a_gate_refuses_a_delay_that_would_outlast_its_duration(tmp_path: Path) -> None:
    with pytest.raises(UsageError, match=r"observing this delay takes 0\.8 s"):
        history_of(tmp_path, PRODUCER + on_clients("latency", "node:0", 1, 0.7) + GATE)


@pytest.mark.simulated
@pytest.mark.parametrize("kind", ["latency", "bandwidth"])
def test_only_the_clients_of_the_broker_are_slow_until_the_healing(tmp_path: Path, kind: str) -> None:
    history = history_of(tmp_path, PRODUCER + on_clients(kind, "node:0", 2, 3))
    (applied,) = history.of("fault.applied")
    (healed,) = history.of("fault.healed")

    slow = [(partition, start_s) for partition, start_s in slow_sends(history) if start_s > applied["t_us"] / 1e6]
    assert {partition for partition, _ in slow} == {0}
    assert max(start_s for _, start_s in slow) < healed["t_us"] / 1e6


@pytest.mark.simulated
def test_a_reset_of_a_delayed_link_loses_the_request_in_flight(tmp_path: Path) -> None:
    faults = on_clients("latency", "node:0", 1, 4) + on_clients("reset", "node:0", 3)
    history = history_of(tmp_path, PRODUCER + "rate = 20\n" + faults)
    lost = [step for step in history.operations() if step["type"] == "info"]
    assert [(step["partition"], step["error"]) for step in lost] == [(0, "NETWORK_EXCEPTION")]


NEW_LEADER = """
[[workload]]
kind = "produce"
rate = 0.2
clients = 4

[[workload]]
kind = "admin"
action = "reassign"
topic = "orders"
replicas = [1, 0, 2]
at_s = 1

[[workload]]
kind = "admin"
action = "elect_preferred"
at_s = 12
"""


@pytest.mark.simulated
def test_an_idle_client_may_notice_each_reset_much_later(tmp_path: Path) -> None:
    resets = on_clients("reset", "node:0", 12.5) + on_clients("reset", "node:1", 12.5)
    history = history_of(tmp_path, NEW_LEADER + resets, duration_s=25)
    errors = Counter(step["process"] for step in history.operations() if step.get("error") == "NETWORK_EXCEPTION")
    assert max(errors.values()) == 2


@pytest.mark.simulated
def test_a_reset_does_not_excuse_a_broker_that_keeps_closing_connections(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def close_connection(**_: object) -> None:
        raise ConnectionClosedError("a planted bug")

    monkeypatch.setattr(produce, "ProduceResponse", close_connection)
    campaign = CAMPAIGN.format(duration_s=7) + PRODUCER + on_clients("reset", "node:0", 1)
    assert "due-work-is-done" in violations(tmp_path, campaign)


@pytest.mark.simulated
@pytest.mark.slow
@pytest.mark.parametrize("kind", KINDS)
def test_a_late_controller_is_found_during_the_fault(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, kind: str
) -> None:
    """The second failover catches up on the work, so only deadlines show the bug."""
    campaign = duty_campaigns.CAMPAIGN.format(cluster="") + FAILOVERS
    campaign += admin("create_topic", "partitions = 1\nreplication_factor = 2", "new")
    for node in range(4):
        if kind == "reset":
            campaign += "".join(on_clients(kind, f"node:{node}", half_s / 2) for half_s in range(11, 24))
        else:
            campaign += on_clients(kind, f"node:{node}", 5, 8)

    skipped(TopicChange)(monkeypatch)
    assert violations(tmp_path, campaign) == ["due-work-is-done", "leaders-in-time"]


@pytest.mark.simulated
@pytest.mark.parametrize("kind", KINDS)
def test_a_mutant_is_found_during_the_fault(tmp_path: Path, kind: str) -> None:
    campaign = (MUTANT_CAMPAIGNS / "KAFKA-3143.toml").read_text() + on_clients(kind, "controller", 0, 10)
    assert violations(tmp_path, campaign, mutant="KAFKA-3143") == ["dead-brokers-leave-isr", "dead-leave-isr-in-time"]


GENERATED = """
[[workload]]
kind = "produce"
idempotent = true
batch = 50
rate = 1

[[workload]]
kind = "consume"
rate = 0.3
timeout_s = 0.5

[[workload]]
kind = "probe"

[[workload]]
kind = "admin_client"

[thresholds]
operations_ok = 0

[generator]
faults = ["latency:client", "bandwidth:client", "reset:client", "graceful_stop", "restart"]
admin = ["create_topic", "elect_preferred"]
targets = ["controller", "leader", "random", "others"]
every_s = [0.1, 3]
lasting_s = [0.1, 4]
follow_ups = 0.5
"""


@pytest.mark.simulated
@pytest.mark.slow
@pytest.mark.parametrize("seed", exhaustive_except(range(1, 21), 1))
def test_no_invariant_blames_a_broker(tmp_path: Path, seed: int) -> None:
    assert violations(tmp_path, CAMPAIGN.format(duration_s=20) + GENERATED, seed) == []


@pytest.mark.slow
@pytest.mark.kcontroller(nodes=1, backends=["process"])
def test_a_real_client_sees_the_delay_the_limit_and_the_reset(kcluster: KCluster, chaos: Chaos) -> None:
    kcluster.create_topic("orders")
    errors: list[confluent_kafka.KafkaError] = []
    producer = confluent_kafka.Producer({"bootstrap.servers": kcluster.bootstrap_servers, "error_cb": errors.append})

    def send_s(size: int) -> float:
        """Returns how long the client waited until a record of this size was acknowledged."""
        reports: list[confluent_kafka.Message] = []
        producer.produce("orders", b"x" * size, on_delivery=lambda _, message: reports.append(message))
        producer.flush(scaled(30))
        (report,) = reports
        assert report.error() is None
        return report.latency() or 0

    with closing(producer):
        send_s(1)
        with chaos.fault("latency", mode="client", delay_ms=200):
            assert send_s(1) >= 0.4
        with chaos.fault("bandwidth", mode="client", rate_kb_s=50):
            assert send_s(30_000) >= 0.5

        with chaos.fault("reset", mode="client"):
            kcluster.wait_until(lambda: producer.poll(0) or errors)
        send_s(1)
    kcluster.check()
