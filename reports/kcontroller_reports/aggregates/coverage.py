"""Counts the applied faults by kind and by the cluster's state at their injection."""

from collections import Counter, defaultdict
from collections.abc import Iterable
from dataclasses import dataclass

from pyspark.sql import DataFrame, Row


@dataclass(frozen=True, slots=True)
class KindCoverage:
    """The `applied` faults of one kind. A fault counts in each of its states, or as `not_recorded`."""

    kind: str
    applied: int
    not_recorded: int
    states: dict[str, int]  # only the states that occurred


@dataclass(frozen=True, slots=True)
class Coverage:
    """The matrix over all runs of a report. `dataclasses.asdict` gives valid JSON."""

    kinds: tuple[KindCoverage, ...] = ()
    runs_not_recorded: int = 0  # runs with an applied fault whose state was not recorded


# One entry per fault, and one without a kind for a run that lacks states.
_ENTRIES = """inline(concat(
    transform(
        filter(result.faults, f -> f.kind IS NOT NULL),
        f -> struct(f.kind AS kind, f.applied_us IS NOT NULL AS applied, f.state AS state)),
    if(exists(result.faults, f -> f.applied_us IS NOT NULL AND f.state IS NULL),
        array(struct(NULL AS kind, true AS applied, NULL AS state)), array())))"""


def coverage_matrix(rows: DataFrame) -> Coverage:
    """Returns the coverage of run rows without duplicates, in one query."""
    return coverage_of(coverage_rows(rows).collect())


def coverage_rows(rows: DataFrame) -> DataFrame:
    """Returns the `count` of faults for each `kind`, `applied` and list of states."""
    return rows.selectExpr(_ENTRIES).groupBy("kind", "applied", "state").count()


def coverage_of(rows: Iterable[Row]) -> Coverage:
    """Builds the matrix from the rows of `coverage_rows`. A kind that was never applied keeps its empty row."""
    applied: Counter[str] = Counter()
    not_recorded: Counter[str] = Counter()
    states = defaultdict[str, Counter[str]](Counter)
    runs_not_recorded = 0
    for row in rows:
        kind = row["kind"]
        count = row["count"] if row["applied"] else 0
        if kind is None:
            runs_not_recorded += count
            continue
        applied[kind] += count
        if row["state"] is None:
            not_recorded[kind] += count
        elif count:
            states[kind].update(dict.fromkeys(filter(None, row["state"]), count))
    kinds = (
        KindCoverage(kind, applied[kind], not_recorded[kind], dict(sorted(states[kind].items())))
        for kind in sorted(applied)
    )
    return Coverage(tuple(kinds), runs_not_recorded)
