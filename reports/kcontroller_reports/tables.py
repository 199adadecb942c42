"""Turns run directories into tables, through chains of DataFrame transformations.

Each chain ends by selecting the columns and types of its schema in `schemas`. Rows are written in key order, so that
the same input gives the same bytes.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Sequence
from dataclasses import dataclass, fields
from pathlib import Path

from pyspark.sql import Column, DataFrame, SparkSession, Window
from pyspark.sql import functions as F
from pyspark.sql.types import StringType, StructField, StructType

from kcontroller_chaos.checking import Outcome
from kcontroller_chaos.history.upgrade import SCHEMA, NewerSchemaError, upgrade_document
from kcontroller_reports import schemas
from kcontroller_reports.scan import RunLocation
from pytest_kcontroller.model.text import json_or_none

PARTS = schemas.PARTS
VERDICTS = (Outcome.VIOLATED, Outcome.UNKNOWN, Outcome.ENVIRONMENT, Outcome.HELD)

_INPUTS = StructType(
    [
        StructField(name, StringType())
        for name in ("path", "directory", "read_error", "run", "run_unread", "verdicts", "verdicts_unread")
    ]
)


@dataclass(frozen=True, slots=True)
class Tables:
    runs: DataFrame
    faults: DataFrame
    elections: DataFrame
    invariants: DataFrame

    def named(self) -> list[tuple[str, DataFrame]]:
        return [(field.name, getattr(self, field.name)) for field in fields(self)]


def build_tables(runs: DataFrame) -> Tables:
    """Builds the tables from the rows of `read_runs`, after duplicates have been removed."""
    return Tables(
        runs=runs.transform(run_table),
        faults=runs.transform(fault_table),
        elections=runs.transform(election_table),
        invariants=runs.transform(invariant_table),
    )


# --- reading ----------------------------------------------------------------------------------------------------


def write_inputs(places: Sequence[RunLocation], file: Path) -> None:
    """Writes one JSON line per run, with its location and the text of its `run.json` and `verdicts.json`.

    Spark is slow at reading many small files, but reads this one in a single pass.
    """
    with file.open("w", encoding="ascii") as lines:
        for place in places:
            row = {"path": place.path, "directory": place.shown, "read_error": place.read_error}
            for name in ("run", "verdicts"):
                row[name], row[f"{name}_unread"] = _text(Path(place.path) / f"{name}.json")
            lines.write(json.dumps(row) + "\n")


def _text(file: Path) -> tuple[str | None, str | None]:
    """Returns the file's text in the current format (None if it is missing), and an error if it cannot be read."""
    try:
        text = file.read_bytes().decode("utf-8", "replace")
    except FileNotFoundError:
        return None, None
    except OSError as error:
        return "", f"{file.name} cannot be read ({error.strerror})"
    document = json_or_none(text)
    if not isinstance(document, dict):
        return text, None
    try:
        upgraded = upgrade_document(document, file)
    except NewerSchemaError as newer:
        return json.dumps({"schema": document["schema"]}), f"{file.name} {newer.what}: {newer.hint}"
    return text if upgraded is document else json.dumps(upgraded), None


def read_runs(spark: SparkSession, inputs: Path) -> DataFrame:
    """Returns one row per run, with its keys, run.json as `info`, verdicts.json as `result`, and `damage`."""
    # Spark would otherwise treat the path as a glob, and an escaped glob still cannot contain a colon.
    texts = spark.read.schema(_INPUTS).option("__globPaths__", False).json(str(inputs.absolute()))
    return (
        texts.withColumns(
            {"info": _document("run", schemas.RUN_JSON), "result": _document("verdicts", schemas.VERDICTS_JSON)}
        )
        .withColumn("has_result", F.col("verdicts").isNotNull())
        .transform(with_keys)
        .transform(with_damage)
        .select(*schemas.RUN_KEY.fieldNames(), "damage", "has_result", "read_error", "info", "result")
    )


def _document(text: str, schema: StructType) -> Column:
    """Parses JSON. The result is null for invalid JSON, and has `schemas.DAMAGED` set if it does not fit the schema."""
    return F.from_json(text, schema, {"mode": "PERMISSIVE", "columnNameOfCorruptRecord": schemas.DAMAGED})


def with_keys(rows: DataFrame) -> DataFrame:
    """Adds the campaign, run id and seed from run.json. If that is damaged, the directory names are used."""
    parts = F.split("path", "/")
    return rows.withColumns(
        {
            "campaign": F.coalesce("info.campaign.name", F.element_at(parts, -2)),
            "run": F.coalesce("info.run", F.element_at(parts, -1)),
            "seed": F.col("info.seed"),
            "setup": setup(),
        }
    )


def setup() -> Column:
    """Describes the settings that affect a run's figures and do not depend on the seed."""

    def labelled(word: str, value: Column) -> Column:
        return F.when(value.isNotNull(), F.concat(F.lit(word), value))

    return F.concat_ws(
        " · ",
        F.col("info.backend"),
        labelled("ZooKeeper ", _zookeeper()),
        labelled("Kafka ", _release()),
        labelled("kafka_compat ", _compat()),
        labelled("mutant ", F.col("info.mutant")),
        labelled("without the fault ", F.col("info.noop_fault")),
        labelled("selectors ", _pairs("info.selectors")),
        labelled("assignment ", _assignment()),
        labelled("program ", _program()),
        labelled("plugins ", _pairs("info.plugin_versions")),
        labelled("commit ", F.substring("info.commit", 1, 10)),
    )


def _assignment() -> Column:
    """The replica assignment strategy. Null for a user's program, which has no replicas to place."""
    return F.when(F.col("info.system").isNull(), F.col("info.assignment"))


def _program() -> Column:
    """The image and command of a user's program. Its directory is left out, because it differs between machines."""
    words = F.concat_ws(" ", "info.system.image", "info.system.command")
    return F.when(F.col("info.system").isNotNull(), words)


def _zookeeper() -> Column:
    """ZooKeeper's version, or the name of its image."""
    return F.col("info.versions.zookeeper")


def _release() -> Column:
    """The Kafka release, if the nodes are Kafka brokers."""
    return F.col("info.versions.kafka")


def _compat() -> Column:
    """The Kafka bugs that the nodes reproduce. Null if there are none, to match older runs, which lack the key."""
    return F.when(F.size("info.kafka_compat") > 0, F.array_join(F.array_sort("info.kafka_compat"), ", "))


def with_damage(rows: DataFrame) -> DataFrame:
    """Adds `damage`, which describes problems with a run's files and is null if there are none."""

    def broken(document: str) -> Column:
        return F.col(document).isNull() | F.col(f"{document}.{schemas.DAMAGED}").isNotNull()

    unrecognised = ~F.coalesce("result.overall", F.lit("")).isin(*VERDICTS)
    run_damage = (
        F.when(F.col("run_unread").isNotNull(), F.col("run_unread"))
        .when(broken("info"), "run.json is damaged")
        .when(
            _duration_us() < 0,
            "run.json ends before it starts, as if the clock was set back, so its duration is not counted",
        )
    )
    result_damage = (
        F.when(F.col("verdicts_unread").isNotNull(), F.col("verdicts_unread"))
        .when(~F.col("has_result"), "verdicts.json is missing: the run was killed, or is still running")
        .when(broken("result"), "verdicts.json is damaged")
        .when(_nameless(), "verdicts.json has a fault or an invariant without a name")
        .when(unrecognised, "verdicts.json has an unrecognised verdict")
    )
    damage = F.concat_ws("; ", run_damage, result_damage, F.col("read_error"))
    return rows.withColumn("damage", F.when(damage != "", damage))


def _nameless() -> Column:
    """Whether verdicts.json has a fault or an invariant without a name, which cannot be counted."""
    faults = F.exists("result.faults", lambda entry: entry["id"].isNull())
    invariants = F.exists("result.invariants", lambda entry: entry["name"].isNull())
    return F.coalesce(faults, F.lit(False)) | F.coalesce(invariants, F.lit(False))


def without_duplicates(rows: DataFrame) -> DataFrame:
    """Adds `copy_of`: the directory that is used instead, if a run with the same campaign, id and start occurs twice.

    An undamaged copy is preferred. A run without a readable start is never considered a copy.
    """
    same = Window.partitionBy("campaign", "run", "info.started").orderBy(F.col("damage").isNotNull(), "directory")
    first = F.first("directory").over(same)
    copy = F.col("info.started").isNotNull() & (first != F.col("directory"))
    return rows.withColumn("copy_of", F.when(copy, first))


# --- tables -----------------------------------------------------------------------------------------------------


def run_table(rows: DataFrame) -> DataFrame:
    """Returns one row per run, with its settings, its verdict and any damage to its files."""
    part = {name: F.col(f"result.parts.{name}") for name in PARTS}
    details = [F.when(part[name]["detail"] != "", F.concat(F.lit(f"{name}: "), part[name]["detail"])) for name in PARTS]
    detail = F.concat_ws("; ", *details)
    return rows.withColumns(
        {
            **{name: value["verdict"] for name, value in part.items()},
            **{f"{name}_{what}": value[what] for name, value in part.items() for what in ("count", "of")},
            "notes": F.when(F.size("result.notes") > 0, F.concat_ws("; ", "result.notes")),
            "verdict": verdict(),
            "unfinished": ~F.col("has_result") | ~F.coalesce("result.ended", F.lit(True)),
            "known": F.when(F.size("result.expected") > 0, F.concat_ws("; ", "result.expected")),
            "detail": F.when(detail != "", detail),
            "overloaded": F.coalesce(F.size("result.overloaded"), F.lit(0)),
            "zookeeper": _zookeeper(),
            **{name: F.col("info.versions")[name] for name in ("kcontroller", "python", "java")},
            **{name: F.col("info.host")[name] for name in ("cpus", "system")},
            "selectors": _pairs("info.selectors"),
            "campaign_file": F.col("info.campaign.file"),
            "campaign_sha256": F.col("info.campaign.sha256"),
            "duration_us": F.when(_duration_us() >= 0, _duration_us()),
            **{
                name: F.col(f"info.{name}")
                for name in ("backend", "mutant", "noop_fault", "commit", "started", "ended")
            },
            "assignment": _assignment(),
            "kafka_release": _release(),
            "kafka_compat": _compat(),
            "program": _program(),
            "plugins": _pairs("info.plugin_versions"),
        }
    ).transform(_as(schemas.RUNS))


def _duration_us() -> Column:
    """The duration in microseconds by the host's wall clock, which may have been stepped during the run."""
    return F.unix_micros(F.to_timestamp("info.ended")) - F.unix_micros(F.to_timestamp("info.started"))


def _pairs(column: str) -> Column:
    """Formats a map as `offline=mine, preferred=noop`. Null if it is empty."""
    entries = F.array_sort(F.map_entries(column))
    text = F.array_join(F.transform(entries, lambda entry: F.concat_ws("=", entry["key"], entry["value"])), ", ")
    return F.when(text != "", text)


def verdict() -> Column:
    """The overall verdict of a run, or unknown if verdicts.json cannot be trusted."""
    newer = F.coalesce(F.greatest("info.schema", "result.schema") > SCHEMA, F.lit(False))
    damaged = F.col(f"result.{schemas.DAMAGED}").isNotNull()
    known = F.col("result.overall").isin(*VERDICTS) & F.col("read_error").isNull()
    unexpected = F.col("result.unexpected")  # a known violation must not hide another problem
    overall = F.when(unexpected.isin(Outcome.UNKNOWN, Outcome.ENVIRONMENT), unexpected).otherwise(
        F.col("result.overall")
    )
    return F.when(known & ~newer & ~damaged & ~_nameless(), overall).otherwise(Outcome.UNKNOWN)


def fault_table(rows: DataFrame) -> DataFrame:
    """Returns one row per fault of a run, with its recovery times."""
    keys = schemas.RUN_KEY.fieldNames()
    faults = (
        rows.select(*keys, F.explode("result.faults").alias("of"))
        .where(F.col("of.id").isNotNull())
        .select(*keys, F.col("of.id").alias("fault"), *[f"of.{name}" for name in schemas.FAULT_FIELDS])
    )
    recovery = rows.select(*keys, F.explode("result.recovery").alias("of")).select(
        "directory",
        "of.fault",
        F.col("of.start_us").alias("observed_us"),
        *[f"of.{n}" for n in schemas.RECOVERY_FIELDS],
    )
    # A fault on two nodes has two rows with one id. A recovery belongs to the row whose effect started it.
    join_keys = ["directory", "fault", "observed_us"]
    return faults.join(recovery.dropDuplicates(join_keys), join_keys, "left").transform(_as(schemas.FAULTS))


def election_table(rows: DataFrame) -> DataFrame:
    return rows.select("*", F.explode("result.elections").alias("of")).select(
        *schemas.RUN_KEY.fieldNames(), "of.*"
    ).transform(_as(schemas.ELECTIONS))  # fmt: skip


def invariant_table(rows: DataFrame) -> DataFrame:
    return (
        rows.select(*schemas.RUN_KEY.fieldNames(), F.explode("result.invariants").alias("of"))
        .where(F.col("of.name").isNotNull())
        .select(*schemas.RUN_KEY.fieldNames(), F.col("of.name").alias("invariant"), "of.*")
        .transform(_as(schemas.INVARIANTS))
    )


def _as(schema: StructType) -> Callable[[DataFrame], DataFrame]:
    """Selects exactly the schema's columns, in its order and with its types."""

    def select(rows: DataFrame) -> DataFrame:
        return rows.select(*[F.col(field.name).cast(field.dataType).alias(field.name) for field in schema.fields])

    return select
