"""The table in which `plugins check` shows a strategy's effect beside that of Kafka's algorithm."""

from pytest_kcontroller.cli.output.text import columns
from pytest_kcontroller.testing.report import Report
from pytest_kcontroller.testing.series_effect import Figures, SeriesEffect
from pytest_kcontroller.utils.wording import pluralize

_IN_ONE_RACK = "topics with all leaders in one rack"


def series_lines(report: Report) -> list[str]:
    return [*_table("a series of topics", report.series), *_table("the layout plus the series", report.layout_series)]


def _table(title: str, effect: SeriesEffect | None) -> list[str]:
    if effect is None:
        return []
    racks = set(effect.racks.values()) - {None}
    brokers = pluralize(len(effect.racks), "broker")
    cluster = f"{brokers} in {pluralize(len(racks), 'rack')}" if racks else f"{brokers} without racks"
    own = _cells(effect.strategy)
    if not racks:
        del own[_IN_ONE_RACK]
    kafka = _cells(effect.kafka)
    rows = [[f"  {label}", cell, kafka[label]] for label, cell in own.items()]
    return columns([[f"{title} on {cluster}", "this strategy", "Kafka"], *rows])


def _cells(figures: Figures) -> dict[str, str]:
    return {
        "replicas per broker": f"{figures.fewest_replicas} to {figures.most_replicas}",
        "leaders per broker": f"{figures.fewest_leaders} to {figures.most_leaders}",
        "most leaders after one broker fails": str(figures.most_leaders_after_failure),
        _IN_ONE_RACK: str(figures.topics_led_in_one_rack),
        "rejected requests": f"{figures.rejected_requests} of {figures.requests}",
    }
