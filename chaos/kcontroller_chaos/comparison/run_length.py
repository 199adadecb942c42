"""Withholds a win in average imbalance that a variant owes to the length of its runs.

A run ends when its cluster is at rest, and a variant's settings can delay that. The final state then has more weight in
the run's average. So a win must also hold after the shorter run of each pair is extended in its final state.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

from kcontroller_chaos.comparison.result import ALPHA, RUN_LENGTH, FigureComparison
from kcontroller_chaos.comparison.statistics import compare_figure
from kcontroller_chaos.evaluation.documents import FinalBroker
from kcontroller_chaos.evaluation.final_balance import FinalImbalance
from kcontroller_chaos.figures import Figure

_SAME_LENGTH = 0.99
"""A run with this share of the other run's length is not extended."""
_TIE = 0.001
"""A smaller difference after the extension comes from the timing of messages."""
_FINAL_LEVELS = {
    "leader_imbalance": FinalImbalance("leaders"),
    "replica_imbalance": FinalImbalance("replicas"),
    "rack_leader_imbalance": FinalImbalance("leaders", by_rack=True),
    "rack_replica_imbalance": FinalImbalance("replicas", by_rack=True),
}


class Ending(NamedTuple):
    """The time over which a run's imbalance is averaged, and its brokers at the end."""

    balance_us: int
    brokers: Sequence[FinalBroker]


def withhold_by_length(
    results: Sequence[FigureComparison], a: Mapping[int, Ending], b: Mapping[int, Ending]
) -> list[FigureComparison]:
    """Sets `withheld` where it applies. `a` and `b` have the ending of each seed's run."""

    def survives(result: FigureComparison) -> bool:
        pairs = {
            seed: _equalized(_FINAL_LEVELS[result.name], (in_a, in_b), (a[seed], b[seed]))
            for seed, in_a, in_b in zip(result.seeds, result.a, result.b, strict=True)
            if seed in a and seed in b
        }
        figure = Figure(result.name, result.label, result.unit)
        return not pairs or compare_figure(figure, pairs, ALPHA / len(results)).ahead == result.ahead

    return [
        replace(result, withheld=RUN_LENGTH)
        if result.better and result.name in _FINAL_LEVELS and not survives(result)
        else result
        for result in results
    ]


def _equalized(
    measure: FinalImbalance, values: tuple[float, float], endings: tuple[Ending, Ending]
) -> tuple[float, float]:
    shorter = int(endings[1].balance_us < endings[0].balance_us)
    own = endings[shorter]
    longer_us = endings[1 - shorter].balance_us
    other = values[1 - shorter]
    live: list[FinalBroker] = [
        {**broker, "drained": False} for broker in own.brokers if broker["live"]
    ]  # as in the average
    if own.balance_us >= _SAME_LENGTH * longer_us or (level := measure.over(live)) is None:
        return values
    extended = level + (values[shorter] - level) * own.balance_us / longer_us
    extended = other if abs(extended - other) < _TIE else extended
    return (other, extended) if shorter else (extended, other)
