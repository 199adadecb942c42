"""Client workloads in running campaigns."""

import re
from collections import Counter
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from kcontroller_chaos.history import History, read_history
from kcontroller_chaos.search import InProcessExecutor, RunSpec, RunSummary
from tests.tools.programs import run_kcontroller

STUCK = """
[campaign]
name = "stuck"
duration_s = 4

[cluster]
session_timeout_ms = 1000

[[topics]]
name = "orders"
replicas = [[1], [2]]

[[topics]]
name = "unused"

[[workload]]
kind = "produce"
topic = "orders"
acks = 1
timeout_s = 2

[[faults]]
kind = "pause"
target = "leader-of:orders-0"
at_s = 1
duration_s = 5
"""

PLUGIN = """
from dataclasses import dataclass

from kcontroller_chaos.workloads import Workload
from pytest_kcontroller.hookspecs import hookimpl


@dataclass(frozen=True, kw_only=True)
class Odd(Workload):
    kind = "odd"
    how: str

    async def run(self, on):
        await on.clock.sleep_us(1_500_000)
        operation = on.invoke("wait")
        if self.how == "hang":
            await on.clock.sleep_us(10**12)
        if self.how == "not-json":
            operation.ok(value=b"bytes")
        raise SystemExit(3) if self.how == "exit" else KeyError("oops")

    async def final_read(self, on):
        on.invoke("count").ok(running=len(on.cluster.running))


@hookimpl
def kcontroller_workloads():
    return [Odd]
"""


def run(spec: RunSpec) -> RunSummary:
    (summary,) = InProcessExecutor().run([spec])
    return summary


def history_of(summary: RunSummary) -> History:
    assert summary.directory is not None
    return read_history(summary.directory / "history")


def steps(history: History, **wanted: Any) -> list[Any]:
    return [step for step in history.operations() if wanted.items() <= step.items()]


def assert_nothing_lost(summary: RunSummary) -> None:
    """Compares the acknowledgements with the final reads, independently of the invariants."""
    assert summary.verdict == "held", summary
    history = history_of(summary)
    assert set(Counter(step["id"] for step in history.operations()).values()) == {2}
    for partition in (0, 1):
        ok = {"type": "ok", "partition": partition}
        acknowledged = {step["offset"]: step["value"] for step in steps(history, f="produce", **ok)}
        (final,) = steps(history, f="final-read", **ok)
        assert acknowledged
        assert acknowledged.items() <= {offset: value for offset, _, value in final["records"]}.items()
        assert final["last"] and final["high_watermark"] == final["log_end"] == len(final["records"])
        assert [step["records"] for step in steps(history, f="read-replica", **ok)] == [final["records"]] * 3
        consumed = [record for step in steps(history, f="consume", **ok) for record in step["records"]]
        assert consumed and consumed == final["records"][: len(consumed)]


@pytest.mark.parametrize("idempotent", ["true", "false"])
def test_produce_adds_keys_for_a_compacted_topic(idempotent: str, tmp_path: Path) -> None:
    campaign = f"""
        campaign = {{ name = "compacted", duration_s = 2 }}
        topics = [{{ name = "t", partitions = 2, replication_factor = 3, config = {{ "cleanup.policy" = "compact" }} }}]
        workload = [{{ kind = "produce", idempotent = {idempotent} }}, {{ kind = "consume" }}]
        thresholds = {{ faults_applied = 0, operations_ok = 0 }}
    """
    summary = run(RunSpec(campaign=campaign, backend="sim", out=tmp_path))
    assert_nothing_lost(summary)
    assert not steps(history_of(summary), f="produce", type="fail")


@pytest.mark.slow
def test_the_records_campaign_loses_nothing_and_replays_exactly(tmp_path: Path) -> None:
    spec = RunSpec.from_file("builtin:records", backend="sim", out=tmp_path / "first")
    first, in_memory = run(spec), run(replace(spec, keep=False))
    assert_nothing_lost(first)
    assert first.directory and first.details and in_memory.details
    assert in_memory.details["records"] == first.details["records"]
    ran = run_kcontroller("replay", first.directory, "--out", tmp_path / "second")
    assert re.search(r"\d+ records acknowledged, 0 lost", ran.stdout), ran.stdout + ran.stderr
    (replayed,) = tmp_path.glob("second/**/operations.jsonl")
    assert replayed.read_bytes() == (first.directory / "operations.jsonl").read_bytes()


@pytest.mark.exhaustive
def test_the_records_campaign_loses_nothing_on_real_nodes(tmp_path: Path) -> None:
    ran = run_kcontroller("campaign", "run", "builtin:records", "--seeds", "1", "--out", tmp_path)
    assert ran.returncode == 0, ran.stdout + ran.stderr
    assert re.search(r"[1-9]\d+ records acknowledged, 0 lost", ran.stdout)


def test_a_stuck_partition_stops_no_other_and_clients_outlast_the_last_fault(tmp_path: Path) -> None:
    history = history_of(run(RunSpec(campaign=STUCK, backend="sim", out=tmp_path)))
    since, until = (history.of(kind)[0]["t_us"] for kind in ("fault.applied", "fault.healed"))
    acknowledged = steps(history, f="produce", type="ok")
    during = [step for step in acknowledged if since + 100_000 < step["t_us"] < since + 4_900_000]
    assert {step["partition"] for step in during} == {1}
    assert len(during) >= 15
    assert acknowledged[-1]["t_us"] > until - 400_000
    assert steps(history, partition=0, type="info"), "a request to the paused leader has no known outcome"
    assert [(step["topic"], step["partition"]) for step in steps(history, f="final-read", type="invoke")] == [
        ("orders", 0),
        ("orders", 1),
    ]
    assert [(event["workload"], event["arguments"]["acks"]) for event in history.of("workload.started")] == [
        ("produce-0", 1)
    ]


def run_odd(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, how: str) -> RunSummary:
    (tmp_path / "odd_workload.py").write_text(PLUGIN)
    monkeypatch.syspath_prepend(tmp_path)
    text = STUCK.replace('"produce"\ntopic = "orders"\nacks = 1\ntimeout_s = 2', f'"odd"\nhow = "{how}"')
    return run(RunSpec(campaign=text, backend="sim", out=tmp_path, plugins=("odd_workload",)))


@pytest.mark.parametrize(
    ("how", "message"),
    [("raise", "KeyError: 'oops' (odd_workload.py:"), ("exit", "SystemExit"), ("not-json", "TypeError")],
)
def test_a_workload_that_raises_names_its_plugin(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, how: str, message: str
) -> None:
    summary = run_odd(tmp_path, monkeypatch, how)
    assert summary.verdict == "environment"
    assert f"the workload odd-0 (plugin odd_workload) failed: run() raised {message}" in summary.error
    assert history_of(summary).of("fault.healed")


def test_a_workload_that_does_not_stop_is_cancelled_before_its_final_read(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    summary = run_odd(tmp_path, monkeypatch, "hang")
    assert summary.verdict == "held"
    assert [(step["type"], step.get("error"), step.get("final")) for step in history_of(summary).operations()] == [
        ("invoke", None, None),
        ("info", "WORKLOAD_STOPPED", None),
        ("invoke", None, True),
        ("ok", None, True),
    ]
