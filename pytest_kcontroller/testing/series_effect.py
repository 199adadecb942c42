"""The figures of a strategy's series beside those of Kafka's algorithm, and the note on a skew."""

from collections.abc import Mapping
from dataclasses import dataclass

from kcontroller_plugins import builtin_strategy
from pytest_kcontroller.model.assignment import AssignmentError, AssignmentRequest
from pytest_kcontroller.model.config_input import needs_config
from pytest_kcontroller.model.takeover import most_leaders_after_failure
from pytest_kcontroller.plugin.default_strategy import DEFAULT_WITH_RACKS
from pytest_kcontroller.plugin.rebalancing import BrokerLoads
from pytest_kcontroller.testing.names import Names
from pytest_kcontroller.testing.rules import Case, Outcome
from pytest_kcontroller.testing.series import Call, Series, SeriesError, series_cluster
from pytest_kcontroller.testing.series_skew import find_skews, leads_in_one_rack
from pytest_kcontroller.testing.strategy_rules import StrategyRules

STOPPED = "the series of topics stopped, so its figures are missing"


@dataclass(frozen=True, slots=True)
class Figures:
    """The cluster at the end of a series. The counts of replicas and leaders are per broker."""

    fewest_replicas: int
    most_replicas: int
    fewest_leaders: int
    most_leaders: int
    most_leaders_after_failure: int
    topics_led_in_one_rack: int
    rejected_requests: int
    requests: int

    @classmethod
    def of(cls, series: Series) -> Figures:
        added = {name: list(partitions.values()) for name, partitions in series.topics.items()}
        topics = {**series.initial, **added}
        loads = BrokerLoads(topics, {}, {})
        replicas = [loads.replicas[broker] for broker in series.racks]
        leaders = [loads.leaders[broker] for broker in series.racks]
        has_racks = any(series.racks.values())
        in_one_rack = sum(leads_in_one_rack(topic, series.racks) for topic in series.topics.values())
        return cls(
            fewest_replicas=min(replicas),
            most_replicas=max(replicas),
            fewest_leaders=min(leaders),
            most_leaders=max(leaders),
            most_leaders_after_failure=most_leaders_after_failure(topics),
            topics_led_in_one_rack=in_one_rack if has_racks else 0,
            rejected_requests=series.rejected,
            requests=series.rejected + len(series.placed),
        )


@dataclass(frozen=True, slots=True)
class SeriesEffect:
    racks: Mapping[int, str | None]
    strategy: Figures
    kafka: Figures


def measure_series(
    plugin: object, call: Call, configured: Names, given: Names
) -> tuple[SeriesEffect | None, tuple[str, ...]]:
    """Returns the effect of the strategy that `call` calls, or None if it fails, and at most one note."""
    racks = series_cluster(configured, given)
    names = configured + given
    try:
        series = Series(racks, call, needs_config(plugin)).run(names)
    except SeriesError as error:
        return None, (f"{STOPPED}: {error}",)
    kafka = Series(racks, call_kafka).run(names)
    effect = SeriesEffect(racks, Figures.of(series), Figures.of(kafka))
    usable = _usable_brokers(series)
    if usable != racks:
        kafka = Series(usable, call_kafka).run(names)
    skews = find_skews(series, kafka)
    if not skews:
        return effect, ()
    return effect, (f"skewed placement: {'; '.join(skews)}",)


def _usable_brokers(series: Series) -> dict[int, str | None]:
    """Returns the brokers that got a replica or were ranked for one. Only a RankingStrategy reports the latter."""
    usable: set[int] = set()
    for placed in series.placed:
        for number, replicas in placed.replicas.items():
            usable.update(replicas)
            for excluded in placed.excluded.get(number, {}).values():
                usable.update(series.racks.keys() - excluded)
    return {broker: rack for broker, rack in series.racks.items() if broker in usable}


def call_kafka(case: Case, request: AssignmentRequest) -> Outcome:
    try:
        return StrategyRules().call(builtin_strategy(DEFAULT_WITH_RACKS), case, request)
    except AssignmentError as error:  # the strategy left too few usable brokers
        return Outcome(str(error), error=error)
