"""report.md: the short report for GitHub's step summary. Above GitHub's 1 MiB, the least severe parts are cut with a
note.

Text from runs is escaped, so that it cannot become markup, a link or a new line.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path

from kcontroller_reports.aggregates.summary import Invariant, Run, Setup, Summary
from kcontroller_reports.formatting import seconds
from kcontroller_reports.output.overview import RECOVERY_ENDS, FailureLines, Overview, RecoveryLine
from kcontroller_reports.output.records import NUMBER_COLUMNS, RecordsLine, records_lines
from kcontroller_reports.output.sections import Section
from kcontroller_reports.output.service import ServiceTable, service_tables
from kcontroller_reports.tables import PARTS
from pytest_kcontroller.model.text import printable

#: GitHub's size limit for the summary of one step.
LIMIT = 1024 * 1024
_MAX_LENGTH = 500
_SPECIAL = re.compile(r"([\\`*_\[\]<>|~&$#@])")
_LINK = re.compile(r"(?i)(:)(?=//)|(?<=www)(\.)")
_RESERVED_FOR_NOTES = 2_000


def report_md(
    summary: Summary, overview: Overview, limit: int = LIMIT, comparisons: str = "", sections: Sequence[Section] = ()
) -> str:
    """Returns at most `limit` bytes: the verdict, failures, recovery times and details, each as far as it fits."""
    writer = _Writer(limit - _RESERVED_FOR_NOTES)
    writer.add(_head(overview))
    writer.part("failures", "## Failures\n\n", (_failure(failure) for failure in overview.failures))
    if more := overview.failure_count - len(overview.failures):
        writer.add(f"{more} more failures are in summary.json.\n\n")
    writer.part("comparison sections", "", [comparisons] if comparisons else [])
    writer.add(_setups(overview))
    writer.add(_records(records_lines(summary, overview)))
    writer.part("service tables", "", map(_service_table, service_tables(summary, overview)))
    if any(lines.rows for lines in overview.recovery):
        writer.add(f"## Recovery\n\nA recovery {RECOVERY_ENDS}.\n")
    for lines in overview.recovery:
        head = _setup_heading(lines.setup) + table_row(_RECOVERY) + _RECOVERY_LINE
        writer.part("fault kinds", head, (_recovery(row) for row in lines.rows))
    if overview.no_end_note:
        writer.add(f"\n{overview.no_end_note}\n")
    writer.part("plugin sections", "", map(_section, sections))
    for setup in overview.detailed:
        head = _details_heading("Invariants", setup) + table_row(_INVARIANT) + _INVARIANT_LINE
        rows = [row for row in summary.invariants if row.setup == setup.name]
        writer.part("invariants", head, (_invariant(row) for row in rows), "\n</details>\n")
    title = "Runs" if len(summary.runs) == summary.total else f"The worst {len(summary.runs)} of {summary.total} runs"
    head = f"\n<details><summary>{title}</summary>\n\n" + table_row(_RUN) + _RUN_LINE
    writer.part("runs", head, (_run(run) for run in summary.runs), "\n</details>\n")
    head = "\n<details><summary>Input problems</summary>\n\n"
    more = summary.remark_count - len(overview.remarks)
    remarks = [*overview.remarks, *([f"and {more} more"] if more > 0 else [])]
    writer.part("remarks", head, (f"- {escape(remark)}\n" for remark in remarks), "\n</details>\n")
    return writer.text()


def _setup_heading(setup: str) -> str:
    return f"\nWith {escape(setup)}:\n\n" if setup else "\n"


def _details_heading(title: str, setup: Setup) -> str:
    return f"\n<details><summary>{title}{f' with {escape(setup.label)}' if setup.label else ''}</summary>\n\n"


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
            file.write("\n" * (used > 0) + text_within(LIMIT - used - 1))


class _Writer:
    """Collects chunks up to a size limit, and notes how many rows were cut."""

    def __init__(self, limit: int) -> None:
        self._remaining, self._chunks = limit, list[str]()

    def add(self, chunk: str) -> bool:
        size = len(chunk.encode())
        if size > self._remaining:
            return False
        self._remaining -= size
        self._chunks.append(chunk)
        return True

    def part(self, title: str, head: str, chunks: Iterable[str], tail: str = "") -> None:
        rows = list(chunks)
        if not rows:
            return
        shown = 0
        if len((head + tail).encode()) + len(rows[0].encode()) <= self._remaining:
            self.add(head)
            self._remaining -= len(tail.encode())
            while shown < len(rows) and self.add(rows[shown]):
                shown += 1
            self._chunks.append(tail)
        if shown < len(rows):
            cut = len(rows) - shown
            self._chunks.append(
                f"\n_{cut} of {len(rows)} {title} are omitted, because GitHub shows only 1 MiB. See report.html._\n\n"
            )

    def text(self) -> str:
        return "".join(self._chunks)


def escape(text: object, max_length: int = _MAX_LENGTH) -> str:
    """Escapes text so that Markdown shows it literally, on one line."""
    shown = _SPECIAL.sub(r"\\\1", printable(str(text), max_length))
    return _LINK.sub(lambda match: f"\\{match.group()}", shown)


def code_block(text: str) -> str:
    """Returns a code block whose fence is longer than any in the text."""
    fence = "`" * max(3, 1 + max((len(run) for run in re.findall("`+", text)), default=0))
    return f"{fence}sh\n{printable(text)}\n{fence}\n"


def table_row(cells: Iterable[object]) -> str:
    return "| " + " | ".join(str(cell) for cell in cells) + " |\n"


def _head(overview: Overview) -> str:
    verdicts = ", ".join(text for _, text in overview.verdicts)
    status = overview.status
    lines = [
        f"# {escape(overview.title)}: {escape(status.latest) if status.latest else verdicts}",
        f"Over all commits: {verdicts}." if status.latest else "",
        escape(status.failures),
        *map(escape, status.changes),
        " · ".join(escape(part) for part in overview.header),
        escape(status.store),
    ]
    return "".join(f"{line}\n\n" for line in lines if line)


def _setups(overview: Overview) -> str:
    head, *rows = overview.setups or ((),)
    table = (
        table_row(head)
        + "|---"
        + "|--:" * (len(head) - 1)
        + "|\n"
        + "".join(table_row(map(escape, row)) for row in rows)
    )
    return (
        (f"## Setups\n\n{table}\n" if rows else "")
        + (f"{overview.setups_note}\n\n" if overview.setups_note else "")
        + "".join(
            f"Coverage{f' with {escape(setup)}' if setup else ''}: {escape(words)}.\n\n"
            for setup, words in overview.coverage
        )
    )


def _records(lines: Sequence[RecordsLine]) -> str:
    if not lines:
        return ""
    named = ["setup"] if lines[0].setup else []
    head = table_row([*named, *NUMBER_COLUMNS, "lost by cause"])
    head += "|---" * len(named) + "|--:" * len(NUMBER_COLUMNS) + "|---|\n"
    rows = (table_row([*[escape(line.setup)] * len(named), *line.numbers, escape(line.causes)]) for line in lines)
    return f"## Records\n\n{head}{''.join(rows)}\n"


def _service_table(table: ServiceTable) -> str:
    head = table_row([*table.names, *table.numbers]) + "|---" * len(table.names) + "|--:" * len(table.numbers) + "|\n"
    rows = "".join(table_row(map(escape, row)) for row in table.rows)
    return f"## {table.title}\n\n{table.note}\n\n{head}{rows}\n"


def _failure(failure: FailureLines) -> str:
    title = f"{failure.number}. **{escape(failure.title)}** ({failure.verdict})\n"
    details = "".join(f"   - {escape(detail)}\n" for detail in failure.details)
    command = "".join(f"   {line}\n" for line in code_block(failure.command).splitlines()) if failure.command else ""
    return f"{title}{details}\n{command}\n"


def _section(section: Section) -> str:
    parts = [f"## {escape(section.title)}\n", f"From the plugin {escape(section.plugin)}. {escape(section.text)}\n"]
    if section.columns:
        head = table_row(escape(column.name) for column in section.columns)
        head += "".join("|--:" if column.numeric else "|---" for column in section.columns) + "|\n"
        parts.append(head + "".join(table_row(map(escape, row)) for row in section.rows))
    parts += ["The table has more rows or columns than are shown.\n"] if section.cut else []
    parts += ["report.html has the plot.\n"] if section.png else []
    return "".join(f"\n{part}" for part in parts)


_RECOVERY, _RECOVERY_LINE = ("fault", "n", "p50", "p95", "p99", "max", ""), "|---|--:|--:|--:|--:|--:|---|\n"
_INVARIANT = ("invariant", "kind", "runs", "held", "violated", "unknown", "never exercised", "checks")
_INVARIANT_LINE = "|---|---|--:|--:|--:|--:|--:|--:|\n"
_RUN, _RUN_LINE = (
    ("verdict", "campaign", "seed", *PARTS, "time", "run"),
    f"|---|---|--:{'|---' * len(PARTS)}|--:|---|\n",
)


def _recovery(row: RecoveryLine) -> str:
    return table_row([escape(row.fault), row.n, row.p50, row.p95, row.p99, row.largest, row.note])


def _invariant(row: Invariant) -> str:
    counts = [row.runs, row.held, row.violated, row.unknown, row.never, row.checks]
    return table_row([escape(row.invariant), escape(row.kind or ""), *counts])


def _run(run: Run) -> str:
    parts = [escape(run.parts[name] or "", 40) for name in PARTS]
    seed = "" if run.seed is None else run.seed
    reasons = [escape(f"known: {run.known}")] if run.known else []
    reasons += [escape(text) for text in (run.reason, run.notes) if text]
    where = "<br>".join([escape(run.directory), *reasons])
    return table_row([run.outcome, escape(run.campaign), seed, *parts, seconds(run.duration_us), where])
