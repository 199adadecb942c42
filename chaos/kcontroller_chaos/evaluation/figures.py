"""The figures of a run that a selector or an assignment strategy can influence (docs/formats.md, Figures)."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from kcontroller_chaos.evaluation.documents import Recovery
from kcontroller_chaos.history.read import History


@dataclass(frozen=True, slots=True)
class Figure:
    """Describes one key of `figures` in verdicts.json."""

    name: str
    label: str
    unit: str
    lower_is_better: bool = True


FIGURES = (
    Figure("leaderless_partition_s", "time without a leader", "partition-seconds"),
    Figure("recovery_ms", "recovery time", "ms"),
    Figure("leader_moves", "leader moves", "moves"),
    Figure("leader_imbalance", "leader imbalance", "leaders"),
    Figure("rack_leader_imbalance", "leader imbalance over racks", "leaders"),
    Figure("replica_imbalance", "replica imbalance", "replicas"),
    Figure("rack_replica_imbalance", "replica imbalance over racks", "replicas"),
    Figure("replicas_moved", "replicas moved", "replicas"),
)

Figures = dict[str, float | None]
"""Figure name -> value, or None if the run cannot measure it."""


def unmeasured() -> Figures:
    return dict.fromkeys(figure.name for figure in FIGURES)


def figures(history: History, recovery: Sequence[Recovery]) -> Figures:
    times_us = [t_us for entry in recovery if (t_us := entry["recovery_us"]) is not None]
    return unmeasured() | {"recovery_ms": max(times_us) / 1000 if times_us else None}
