"""Column expressions over run rows: the settings, verdict and duration of a run."""

from __future__ import annotations

from pyspark.sql import Column
from pyspark.sql import functions as F

from kcontroller_chaos.checking import Outcome
from kcontroller_chaos.history.upgrade import SCHEMA
from kcontroller_reports import schemas

VERDICTS = (Outcome.VIOLATED, Outcome.UNKNOWN, Outcome.ENVIRONMENT, Outcome.HELD)


def setup() -> Column:
    """Describes the settings that affect a run's figures and do not depend on the seed."""

    def labelled(word: str, value: Column) -> Column:
        return F.when(value.isNotNull(), F.concat(F.lit(word), value))

    return F.concat_ws(
        " · ",
        F.col("info.backend"),
        labelled("ZooKeeper ", zookeeper_version()),
        labelled("Kafka ", kafka_release()),
        labelled("kafka_compat ", kafka_compat()),
        labelled("mutant ", F.col("info.mutant")),
        labelled("without the fault ", F.col("info.noop_fault")),
        labelled("selectors ", format_map("info.selectors")),
        labelled("assignment ", assignment()),
        labelled("program ", program()),
        labelled("plugins ", format_map("info.plugin_versions")),
        labelled("commit ", F.substring("info.commit", 1, 10)),
    )


def assignment() -> Column:
    """The replica assignment strategy. Null for a user's program, which has no replicas to place."""
    return F.when(F.col("info.system").isNull(), F.col("info.assignment"))


def program() -> Column:
    """The image and command of a user's program. Its directory is left out, because it differs between machines."""
    words = F.concat_ws(" ", "info.system.image", "info.system.command")
    return F.when(F.col("info.system").isNotNull(), words)


def zookeeper_version() -> Column:
    """ZooKeeper's version, or the name of its image."""
    return F.col("info.versions.zookeeper")


def kafka_release() -> Column:
    """The Kafka release, if the nodes are Kafka brokers."""
    return F.col("info.versions.kafka")


def kafka_compat() -> Column:
    """The Kafka bugs that the nodes reproduce. Null if there are none, to match older runs, which lack the key."""
    return F.when(F.size("info.kafka_compat") > 0, F.array_join(F.array_sort("info.kafka_compat"), ", "))


def has_unnamed_entry() -> Column:
    """Whether verdicts.json has a fault or an invariant without a name, which cannot be counted."""
    faults = F.exists("result.faults", lambda entry: entry["id"].isNull())
    invariants = F.exists("result.invariants", lambda entry: entry["name"].isNull())
    return F.coalesce(faults, F.lit(False)) | F.coalesce(invariants, F.lit(False))


def duration_us() -> Column:
    """The duration in microseconds by the host's wall clock, which may have been stepped during the run."""
    return F.unix_micros(F.to_timestamp("info.ended")) - F.unix_micros(F.to_timestamp("info.started"))


def format_map(column: str) -> Column:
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
    return F.when(known & ~newer & ~damaged & ~has_unnamed_entry(), overall).otherwise(Outcome.UNKNOWN)
