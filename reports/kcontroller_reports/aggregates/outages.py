"""Sums up what clients met during each kind of fault, from `outages` and `client_effects`. No row mixes setups."""

from collections.abc import Sequence
from dataclasses import dataclass

from pyspark.sql import DataFrame, Row

from kcontroller_chaos.evaluation.measuring import MAX_VALUE
from kcontroller_reports.aggregates.figures import aggregate


@dataclass(frozen=True, slots=True)
class ClientErrors:
    kind: str  # failed, rejected, unanswered or delayed
    error: str  # empty if it has no name
    count: int
    request: str | None = None  # the API of the requests that a fault hit on Kafka's brokers


@dataclass(frozen=True, slots=True)
class FaultOutage:
    """What clients met during one kind of fault, or the longest outage outside all faults if `fault` is None."""

    setup: str
    fault: str | None
    applied: int  # a fault on several nodes counts once
    measured: int = 0  # the faults during which a producer would have noticed an outage
    longest_us: int | None = None  # 0 if there was no outage, and None if it was not measured
    unfinished: bool = False  # whether the longest one lasted until its run's end
    partition: str | None = None
    until_healed: bool = False  # whether the longest one ended with its fault's healing
    parameters: tuple[str, ...] = ()  # each distinct `NAME=VALUE`
    recorded: int = 0  # the faults whose runs recorded errors and latency
    with_writes: int = 0  # those of them during which a write was in progress
    errors: tuple[ClientErrors, ...] = ()  # the most frequent first
    slowest_us: int | None = None
    before_us: int | None = None  # the usual latency before the fault that had the slowest write
    consumer_recovery_s: float | None = None  # the longest
    unrecovered: int = 0  # the faults after which a consumer never worked again


@dataclass(frozen=True, slots=True)
class OutageCoverage:
    """What the runs of one setup could measure. Runs without a verdicts.json are left out."""

    setup: str
    runs: int
    is_service: bool = False
    measured: int = 0  # the runs that recorded single outages
    resolution_us: int | None = None  # the worst one
    only_total: int = 0  # the other runs that have `client_unavailable_s`: older ones, and those of a service
    total_max_us: int | None = None  # the largest of those totals
    runs_with_idle_topics: int = 0
    idle_topics: tuple[str, ...] = ()  # topics and partitions without a producer
    is_apache_kafka: bool = False  # its brokers do not record when an election ends
    is_kraft: bool = False
    request_timeouts_s: tuple[float | None, ...] = (None,)  # those of the measured runs; None is one that is not known
    session_timeouts_s: tuple[float | None, ...] = (None,)

    @property
    def unmeasured(self) -> int:
        return self.runs - self.measured - self.only_total


@dataclass(frozen=True, slots=True)
class Outages:
    by_fault: tuple[FaultOutage, ...] = ()
    coverage: tuple[OutageCoverage, ...] = ()

    @property
    def untimed_setups(self) -> set[str]:
        """The setups that cannot time an election."""
        return {entry.setup for entry in self.coverage if entry.is_apache_kafka}


_APPLIED = """array_distinct(transform(
    filter(result.faults, f -> f.id IS NOT NULL AND f.applied_us IS NOT NULL),
    f -> named_struct('id', f.id, 'fault', concat_ws(':', f.kind, f.mode), 'parameters', f.parameters)))"""
# Each run has one row without a fault. It gets the outage outside all faults, and counts the run.
_NO_FAULT = "array(named_struct('id', '', 'fault', string(NULL), 'parameters', array('')))"
_NOT_KNOWN = -1
"""Stands for a timeout that was not stored, because Spark's sets omit nulls."""
_REQUEST_TIMEOUTS = f"transform(coalesce(request_timeouts_s, array(NULL)), s -> coalesce(s, {_NOT_KNOWN}))"
_ERROR_NAMES = "slice(array_distinct(transform(errors, e -> struct(e.kind, e.error, e.request))), 1, 100)"
_ERROR_SUMS = f"""transform({_ERROR_NAMES}, name -> struct(
    name.kind, name.error,
    aggregate(
        filter(errors, e -> struct(e.kind, e.error, e.request) <=> name), 0L, (total, e) -> try_add(total, e.count)
    ) AS count,
    name.request))"""
_TOTAL_S = "coalesce(result.records.client_unavailable_s, result.figures.client_unavailable_s)"


def summarize_outages(runs: DataFrame) -> Outages:
    """Takes run rows, and needs one query."""
    per_run = runs.where("result.overall IS NOT NULL").selectExpr(
        "setup",
        "info.system IS NOT NULL AS is_service",
        "info.versions.kafka IS NOT NULL AS is_apache_kafka",
        "coalesce(info.versions.kafka LIKE '4.%' AND info.versions.zookeeper IS NULL, false) AS is_kraft",
        "result.outages.*",
        "transform(result.outages.longest, o -> coalesce(o.fault, '')) AS ids",
        "result.client_effects",
        "result.records.consumer_recoveries_s",
        f"if(result.outages IS NULL AND abs({_TOTAL_S}) <= {MAX_VALUE}, {_TOTAL_S}, NULL) AS total_s",
        f"concat({_NO_FAULT}, coalesce({_APPLIED}, array())) AS faults",
    )
    per_fault = per_run.selectExpr("*", "inline(faults)").selectExpr(
        "*",
        "get(longest, int(array_position(ids, id)) - 1) AS o",
        "get(client_effects, int(array_position(client_effects.fault, id)) - 1) AS effect",
        "try_element_at(consumer_recoveries_s, id) AS recovery_s",
    )
    groups = aggregate(
        per_fault.groupBy("setup", "fault"),
        n="count(*)",
        measured="count(o.outage_us)",
        worst="max(struct(o.outage_us, o.unfinished, o.until_healed, o.partition))",
        parameters="array_distinct(flatten(collect_set(parameters)))",
        recorded="count(effect)",
        with_writes="count(effect.errors)",
        errors="flatten(collect_list(effect.errors))",
        slowest="max(struct(effect.slowest_us, effect.before_us))",
        recovery_s=f"max(if(abs(recovery_s) <= {MAX_VALUE}, recovery_s, NULL))",
        unrecovered="count_if(recovery_s IS NULL AND map_contains_key(consumer_recoveries_s, id))",
        is_service="any(is_service)",
        is_apache_kafka="any(is_apache_kafka)",
        is_kraft="any(is_kraft)",
        with_outages="count(longest)",
        resolution_us="max(resolution_us)",
        only_total="count(total_s)",
        total_s="max(total_s)",
        with_idle_topics="count_if(size(topics_without_producer) > 0)",
        idle_topics="array_distinct(flatten(collect_set(if(fault IS NULL, topics_without_producer, NULL))))",
        request_timeouts_s=f"flatten(collect_set(if(longest IS NULL, NULL, {_REQUEST_TIMEOUTS})))",
        session_timeouts_s=f"collect_set(if(longest IS NULL, NULL, coalesce(session_timeout_s, {_NOT_KNOWN})))",
    )
    rows = groups.selectExpr("* EXCEPT (errors)", f"{_ERROR_SUMS} AS errors").collect()
    rows.sort(key=lambda row: (row["setup"], row["fault"] or ""))
    return Outages(
        by_fault=tuple(_fault_outage(row) for row in rows if row["fault"] is not None or row["measured"]),
        coverage=tuple(_coverage(row) for row in rows if row["fault"] is None),
    )


def _fault_outage(row: Row) -> FaultOutage:
    is_fault = row["fault"] is not None
    errors = [ClientErrors(*entry) for entry in row["errors"] if None not in entry[:3]]
    return FaultOutage(
        setup=row["setup"],
        fault=row["fault"],
        applied=row["n"] if is_fault else 0,
        measured=row["measured"] if is_fault else 0,
        longest_us=row["worst"]["outage_us"],
        unfinished=bool(row["worst"]["unfinished"]),
        partition=row["worst"]["partition"],
        until_healed=bool(row["worst"]["until_healed"]),
        parameters=tuple(sorted(filter(None, row["parameters"]))),
        recorded=row["recorded"],
        with_writes=row["with_writes"],
        errors=tuple(sorted(errors, key=lambda entry: (-entry.count, entry.kind, entry.error))),
        slowest_us=row["slowest"]["slowest_us"],
        before_us=row["slowest"]["before_us"],
        consumer_recovery_s=row["recovery_s"],
        unrecovered=row["unrecovered"],
    )


def _coverage(row: Row) -> OutageCoverage:
    return OutageCoverage(
        setup=row["setup"],
        runs=row["n"],
        is_service=row["is_service"],
        is_apache_kafka=row["is_apache_kafka"],
        is_kraft=row["is_kraft"],
        measured=row["with_outages"],
        resolution_us=row["resolution_us"],
        only_total=row["only_total"],
        total_max_us=None if row["total_s"] is None else round(row["total_s"] * 1e6),
        runs_with_idle_topics=row["with_idle_topics"],
        idle_topics=tuple(sorted(filter(None, row["idle_topics"]))),
        request_timeouts_s=_timeouts(row["request_timeouts_s"]),
        session_timeouts_s=_timeouts(row["session_timeouts_s"]),
    )


def _timeouts(values: Sequence[float]) -> tuple[float | None, ...]:
    """Returns the distinct timeouts in ascending order, after None if one is not known or not a positive number."""
    known = sorted({value for value in values if 0 < value <= MAX_VALUE})
    is_complete = bool(known) and all(value in known for value in values)
    return tuple(known) if is_complete else (None, *known)
