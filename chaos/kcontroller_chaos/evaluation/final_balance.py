"""Measures the balance that a run leaves behind, from ZooKeeper's log up to `run.ended` (docs/4-internals/figures.md)."""

from collections import Counter, deque
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from functools import lru_cache
from typing import Literal

from kcontroller_chaos.evaluation.documents import FinalBroker
from kcontroller_chaos.evaluation.placement import Placement, replay
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.history import RunEnded, RunStarted


@dataclass(frozen=True, slots=True)
class FinalImbalance:
    """The `measure` of a figure of the final balance."""

    of: Literal["leaders", "preferred", "replicas"]
    by_rack: bool = False

    def __call__(self, history: History) -> float | None:
        return self.over(final_brokers(history))

    def over(self, brokers: Sequence[FinalBroker], paired: Sequence[FinalBroker] = ()) -> float | None:
        """Returns the imbalance of `brokers`. `paired` are the brokers of the other run of a pair."""
        counted = {broker["id"] for broker in (*brokers, *paired) if self._counts(broker)}
        totals = Counter[object]()
        for broker in brokers:
            group = broker["rack"] if self.by_rack else broker["id"]
            if broker["id"] in counted and group is not None:
                totals[group] += broker[self.of]
        return round(excess(totals.values()), 6) if totals else None

    def _counts(self, broker: FinalBroker) -> bool:
        if broker["live"]:
            return not broker["drained"]
        return self.of != "leaders" and broker["replicas"] > 0


def excess(counts: Collection[int]) -> float:
    return max(counts) - sum(counts) / len(counts)


@lru_cache(maxsize=1)  # several figures use the same history
def final_brokers(history: History) -> tuple[FinalBroker, ...]:
    """Returns each broker that ever registered, or none if the final balance cannot be measured."""
    if history.log_error is not None or not history.of(RunStarted) or not history.of(RunEnded):
        return ()
    placement = Placement(history.controllers)
    deque(replay(history, placement), maxlen=0)  # replays the whole run
    if not placement.partitions:
        return ()

    preferred = Counter(broker for partition in placement.each_partition() for broker in partition.replicas[:1])
    return tuple(
        FinalBroker(
            id=broker,
            rack=rack,
            live=broker in placement.live,
            drained=broker in placement.moved_from and not placement.replicas[broker],
            leaders=placement.leaders[broker] if broker in placement.live else 0,
            preferred=preferred[broker],
            replicas=placement.replicas[broker],
        )
        for broker, rack in sorted(placement.racks.items())
    )
