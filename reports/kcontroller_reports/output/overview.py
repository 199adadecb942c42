"""The overview that opens a report in the terminal and on the page: header, verdicts, failures and recovery times.

Every count comes with its total, every failure with a cause and a replay command, and empty lines are left out.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from kcontroller_chaos.analysis.failed_calls import call_lines
from kcontroller_chaos.checking import plain_name, plain_text
from kcontroller_reports.aggregates.failures import Failure
from kcontroller_reports.aggregates.summary import OUTCOMES, Run, Seeds, Summary
from kcontroller_reports.formatting import seconds
from kcontroller_reports.output.commands import Reproduction, replay, reproduce
from kcontroller_reports.output.history_text import occurrence_text, origin_links
from kcontroller_reports.output.screen import Block, fit, table, wrap
from kcontroller_reports.output.status import (
    OUTCOME_WORDS,
    Finding,
    Status,
    Verdicts,
    build_status,
    current_setups,
    failure_title,
    findings,
    verdicts,
)
from kcontroller_reports.output.summary_tables import NO_END_NOTE, RECOVERY_ENDS, Tables
from kcontroller_reports.output.table import Table
from pytest_kcontroller.model.text import json_or_none
from pytest_kcontroller.model.wording import inflect, pluralize

#: With the five lines that list the report's files, the summary fills a screen of 30 lines.
SCREEN_LINES = 25
#: Every commit has its own setups, so months of runs have hundreds. The overview has the first ones.
SHOWN_SETUPS = 4
SHOWN_LIMITS = 12
_MAX_FAILURES = 500
_MAX_FAULTS = 4


@dataclass(frozen=True, slots=True)
class FailureLines:
    number: int
    failure: Failure
    title: str
    past: bool
    state: str  # such as `new`; empty without a history
    since: str
    occurrences: str  # its campaigns and seeds
    links: tuple[tuple[str, str], ...]  # (label, URL)
    details: tuple[str, ...]
    brief: int  # the number of details that say how often, since when and what the command needs
    reproduction: Reproduction

    @property
    def outcome(self) -> str:
        return self.failure.outcome

    @property
    def unexpected(self) -> bool:
        """Whether the failure is current and not known."""
        return not self.past and self.outcome != "known"

    @property
    def failed_call(self) -> list[str]:
        """The traceback and the input, if a plugin failed."""
        return call_lines(json_or_none(self.failure.witness or ""), local=False)

    @property
    def command(self) -> str | None:
        return self.reproduction.command


@dataclass(frozen=True, slots=True)
class Overview:
    title: str  # the campaign names
    header: tuple[str, ...]
    verdicts: Verdicts
    status: Status
    limits: Table  # the worst ones of the current setups
    plugin_calls: Table  # of the current setups
    plugin_situations: Table  # of the current setups
    setups: Table
    coverage: tuple[tuple[str, str], ...]  # (setup, how much was tested), for the first current setups
    failures: tuple[FailureLines, ...]  # a failure that occurs at several commits is listed once
    failure_count: int
    recovery: tuple[tuple[str, Table], ...]  # by setup, for the first current setups
    remarks: tuple[str, ...]


def build_overview(summary: Summary) -> Overview:
    current = current_setups(summary)[:SHOWN_SETUPS]
    found = findings(summary)
    tables = Tables(summary)
    recovery = tables.recovery()
    by_setup = {setup.label: [row for row in recovery.rows if row.setup == setup.name] for setup in current}
    samples = {run.setup: run for run in (*summary.runs, *summary.plotted)}
    return Overview(
        title=_named("campaign", summary.facts["campaign"]),
        header=_header(summary),
        verdicts=verdicts({outcome: summary.count(outcome) for outcome in OUTCOMES}, summary.known),
        status=build_status(summary, found),
        limits=_of_current_setups(summary, tables.limits()),
        plugin_calls=_of_current_setups(summary, tables.plugin_calls()),
        plugin_situations=_of_current_setups(summary, tables.plugin_situations()),
        setups=tables.setups(),
        coverage=tuple((setup.label, ", ".join(setup.coverage)) for setup in current if setup.coverage),
        failures=tuple(
            _failure(number, finding, samples.get(finding.setup.name))
            for number, finding in enumerate(found[:_MAX_FAILURES], 1)
        ),
        failure_count=len(found),
        recovery=tuple((label, replace(recovery, rows=rows)) for label, rows in by_setup.items() if rows),
        remarks=summary.remarks,
    )


def _of_current_setups(summary: Summary, whole: Table) -> Table:
    current = {setup.name for setup in current_setups(summary)}
    rows = [row for row in whole.rows if row.setup in current]
    columns = [column for column in whole.columns if column.key != "setup" or len(current) > 1]
    return replace(whole, columns=columns, rows=rows[:SHOWN_LIMITS], omitted=len(rows[SHOWN_LIMITS:]))


def overview_text(overview: Overview, *, width: int = 118) -> str:
    """Formats the overview for one terminal screen, without a final newline. Control characters are escaped."""
    omitted = ["setups"] if len(overview.setups.rows) > SHOWN_SETUPS else []
    omitted += ["limits"] if overview.limits.omitted else []
    totals = {"limits": len(overview.limits.rows) + overview.limits.omitted}
    return fit(list(_blocks(overview, width)), width=width, height=SCREEN_LINES, omitted=omitted, totals=totals)


def _blocks(overview: Overview, width: int) -> Iterator[Block]:
    """Ranks the status first, then three failures with their commands, the first one's details, and the figures."""
    status = overview.status
    yield Block(0, "header", wrap("kcontroller  " + "  ·  ".join((overview.title, *overview.header)), width))
    counts = " · ".join(text for _, text in overview.verdicts)
    for label, text in (
        ("VERDICT", " · ".join(filter(None, (status.latest or counts, status.missing)))),
        ("OVERALL", counts if status.latest else ""),
        ("FAILURES", status.failures),
        ("STORE", status.store),
    ):
        yield Block(0, label.lower(), wrap(f"{label}  {text}", width) if text else [])
    for line in status.gaps:
        yield Block(2, "missing runs", wrap(line, width))
    for line in (
        *(f"{news.state}: {news.title}, {news.detail}" for news in status.news if not news.number),
        *status.changes,
    ):
        yield Block(3, "changes", wrap(line, width))
    if overview.limits.rows:
        titles, worst, *others = table(overview.limits)
        yield Block(3, "limits", [titles, worst])
        yield from (Block(6, "limits", [line]) for line in others)
    if overview.plugin_calls.rows:
        yield Block(4, "plugin calls", table(overview.plugin_calls, without="options"))
    if 1 < len(overview.setups.rows) <= SHOWN_SETUPS:
        yield Block(6, "setups", table(overview.setups, without="tested"))
    for number, (setup, coverage) in enumerate(overview.coverage):
        text = f"COVERAGE  {f'with {setup}: ' if setup else ''}{coverage}"
        yield Block(9 if number else 7, "coverage", wrap(text, width))
    for failure in overview.failures[:SCREEN_LINES]:  # more cannot fit
        yield from _failure_blocks(failure, width)
    for number, (setup, recovery) in enumerate(overview.recovery):
        title = f"Recovery{f' with {setup}' if setup else ''}"
        head = wrap(title if number else f"{title} ({RECOVERY_ENDS})", width)
        yield Block(8, "recovery", [*head, *table(recovery, without="setup")])
    if any(row.not_ended for _, recovery in overview.recovery for row in recovery.rows):
        yield Block(9, "recovery", wrap(NO_END_NOTE, width, indent=0))


def _failure_blocks(failure: FailureLines, width: int) -> Iterator[Block]:
    def lines(details: Sequence[str], most: int) -> list[str]:
        return [line for detail in details for line in wrap(f"     {detail}", width, indent=7, most=most)]

    first = failure.number == 1 and not failure.past
    rank = 1 if first else 4 if failure.number <= 3 else 5
    known = f" ({OUTCOME_WORDS['known']})" if failure.outcome == "known" else ""
    title = wrap(f"  {failure.number}. {failure.title}{known}", width, indent=5, most=1 + first)
    command = [f"     -> {failure.command}"] if failure.command and len(failure.command) < 3 * width else []
    yield Block(rank, "failures", [*title, *lines(failure.details[: failure.brief], 2), *command])
    if not failure.past:
        frames = [line.strip() for line in failure.failed_call if line.startswith("  File ")]
        details = [*failure.details[failure.brief :], *frames[-1:]]
        yield Block(2 if first else 10, "details", lines(details, 1), continues=True)


def _header(summary: Summary) -> tuple[str, ...]:
    facts = summary.facts
    total = summary.total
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
    (day, time) = times[0]
    (last_day, last_time) = times[-1]
    until = last_time if day == last_day else f"{last_day} {last_time}"
    return f"{day} {time}{'' if times[0] == times[-1] else f' to {until}'} UTC"


def _named(word: str, values: Iterable[str], plural: str = "") -> str:
    names = sorted(set(filter(None, values)))
    if len(names) > 4:
        return pluralize(len(names), word, plural)
    return f"{inflect(len(names), word, plural)} {', '.join(names)}" if names else ""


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


def _failure(number: int, finding: Finding, sample: Run | None) -> FailureLines:
    failure = finding.failure
    setup = finding.setup
    origin = finding.origin
    occurrences = "; ".join(map(occurrence_text, origin.occurrences)) if origin else ""
    faults = list(failure.faults[-_MAX_FAULTS:])
    if len(failure.faults) > _MAX_FAULTS:
        faults.insert(0, f"{len(failure.faults) - _MAX_FAULTS} earlier")
    after = [f"{plain_name(consequence.invariant)} (in {consequence.runs})" for consequence in failure.consequences]
    reproduction = _reproduction(failure, sample)
    runs = f"in {failure.runs} of {pluralize(setup.total, 'run')}{f' with {setup.label}' if setup.label else ''}"
    brief = [f"{runs}, first in {failure.directory}", finding.since, reproduction.note]
    details = [
        f"runs: {occurrences}" if occurrences else "",
        f"known: the campaign expects it in {failure.known} of them" if failure.known else "",
        f"faults: {' + '.join(faults)}" if faults else "",
        f"where: {failure.where}" if failure.where else "",
        f"expected: {failure.expected}" if failure.expected else "",
        f"seen: {plain_text(failure.seen)}" if failure.seen else "",
        f"also violated later: {', '.join(after)}" if after else "",
    ]
    return FailureLines(
        number=number,
        failure=failure,
        title=failure_title(failure.verdict, failure.cause),
        past=finding.past,
        state=finding.state,
        since=finding.since,
        occurrences=occurrences,
        links=tuple(origin_links(origin)) if origin else (),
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
