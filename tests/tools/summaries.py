"""Builds a report's summary and streamed files from Run objects, without Spark."""

import io
from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from kcontroller_reports.aggregates.failures import Failure
from kcontroller_reports.aggregates.history.values import Origin
from kcontroller_reports.aggregates.listing import Examples
from kcontroller_reports.aggregates.run import Run
from kcontroller_reports.aggregates.summary import FACTS, SHOWN_FAILURES, Seeds, Summary
from kcontroller_reports.aggregates.totals import Tally, totals
from kcontroller_reports.output.failure_fields import origin_fields
from kcontroller_reports.output.junit import write_junit
from kcontroller_reports.output.summary_json import summary_writer


def origin_text(origin: Origin) -> str:
    """Returns a failure's state and the fields of its history, in one line."""
    return " | ".join([origin.state, *map(str, origin_fields(origin))])


def summary_of(runs: Sequence[Run], **given: Any) -> Summary:
    seeds = sorted({run.seed for run in runs if run.seed is not None})
    distinct = Seeds(len(seeds), min(seeds, default=None), max(seeds, default=None), tuple(seeds[:6]))
    summary = totals([_tally(run) for run in runs], distinct, len(given.get("remarks", ())))
    examples = Examples(summary)
    for run in runs:
        examples.add(run)
    given["failures"] = tuple(_with_campaign(failure, runs) for failure in given.get("failures", ()))
    failures = given["failures"][:SHOWN_FAILURES]
    by_directory = {run.directory: run for run in reversed(runs)}
    shown = [by_directory[one.directory] for one in failures if one.directory in by_directory]
    given.setdefault("failure_faults", {one.directory: () for one in failures})
    return replace(examples.added_to(summary, shown), **given)


def _with_campaign(failure: Failure, runs: Sequence[Run]) -> Failure:
    """Returns the failure with all its runs in one campaign of its setup, preferably the one that it names."""
    alike = [run for run in runs if run.setup == failure.setup]
    run = min(alike, key=lambda run: run.campaign != failure.campaign)
    return replace(failure, campaigns=failure.campaigns or ((run.campaign, run.campaign_file or "", failure.runs),))


def _tally(run: Run) -> Tally:
    facts = {name: getattr(run, name) for name in FACTS}
    flags = (int(run.known is not None), int(run.overloaded > 0), int(run.notes is not None))
    times = (run.duration_us or 0, run.started, run.started)
    return Tally(run.setup, run.outcome, facts, 1, *flags, *times, run.coverage, file=run.campaign_file)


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


HELD: dict[str, str | None] = dict.fromkeys(("injected", "operations", "observed", "invariants", "healed"), "held")
RUN = Run(
    campaign="smoke", seed=1, run="r", directory="runs/smoke/r", setup="process", verdict="held", parts=HELD,
    coverage={}, notes=None, unfinished=False, known=None, reason=None, overloaded=0,
    backend="process", zookeeper="3.9", kcontroller="0.1", python="3.11", java="17", cpus="4", system="Linux x86_64",
    selectors=None, assignment="striped", kafka_release=None, kafka_compat=None, program=None, plugins=None,
    campaign_file="smoke.toml", mutant=None, noop_fault=None, commit="4f2a91c",
    started="2026-01-02T03:04:05.000Z", ended="2026-01-02T03:04:10.000Z", duration_us=5_000_000,
)  # fmt: skip
FAILURE = Failure(
    setup="process", verdict="violated", cause="no-stale-epoch-write", runs=1, known=0, campaign="smoke",
    campaign_file="smoke.toml", seed=1,
    run="r", directory="runs/smoke/r", backend="process", mutant=None, noop_fault=None, expected="", seen="", where="",
    kind="safety", witness=None, began_us=None, parts=HELD, faults=("kill (node 1)",), consequences=(),
)  # fmt: skip


def summary(runs: tuple[Run, ...] = (RUN,), failures: tuple[Failure, ...] = (), **more: Any) -> Summary:
    """Every run is at its `directory`."""
    located = [replace(run, location=run.directory) for run in runs]
    failures = tuple(replace(failure, location=failure.directory) for failure in failures)
    return summary_of(located, **{"failures": failures, "failure_faults": {}, **more})


def timeline_json(leaders: int = 200) -> dict[str, Any]:
    rows = [
        {"topic": f"t{n % 40}", "partition": 0, "leader": n % 3, "leader_epoch": n, "controller_epoch": 1}
        | {"from_us": n * 10_000, "to_us": (n + 40) * 10_000}
        for n in range(leaders)
    ]
    event = {"t_us": 1_000_000, "writer": "zookeeper", "text": "a write " * 20, "witness": True}
    window = {"about": "invariant", "name": "cause 1", "at_us": 1_000_000, "from_us": 0, "to_us": 3_000_000}
    window |= {"partition": None, "nodes": []}
    controller = {"view": "zookeeper", "node": 1, "epoch": 1, "session": "0xa", "from_us": 0, "to_us": None}
    return {
        "schema": 2, "owners": [], "started_us": 0, "ended_us": 3_000_000, "last_us": 3_000_000, "controllers": [controller],
        "leaders": rows, "sessions": [], "faults": [], "windows": [{**window, "left_out": 7, "events": [event] * 40}],
    }  # fmt: skip
