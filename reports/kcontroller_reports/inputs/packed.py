"""Reads shard summaries with Spark's text source. Each line is parsed once, and no Python runs on the executors."""

import re
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from urllib.parse import unquote

from pyspark.sql import DataFrame, SparkSession
from pyspark.sql import functions as F

from kcontroller_chaos.history.shard_summary import FORMAT, SUFFIX, CorruptSummaryError
from kcontroller_reports import schemas
from kcontroller_reports.inputs.findings import SummaryFile
from kcontroller_reports.inputs.frames import small_frame
from pytest_kcontroller.errors import UsageError

PARSING = {"mode": "PERMISSIVE", "columnNameOfCorruptRecord": schemas.DAMAGED}
"""Options of `from_json`: text that does not fit the schema sets `schemas.DAMAGED`."""

# Spark percent-encodes the path, and writes a URL without a host with one slash or with three.
_URL = "regexp_replace(url_decode(replace(_metadata.file_path, '+', '%2B')), '^([^:]*):///', '$1:/') as url"
_VALID = (
    f"line.{schemas.DAMAGED} is null and line.format = {FORMAT} "
    "and line.directory is not null and line.run is not null and line.verdicts is not null"
)
_CHECKED = f"""case
    when line.format > {FORMAT} then raise_error(concat('shard summary of format ', line.format, ': ', shown))
    when {_VALID} then null
    else 'this line of the shard summary is damaged' end as read_error"""
_NEWER = re.compile(rf"shard summary of format (\d+): (.*{re.escape(SUFFIX)})")
_UNREADABLE = re.compile(rf"FAILED_READ_FILE.*? file (\S+{re.escape(SUFFIX)})")


def read_packed(spark: SparkSession, files: Sequence[SummaryFile]) -> DataFrame:
    """Returns a row for each line, with `info` and `result` parsed. Evaluate it inside `reading_errors`."""
    for file in files:
        if not file.size:  # Spark would skip it
            raise CorruptSummaryError(file.shown)
    rows = ((file.url.replace(":///", ":/", 1), file.shown, file.source) for file in files)
    names = small_frame(spark, rows, dict.fromkeys(("url", "shown", "source"), "string"))
    reader = spark.read.options(__globPaths__=False, ignoreCorruptFiles=False, ignoreMissingFiles=False)
    return (
        reader.text([file.url for file in files])
        .where("value != ''")
        .selectExpr("value", _URL)
        .join(F.broadcast(names), "url", "left")
        .withColumn("line", F.from_json("value", schemas.SUMMARY_LINE, PARSING))
        .selectExpr(
            "source",
            "string(null) as location",
            "concat(shown, '#', coalesce(line.directory, concat('line-', left(md5(value), 8)))) as directory",
            "line.run as info",
            "line.verdicts as result",
            "true as has_result",
            "string(null) as run_unread",
            "string(null) as verdicts_unread",
            _CHECKED,
            "cast(array() as array<string>) as remarks",
        )
    )


@contextmanager
def reading_errors() -> Iterator[None]:
    """Converts Spark's failure on a corrupt shard summary, or on one of a newer format, to a UsageError."""
    from py4j.protocol import Py4JError  # type: ignore[import-untyped]
    from pyspark.errors import PySparkException

    try:
        yield
    except (Py4JError, PySparkException) as error:
        try:
            message = str(error)
        except Exception:  # noqa: BLE001 - the text of a Java error comes from the JVM, which may be dead
            raise error from None
        if newer := _NEWER.search(message):
            what = f"has format {newer[1]}, but this version reads only up to format {FORMAT}"
            raise UsageError(what, where=newer[2], hint="upgrade pytest-kcontroller") from None
        if (unreadable := _UNREADABLE.search(message)) and "OutOfMemoryError" not in message:
            raise CorruptSummaryError(unquote(unreadable[1]).removeprefix("file://")) from None
        raise
