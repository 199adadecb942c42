"""Formatting of failures. Text from plugins and logs is escaped before it reaches the terminal."""

from pathlib import Path
from typing import Any

import pytest

from kcontroller_chaos.evaluation.explain import failure_reason, format_failures, format_window, log_excerpts
from kcontroller_chaos.evaluation.timeline import timeline
from kcontroller_chaos.evaluation.verdict import evaluate_history
from kcontroller_chaos.history.clocks import WallClockConverter
from kcontroller_chaos.history.read import History
from pytest_kcontroller.infra.zk_proxy.probe_ids import new_probe_id
from pytest_kcontroller.runtime.real import RunStart
from tests.tools.histories.cluster_zxids import GOOD, engine

ODD = "raw \x1b[31m \u202e\nand more"


def test_fault_error_is_one_printable_line() -> None:
    fault = {"id": "f", "kind": "odd", "mode": None, "node": 0, "status": "not-applied", "why": f"not-applied: {ODD}"}
    assert format_failures({"faults": [fault]}, []) == "fault f (odd): not-applied: raw \\x1b[31m \\u202e\\x0aand more"


def test_unobserved_fault_is_shown_even_if_healed() -> None:
    fields = {"fault": "f", "fault_kind": "kill", "node": 1}
    steps = ("asked", "applied", "not-observed", "healed")
    why = {"why": "no evidence within 5 s"}
    events = [engine(f"fault.{step}", **fields, **(why if step == "not-observed" else {})) for step in steps]
    history = History((*GOOD, *events))
    value = evaluate_history(history)
    assert value["faults"][0]["status"] == "healed"
    text = format_failures(value, timeline(history, value)["windows"])
    assert text.startswith("fault f (kill): not-observed: no evidence within 5 s\n  events around the failure:\n")
    assert "\n> " in text


def test_a_short_failure_keeps_the_witness_and_an_early_fault() -> None:
    events = [{"t_us": n, "writer": "node-0", "text": f"event {n}.", "witness": n == 35} for n in range(40)]
    events[0]["writer"] = "engine"
    text = format_window({"events": events, "left_out": 5}, 20)
    assert [n for n in range(40) if f"event {n}." in text] == [0, *range(19, 38)]
    assert text.endswith("and 25 less relevant events")


def test_skipped_fault_is_not_a_failure() -> None:
    fault = {"id": "f", "kind": "hold", "mode": None, "node": 0, "status": "skipped", "why": "skipped: nothing to hit"}
    assert format_failures({"faults": [fault]}, []) == ""


def test_log_excerpt_is_escaped_line_by_line(tmp_path: Path) -> None:
    (tmp_path / "node-0.log").write_text(f"Traceback\n{ODD}\n", encoding="utf-8")
    ((title, text),) = log_excerpts(tmp_path, WallClockConverter(RunStart.now()), 0, 1)
    assert title == "node-0.log: 3 lines of that time"
    assert text == "Traceback\nraw \\x1b[31m \\u202e\nand more"


def test_log_excerpt_has_earlier_lines_instead_of_a_probes(tmp_path: Path) -> None:
    start = RunStart(10**18, 0)
    of_program = [f"2001-09-09 01:46:40,000 Invalid session {session:#x}" for session in range(25)]
    of_probe = [f"2001-09-09 01:46:40,000 Close of session {new_probe_id():#x}", "java.net.SocketException"]
    (tmp_path / "zookeeper.log").write_text("\n".join(of_program + of_probe), encoding="utf-8")
    ((title, text),) = log_excerpts(tmp_path, WallClockConverter(start), 0, 1)
    assert title == "zookeeper.log: the last 20 of 25 lines of that time"
    assert text.splitlines() == of_program[5:]


@pytest.mark.parametrize(("polls", "shown"), [(19, 20), (20, 1)])
def test_log_excerpt_omits_status_polls_only_if_it_is_full(tmp_path: Path, polls: int, shown: int) -> None:
    expiry = "2001-09-09 01:46:40,000 INFO  ZooKeeperServer - Expiring session 0x1"
    poll = "2001-09-09 01:46:40,000 INFO  NIOServerCnxn - Processing cons command from /127.0.0.1:52218"
    lines = [expiry, *[poll] * polls]
    (tmp_path / "zookeeper.log").write_text("\n".join(lines), encoding="utf-8")
    ((_, text),) = log_excerpts(tmp_path, WallClockConverter(RunStart(10**18, 0)), 0, 1)
    assert text.splitlines() == lines[:shown]


def test_log_excerpt_accounts_for_clock_steps(tmp_path: Path) -> None:
    start = RunStart(10**18, 0)  # 2001-09-09 01:46:40
    lines = [f"2001-09-09 01:46:{second},000 {text}" for second, text in ((40, "early"), (44, "old"), (42, "new"))]
    (tmp_path / "node-0.log").write_text("\n".join(lines), encoding="utf-8")
    step = {"step_us": -3_000_000, "since_us": 4_000_000, "until_us": 4_050_000, "after_zxid": 1, "until_zxid": 2}
    times = WallClockConverter(start, [step])
    assert [text for _, text in log_excerpts(tmp_path, times, 3_900_000, 4_100_000)] == [lines[1]]
    assert [text for _, text in log_excerpts(tmp_path, times, 4_900_000, 5_100_000)] == [lines[2]]


@pytest.mark.parametrize(
    ("verdicts", "expected"),
    [
        ({"overall": "held"}, ""),
        (
            {
                "overall": "violated",
                "invariants": [
                    {"name": "a", "verdict": "held"},
                    {"name": "b", "verdict": "violated", "seen": {"epoch": 2}},
                    {"name": "c", "verdict": "violated", "seen": None},
                ],
            },
            "b is violated, seen: epoch 2 (and 1 more)",
        ),
        (
            {
                "overall": "environment",
                "parts": {
                    "injected": {"verdict": "held", "detail": ""},
                    "observed": {"verdict": "environment", "detail": "kill-1: no evidence\nand more"},
                },
            },
            "environment: kill-1: no evidence\\x0aand more",
        ),
        ({"overall": "unknown", "parts": {}}, "unknown"),
        (
            {
                "overall": "violated",
                "unexpected": "violated",
                "expected": [],
                "invariants": [
                    {"name": "a", "verdict": "violated", "known": "ISSUE-1, until 2030-01-01"},
                    {"name": "b", "verdict": "violated", "known": ""},
                ],
            },
            "b is violated (and 1 more)",
        ),
        (
            {
                "overall": "violated",
                "unexpected": "environment",
                "expected": [],
                "invariants": [{"name": "a", "verdict": "violated", "known": "ISSUE-1, until 2030-01-01"}],
                "parts": {"observed": {"verdict": "environment", "detail": "kill-1: no evidence"}},
            },
            "environment: kill-1: no evidence",
        ),
    ],
)
def test_failure_reason_is_one_line(verdicts: dict[str, Any], expected: str) -> None:
    assert failure_reason(verdicts) == expected
