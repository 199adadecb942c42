"""The overview that opens a report in the terminal and on the page: header, verdicts, failures and recovery times.

Every count comes with its total, every failure with a cause and a replay command, and empty lines are left out.
"""

from __future__ import annotations

import re
import shlex
import textwrap
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from kcontroller_chaos.checking import Outcome
from kcontroller_reports.aggregates.failures import Failure
from kcontroller_reports.aggregates.summary import OUTCOMES, Recovery, Summary
from kcontroller_reports.formatting import pluralize, seconds
from pytest_kcontroller.model.text import MAX_LENGTH, printable

RECOVERY_ENDS = "ends when the new state is in ZooKeeper and the leader has responded to LeaderAndIsr"
NO_END_NOTE = (
    '"No end seen" means that the new controller never finished its failover or a new leader never responded, usually '
    "because another fault interrupted it, or that the run did not converge. It does not affect the verdict."
)

_MAX_FAILURES = 10
_MAX_FAULTS = 4


@dataclass(frozen=True, slots=True)
class FailureLines:
    number: int
    verdict: str
    title: str
    details: tuple[str, ...]
    command: str | None


@dataclass(frozen=True, slots=True)
class RecoveryLine:
    """A row of the recovery table, ready to print."""

    fault: str
    n: str
    p50: str
    p95: str
    p99: str
    largest: str
    note: str


@dataclass(frozen=True, slots=True)
class RecoveryLines:
    """The recovery table of runs with the same settings. `idle` lists the faults that left nothing to recover."""

    setup: str
    rows: tuple[RecoveryLine, ...]
    idle: str


@dataclass(frozen=True, slots=True)
class Overview:
    title: str  # the campaign names
    header: tuple[str, ...]
    verdicts: tuple[tuple[str, str], ...]  # (outcome, "1 of 4 runs violated")
    setups: tuple[tuple[str, ...], ...]  # a header and one row per setup; empty if there is only one setup
    coverage: tuple[tuple[str, str], ...]  # (setup, how much was tested)
    failures: tuple[FailureLines, ...]
    recovery: tuple[RecoveryLines, ...]
    no_end_note: str  # empty if every recovery ended
    remarks: tuple[str, ...]


def build_overview(summary: Summary) -> Overview:
    labels = {setup.name: setup.label for setup in summary.setups}
    totals = {setup.name: len(setup.runs) for setup in summary.setups}
    return Overview(
        title=_named("campaign", (run.campaign for run in summary.runs)),
        header=_header(summary),
        verdicts=_verdicts(summary),
        setups=_setups(summary),
        coverage=tuple((setup.label, ", ".join(setup.coverage)) for setup in summary.setups if setup.coverage),
        failures=tuple(
            _failure(number, failure, totals[failure.setup], labels[failure.setup])
            for number, failure in enumerate(summary.failures, 1)
        ),
        recovery=tuple(
            lines
            for setup in summary.setups
            if (lines := _recoveries(setup.label, [row for row in summary.recovery if row.setup == setup.name]))
        ),
        no_end_note=NO_END_NOTE if any(row.not_ended for row in summary.recovery) else "",
        remarks=summary.remarks,
    )


def overview_text(overview: Overview, *, width: int = 118) -> str:
    """Formats the overview for a terminal, without a final newline. Control characters are escaped."""
    lines = [*_wrapped("kcontroller  " + "  ·  ".join((overview.title, *overview.header)), width)]
    lines += _wrapped("VERDICT  " + " · ".join(text for _, text in overview.verdicts), width)
    lines += _table(overview.setups, left=(0,))
    for setup, coverage in overview.coverage:
        lines += _wrapped(f"COVERAGE  {f'with {setup}: ' if setup else ''}{coverage}", width)
    for failure in overview.failures[:_MAX_FAILURES]:
        lines += _wrapped(f"  {failure.number}. {failure.title}", width, indent=5)
        for detail in failure.details:
            lines += _wrapped(f"     {detail}", width, indent=7)
        if failure.command:
            lines.append(f"     -> {failure.command}")
    if len(overview.failures) > _MAX_FAILURES:
        lines.append(f"  and {len(overview.failures) - _MAX_FAILURES} more in report.html")
    for recovery in overview.recovery:
        suffix = f" with {recovery.setup}" if recovery.setup else ""
        lines.append(f"Recovery{suffix} ({RECOVERY_ENDS})")
        lines += _recovery_text(recovery.rows)
        lines += _wrapped(f"  {recovery.idle}", width, indent=4) if recovery.idle else []
    lines += _wrapped(overview.no_end_note, width, indent=0) if overview.no_end_note else []
    return "\n".join(printable(line, longest=10 * MAX_LENGTH) for line in lines)


def replay_command(directory: str, seed: int | None) -> str | None:
    """Returns the command that replays a run, or None if its run.json is damaged and gives no seed."""
    return None if seed is None else shlex.join(["kcontroller", "replay", directory])


def _header(summary: Summary) -> tuple[str, ...]:
    runs = summary.runs
    total = sum(run.duration_us or 0 for run in runs)
    return tuple(
        part
        for part in (
            dates(run.started for run in runs),
            _named("commit", (run.commit[:10] for run in runs if run.commit)),
            _seeds(sorted({run.seed for run in runs if run.seed is not None})),
            _named("backend", (run.backend for run in runs if run.backend)),
            _named("ZooKeeper", (run.zookeeper for run in runs if run.zookeeper), plural="ZooKeeper"),
            _named("Kafka", (run.kafka_release for run in runs if run.kafka_release), plural="Kafka"),
            _of_some("kafka_compat", [run.kafka_compat for run in runs], plural="kafka_compat"),
            _of_some("mutant", [run.mutant for run in runs], plural="mutants"),
            _of_some("without the fault", [run.noop_fault for run in runs], plural="without the faults"),
            pluralize(len(runs), "run") + (f", {seconds(total)}" if total else ""),
        )
        if part
    )


_DATE = re.compile(r"(\d{4}-\d\d-\d\d)T(\d\d:\d\d)")


def dates(starts: Iterable[str | None]) -> str:
    """Formats the range of start times by the hosts' clocks, as in `2026-01-02 03:04 to 05:06 UTC`."""
    times = sorted(match.groups() for start in starts if start and (match := _DATE.match(start)))
    if not times:
        return ""
    (day, time), (last_day, last_time) = times[0], times[-1]
    until = last_time if day == last_day else f"{last_day} {last_time}"
    return f"{day} {time}{'' if times[0] == times[-1] else f' to {until}'} UTC"


def _named(word: str, values: Iterable[str], plural: str = "") -> str:
    names = sorted(set(values))
    if len(names) > 4:
        return f"{len(names)} {plural or word + 's'}"
    return f"{word if len(names) == 1 else plural or word + 's'} {', '.join(names)}" if names else ""


def _of_some(word: str, values: Sequence[str | None], plural: str) -> str:
    """Like `_named`, but adds the run count if only some runs have a value, so the others do not look like mutants."""
    given = [value for value in values if value]
    count = f" in {pluralize(len(given), 'run')}" if 0 < len(given) < len(values) else ""
    return f"{_named(word, given, plural)}{count}"


def _seeds(seeds: Sequence[int]) -> str:
    if not seeds:
        return ""
    if len(seeds) == 1:
        return f"seed {seeds[0]}"
    if seeds[-1] - seeds[0] == len(seeds) - 1:
        return f"seeds {seeds[0]}..{seeds[-1]}"
    return f"seeds {', '.join(map(str, seeds))}" if len(seeds) <= 6 else f"{len(seeds)} seeds"


_OUTCOMES = {"unfinished": "did not finish"}


def _verdicts(summary: Summary) -> tuple[tuple[str, str], ...]:
    """Formats the run counts by verdict. Unfinished runs come last, because they are no evidence about the system."""
    total = len(summary.runs)
    counts = [(outcome, summary.count(outcome)) for outcome in OUTCOMES]
    present = sorted(((outcome, count) for outcome, count in counts if count), key=lambda one: one[0] == "unfinished")
    (first, count), *others = present
    known = f" ({summary.known} of them known)" if summary.known else ""
    return (
        (first, f"{count} of {pluralize(total, 'run')} {_OUTCOMES.get(first, first)}{known}"),
        *((outcome, f"{count} {_OUTCOMES.get(outcome, outcome)}") for outcome, count in others),
    )


def _setups(summary: Summary) -> tuple[tuple[str, ...], ...]:
    """Returns a table with one row per setup and one column per outcome that occurred."""
    if len(summary.setups) < 2:
        return ()
    occurred = [outcome for outcome in OUTCOMES if summary.count(outcome)]
    rows = [
        (setup.label, str(len(setup.runs)), *(str(setup.count(outcome) or "") for outcome in occurred))
        for setup in summary.setups
    ]
    return (("setup", "runs", *occurred), *rows)


def _failure(number: int, failure: Failure, total: int, setup: str) -> FailureLines:
    title = failure.cause if failure.verdict == Outcome.VIOLATED else f"{failure.verdict}: {failure.cause}"
    faults = list(failure.faults[-_MAX_FAULTS:])
    if len(failure.faults) > _MAX_FAULTS:
        faults.insert(0, f"{len(failure.faults) - _MAX_FAULTS} earlier")
    after = [f"{one.invariant} (in {one.runs})" for one in failure.consequences]
    details = [
        f"in {failure.runs} of {pluralize(total, 'run')}{f' with {setup}' if setup else ''}, first in {failure.directory}",
        f"known: the campaign expects it in {failure.known} of them" if failure.known else "",
        f"faults: {' + '.join(faults)}" if faults else "",
        f"where: {failure.where}" if failure.where else "",
        f"expected: {failure.expected}" if failure.expected else "",
        f"seen: {failure.seen}" if failure.seen else "",
        f"also violated later: {', '.join(after)}" if after else "",
    ]
    return FailureLines(
        number, failure.verdict, title, tuple(filter(None, details)), replay_command(failure.directory, failure.seed)
    )


def _recoveries(setup: str, rows: Sequence[Recovery]) -> RecoveryLines | None:
    idle = ", ".join(f"{row.fault} ({row.idle})" for row in rows if not row.n)
    lines = tuple(_recovery(row) for row in rows if row.n)
    return RecoveryLines(setup, lines, f"nothing to recover after: {idle}" if idle else "") if rows else None


def _recovery(row: Recovery) -> RecoveryLine:
    notes = (
        f"{row.not_ended} with no end seen" if row.not_ended else "",
        f"{row.idle} more with nothing to recover" if row.idle else "",
    )
    return RecoveryLine(
        fault=row.fault,
        n=str(row.n),
        p50=seconds(row.p50_us),
        p95=seconds(row.p95_us),
        p99=seconds(row.p99_us),
        largest=seconds(row.max_us),
        note=", ".join(filter(None, notes)),
    )


def _recovery_text(rows: Sequence[RecoveryLine]) -> list[str]:
    cells = [("", "n", "p50", "p95", "p99", "max", "")]
    cells += [(row.fault, row.n, row.p50, row.p95, row.p99, row.largest, row.note) for row in rows]
    kept = [i for i in range(7) if i == 0 or any(row[i] for row in cells[1:])]
    return (
        _table([[row[i] for i in kept] for row in cells], left=(0, kept.index(6) if 6 in kept else 0)) if rows else []
    )


def _table(rows: Sequence[Sequence[str]], left: Sequence[int]) -> list[str]:
    """Returns aligned lines. The columns in `left` are left-aligned, the others right-aligned."""
    widths = [max(len(row[i]) for row in rows) for i in range(len(rows[0]))] if rows else []
    return [
        "  "
        + "  ".join(
            c.ljust(w) if i in left else c.rjust(w) for i, (c, w) in enumerate(zip(row, widths, strict=True))
        ).rstrip()
        for row in rows
    ]


def _wrapped(text: str, width: int, indent: int = 2) -> list[str]:
    return textwrap.wrap(
        text, width, subsequent_indent=" " * indent, break_long_words=False, break_on_hyphens=False,
        drop_whitespace=True, replace_whitespace=True,
    ) or [""]  # fmt: skip
