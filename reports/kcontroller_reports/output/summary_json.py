"""summary.json: the numbers of a report for other tools. Its shape is published in summary.schema.json."""

from __future__ import annotations

import json
import math
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from dataclasses import asdict
from typing import IO, Any

from kcontroller_reports.aggregates.history import Origin
from kcontroller_reports.aggregates.summary import OUTCOMES, Failovers, Recovery, Run, Service, Summary
from kcontroller_reports.output.overview import replay_command

SCHEMA_VERSION = 1
_ENCODER = json.JSONEncoder(indent=1, ensure_ascii=True, allow_nan=False)


@contextmanager
def summary_writer(file: IO[str], summary: Summary, remarks: Iterable[str]) -> Iterator[Callable[[Run], None]]:
    """Writes the file, and yields a function that adds a run to its `results`.

    Text from runs is not escaped; consumers must escape it for display.
    """
    file.write(_ENCODER.encode(_aggregates(summary)).removesuffix("\n}"))
    with _array(file, "remarks") as add_remark:
        for remark in remarks:
            add_remark(remark)
    with _array(file, "results") as add_result:
        yield lambda run: add_result(_run(run))
    file.write("\n}\n")


@contextmanager
def _array(file: IO[str], key: str) -> Iterator[Callable[[object], None]]:
    """Appends a key to the open top-level object, and yields a function that adds an item to the key's array."""
    separator = ""

    def add(item: object) -> None:
        nonlocal separator
        file.write(separator + f"\n{_ENCODER.encode(item)}".replace("\n", "\n  "))
        separator = ","

    file.write(f',\n "{key}": [')
    yield add
    file.write("\n ]" if separator else "]")


def _aggregates(summary: Summary) -> dict[str, Any]:
    return {
        "schema": SCHEMA_VERSION,
        "verdict": next(iter(summary.verdicts)),
        "runs": {
            "total": summary.total,
            "known": summary.known,
            **{outcome: summary.count(outcome) for outcome in OUTCOMES},
        },
        "setups": [
            {"name": one.name, "total": one.total, **{outcome: one.count(outcome) for outcome in OUTCOMES}}
            for one in summary.setups
        ],
        "failures": [
            {
                "setup": failure.setup,
                "verdict": failure.verdict,
                "cause": failure.cause,
                "runs": failure.runs,
                "known": failure.known,
                "example": {name: getattr(failure, name) for name in ("campaign", "seed", "run", "directory")},
                **{name: getattr(failure, name) for name in ("expected", "seen", "where")},
                "witness": _witness(failure.witness),
                "began_us": failure.began_us,
                "faults": list(failure.faults),
                "consequences": [asdict(one) for one in failure.consequences],
                "replay": replay_command(failure.directory, failure.seed),
                "cause_key": failure.cause_key,
                **_origin(summary.history.origin(failure.setup, failure.verdict, failure.cause_key)),
            }
            for failure in summary.failures
        ],
        "invariants": [_without(asdict(row), "never", never_exercised=row.never) for row in summary.invariants],
        "recovery": [_recovery(row) for row in summary.recovery],
        "faults": [asdict(row) for row in summary.fault_kinds],
        "history": asdict(summary.history),
        "coverage": asdict(summary.coverage),
        **({"records": [asdict(row) for row in summary.records]} if summary.records else {}),
        **_service(summary.service),
    }


def _service(service: Service) -> dict[str, Any]:
    lists = {
        "failovers": [asdict(row) | _percentiles(row) for row in service.failovers],
        "writes": [asdict(row) for row in service.writes],
        "respawns": [asdict(row) for row in service.respawns],
    }
    return {key: rows for key, rows in lists.items() if rows}


def _origin(origin: Origin | None) -> dict[str, Any]:
    return {name: origin and getattr(origin, name) for name in ("new", "first_commit", "first_day")}


def _witness(text: str | None) -> Any:
    try:
        return None if text is None else json.loads(text, parse_constant=str)
    except (ValueError, RecursionError):
        return text


def _without(row: dict[str, Any], name: str, **more: Any) -> dict[str, Any]:
    return {**{key: value for key, value in row.items() if key != name}, **more}


def _recovery(row: Recovery) -> dict[str, Any]:
    return {
        "setup": row.setup,
        "fault": row.fault,
        "n": row.n,
        "not_ended": row.not_ended,
        "nothing_to_recover": row.idle,
        **_percentiles(row),
    }


def _percentiles(row: Recovery | Failovers) -> dict[str, Any]:
    """A percentile is null if it has too few values or falls on a recovery without an end. `no_value` says which."""
    times = {name: getattr(row, name) for name in ("p50_us", "p95_us", "p99_us", "max_us")}
    finite = {name: None if us is None or math.isinf(us) else int(us) for name, us in times.items()}
    return {**finite, "no_value": {name: _why_null(us) for name, us in times.items() if finite[name] is None}}


def _why_null(us: float | None) -> str:
    return "too few values" if us is None else "no end seen"


def _run(run: Run) -> dict[str, Any]:
    names = (
        "campaign", "seed", "run", "directory", "setup", "verdict", "unfinished", "known", "reason", "commit", "mutant",
        "started", "duration_us",
    )  # fmt: skip
    return {**{name: getattr(run, name) for name in names}, "parts": run.parts}
