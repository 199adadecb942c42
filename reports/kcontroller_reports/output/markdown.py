"""report.md: the report for GitHub's step summary. Tables are folded, and the least severe parts are cut to fit 1 MiB.

Text from runs is escaped, so that it cannot become markup, a link or a new line.
"""

import html
import re
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from pathlib import Path
from textwrap import indent
from urllib.parse import quote

from kcontroller_reports.aggregates.summary import Summary
from kcontroller_reports.formatting import MAX_COMMAND, capitalize_first
from kcontroller_reports.output.campaign_table import CampaignDetails, Campaigns
from kcontroller_reports.output.failure_entries import FailureLines
from kcontroller_reports.output.failure_fields import Field
from kcontroller_reports.output.history_text import night_text
from kcontroller_reports.output.impact import Impact
from kcontroller_reports.output.overview import Overview
from kcontroller_reports.output.sections import Section
from kcontroller_reports.output.status import OUTCOME_WORDS, night_outcome
from kcontroller_reports.output.summary_tables import Tables
from kcontroller_reports.output.table import Table
from pytest_kcontroller.infra.markdown import escape
from pytest_kcontroller.utils.text import printable

#: GitHub's size limit for the summary of one step.
LIMIT = 1024 * 1024
SHOWN_ROWS = 100
_RESERVED_FOR_NOTES = 2_000
_SQUARES = {"violated": "🟥", "unknown": "🟨", "known": "🟦", "held": "🟩"}


def report_md(
    summary: Summary, overview: Overview, limit: int = LIMIT, comparisons: str = "", sections: Sequence[Section] = ()
) -> str:
    """Returns at most `limit` bytes: the verdict, the campaigns, the failures, the changes and the tables that fit."""
    current = [_failure(failure) for failure in overview.failures if not failure.past]
    past = [_failure(failure) for failure in overview.failures if failure.past]
    more = overview.failure_count - len(overview.failures)
    parts = {
        "headings": [_head(overview)],
        "campaign tables": [*map(table_md, overview.campaigns.tables)] if overview.campaigns else [],
        "failures": [("## Open failures\n\n" if number == 0 else "") + text for number, text in enumerate(current)],
        "notes": [f"{more} more failures are in summary.json.\n\n"] if more else [],
        "overviews": [("## Runs\n\n" if current else "") + _runs(summary, overview)],
        "limit tables": [table_md(overview.limits)] if overview.limits.rows else [],
        "plugin tables": [table_md(overview.plugin_lines)] if overview.plugin_lines.rows else [],
        "comparison sections": [comparisons] if comparisons else [],
        "folded sections": ["## Details\n\n", *_folds(summary, overview, past), *map(_section, sections)],
    }
    remaining = limit - _RESERVED_FOR_NOTES
    chunks: list[str] = []
    for title, entries in parts.items():
        for shown, entry in enumerate(entries):
            if (size := len(entry.encode())) > remaining:
                cut = f"{len(entries) - shown} of {len(entries)} {title}"
                chunks.append(f"\n_{cut} are omitted, because GitHub shows only 1 MiB. See report.html._\n\n")
                break
            remaining -= size
            chunks.append(entry)
    return "".join(chunks)


def append_summary(
    file_path: Path, summary: Summary, overview: Overview, comparisons: str = "", sections: Sequence[Section] = ()
) -> None:
    """Appends report.md to the file, within GitHub's limit for its total size. Raises OSError."""
    _append(file_path, lambda limit: report_md(summary, overview, limit, comparisons, sections))


def append_comparisons(file_path: Path, comparisons: str) -> None:
    """Like `append_summary`, for a report without runs."""
    _append(file_path, lambda limit: comparisons if len(comparisons.encode()) <= limit else "")


def _append(file_path: Path, text_within: Callable[[int], str]) -> None:
    used = file_path.stat().st_size if file_path.exists() else 0
    if used + 2 * _RESERVED_FOR_NOTES < LIMIT:
        with file_path.open("a", encoding="utf-8") as file:
            if used:
                file.write("\n")
            file.write(text_within(LIMIT - used - 1))


def code_block(text: str) -> str:
    """Returns a code block with one shell command."""
    return _fenced(printable(text, MAX_COMMAND), "sh")


def _fenced(text: str, language: str) -> str:
    """Returns a code block whose fence is longer than any in the text."""
    fence = "`" * max(3, 1 + max((len(run) for run in re.findall("`+", text)), default=0))
    return f"{fence}{language}\n{text}\n{fence}\n"


def table_md(table: Table) -> str:
    grid = table.grid(SHOWN_ROWS)
    lines = [
        f"| {' | '.join(escape(column.title) for column in grid.columns)} |",
        "".join("|--:" if column.numeric else "|---" for column in grid.columns) + "|",
        *(f"| {' | '.join(escape(cell.text) for cell in row)} |" for row in grid.rows),
    ]
    return _paragraphs(escape(table.note, 1000), "\n".join(lines) if grid.columns else "", grid.footer)


def _paragraphs(*texts: str) -> str:
    return "".join(f"{text}\n\n" for text in texts if text)


def _fold(title: str, headline: str, body: str) -> str:
    label = html.escape(printable(f"{title}: {headline}" if headline else title))  # HTML, where `\` escapes nothing
    return f"<details><summary>{label}</summary>\n\n{body}</details>\n\n"


def _head(overview: Overview) -> str:
    status = overview.status
    verdicts = escape(status.latest) or ", ".join(text for _, text in overview.verdicts)
    headline = ", ".join(filter(None, (status.unfixed, verdicts, status.missing, escape(status.untested))))
    return _paragraphs(f"# {escape(overview.title)}: {headline}", *map(escape, status.gaps), escape(status.failures))


def _runs(summary: Summary, overview: Overview) -> str:
    verdicts = ", ".join(text for _, text in overview.verdicts)
    status = overview.status
    nights = summary.history.nights
    squares = "".join(_SQUARES[night_outcome(night)] for night in nights)
    tested = "Tested at the last commit" if status.commit else "Tested"
    news = []
    for gone in status.news:
        news.append(f"- **{capitalize_first(gone.state)}:** {escape(gone.title)}")
        news += [f"  - {_field(field)}" for field in gone.fields]
    return _paragraphs(
        f"Over all commits: {verdicts}." if status.latest else "",
        f"{escape(nights[0].day)} {squares} {escape(night_text(nights[-1]))}" if nights else "",
        "\n".join([*news, *(f"- {escape(line)}" for line in status.changes)]),
        " · ".join(escape(part) for part in overview.header),
        (_campaign_notes(overview.campaigns) if overview.campaigns else _impact(overview.impact)).rstrip(),
        *(f"{tested}: {escape(words)}." for _, words in overview.coverage if len(overview.coverage) == 1),
        escape(status.store),
    )


def _campaign_notes(campaigns: Campaigns) -> str:
    return _paragraphs(*(escape(note.text) for note in campaigns.notes))


def _campaign_fold(details: CampaignDetails) -> str:
    return _fold(f"Figures of {details.title}", "", _impact(details.impact) + table_md(details.limits))


def _impact(impact: Impact) -> str:
    text = _paragraphs(*map(escape, impact.outages), *(escape(line.text) for line in impact.losses))
    text += table_md(impact.worst)
    if impact.others.rows:
        text += _fold(impact.others.title, "", table_md(impact.others))
    return text + _paragraphs(" ".join(map(escape, impact.definitions)), *map(escape, impact.gaps))


def _folds(summary: Summary, overview: Overview, past: Sequence[str]) -> list[str]:
    tables = Tables(summary)
    runs = tables.runs()
    notable = [run for run in runs.rows if run.outcome != "held" or run.notes]  # junit.xml lists the others
    runs = replace(runs, rows=notable, omitted=summary.total - len(notable))
    shown = [tables.setups()] if len(summary.setups) > 1 else []
    shown += tables.displayed()
    if notable:
        shown.append(runs)
    folds = [_fold("Earlier failures", str(len(past)), "".join(past))] if past else []
    if overview.remarks:
        more = summary.remark_count - len(overview.remarks)
        lines = list(overview.remarks)
        if more > 0:
            lines.append(f"and {more} more")
        body = _paragraphs("\n".join(f"- {escape(line)}" for line in lines))
        folds.append(_fold("Input problems", str(summary.remark_count), body))
    if overview.campaigns:
        folds += map(_campaign_fold, overview.campaigns.details)
    if (calls := overview.plugin_calls).rows:
        folds.append(_fold(calls.title, calls.headline, table_md(calls) + table_md(overview.plugin_situations)))
    return [*folds, *(_fold(table.title, table.headline, table_md(table)) for table in shown)]


def _field(field: Field) -> str:
    return f"**{field.label}:** {escape(field.text)}"


def _failure(failure: FailureLines) -> str:
    state = f", {failure.state}" if failure.state else ""
    title = f"{failure.number}. **{escape(failure.title)}** ({OUTCOME_WORDS[failure.outcome]}){state}\n"
    links = " · ".join(f"[{label}]({quote(url, safe=':/?=&#%+@')})" for label, url in failure.links)
    fields = _bullets(map(_field, failure.fields))
    command = "".join(map(code_block, failure.commands))
    call = _fenced("\n".join(failure.failed_call), "text") if failure.failed_call else ""
    details = _bullets(map(escape, failure.details))
    body = f"{fields}{command}\n{_paragraphs(links)}{_fold('Details', '', details + call)}"
    return title + indent(body, " " * len(f"{failure.number}. "))


def _bullets(lines: Iterable[str]) -> str:
    return "".join(f"- {line}\n" for line in lines) + "\n"


def _section(section: Section) -> str:
    body = _paragraphs(escape(section.text)) + table_md(section.table)
    plot = "report.html has the plot.\n\n" if section.png else ""
    return _fold(section.title, f"from the plugin {section.plugin}", body + plot)
