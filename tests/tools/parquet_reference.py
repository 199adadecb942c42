"""The manual's reference of the report's Parquet columns. A column without a description raises KeyError."""

from collections.abc import Iterable, Mapping

from pyspark.sql.types import StructField

from kcontroller_reports import schemas

_KEY = {
    "campaign seed run directory": "Identify the run",
    "setup": "Its [setup](docs/3-reference/reports.md#setups), with the commit",
}
_TABLES = {
    "runs": {
        "verdict": "The [verdict](docs/1-manual/8-verdicts.md)",
        " ".join(schemas.PARTS): "The verdict of each part",
        " ".join(f"{part}_count {part}_of" for part in schemas.PARTS): "Each part's count and total",
        "notes detail damage": "Remarks, why parts failed, and problems with files",
        "unfinished": "Killed or still running",
        "known": "Why its violations are expected",
        "overloaded": "Sessions that expired without a fault",
        "backend zookeeper selectors assignment kafka_release kafka_compat program plugins mutant noop_fault": (
            "The setup's settings"
        ),
        "kcontroller python java cpus system": "Versions and host",
        "campaign_file campaign_sha256 commit branch": "What was tested",
        "started ended started_at duration_us": "By the host's clock, in UTC",
        "setup_key": "The setup across commits",
        "cause": "The name of the first violated invariant, or another reason; null if held or unfinished",
        "cause_key": "`cause`, with a reason's numbers masked",
        "drill not_applicable": "The name of its drill, and why that skipped its own fault",
    },
    "faults": {
        "fault kind mode target node": "The fault's id and definition; one row per node",
        "status why evidence": "Its last step, why it failed, and its effect as JSON",
        "asked_us applied_us observed_us healed_us": "Run time of each step",
        "start_us effect_us controller_us published_us answered_us recovery_us": (
            "Steps and duration of the [recovery](docs/4-internals/figures.md#recovery-time)"
        ),
        "recovered": "`yes`, `no` or `nothing to recover` (no election)",
        "request request_error requests_hit": "The requests that it hit on Kafka's brokers: their API, error and number",
        "consumer_recovery_s": "From its healing until the consumers had worked again",
    },
    "elections": {
        "epoch node session zxid": "The new controller and its transaction",
        "elected_us failover_us": "Times of its election and failover",
    },
    "invariants": {
        "invariant kind verdict checks": "Name, safety or liveness, result, and number of checks",
        "expected seen where witness began_us": "The violation, with its witness as JSON",
        "known": "Why it is expected",
    },
    "figures": {"figure label unit lower_is_better value": "A measured figure, built in or from a plugin"},
    "plugin_calls": {
        "name reason options": "A chosen plugin, its election reason (null for a strategy), and JSON options",
        "calls differed with_choice": "All calls, those unlike the built-in rule, and those with a real choice",
        "situations situations_with_choice noted": "Calls by situation, and noted breaches by rule",
        "rejected": "A strategy's rejected requests; null if none were recorded",
    },
}


def columns_table() -> str:
    lines = ["| Table | Columns | Description |", "|---|---|---|", *_rows("all", schemas.RUN_KEY, _KEY)]
    for table, descriptions in _TABLES.items():
        fields = getattr(schemas, table.upper()).fields[len(schemas.RUN_KEY) :]
        if table == "runs":
            fields += schemas.RUNS_END.fields
        lines += _rows(f"`{table}`", fields, descriptions)
    return "\n".join(lines)


def _rows(table: str, fields: Iterable[StructField], descriptions: Mapping[str, str]) -> list[str]:
    description_of = {name: text for names, text in descriptions.items() for name in names.split()}
    groups: dict[str, dict[str, list[str]]] = {}
    for field in fields:
        by_type = groups.setdefault(description_of[field.name], {})
        by_type.setdefault(field.dataType.typeName(), []).append(f"`{field.name}`")
    rows = []
    for text, by_type in groups.items():
        columns = "; ".join(f"{', '.join(names)} ({kind})" for kind, names in by_type.items())
        rows.append(f"| {table} | {columns} | {text} |")
    return rows
