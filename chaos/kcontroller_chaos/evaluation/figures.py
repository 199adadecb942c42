"""Lists the figures of a run, and measures those of a Kafka cluster (docs/formats.md, Figures).

`recovery_ms` comes from the nodes' events, and the record figures from the client operations. The others come from
ZooKeeper's log and the process exits between `run.started` and `run.ended`, or the last event of an unfinished run. A
first leader is not a move.

A producer waits on a partition from its first invocation after an acknowledgement there until the next acknowledgement,
or else until its last step there. A wait is an outage if an operation in it ended in `fail` or `info`, or if it lasted
more than 0.5 s. Overlapping outages count once. Producers with `acks = 0` and consumers do not count. `kcontroller
compare` and the report leave out `records_acknowledged` and `offsets_rewritten`.

A broker is live from its registration until its process exits or the registration is removed, whichever comes first. So
a killed leader stops counting at once, and a paused or isolated one when its session expires. A partition counts from
its creation, and not while its topic is marked for deletion.

Imbalance is the largest count minus the mean count, averaged over time:

    imbalance = sum(duration * (max(counts) - mean(counts))) / sum(duration)

The sums cover each period with at least one partition and one live broker. If three brokers lead 4, 1 and 1 partitions
for half of the run, and 2 each for the rest, `leader_imbalance` is 1.0. A rack's count is the sum over its live
brokers, so racks of different sizes are rarely balanced. Racks without a live broker and brokers without a rack are
left out.

A figure is null if the run cannot measure it:

- The rack figures are null if no broker has a rack.
- `recovery_ms` is null if no fault had anything to recover, or if any `recovered` is `no`. It is always null on the
  `kafka` backend, whose brokers record no events.
- The record figures are null without a data workload. `records_lost` and `offsets_rewritten` are also null if no record
  was acknowledged, or if a final read is missing or incomplete. `offsets_rewritten` is null if no consumer read a
  record. `client_unavailable_s` is null instead of 0 if no producer sent a record during a fault of over 0.5 s.
- The other figures are null if the run had no partition.
- All these figures are null in a `[system]` run without `write` operations, if the cluster did not start, or if
  ZooKeeper's log is unreadable.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from heapq import merge
from operator import itemgetter
from typing import Any

from kcontroller_chaos.evaluation.documents import Recovery
from kcontroller_chaos.evaluation.placement import Placement
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.history import ProcessExited, RunEnded, RunStarted

_LEADERLESS = "leaderless_partition_s"


@dataclass(frozen=True, slots=True)
class Figure:
    """Describes one key of `figures` in verdicts.json."""

    name: str
    label: str
    unit: str
    lower_is_better: bool = True


FIGURES = (
    Figure(_LEADERLESS, "time without a leader", "partition-seconds"),
    Figure("recovery_ms", "recovery time", "ms"),
    Figure("leader_moves", "leader moves", "moves"),
    Figure("leader_imbalance", "leader imbalance", "leaders"),
    Figure("rack_leader_imbalance", "leader imbalance over racks", "leaders"),
    Figure("replica_imbalance", "replica imbalance", "replicas"),
    Figure("rack_replica_imbalance", "replica imbalance over racks", "replicas"),
    Figure("replicas_moved", "replicas moved", "replicas"),
    Figure("records_lost", "records lost", "records"),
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
)
"""The figures that comparisons and reports show."""
_RECORD_FIGURES = {
    "records_acknowledged": "acknowledged",
    "records_lost": "lost",
    "offsets_rewritten": "rewritten",
    "client_unavailable_s": "client_unavailable_s",
}
"""Figure -> its key in `records` of verdicts.json."""

Figures = dict[str, float | None]
"""Figure name -> value, or None if the run cannot measure it."""


def unmeasured() -> Figures:
    return dict.fromkeys((*(figure.name for figure in FIGURES), *_RECORD_FIGURES))


def record_figures(counts: Mapping[str, Any]) -> Figures:
    return {figure: counts[key] for figure, key in _RECORD_FIGURES.items()}


def figures(history: History, recovery: Sequence[Recovery]) -> Figures:
    """Measures a run from `run.started` to `run.ended`, or to its last event if it did not finish."""
    result = unmeasured()
    if history.log_error is not None or not history.of(RunStarted):
        return result
    placement = Placement()
    weighted, measured_us = defaultdict[str, float](float), Counter[str]()
    for duration_us in _replay(history, placement):
        for name, level in _levels(placement):
            weighted[name] += level * duration_us
            measured_us[name] += duration_us
    for name, total in weighted.items():
        result[name] = round(total / (1e6 if name == _LEADERLESS else measured_us[name]), 6)
    if weighted:
        result |= {"leader_moves": placement.leader_moves, "replicas_moved": placement.replicas_moved}
    return result | {"recovery_ms": _longest_recovery_ms(recovery)}


def leaderless_exceeded_us(history: History, limit_s: float) -> int | None:
    """Returns the run time at which the time without a leader passed `limit_s`, or None if it never did."""
    placement, now_us, left_us = Placement(), int(history.of(RunStarted)[0]["t_us"]), round(limit_s * 1e6)
    for duration_us in _replay(history, placement):
        if (count := placement.leaderless) * duration_us > left_us:
            return now_us + left_us // count
        now_us, left_us = now_us + duration_us, left_us - count * duration_us
    return None


def _replay(history: History, placement: Placement) -> Iterator[int]:
    """Applies the run's transactions and process exits to `placement`. Yields how long each of its states lasted."""
    now_us = int(history.of(RunStarted)[0]["t_us"])
    end_us = int((history.of(RunEnded) or history.events)[-1]["t_us"])
    # `merge` keeps the transactions in zxid order, even where a clock change has made their times go backwards.
    for event in merge(history.txns, history.of(ProcessExited), key=itemgetter("t_us")):
        if event["t_us"] > end_us:
            break  # the harness is stopping the cluster
        if event["t_us"] > now_us:
            yield event["t_us"] - now_us
            now_us = event["t_us"]
        placement.apply(event)
    if end_us > now_us:
        yield end_us - now_us


def _levels(placement: Placement) -> Iterator[tuple[str, float]]:
    """Yields the current value of each time-weighted figure that is defined now."""
    if not placement.partitions:
        return
    live = placement.live
    yield _LEADERLESS, placement.leaderless
    if not live:
        return
    for name, counts in (("leader_imbalance", placement.leaders), ("replica_imbalance", placement.replicas)):
        yield name, _excess([counts[broker] for broker in live])
        by_rack: dict[str, int] = {}
        for broker, rack in live.items():
            if rack is not None:
                by_rack[rack] = by_rack.get(rack, 0) + counts[broker]
        if by_rack:
            yield f"rack_{name}", _excess(by_rack.values())


def _excess(counts: Collection[int]) -> float:
    return max(counts) - sum(counts) / len(counts)


def _longest_recovery_ms(recovery: Sequence[Recovery]) -> float | None:
    """Returns None if the end of a recovery was not seen, because that recovery may have been the longest."""
    times_us = [t_us for entry in recovery if (t_us := entry["recovery_us"]) is not None]
    return max(times_us) / 1000 if times_us and all(entry["recovered"] != "no" for entry in recovery) else None
