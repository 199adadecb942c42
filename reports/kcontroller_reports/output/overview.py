"""The overview that opens a report in the terminal and on the page: header, verdicts, failures and recovery times.

Every count comes with its total, every failure with a cause and a replay command, and empty lines are left out.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from kcontroller_chaos.checking import Outcome
from kcontroller_reports.aggregates.failures import Failure
from kcontroller_reports.aggregates.summary import OUTCOMES, Recovery, Run, Seeds, Setup, Summary
from kcontroller_reports.formatting import pluralize, seconds, shorten
from kcontroller_reports.output.commands import Reproduction, replay, replay_command, reproduce
from kcontroller_reports.output.screen import Block, fit, table, wrap
from kcontroller_reports.output.status import (
    Finding,
    Status,
    Verdicts,
    build_status,
    current_setups,
    findings,
    verdicts,
)

__all__ = ["Overview", "build_overview", "overview_text", "replay_command"]

RECOVERY_ENDS = "ends when the new state is in ZooKeeper and the leader has responded to LeaderAndIsr"
NO_END_NOTE = (
    '"No end seen" means that the new controller never finished its failover or a new leader never responded, usually '
    "because another fault interrupted it, or that the run did not converge. It does not affect the verdict."
)

#: With the five lines that list the report's files, the summary fills a screen of 30 lines.
SCREEN_LINES = 25
#: Every commit has its own setups, so months of runs have hundreds. Some get figures, more get a row of counts.
DETAILED_SETUPS, LISTED_SETUPS = 6, 20
_MAX_FAILURES = 500
_MAX_FAULTS = 4


@dataclass(frozen=True, slots=True)
class FailureLines:
    number: int
    failure: Failure
    title: str
    past: bool
    since: str
    details: tuple[str, ...]
    brief: int  # the number of details that say how often, since when and what the command needs
    reproduction: Reproduction

    @property
    def verdict(self) -> str:
        return self.failure.verdict

    @property
    def command(self) -> str | None:
        return self.reproduction.command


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
    verdicts: Verdicts
    status: Status
    detailed: tuple[Setup, ...]  # the setups whose figures are shown
    setups_note: str  # which setups are left out
    setups: tuple[tuple[str, ...], ...]  # a header and one row per setup; empty if there is only one setup
    coverage: tuple[tuple[str, str], ...]  # (setup, how much was tested)
    failures: tuple[FailureLines, ...]  # a failure that occurs at several commits is listed once
    failure_count: int
    recovery: tuple[RecoveryLines, ...]
    no_end_note: str  # empty if every recovery ended
    remarks: tuple[str, ...]


def build_overview(summary: Summary) -> Overview:
    setups = [*{setup.name: setup for setup in (*current_setups(summary), *summary.setups)}.values()]
    detailed, found = tuple(setups[:DETAILED_SETUPS]), findings(summary)
    recovery = {setup.label: [row for row in summary.recovery if row.setup == setup.name] for setup in detailed}
    samples = {run.setup: run for run in (*summary.runs, *summary.plotted)}
    return Overview(
        title=_named("campaign", summary.facts["campaign"]),
        header=_header(summary),
        verdicts=verdicts({outcome: summary.count(outcome) for outcome in OUTCOMES}, summary.known),
        status=build_status(summary, found),
        detailed=detailed,
        setups_note=_setups_note(len(setups)),
        setups=_setups(summary, setups[:LISTED_SETUPS]),
        coverage=tuple((setup.label, ", ".join(setup.coverage)) for setup in detailed if setup.coverage),
        failures=tuple(
            _failure(number, one, samples.get(one.setup.name)) for number, one in enumerate(found[:_MAX_FAILURES], 1)
        ),
        failure_count=len(found),
        recovery=tuple(lines for label, rows in recovery.items() if (lines := _recoveries(label, rows))),
        no_end_note=NO_END_NOTE if any(row.not_ended for rows in recovery.values() for row in rows) else "",
        remarks=summary.remarks,
    )


def overview_text(overview: Overview, *, width: int = 118) -> str:
    """Formats the overview for one terminal screen, without a final newline. Control characters are escaped."""
    omitted = ["setups"] if overview.setups_note else []
    return fit(list(_blocks(overview, width)), width=width, height=SCREEN_LINES, omitted=omitted)


def _blocks(overview: Overview, width: int) -> Iterator[Block]:
    """Ranks the status first, then three failures with their commands, the first one's details, and the figures."""
    status = overview.status
    yield Block(0, "header", wrap("kcontroller  " + "  ·  ".join((overview.title, *overview.header)), width))
    counts = " · ".join(text for _, text in overview.verdicts)
    for label, text in (
        ("VERDICT", status.latest or counts),
        ("OVERALL", counts if status.latest else ""),
        ("FAILURES", status.failures),
        ("STORE", status.store),
    ):
        yield Block(0, label.lower(), wrap(f"{label}  {text}", width) if text else [])
    for line in status.changes:
        yield Block(3, "changes", wrap(line, width))
    if len(overview.setups) <= 1 + DETAILED_SETUPS:
        yield Block(6, "setups", table([(shorten(name, 60), *rest) for name, *rest in overview.setups], left=(0,)))
    for number, (setup, coverage) in enumerate(overview.coverage):
        text = f"COVERAGE  {f'with {setup}: ' if setup else ''}{coverage}"
        yield Block(9 if number else 7, "coverage", wrap(text, width))
    for failure in overview.failures[:SCREEN_LINES]:  # more cannot fit
        yield from _failure_blocks(failure, width)
    for number, recovery in enumerate(overview.recovery):
        title = f"Recovery{f' with {recovery.setup}' if recovery.setup else ''}"
        head = wrap(title if number else f"{title} ({RECOVERY_ENDS})", width)
        idle = wrap(f"  {recovery.idle}", width, indent=4) if recovery.idle else []
        yield Block(8, "recovery", [*head, *_recovery_text(recovery.rows), *idle])
    yield Block(9, "recovery", wrap(overview.no_end_note, width, indent=0))


def _failure_blocks(failure: FailureLines, width: int) -> Iterator[Block]:
    def lines(details: Sequence[str], most: int) -> list[str]:
        return [line for detail in details for line in wrap(f"     {detail}", width, indent=7, most=most)]

    first = failure.number == 1 and not failure.past
    rank = 1 if first else 4 if failure.number <= 3 else 5
    title = wrap(f"  {failure.number}. {failure.title}", width, indent=5, most=1 + first)
    command = [f"     -> {failure.command}"] if failure.command and len(failure.command) < 3 * width else []
    yield Block(rank, "failures", [*title, *lines(failure.details[: failure.brief], 2), *command])
    if not failure.past:
        yield Block(2 if first else 10, "details", lines(failure.details[failure.brief :], 1), continues=True)


def _header(summary: Summary) -> tuple[str, ...]:
    facts, total = summary.facts, summary.total
    return tuple(
        part
        for part in (
            dates(summary.started),
            _named("commit", (commit[:10] for commit in facts["commit"] if commit)),
            _seeds(summary.seeds),
            _named("backend", facts["backend"]),
            _named("ZooKeeper", facts["zookeeper"], plural="ZooKeeper"),
            _named("Kafka", facts["kafka_release"], plural="Kafka"),
            _of_some("kafka_compat", facts["kafka_compat"], total, plural="kafka_compat"),
            _of_some("mutant", facts["mutant"], total, plural="mutants"),
            _of_some("without the fault", facts["noop_fault"], total, plural="without the faults"),
            pluralize(total, "run") + (f", {seconds(summary.duration_us)}" if summary.duration_us else ""),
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
    names = sorted(set(filter(None, values)))
    if len(names) > 4:
        return f"{len(names)} {plural or word + 's'}"
    return f"{word if len(names) == 1 else plural or word + 's'} {', '.join(names)}" if names else ""


def _of_some(word: str, runs: Mapping[str, int], total: int, plural: str) -> str:
    """Like `_named`, but adds the run count if only some runs have a value, so the others do not look like mutants."""
    given = sum(count for value, count in runs.items() if value)
    return _named(word, runs, plural) + (f" in {pluralize(given, 'run')}" if 0 < given < total else "")


def _seeds(seeds: Seeds) -> str:
    if not seeds.first:
        return ""
    lowest = seeds.first[0]
    if seeds.count == 1:
        return f"seed {lowest}"
    if seeds.highest == lowest + seeds.count - 1:
        return f"seeds {lowest}..{seeds.highest}"
    return f"seeds {', '.join(map(str, seeds.first))}" if seeds.count == len(seeds.first) else f"{seeds.count} seeds"


def _setups(summary: Summary, setups: Sequence[Setup]) -> tuple[tuple[str, ...], ...]:
    """Returns a table with one row per setup and one column per outcome that occurred."""
    if len(setups) < 2:
        return ()
    occurred = [outcome for outcome in OUTCOMES if summary.count(outcome)]
    rows = [(one.label, str(one.total), *(str(one.count(outcome) or "") for outcome in occurred)) for one in setups]
    return (("setup", "runs", *occurred), *rows)


def _setups_note(count: int) -> str:
    if count <= DETAILED_SETUPS:
        return ""
    listed = f"The table lists {LISTED_SETUPS} of {count} setups" if count > LISTED_SETUPS else "Setups are listed"
    return (
        f"{listed}, beginning with the last tested commit. Only the first {DETAILED_SETUPS} have their invariants, "
        "recovery times and faults in this report; summary.json has those of all setups."
    )


def _failure(number: int, finding: Finding, sample: Run | None) -> FailureLines:
    failure, setup = finding.failure, finding.setup
    title = failure.cause if failure.verdict == Outcome.VIOLATED else f"{failure.verdict}: {failure.cause}"
    faults = list(failure.faults[-_MAX_FAULTS:])
    if len(failure.faults) > _MAX_FAULTS:
        faults.insert(0, f"{len(failure.faults) - _MAX_FAULTS} earlier")
    after = [f"{one.invariant} (in {one.runs})" for one in failure.consequences]
    reproduction = _reproduction(failure, sample)
    runs = f"in {failure.runs} of {pluralize(setup.total, 'run')}{f' with {setup.label}' if setup.label else ''}"
    brief = [f"{runs}, first in {failure.directory}", finding.since, reproduction.note]
    details = [
        f"known: the campaign expects it in {failure.known} of them" if failure.known else "",
        f"faults: {' + '.join(faults)}" if faults else "",
        f"where: {failure.where}" if failure.where else "",
        f"expected: {failure.expected}" if failure.expected else "",
        f"seen: {failure.seen}" if failure.seen else "",
        f"also violated later: {', '.join(after)}" if after else "",
    ]
    return FailureLines(
        number=number,
        failure=failure,
        title=title,
        past=finding.past,
        since=finding.since,
        details=tuple(filter(None, (*brief, *details))),
        brief=sum(map(bool, brief)),
        reproduction=reproduction,
    )


def _reproduction(failure: Failure, sample: Run | None) -> Reproduction:
    """`sample` is any run of the failure's setup. It has the selectors and plugins, which a Failure lacks."""
    if sample is None:
        return replay(failure.directory, failure.location, failure.seed)
    return reproduce(
        replace(
            sample,
            directory=failure.directory,
            location=failure.location,
            seed=failure.seed,
            campaign_file=failure.campaign_file,
        )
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
    cells += [(shorten(row.fault, 30), row.n, row.p50, row.p95, row.p99, row.largest, row.note) for row in rows]
    kept = [i for i in range(7) if i == 0 or any(row[i] for row in cells[1:])]
    return table([[row[i] for i in kept] for row in cells], left=(0, kept.index(6) if 6 in kept else 0)) if rows else []
