"""The overview that opens a report in the terminal and on the page: header, verdicts, failures and outages.

Every count comes with its total, every failure with a cause and a replay command, and empty lines are left out.
"""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import chain

from kcontroller_reports.aggregates.current import current_campaigns, current_setups, needs_campaign_rows
from kcontroller_reports.aggregates.grouping import grouped
from kcontroller_reports.aggregates.history.shortfalls import Shortfall
from kcontroller_reports.aggregates.plugin_calls import added_calls
from kcontroller_reports.aggregates.summary import OUTCOMES, Seeds, Summary
from kcontroller_reports.formatting import seconds, shorten, with_plain_options
from kcontroller_reports.output.campaign_table import OTHER_LIMITS, CampaignLine, Campaigns, build_campaigns
from kcontroller_reports.output.campaign_views import view_of
from kcontroller_reports.output.causes import by_cause
from kcontroller_reports.output.failure_entries import FailureLines, failure_lines, only_waits
from kcontroller_reports.output.failure_fields import Field
from kcontroller_reports.output.impact import Impact, build_impact
from kcontroller_reports.output.plugin_lines import plugin_lines
from kcontroller_reports.output.screen import FAILURES, Block, fit, table, wrap
from kcontroller_reports.output.setup_labels import shared_settings, with_chosen_labels
from kcontroller_reports.output.status import (
    OUTCOME_WORDS,
    Status,
    Verdicts,
    build_status,
    findings,
    setup_key,
    verdicts,
)
from kcontroller_reports.output.summary_tables import Tables
from kcontroller_reports.output.table import Table
from pytest_kcontroller.utils.wording import inflect, pluralize

#: With the five lines that list the report's files, the summary fills a screen of 30 lines.
SCREEN_LINES = 25
#: Every commit has its own setups, so months of runs have hundreds. The overview has the first ones.
SHOWN_SETUPS = 4
SHOWN_LIMITS = 12
_MAX_FAILURES = 500
_PAST = "earlier failures"
_OTHER_CAMPAIGNS = "passing campaigns"
#: The terminal counts the rows that warn under a topic of their own.
_WARNINGS = {
    "met limits": "warnings on limits",
    "plugin calls": "warnings on plugin calls",
    "campaigns": "campaigns with warnings",
}


@dataclass(frozen=True, slots=True)
class Overview:
    title: str  # the campaign names
    header: tuple[str, ...]
    verdicts: Verdicts
    status: Status
    campaigns: Campaigns | None  # if the current setups ran several; `limits` and `impact` are then empty
    limits: Table  # the worst ones of the current setups
    impact: Impact
    plugin_lines: Table  # of the current setups
    plugin_calls: Table  # of the current setups
    plugin_situations: Table  # of the current setups
    setups: Table
    coverage: tuple[tuple[str, str], ...]  # (setup, how much was tested), for the first current setups
    failures: tuple[FailureLines, ...]  # a failure that occurs at several commits is listed once
    failure_count: int
    open_count: int  # the failures that are not past
    recovery: tuple[tuple[str, Table], ...]  # by setup, for the first current setups
    remarks: tuple[str, ...]


def build_overview(summary: Summary, shortfalls: Sequence[Shortfall] = ()) -> Overview:
    chosen = replace(summary, setups=with_chosen_labels(current_setups(summary)))
    current = chosen.setups[:SHOWN_SETUPS]
    found = by_cause(findings(summary))
    found.sort(key=lambda same: (same[0].past, same[0].failure.outcome == "known", only_waits(same)))
    tables = Tables(summary)
    merged = _without_defaults(chosen)
    plugins = Tables(merged)
    recovery = tables.recovery()
    by_setup = {setup.label: [row for row in recovery.rows if row.setup == setup.name] for setup in current}
    campaigns = build_campaigns(summary, shortfalls) if needs_campaign_rows(summary) else None
    single = view_of(summary, []) if campaigns else _single_campaign(summary)
    return Overview(
        title=_named("drill" if all(row.drill for row in summary.campaigns) else "campaign", summary.facts["campaign"]),
        header=_header(summary),
        verdicts=verdicts({outcome: summary.count(outcome) for outcome in OUTCOMES}, summary.known, summary.campaigns),
        status=build_status(summary, found, shortfalls),
        campaigns=campaigns,
        limits=_current_limits(single),
        impact=build_impact(single),
        plugin_lines=plugin_lines(merged).cut(SHOWN_LIMITS),
        plugin_calls=plugins.plugin_calls(),
        plugin_situations=plugins.plugin_situations(),
        setups=tables.setups(),
        coverage=tuple(
            (with_plain_options(setup.label), ", ".join(setup.coverage)) for setup in current if setup.coverage
        ),
        failures=tuple(failure_lines(number, same, summary) for number, same in enumerate(found[:_MAX_FAILURES], 1)),
        failure_count=len(found),
        open_count=sum(not same[0].past for same in found),
        recovery=tuple(
            (with_plain_options(label), replace(recovery, rows=rows)) for label, rows in by_setup.items() if rows
        ),
        remarks=summary.remarks,
    )


def _single_campaign(summary: Summary) -> Summary:
    """Returns a summary in which no two current setups differ only in a default."""
    return view_of(summary, current_campaigns(summary)) if summary.campaign_figures else summary


def _current_limits(summary: Summary) -> Table:
    setups = with_chosen_labels(current_setups(summary))
    current = {setup.name for setup in setups}
    limits = tuple(row for row in summary.limits if row.setup in current)
    return Tables(replace(summary, setups=setups, limits=limits)).shown_limits().cut(SHOWN_LIMITS)


def _without_defaults(summary: Summary) -> Summary:
    """Merges the current setups that differ only in a default, and adds up their plugin calls."""
    groups = grouped(current_setups(summary), lambda setup: (setup_key(setup), setup.commit, setup.plugins))
    setups = []
    calls = []
    for alike in groups.values():
        label = shared_settings(setup.label for setup in alike) if len(groups) > 1 else ""
        setups.append(replace(alike[0], label=label))
        names = {setup.name for setup in alike}
        rows = (row for row in summary.plugin_calls if row.setup in names)
        by_plugin = grouped(rows, lambda row: (row.label, row.options))
        calls += [added_calls(same, alike[0].name) for same in by_plugin.values()]
    return replace(summary, setups=tuple(setups), plugin_calls=tuple(calls))


def overview_text(overview: Overview, *, width: int = 118) -> str:
    """Formats the overview for one terminal screen, without a final newline. Control characters are escaped."""
    omitted = ["setups"] if len(overview.setups.rows) > SHOWN_SETUPS else []
    if overview.impact.others.rows:
        omitted.append("faults")
    totals = {FAILURES: overview.open_count, _PAST: overview.failure_count - overview.open_count}
    if overview.campaigns:
        omitted.append("figures by campaign")
        lines = overview.campaigns.lines
        totals[_WARNINGS["campaigns"]] = sum(line.warns for line in lines)
        totals[_OTHER_CAMPAIGNS] = sum(not line.warns for line in lines)
    for topic, content in (("met limits", overview.limits), ("plugin calls", overview.plugin_lines)):
        warnings = sum(bool(content.warns(row)) for row in content.rows)
        totals[_WARNINGS[topic]] = warnings
        totals[topic] = len(content.rows) - warnings + content.omitted
        if content.omitted:
            omitted.append(topic)
    return fit(list(_blocks(overview, width)), width=width, height=SCREEN_LINES, omitted=omitted, totals=totals)


def _blocks(overview: Overview, width: int) -> Iterator[Block]:
    """Ranks the status first, then three failures, the campaigns, other warnings, details and figures."""
    status = overview.status
    yield Block(0, "header", wrap("kcontroller  " + "  ·  ".join((overview.title, *overview.header)), width))
    counts = " · ".join(text for _, text in overview.verdicts)
    for label, text in (
        (
            "VERDICT",
            " · ".join(filter(None, (status.unfixed, status.latest or counts, status.missing, status.untested))),
        ),
        ("OVERALL", counts if status.latest else ""),
        ("FAILURES", status.failures),
        ("STORE", status.store),
    ):
        yield Block(0, "status", wrap(f"{label}  {text}", width) if text else [])
    for line in status.gaps:
        yield Block(1, "missing runs", wrap(line, width))
    if overview.campaigns:
        for content in overview.campaigns.tables:
            yield from _campaign_blocks(content, width)
    for failure in overview.failures[:SCREEN_LINES]:  # more cannot fit
        yield from _failure_blocks(failure, width)
    for news in status.news:
        fields = _indented((field for field in news.fields if not field.minor), width, most=2)
        yield Block(3, "changes", [*wrap(f"{news.state}: {news.title}", width), *fields])
    for line in status.changes:
        yield Block(3, "changes", wrap(line, width))
    for note in overview.campaigns.notes if overview.campaigns else ():
        yield Block(4, "notes on campaigns", wrap(note.text, width))
    yield from _table_blocks("met limits", overview.limits, width)
    yield from _impact_blocks(overview.impact, width)
    for plugin in overview.plugin_lines.rows:
        lines = wrap(plugin.text, width)
        yield Block(3, _WARNINGS["plugin calls"], lines) if plugin.style else Block(6, "plugin calls", lines)
    if overview.campaigns:
        return
    if 1 < len(overview.setups.rows) <= SHOWN_SETUPS:
        yield Block(6, "setups", [*chain(*table(overview.setups, width, without="tested"))])
    for number, (setup, coverage) in enumerate(overview.coverage):
        text = f"COVERAGE  {f'with {setup}: ' if setup else ''}{coverage}"
        yield Block(9 if number else 7, "coverage", wrap(text, width))


def _campaign_blocks(content: Table, width: int) -> Iterator[Block]:
    """Yields a block for each row, the first with the titles. A passing row needs the row above it."""
    titles, *texts = table(content, width, without=OTHER_LIMITS)
    for number, (line, text) in enumerate(zip(content.rows, texts, strict=True)):
        limits = line.other_limits if isinstance(line, CampaignLine) else ()
        others = (limit.text for limit in limits if not line.warns or limit.style != "held")
        lines = [*text, *_indented(others, width, most=1)]  # they would not fit beside the row
        rank, topic = (2, _WARNINGS["campaigns"]) if line.warns else (3, _OTHER_CAMPAIGNS)
        yield Block(rank, topic, lines, continues=not line.warns) if number else Block(0, topic, [*titles, *lines])


def _impact_blocks(impact: Impact, width: int) -> Iterator[Block]:
    for line in impact.outages:
        yield Block(4, "outages", wrap(line, width))
    for loss in impact.losses:
        yield Block(4, "records", wrap(loss.text, width))
    yield Block(5, "faults", [*chain(*table(impact.worst, width, without="parameters"))])
    yield Block(8, "definitions", wrap(" ".join(impact.definitions), width, indent=0, most=6), continues=True)
    for line in impact.gaps:
        yield Block(4, "outages", wrap(line, width))


def _table_blocks(topic: str, content: Table, width: int) -> Iterator[Block]:
    """Yields a block for each row. The first one has the titles."""
    if not content.rows:
        return
    titles, *lines = table(content, width)
    for number, (row, line) in enumerate(zip(content.rows, lines, strict=True)):
        text = line if number else [*titles, *line]
        if content.warns(row):
            yield Block(3, _WARNINGS[topic], text)
        else:
            yield Block(6, topic, text, continues=number > 0)


def _indented(details: Iterable[Field | str], width: int, *, most: int) -> list[str]:
    return [line for detail in details for line in wrap(f"     {detail}", width, indent=7, most=most)]


def _failure_blocks(failure: FailureLines, width: int) -> Iterator[Block]:
    """Yields what broke apart from the rest, so that one long entry cannot hide the next bug."""
    first = failure.number == 1 and not failure.past
    rank = 1 if first else 2 if failure.number <= 3 and not failure.past else 5
    known = f" ({OUTCOME_WORDS['known']})" if failure.outcome == "known" else ""
    state = f" ({failure.state})" if failure.state else ""
    title = wrap(f"  {failure.number}. {failure.title}{known}{state}", width, indent=5, most=1 + first)
    commands = [f"     -> {command}" for command in failure.commands if len(command) < 5 * width]
    news = [*failure.messages, failure.seen] if failure.waits else failure.messages
    messages = _indented(news, width, most=2)
    others = (field for field in failure.fields if not field.minor and field not in news)
    yield Block(1 if rank <= 2 else rank, _PAST if failure.past else FAILURES, [*title, *messages])
    yield Block(
        max(rank, 3) if failure.waits else rank,
        "commands",
        [*_indented(others, width, most=2), *commands],
        continues=True,
    )
    if not (failure.past or failure.waits):
        details = [*(str(field) for field in failure.fields if field.minor), *failure.details]
        yield Block(4 if first else 10, "details", _indented(details, width, most=1), continues=True)


def _header(summary: Summary) -> tuple[str, ...]:
    facts = summary.facts
    total = summary.total
    zookeepers = {version: runs for version, runs in facts["zookeeper"].items() if version != "unknown"}
    return tuple(
        part
        for part in (
            dates(summary.started),
            _named("commit", (commit[:10] for commit in facts["commit"] if commit)),
            _named("branch", (shorten(branch, 40) for branch in summary.branches), plural="branches"),
            _seeds(summary.seeds),
            _named("backend", facts["backend"]),
            _of_some("ZooKeeper", zookeepers, total, plural="ZooKeeper"),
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
    """Like `_named`, but adds the run count if only some runs have a value, so that it is not taken for the others' too."""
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
