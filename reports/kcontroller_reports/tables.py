"""Turns run rows into tables. Each table has the columns of its schema in `schemas`, and `runs` the built-in figures.

A run's faults, elections, invariants and figures are nested in its row, so no table needs a join.
"""

from collections.abc import Iterator, Mapping

from pyspark.sql import DataFrame

from kcontroller_chaos.evaluation.figures import FIGURES
from kcontroller_chaos.evaluation.measuring import MAX_VALUE
from kcontroller_reports import schemas
from kcontroller_reports.columns import (
    DEFAULT_ASSIGNMENT,
    DETAIL,
    DURATION_US,
    NOT_APPLICABLE,
    SETTINGS,
    SETUP_KEY,
    UNFINISHED,
    VERDICT,
)

PARTS = schemas.PARTS
_KEY = schemas.RUN_KEY.fieldNames()
#: The order of runs in every output. A store may hold different runs from one directory.
RUN_ORDER = (*_KEY, "started")


class Tables(Mapping[str, DataFrame]):
    """The tables by name, from the rows of `with_cause` without duplicates.

    Spark analyses a DataFrame when it is created, so a table is created only when it is looked up.
    """

    def __init__(self, runs: DataFrame) -> None:
        self._runs = runs

    def __getitem__(self, name: str) -> DataFrame:
        return _TABLES[name](self._runs)

    def __iter__(self) -> Iterator[str]:
        return iter(_TABLES)

    def __len__(self) -> int:
        return len(_TABLES)


def without_duplicates(rows: DataFrame) -> DataFrame:
    """Adds `copy_of`: the directory that is used instead, if a run with the same campaign, id and start occurs twice.

    An undamaged copy is preferred, and then one that is not packed. A run without a readable start is never a copy.
    """
    same = """OVER (
        PARTITION BY campaign, run, info.started ORDER BY damage IS NOT NULL, location IS NULL, directory, source
        ROWS BETWEEN UNBOUNDED PRECEDING AND CURRENT ROW)"""
    copy_of = f"if(info.started IS NOT NULL AND row_number() {same} > 1, first(directory) {same}, NULL)"
    return rows.selectExpr("*", f"{copy_of} AS copy_of")


_RUN_COLUMNS = {
    "verdict": VERDICT,
    **{part: f"result.parts.{part}.verdict" for part in PARTS},
    **{f"{part}_{what}": f"result.parts.{part}.`{what}`" for part in PARTS for what in ("count", "of")},
    "notes": "if(size(result.notes) > 0, concat_ws('; ', result.notes), NULL)",
    "unfinished": UNFINISHED,
    "known": "if(size(result.expected) > 0, concat_ws('; ', result.expected), NULL)",
    "detail": f"nullif({DETAIL}, '')",
    "overloaded": "bigint(greatest(size(result.overloaded), 0))",
    **{name: value for name, (_, value) in SETTINGS.items()},
    **{name: f"info.versions.{name}" for name in ("kcontroller", "python", "java")},
    **{name: f"info.host.{name}" for name in ("cpus", "system")},
    **{f"campaign_{name}": f"info.campaign.{name}" for name in ("file", "sha256")},
    **{name: f"info.{name}" for name in ("commit", "branch", "started", "ended")},
    "started_at": "try_to_timestamp(info.started)",
    "drill": "info.campaign.drill",
    "not_applicable": NOT_APPLICABLE,
    "setup_key": SETUP_KEY,
    "default_assignment": DEFAULT_ASSIGNMENT,
    "duration_us": f"if({DURATION_US} >= 0, {DURATION_US}, NULL)",
    **{figure.name: f"result.figures.{figure.name}" for figure in FIGURES},
}


def with_run_columns(rows: DataFrame) -> DataFrame:
    """Adds the columns of the table `runs` to run rows, so that they are computed once for all queries."""
    return rows.selectExpr("*", *(f"{value} AS {name}" for name, value in _RUN_COLUMNS.items()))


def run_table(runs: DataFrame) -> DataFrame:
    """Returns one row per run, with its settings, its verdict, any damage to its files, and its figures."""
    figures = (figure.name for figure in FIGURES)
    return runs.selectExpr(*schemas.RUNS.fieldNames(), *figures, *schemas.RUNS_END.fieldNames())


def fault_table(rows: DataFrame) -> DataFrame:
    """Returns one row per fault of a run, with its recovery times and the requests that it hit."""
    # A fault on two nodes has two rows with one id. A recovery belongs to the row whose effect started it.
    starts = "transform(result.recovery, r -> concat_ws(' ', r.start_us, r.fault))"
    position = "array_position(starts, concat(f.observed_us, ' ', f.id))"
    effect = "get(client_effects, int(array_position(client_effects.fault, f.id)) - 1)"
    results = "result.recovery", "result.client_effects", "result.records.consumer_recoveries_s", f"{starts} AS starts"
    return (
        rows.selectExpr(*_KEY, *results, "explode(sort_array(result.faults)) AS f")
        .where("f.id IS NOT NULL")
        .selectExpr(
            *_KEY,
            "f",
            f"get(recovery, int({position}) - 1) AS r",
            f"filter({effect}.errors, e -> e.request IS NOT NULL) AS hits",
            "try_element_at(consumer_recoveries_s, f.id) AS consumer_recovery_s",
        )
        .selectExpr(
            *_KEY,
            "f.id AS fault",
            *(f"f.{name}" for name in schemas.FAULT_FIELDS),
            *(f"r.{name}" for name in schemas.RECOVERY_FIELDS),
            "get(hits, 0).request AS request",
            "nullif(get(hits, 0).error, '') AS request_error",
            "nullif(aggregate(hits, 0L, (total, e) -> try_add(total, e.count)), 0L) AS requests_hit",
            "consumer_recovery_s",
        )
    )


def election_table(rows: DataFrame) -> DataFrame:
    return rows.selectExpr(*_KEY, "inline(sort_array(result.elections))")


def invariant_table(rows: DataFrame) -> DataFrame:
    return (
        rows.selectExpr(*_KEY, "inline(sort_array(result.invariants))")
        .where("name IS NOT NULL")
        .withColumnRenamed("name", "invariant")
    )


def figure_table(rows: DataFrame) -> DataFrame:
    """Returns one row per figure that a run measured. A description that the run stored precedes the built-in one."""
    builtin = ", ".join(
        f"named_struct('name', {figure.name!r}, 'label', {figure.label!r}, 'unit', {figure.unit!r}, "
        f"'lower_is_better', {figure.lower_is_better})"
        for figure in FIGURES
    )
    stored, known = (f"get(filter({source}, d -> d.name = f.key), 0)" for source in ("own", f"array({builtin})"))
    return (
        rows.selectExpr(*_KEY, "result.plugin_figures AS own", "explode(sort_array(map_entries(result.figures))) AS f")
        .where(f"abs(f.value) <= {MAX_VALUE}")  # neither null, nor NaN or infinite in a damaged file
        .selectExpr(*_KEY, "f", f"coalesce({stored}, {known}) AS d")
        .selectExpr(
            *_KEY,
            "f.key AS figure",
            "coalesce(d.label, f.key) AS label",
            "coalesce(d.unit, '') AS unit",
            "d.lower_is_better",
            "f.value",
        )
    )


def plugin_call_table(rows: DataFrame) -> DataFrame:
    """Returns one row per chosen strategy of a run, and per chosen selector and election reason."""
    calls = rows.selectExpr(*_KEY, "inline(result.plugin_calls)").where("name IS NOT NULL AND calls IS NOT NULL")
    return calls.selectExpr(*schemas.PLUGIN_CALLS.fieldNames())


_TABLES = {
    "runs": run_table,
    "faults": fault_table,
    "elections": election_table,
    "invariants": invariant_table,
    "figures": figure_table,
    "plugin_calls": plugin_call_table,
}
TABLE_NAMES = tuple(_TABLES)


def sorted_tables(runs: DataFrame) -> Tables:
    """Returns each table as one partition in key order, so that the same input gives the same file.

    Each table keeps the order of the runs and sorts a run's own entries, which is much cheaper than sorting its rows.
    """
    return Tables(runs.coalesce(1).sortWithinPartitions(*RUN_ORDER))
