"""Planted loops and wrong responses are violations that name their cause, and the audit changes no run."""

import asyncio
import contextlib
import struct
from dataclasses import replace

import pytest

from kcontroller_chaos import search
from kcontroller_chaos.audit import session
from kcontroller_chaos.audit.auditors.controller_responses import ControllerResponses
from kcontroller_chaos.audit.exchanges import Connection
from kcontroller_chaos.backends.livelock import spinning
from kcontroller_chaos.backends.sim import Simulation
from pytest_kcontroller.broker import isr, replicas
from pytest_kcontroller.broker.log_dir import LogDirs
from pytest_kcontroller.controller.context import Context
from pytest_kcontroller.controller.events import alter_partition
from pytest_kcontroller.controller.events.topic_change import TopicChange
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.runtime.ports import ConnectionClosedError
from pytest_kcontroller.wire.errors import ErrorCode

CAMPAIGN = """
campaign = { name = "small", duration_s = 5 }
cluster = { nodes = 3, session_timeout_ms = 1000 }
topics = [{ name = "orders", partitions = 3, replication_factor = 3 }]
faults = [{ kind = "kill", target = "controller", at_s = 0.5, duration_s = 2 }]
"""


@pytest.fixture
def run(tmp_path):
    def run_campaign():
        (file := tmp_path / "small.toml").write_text(CAMPAIGN)
        spec = search.RunSpec.from_file(str(file), backend="sim", keep=False)
        return search.run(spec, [1], executor=search.InProcessExecutor())[0]

    return run_campaign


def entry(summary, name):
    return next(one for one in summary.details["invariants"] if one["name"] == name)


def violation(summary, name):
    assert summary.verdict == entry(summary, name)["verdict"] == "violated"
    return entry(summary, name)["seen"]


@pytest.mark.slow
def test_a_step_that_never_returns(monkeypatch, run):
    namespace = {"__name__": isr.__name__}  # a loop in the test's own module would count as a plugin's
    exec("async def spin(self):\n    while True: pass", namespace)
    monkeypatch.setattr(isr.IsrSender, "run", namespace["spin"])
    monkeypatch.setattr(spinning, "MIN_CPU_S", 0.3)
    assert "never yields" in violation(run(), "no-livelock")


@pytest.mark.slow
def test_a_task_that_never_lets_time_pass(monkeypatch, run):
    async def busy(self):
        while True:  # noqa: ASYNC110 - the planted loop
            await asyncio.sleep(0)

    monkeypatch.setattr(isr.IsrSender, "run", busy)
    assert ".busy" in violation(run(), "no-livelock")


@pytest.mark.slow
def test_endless_reads(monkeypatch, run):
    async def poll(self, term):
        while True:
            await term.store.get("/controller")

    monkeypatch.setattr(TopicChange, "process", poll)
    assert "waited for ZooKeeper" in violation(run(), "no-livelock")


@pytest.mark.slow
@pytest.mark.parametrize("backs_off", [False, True])
def test_retries_are_a_loop_only_without_backoff(monkeypatch, run, backs_off):
    monkeypatch.setattr(alter_partition, "check_broker", lambda *_: ErrorCode.STALE_BROKER_EPOCH)
    if not backs_off:
        monkeypatch.setattr(isr, "INITIAL_BACKOFF_US", 0)
    summary = run()
    assert "it knew the current broker epoch" in violation(summary, "controller-messages-valid")
    assert ("last received STALE_BROKER_EPOCH" in entry(summary, "no-livelock")["seen"]) is not backs_off


@pytest.mark.slow
def test_endless_elections(monkeypatch, run):
    def fail(*_, **__):
        raise OSError("planted")

    monkeypatch.setattr(Context, "add_topic", fail)
    assert "the nodes wrote /controller" in violation(run(), "no-livelock")


def test_an_internal_error_at_the_start_is_a_violation(monkeypatch, run):
    monkeypatch.setattr(LogDirs, "load", None)
    assert "TypeError" in violation(run(), "no-internal-errors")


@pytest.mark.slow
def test_a_current_broker_epoch_must_be_accepted(monkeypatch, run):
    monkeypatch.setattr(replicas, "is_broker_epoch_stale", lambda epoch, own: epoch <= own)
    assert "is its latest registration" in violation(run(), "brokers-follow-controller")


@pytest.mark.slow
def test_a_fenced_leader_epoch_needs_a_higher_one(monkeypatch, run):
    check = alter_partition.check
    monkeypatch.setattr(
        alter_partition, "check", lambda context, tp, item: check(context, tp, replace(item, leader_epoch=0))
    )
    assert "FENCED_LEADER_EPOCH, but leader epoch" in violation(run(), "controller-messages-valid")


def test_an_auditor_that_raises_gives_unknown(monkeypatch, run):
    monkeypatch.setattr(ControllerResponses, "sent", lambda self, exchange: 1 / 0)
    summary = run()
    assert summary.verdict == "unknown"
    assert "ZeroDivisionError" in entry(summary, "controller-messages-valid")["seen"]
    assert entry(summary, "brokers-follow-controller")["verdict"] == "held"


@pytest.mark.slow
def test_the_audit_does_not_change_the_history(monkeypatch, run):
    histories, history = [], Simulation.history

    def keep(self):
        events = history(self)
        histories.append([event for event in events if event["kind"] != "run.audited"])
        return events

    monkeypatch.setattr(Simulation, "history", keep)
    assert run().verdict == "held"
    monkeypatch.setattr(session.World, "observe", lambda self, tap: None)
    run()
    assert histories[0] == histories[1]


def test_split_frames_are_paired_past_a_request_without_a_response():
    steps = []
    connection = Connection("client", "node-1", "", int, lambda stage, one: steps.append((stage, one.correlation_id)))
    requests = b"".join(struct.pack(">ihhi", 8, 0, 9, number) for number in (1, 2, 3))
    for byte in requests:
        connection.written(bytes([byte]), by_client=True)
    connection.read(len(requests) - 1, by_client=False)
    connection.written(struct.pack(">ii", 4, 2), by_client=False)
    connection.read(8, by_client=True)
    connection.ended("closed", by_client=True)
    assert steps[:5] == [("sent", 1), ("sent", 2), ("sent", 3), ("handled", 1), ("handled", 2)]
    assert steps[5:] == [("answered", 2), ("received", 2), ("abandoned", 3)]


@pytest.mark.slow
def test_connecting_without_backoff_is_a_loop(monkeypatch, run):
    async def connect(self):
        while True:
            with contextlib.suppress(ConnectionClosedError):
                (await self._transport.connect(Address("node-0", 9092))).close()

    monkeypatch.setattr(isr.IsrSender, "run", connect)
    assert "connected to node 0" in violation(run(), "no-livelock")


def test_a_run_that_timed_out_is_not_known_to_be_free_of_loops(monkeypatch, run):
    history = Simulation.history
    monkeypatch.setattr(Simulation, "history", lambda self: history(self, EnvironmentFailure("it timed out")))
    summary = run()
    assert (summary.verdict, entry(summary, "no-livelock")["verdict"]) == ("environment", "unknown")
