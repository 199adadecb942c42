"""The table in which `plugins check` shows a strategy's effect beside that of Kafka's algorithm."""

from __future__ import annotations

from pytest_kcontroller.cli.output.text import columns
from pytest_kcontroller.testing.series_effect import Figures, SeriesEffect


def series_lines(effect: SeriesEffect | None) -> list[str]:
    if effect is None:
        return []
    cluster = f"{len(effect.racks)} brokers in {len(set(effect.racks.values()))} racks"
    kafka = _cells(effect.kafka)
    rows = [[f"  {label}", cell, kafka[label]] for label, cell in _cells(effect.strategy).items()]
    return columns([[f"a series of topics on {cluster}", "this strategy", "Kafka"], *rows])


def _cells(figures: Figures) -> dict[str, str]:
    return {
        "replicas per broker": f"{figures.fewest_replicas} to {figures.most_replicas}",
        "leaders per broker": f"{figures.fewest_leaders} to {figures.most_leaders}",
        "most leaders after one broker fails": str(figures.most_leaders_after_failure),
        "topics with all leaders in one rack": str(figures.topics_led_in_one_rack),
        "rejected requests": f"{figures.rejected_requests} of {figures.requests}",
    }
