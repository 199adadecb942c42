"""Places the series of topics in the user's existing cluster, and applies the strategy's own rule there."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass

from pytest_kcontroller.model.config_input import needs_config
from pytest_kcontroller.plugin.rebalancing import Topics
from pytest_kcontroller.plugin.requests import copy_request
from pytest_kcontroller.runtime.own_rule import Ruling
from pytest_kcontroller.testing.names import Names
from pytest_kcontroller.testing.series import Call, Series, SeriesError
from pytest_kcontroller.testing.series_effect import Figures, SeriesEffect, call_kafka

STOPPED_IN_LAYOUT = "the series of topics in the layout stopped, so its figures are missing"

Judge = Callable[[Sequence[object]], Ruling]
"""Applies the own rule to a request and its placement."""


@dataclass(frozen=True, slots=True)
class ExistingCluster:
    racks: Mapping[int, str | None]
    """Has every broker."""
    topics: Topics


def measure_in_layout(
    plugin: object, call: Call, judge: Judge, cluster: ExistingCluster, names: Names
) -> tuple[SeriesEffect | None, tuple[str, ...]]:
    """Returns the effect of the strategy that `call` calls, or None if it fails, and the notes."""
    series = Series(cluster.racks, call, needs_config(plugin), initial=cluster.topics)
    try:
        series.run(names)
    except SeriesError as error:
        return None, (f"{STOPPED_IN_LAYOUT}: {error}", *_own_rule_notes(series, judge))
    kafka = Series(cluster.racks, call_kafka, initial=cluster.topics).run(names)
    effect = SeriesEffect(cluster.racks, Figures.of(series), Figures.of(kafka))
    return effect, tuple(_own_rule_notes(series, judge))


def _own_rule_notes(series: Series, judge: Judge) -> Iterator[str]:
    problems: dict[str, list[str]] = {}
    for placed in series.placed:
        ruling = judge((copy_request(placed.request), dict(placed.replicas)))
        if ruling.problem:
            what = "the strategy broke its own rule" if ruling.decided else "the strategy's own rule gave no verdict"
            problems.setdefault(what, []).append(f"topic {placed.topic!r}: {ruling.problem}")
    for what, found in problems.items():
        yield f"in the layout, {what} in {len(found)} of {len(series.placed)} placements, first for {found[0]}"
