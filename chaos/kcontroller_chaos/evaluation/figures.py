"""Lists the figures of a run, and measures those of a Kafka cluster (docs/4-internals/figures.md)."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from kcontroller_chaos.analysis.clients.applications.consumer_figures import CONSUMER_FIGURES
from kcontroller_chaos.evaluation.documents import Recovery
from kcontroller_chaos.evaluation.final_balance import FinalImbalance, excess
from kcontroller_chaos.evaluation.placement import Placement, replay
from kcontroller_chaos.evaluation.plan_duration import plan_duration_s
from kcontroller_chaos.figures import Figure
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.history import RunStarted

_LEADERLESS = "leaderless_partition_s"


@dataclass(frozen=True, slots=True)
class PlacementFigure(Figure):
    """A figure of a Kafka cluster's leaders and replicas. A lighter client load does not improve it."""

    outlasted_by: tuple[str, ...] = ()
    """The figures of the same balance at a later time. A variant that is worse in one of them does not win this one."""


FIGURES = (
    PlacementFigure(_LEADERLESS, "time without a leader", "partition-seconds"),
    Figure("recovery_ms", "recovery time", "ms"),
    PlacementFigure("leader_moves", "leader moves", "moves"),
    PlacementFigure(
        "leader_imbalance", "leader imbalance", "leaders",
        outlasted_by=("final_leader_imbalance", "preferred_leader_imbalance"),
    ),
    PlacementFigure(
        "final_leader_imbalance", "final leader imbalance", "leaders",
        measure=FinalImbalance("leaders"), outlasted_by=("preferred_leader_imbalance",),
    ),
    PlacementFigure(
        "preferred_leader_imbalance", "preferred leader imbalance", "leaders", measure=FinalImbalance("preferred")
    ),
    PlacementFigure(
        "rack_leader_imbalance", "leader imbalance over racks", "leaders",
        outlasted_by=("final_rack_leader_imbalance", "preferred_rack_leader_imbalance"),
    ),
    PlacementFigure(
        "final_rack_leader_imbalance", "final rack leader imbalance", "leaders",
        measure=FinalImbalance("leaders", by_rack=True), outlasted_by=("preferred_rack_leader_imbalance",),
    ),
    PlacementFigure(
        "preferred_rack_leader_imbalance", "preferred rack leader imbalance", "leaders",
        measure=FinalImbalance("preferred", by_rack=True),
    ),
    PlacementFigure("replica_imbalance", "replica imbalance", "replicas", outlasted_by=("final_replica_imbalance",)),
    PlacementFigure(
        "final_replica_imbalance", "final replica imbalance", "replicas", measure=FinalImbalance("replicas")
    ),
    PlacementFigure(
        "rack_replica_imbalance", "replica imbalance over racks", "replicas",
        outlasted_by=("final_rack_replica_imbalance",),
    ),
    PlacementFigure(
        "final_rack_replica_imbalance", "final rack replica imbalance", "replicas",
        measure=FinalImbalance("replicas", by_rack=True),
    ),
    PlacementFigure("replicas_moved", "replicas moved", "replicas"),
    PlacementFigure("plan_duration_s", "plan duration", "s", measure=plan_duration_s),
    Figure("records_acknowledged", "records acknowledged", "records", lower_is_better=False),
    Figure("records_lost", "records lost", "records"),
    Figure("offsets_rewritten", "offsets rewritten", "offsets"),
    Figure("records_duplicated", "records duplicated", "records"),
    Figure("records_skipped", "records skipped", "records"),
    Figure("records_reprocessed", "records reprocessed", "records"),
    Figure("client_unavailable_s", "time unavailable to clients", "s"),
    Figure("failover_ms", "failover time", "ms"),
    Figure("writes_acknowledged", "writes acknowledged", "writes", lower_is_better=False),
    Figure("writes_lost", "writes lost", "writes"),
    Figure("respawns", "respawns", "respawns"),
    Figure("unexplained_respawns", "unexplained respawns", "respawns"),
    Figure("values_duplicated", "duplicated values", "values"),
    Figure("stale_reads", "stale reads", "reads"),
    Figure("values_never_written", "values never written", "values"),
    Figure("failed_writes_stored", "failed writes stored", "writes"),
    Figure("longest_outage_s", "longest outage", "s"),
    Figure("consumer_recovery_s", "time for consumers to recover", "s"),
    Figure("consumer_lag", "greatest lag", "messages"),
    Figure("rebalances", "rebalances", "rebalances"),
    Figure("commits_rewound", "commits that went back", "commits"),
    Figure("aborted_inputs_handled", "aborted inputs handled", "messages"),
)  # fmt: skip
"""The built-in figures, in display order. A new one needs only an entry with a `measure`."""
UNCOMPARED = ("records_acknowledged", "offsets_rewritten", "longest_outage_s")
"""These mostly repeat `client_unavailable_s` and `records_lost`, and each compared figure costs the others power."""
IMPROVED_BY_OUTAGES = (
    "recovery_ms", "leader_moves",
    "leader_imbalance", "final_leader_imbalance", "rack_leader_imbalance", "final_rack_leader_imbalance",
)  # fmt: skip
"""An offline partition needs no election, and adds no leader to a broker."""
_RECORD_FIGURES = {
    "records_acknowledged": "acknowledged",
    "records_lost": "lost",
    "offsets_rewritten": "rewritten",
    "records_duplicated": "duplicates",
    "records_skipped": "skipped",
    "records_reprocessed": "reprocessed",
    "client_unavailable_s": "client_unavailable_s",
    **{name: name for name in CONSUMER_FIGURES},
}
"""Figure -> its key in `records` of verdicts.json."""

Figures = dict[str, float | None]
"""Figure name -> value, or None if the run cannot measure it."""

ANOMALY_WORDS = {
    "records_duplicated": "duplicated in the log",
    "records_skipped": "skipped",
    "records_reprocessed": "reprocessed",
    "values_duplicated": "duplicated",
    "values_never_written": "read but never written",
    "failed_writes_stored": "failed but stored",
    "stale_reads": "stale reads",
}
"""What follows the count of each such figure, in a run's line and in a report."""


def display_label(name: str, label: str) -> str:
    """Returns the label for people. JSON and tables keep the released one, which readers took for an outage."""
    return "longest election" if (name, label) == ("recovery_ms", "recovery time") else label


def unmeasured() -> Figures:
    return dict.fromkeys(figure.name for figure in FIGURES)


def declared_figures(history: History, *, program: bool) -> Figures:
    """Measures the built-in figures that have a `measure`. A user's `program` has no placement."""
    if history.log_error is not None or not history.of(RunStarted):
        return {}
    applicable = (figure for figure in FIGURES if not (program and isinstance(figure, PlacementFigure)))
    return {figure.name: figure.measure(history) for figure in applicable if figure.measure is not None}


def record_figures(counts: Mapping[str, Any]) -> Figures:
    return {figure: counts.get(key) for figure, key in _RECORD_FIGURES.items()}


def figures(history: History, recovery: Sequence[Recovery]) -> Figures:
    """Measures a run from `run.started` to `run.ended`, or to its last event if it did not finish."""
    result = unmeasured()
    if history.log_error is not None or not history.of(RunStarted):
        return result
    placement = Placement(history.controllers)
    weighted = defaultdict[str, float](float)
    measured_us = Counter[str]()
    for duration_us in replay(history, placement):
        for name, level in _levels(placement):
            weighted[name] += level * duration_us
            measured_us[name] += duration_us

    for name, total in weighted.items():
        divisor = 1e6 if name == _LEADERLESS else measured_us[name]  # a sum in seconds, or a mean over time
        result[name] = round(total / divisor, 6)
    if weighted:
        result |= {"leader_moves": placement.leader_moves, "replicas_moved": placement.replicas_moved}
    return result | {"recovery_ms": _longest_recovery_ms(recovery)}


def leaderless_exceeded_us(history: History, limit_s: float) -> int | None:
    """Returns the run time at which the time without a leader passed `limit_s`, or None if it never did."""
    placement = Placement(history.controllers)
    now_us = int(history.of(RunStarted)[0]["t_us"])
    left_us = round(limit_s * 1e6)
    for duration_us in replay(history, placement):
        leaderless = placement.leaderless
        if leaderless * duration_us > left_us:
            return now_us + left_us // leaderless
        now_us += duration_us
        left_us -= leaderless * duration_us
    return None


def awaiting_first_leader_s(history: History) -> float:
    """Returns the part of the time without a leader in which new partitions waited for their first one."""
    placement = Placement(history.controllers)
    return sum(placement.never_led * duration_us for duration_us in replay(history, placement)) / 1e6


def _levels(placement: Placement) -> Iterator[tuple[str, float]]:
    """Yields the current value of each time-weighted figure that is defined now."""
    if not placement.partitions:
        return
    live = placement.live
    yield _LEADERLESS, placement.leaderless
    if not live:
        return
    for name, counts in (("leader_imbalance", placement.leaders), ("replica_imbalance", placement.replicas)):
        yield name, excess([counts[broker] for broker in live])
        by_rack: dict[str, int] = {}
        for broker, rack in live.items():
            if rack is not None:
                by_rack[rack] = by_rack.get(rack, 0) + counts[broker]
        if by_rack:
            yield f"rack_{name}", excess(by_rack.values())


def _longest_recovery_ms(recovery: Sequence[Recovery]) -> float | None:
    """Returns None if the end of a recovery was not seen, because that recovery may have been the longest."""
    if any(entry["recovered"] == "no" for entry in recovery):
        return None
    times_us = [entry["recovery_us"] for entry in recovery if entry["recovery_us"] is not None]
    return max(times_us) / 1000 if times_us else None
