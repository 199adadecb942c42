"""Formats a failure for the terminal: the violation, the events around it, and the log lines from that time."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from datetime import UTC, datetime
from pathlib import Path

from kcontroller_chaos.checking import InvariantEntry, Outcome
from kcontroller_chaos.evaluation.documents import FailureWindow, Findings, Verdicts, Window
from kcontroller_chaos.evaluation.recovery import fault_failed
from kcontroller_chaos.history.clocks import WallClockConverter
from pytest_kcontroller.model.text import format_value, printable, printable_lines

MAX_LOG_LINES = 20
WIDTH = 180

_TIME = re.compile(r"(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d:\d\d)[,.](\d{3})")
_READY = '{"ready": true'


def format_invariant(entry: InvariantEntry) -> str:
    keys = ("known", "expected", "seen", "where", "witness")
    lines = [f"  {key}: {printable(format_value(value))}" for key in keys if (value := entry.get(key))]
    return "\n".join([f"{entry['verdict']}: {entry['name']}", *lines])


def failure_reason(verdicts: Verdicts) -> str:
    """Returns one line that explains why the run failed, or an empty string if it held."""
    verdict = verdicts.get("unexpected", verdicts["overall"])
    if verdict == Outcome.HELD:
        return ""
    if verdict == Outcome.VIOLATED:
        first, *others = (entry for entry in _new_first(verdicts) if entry["verdict"] == Outcome.VIOLATED)
        more = f" (and {len(others)} more)" if others else ""
        seen = f", seen: {printable(format_value(first['seen']))}" if first.get("seen") else ""
        return f"{first['name']} is violated{seen}{more}"
    details = [part["detail"] for part in verdicts["parts"].values() if part["verdict"] == verdict and part["detail"]]
    return f"{verdict}: {printable(details[0])}" if details else str(verdict)


def format_window(window: Window) -> str:
    """Returns one line per event, with its run time in seconds. `>` marks the witness."""
    lines = [
        f"{'>' if event['witness'] else ' '} {event['t_us'] / 1e6:9.3f} s  {event['writer']:<10} {_truncate(event['text'])}"
        for event in window["events"]
    ]
    if count := window["left_out"]:
        lines.append(f"  and {count} less relevant {'event' if count == 1 else 'events'}")
    return "\n".join(lines) or "  no events were recorded in this window"


def format_failures(findings: Findings, windows: Iterable[FailureWindow]) -> str:
    """Describes every invariant that did not hold and every fault that failed, each with the events around it."""
    context = {(w["about"], w["name"]): f"\n  events around the failure:\n{format_window(w)}" for w in windows}
    blocks = [
        format_invariant(entry) + context.get(("invariant", entry["name"]), "")
        for entry in _new_first(findings)
        if entry["verdict"] not in (Outcome.HELD, Outcome.NEVER_EXERCISED)
    ]
    for fault in filter(fault_failed, findings.get("faults", ())):
        name = f"{fault['id']} ({fault['kind']}{':' + fault['mode'] if fault['mode'] else ''})"
        blocks.append(f"fault {name}: {printable(str(fault['why']))}" + context.get(("fault", fault["id"]), ""))
    return "\n\n".join(blocks)


def _new_first(findings: Findings) -> list[InvariantEntry]:
    return sorted(findings.get("invariants", ()), key=lambda entry: (bool(entry.get("known")), "follows_from" in entry))


def log_excerpts(directory: Path, times: WallClockConverter, from_us: int, to_us: int) -> list[tuple[str, str]]:
    """Returns a title and the lines between two run times for each log. A log without timestamps gives its last lines."""
    sections = []
    for path in sorted(directory.glob("*.log")):
        try:
            lines = path.read_text(encoding="utf-8", errors="replace").splitlines()
        except OSError as error:
            sections.append((path.name, f"cannot be read: {error}"))
            continue
        kept = [line for line in lines if line.strip() and not line.startswith(_READY)]
        shown = list(_between(kept, times, from_us, to_us)) if any(map(_TIME.match, kept)) else kept
        if shown:
            count = f"the last {MAX_LOG_LINES} of {len(shown)}" if len(shown) > MAX_LOG_LINES else f"{len(shown)}"
            text = printable_lines("\n".join(shown[-MAX_LOG_LINES:]))  # a log may quote a plugin's exception
            sections.append((f"{path.name}: {count} lines of that time", text))
    return sections


def _between(lines: Sequence[str], times: WallClockConverter, from_us: int, to_us: int) -> Iterator[str]:
    """Selects log lines by time. A line without a timestamp, as in a stack trace, belongs to the line before it."""
    inside = False
    for line in lines:
        if match := _TIME.match(line):
            at = datetime.fromisoformat(f"{match[1]}T{match[2]}.{match[3]}").replace(tzinfo=UTC)
            inside = any(from_us - 1000 <= t_us <= to_us + 1000 for t_us in times.of_log(round(at.timestamp() * 1000)))
        if inside:
            yield line


def _truncate(text: str) -> str:
    line = printable(text)
    return line if len(line) <= WIDTH else line[: WIDTH - 1] + "…"
