"""Builds a report's summary and streamed files from Run objects, without Spark."""

from __future__ import annotations

import io
from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from kcontroller_reports.aggregates.listing import Examples
from kcontroller_reports.aggregates.summary import FACTS, SHOWN_FAILURES, Run, Seeds, Summary
from kcontroller_reports.aggregates.totals import Tally, totals
from kcontroller_reports.output.junit import write_junit
from kcontroller_reports.output.summary_json import summary_writer


def summary_of(runs: Sequence[Run], **given: Any) -> Summary:
    seeds = sorted({run.seed for run in runs if run.seed is not None})
    distinct = Seeds(len(seeds), min(seeds, default=None), max(seeds, default=None), tuple(seeds[:6]))
    summary = totals([_tally(run) for run in runs], distinct, len(given.get("remarks", ())))
    examples = Examples()
    for run in runs:
        examples.add(run)
    failures = given.get("failures", ())[:SHOWN_FAILURES]
    by_directory = {run.directory: run for run in reversed(runs)}
    shown = [by_directory[one.directory] for one in failures if one.directory in by_directory]
    given.setdefault("failure_faults", {one.directory: () for one in failures})
    return replace(examples.added_to(summary, shown), **given)


def _tally(run: Run) -> Tally:
    facts = {name: getattr(run, name) for name in FACTS}
    flags = (int(run.known is not None), int(run.overloaded > 0), int(run.notes is not None))
    return Tally(run.setup, run.outcome, facts, 1, *flags, run.duration_us or 0, run.started, run.started, run.coverage)


def junit_of(runs: Sequence[Run]) -> bytes:
    file = io.BytesIO()
    write_junit(file, summary_of(runs).setups, runs)
    return file.getvalue()


def json_of(runs: Sequence[Run], summary: Summary) -> str:
    file = io.StringIO()
    with summary_writer(file, summary, summary.remarks) as add:
        for run in runs:
            add(run)
    return file.getvalue()
