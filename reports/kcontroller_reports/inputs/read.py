"""Reads runs into a DataFrame with one row per copy of a run."""

from __future__ import annotations

import json
from collections.abc import Sequence
from pathlib import Path

from pyspark.sql import Column, DataFrame, SparkSession
from pyspark.sql import functions as F
from pyspark.sql.types import StringType, StructField, StructType

from kcontroller_chaos.history.upgrade import NewerSchemaError, upgrade_document
from kcontroller_reports import schemas
from kcontroller_reports.columns import (
    VERDICTS,
    duration_us,
    has_unnamed_entry,
    setup,
)
from kcontroller_reports.inputs.scan import RunLocation
from pytest_kcontroller.model.text import json_or_none

_INPUTS = StructType(
    [
        StructField(name, StringType())
        for name in ("path", "directory", "read_error", "run", "run_unread", "verdicts", "verdicts_unread")
    ]
)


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


def with_damage(rows: DataFrame) -> DataFrame:
    """Adds `damage`, which describes problems with a run's files and is null if there are none."""

    def broken(document: str) -> Column:
        return F.col(document).isNull() | F.col(f"{document}.{schemas.DAMAGED}").isNotNull()

    unrecognised = ~F.coalesce("result.overall", F.lit("")).isin(*VERDICTS)
    run_damage = (
        F.when(F.col("run_unread").isNotNull(), F.col("run_unread"))
        .when(broken("info"), "run.json is damaged")
        .when(
            duration_us() < 0,
            "run.json ends before it starts, as if the clock was set back, so its duration is not counted",
        )
    )
    result_damage = (
        F.when(F.col("verdicts_unread").isNotNull(), F.col("verdicts_unread"))
        .when(~F.col("has_result"), "verdicts.json is missing: the run was killed, or is still running")
        .when(broken("result"), "verdicts.json is damaged")
        .when(has_unnamed_entry(), "verdicts.json has a fault or an invariant without a name")
        .when(unrecognised, "verdicts.json has an unrecognised verdict")
    )
    damage = F.concat_ws("; ", run_damage, result_damage, F.col("read_error"))
    return rows.withColumn("damage", F.when(damage != "", damage))
