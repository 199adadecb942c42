"""Spark schemas of the files that are read, and of the tables that are written.

See docs/4-internals/formats.md and docs/3-reference/report-tables.md.

Input schemas are explicit, so that one run cannot change a column's type for the others. Free-form values (evidence,
witnesses, selector options) are read as strings, in which Spark keeps their JSON unchanged.
"""

from typing import Final

from pyspark.sql.types import (
    ArrayType,
    BooleanType,
    DataType,
    DoubleType,
    LongType,
    MapType,
    StringType,
    StructField,
    StructType,
    TimestampType,
)


def _struct(**types: DataType) -> StructType:
    return StructType([StructField(name, kind) for name, kind in types.items()])


def _strings(*names: str) -> dict[str, DataType]:
    return dict.fromkeys(names, _TEXT)


def _numbers(*names: str) -> dict[str, DataType]:
    return dict.fromkeys(names, _NUMBER)


_TEXT: Final = StringType()
_NUMBER: Final = LongType()

#: The column for content that does not fit the schema. It is null for a valid file.
DAMAGED: Final = "_damaged"
#: The parts of a verdict, in order.
PARTS: Final = ("injected", "operations", "observed", "invariants", "healed")

# The fields that verdicts.json and the tables share.
_FAULT_STRINGS = _strings("kind", "mode", "target", "node", "status", "why")
FAULT_FIELDS = {**_FAULT_STRINGS, **_numbers("asked_us", "applied_us", "observed_us", "healed_us"), "evidence": _TEXT}
_RECOVERY_TIMES = _numbers("start_us", "effect_us", "controller_us", "published_us", "answered_us")
RECOVERY_FIELDS = {**_RECOVERY_TIMES, "recovered": _TEXT, "recovery_us": _NUMBER}
_ELECTION = {**_numbers("epoch", "node"), **_strings("session", "zxid"), **_numbers("elected_us", "failover_us")}
_INVARIANT = {
    **_strings("kind", "verdict"),
    "checks": _NUMBER,
    **_strings("expected", "seen", "where", "witness"),
    "began_us": _NUMBER,
    "known": _TEXT,
}
_OUTAGE = {
    **_strings("fault", "kind", "mode", "partition"),
    **_numbers("outage_us", "from_us"),
    "unfinished": BooleanType(),
    "until_healed": BooleanType(),
}
_CLIENT_EFFECT = _struct(
    fault=_TEXT,
    errors=ArrayType(_struct(**_strings("kind", "error"), count=_NUMBER, request=_TEXT)),
    **_numbers("slowest_us", "before_us"),
)
_FIGURE = {**_strings("label", "unit"), "lower_is_better": BooleanType()}
_PLUGIN_CALLS = {
    **_strings("name", "reason"),
    "calls": _NUMBER,
    "options": _TEXT,
    "differed": _NUMBER,
    **dict.fromkeys(("situations", "noted"), MapType(_TEXT, _NUMBER)),
    "with_choice": _NUMBER,
    "situations_with_choice": MapType(_TEXT, _NUMBER),
    "rejected": _NUMBER,
}
_NAMED_ENTRY = _struct(kind=_TEXT, names=ArrayType(_TEXT), may_be_unused=BooleanType())

RUN_JSON: Final = _struct(
    schema=_NUMBER,
    seed=_NUMBER,
    controllers=_NUMBER,
    campaign=_struct(
        **_strings("name", "file", "sha256"),
        named=_struct(seeds=_NUMBER, entries=ArrayType(_NAMED_ENTRY)),
        drill=_TEXT,
    ),
    schedule=_struct(sha256=_TEXT),
    kafka_compat=ArrayType(_TEXT),
    thresholds=MapType(_TEXT, DoubleType()),
    system=_struct(command=ArrayType(_TEXT), image=_TEXT),
    **dict.fromkeys(("selectors", "plugin_versions", "versions", "host"), MapType(_TEXT, _TEXT)),
    **_strings(
        "run", "backend", "assignment", "mutant", "noop_fault", "commit", "started", "ended", "verdict", DAMAGED
    ),
    **_strings("committed", "commit_url", "job_url", "pipeline", "branch", "ancestors"),
    edited=BooleanType(),
    plan=_struct(
        **_strings("batch", "started"),
        campaigns=ArrayType(_struct(**_strings("name", "seeds"))),
        **_numbers("total", "shard", "shards", "campaign", "runs"),
        max_seconds=DoubleType(),
        fail_fast=BooleanType(),
        by_pytest=BooleanType(),
    ),
    plugins=ArrayType(_TEXT),
)

INVARIANT_ENTRY: Final = _struct(name=_TEXT, **_INVARIANT)
VERDICTS_JSON: Final = _struct(
    schema=_NUMBER,
    ended=BooleanType(),
    parts=_struct(**dict.fromkeys(PARTS, _struct(verdict=_TEXT, detail=_TEXT, count=_NUMBER, of=_NUMBER))),
    faults=ArrayType(_struct(id=_TEXT, **FAULT_FIELDS, state=ArrayType(_TEXT), parameters=ArrayType(_TEXT))),
    invariants=ArrayType(INVARIANT_ENTRY),
    elections=ArrayType(_struct(**_ELECTION)),
    recovery=ArrayType(_struct(**_strings("fault", "kind", "mode"), **RECOVERY_FIELDS)),
    figures=MapType(_TEXT, DoubleType()),
    **dict.fromkeys(("overloaded", "expected", "lapsed", "notes"), ArrayType(_TEXT)),
    records=_struct(
        **_numbers("acknowledged", "lost", "expected", "expected_lost", "abandoned"),
        lost_by_cause=MapType(_TEXT, _NUMBER),
        client_unavailable_s=DoubleType(),
        consumer_recoveries_s=MapType(_TEXT, DoubleType()),
    ),
    **_strings("overall", "unexpected", DAMAGED),
    failovers=ArrayType(
        _struct(**_strings("fault", "kind", "mode", "path", "outcome"), **_numbers("elapsed_us", "claimed_after_us"))
    ),
    respawns=ArrayType(_struct(**_numbers("node", "status"), fault=_TEXT)),
    plugin_figures=ArrayType(_struct(name=_TEXT, **_FIGURE)),
    plugin_calls=ArrayType(_struct(**_PLUGIN_CALLS, kind=_TEXT, placed_by_default=_NUMBER)),
    outages=_struct(
        longest=ArrayType(_struct(**_OUTAGE)),
        resolution_us=_NUMBER,
        topics_without_producer=ArrayType(_TEXT),
        request_timeouts_s=ArrayType(DoubleType()),
        session_timeout_s=DoubleType(),
    ),
    client_effects=ArrayType(_CLIENT_EFFECT),
)

#: One line of a shard summary (docs/4-internals/formats.md).
SUMMARY_LINE: Final = _struct(format=_NUMBER, run=RUN_JSON, verdicts=VERDICTS_JSON, **_strings("directory", DAMAGED))

#: The first columns of every table: they identify the row's run and its setup (backend, mutant, commit, ...).
_KEY = {"campaign": _TEXT, "seed": _NUMBER, **_strings("run", "directory", "setup")}
RUN_KEY: Final = _struct(**_KEY)

#: One row per copy of a run, with run.json as `info` and verdicts.json as `result`. `source` identifies the directory
#: or shard summary and its state. `location` is the run directory's absolute path or URL, and is null for a packed run.
#: `remarks` are complete messages about the run's history.
RUN_ROWS: Final = _struct(
    **_KEY,
    damage=_TEXT,
    has_result=BooleanType(),
    read_error=_TEXT,
    info=RUN_JSON,
    result=VERDICTS_JSON,
    **_strings("source", "location"),
    remarks=ArrayType(_TEXT),
)

RUNS: Final = _struct(
    **_KEY,
    **_strings("verdict", *PARTS),
    **_numbers(*(f"{part}_{suffix}" for part in PARTS for suffix in ("count", "of"))),
    notes=_TEXT,
    unfinished=BooleanType(),
    **_strings("known", "detail", "damage"),
    overloaded=_NUMBER,
    **_strings("backend", "zookeeper", "kcontroller", "python", "java", "cpus", "system", "selectors", "assignment"),
    **_strings("kafka_release", "kafka_compat", "program", "plugins", "mutant", "noop_fault"),
    **_strings("campaign_file", "campaign_sha256", "commit", "started", "ended"),
    duration_us=_NUMBER,
)
#: The last columns of `runs`, which follow the built-in figures.
RUNS_END: Final = _struct(
    **_strings("setup_key", "branch", "cause", "cause_key"),
    started_at=TimestampType(),
    **_strings("drill", "not_applicable"),
)
_FAULT_FIGURES = {**_strings("request", "request_error"), "requests_hit": _NUMBER, "consumer_recovery_s": DoubleType()}
FAULTS: Final = _struct(**_KEY, fault=_TEXT, **FAULT_FIELDS, **RECOVERY_FIELDS, **_FAULT_FIGURES)
ELECTIONS: Final = _struct(**_KEY, **_ELECTION)
INVARIANTS: Final = _struct(**_KEY, invariant=_TEXT, **_INVARIANT)
FIGURES: Final = _struct(**_KEY, figure=_TEXT, **_FIGURE, value=DoubleType())
PLUGIN_CALLS: Final = _struct(**_KEY, **_PLUGIN_CALLS)
