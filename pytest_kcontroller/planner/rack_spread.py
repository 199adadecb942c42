"""Finds the partitions that a strategy puts in fewer racks than today, although the brokers that it allows have more."""

from collections.abc import Collection, Mapping, Sequence

from kcontroller_plugins.assignments.striped import StripedStrategy
from pytest_kcontroller.model.assignment import AssignmentRequest
from pytest_kcontroller.model.exclusions import Exclusions, allowed_brokers
from pytest_kcontroller.model.policies import RACKS, STRATEGY_POLICIES, WAIVE, declared_waivers, waiver_hint
from pytest_kcontroller.planner.figures import Change
from pytest_kcontroller.plugin.rebalancing import StrategyFailedError, Topics
from pytest_kcontroller.utils.wording import pluralize


class RackSpread:
    """Watches the results of `strategy` for a cluster whose replicas are `before`."""

    def __init__(self, strategy: object, before: Topics, racks: Mapping[int, str]) -> None:
        self._before = before
        self._racks = racks
        self._applies = bool(racks) and not _waives_racks(strategy)
        self._losses: list[Change] = []

    def add(self, request: AssignmentRequest, placement: Mapping[int, tuple[int, ...]], excluded: Exclusions) -> None:
        if not self._applies:
            return
        for number, new in placement.items():
            old = self._before[request.topic][number]
            count = self._count(new)
            if count < self._count(old) and count < self._count_possible(request, number, excluded):
                self._losses.append(Change(request.topic, number, old, new))

    def check(self, placed: Topics) -> None:
        """Raises StrategyFailedError for the losses that are still part of `placed`."""
        losses = [loss for loss in self._losses if placed[loss.topic][loss.number] == loss.new]
        if not losses:
            return
        topic, number, old, new = losses[0]
        raise StrategyFailedError(
            f"{pluralize(len(losses), 'partition')} would needlessly end in fewer racks than today, "
            f"such as {topic}-{number}, from {self._describe(old)} to {self._describe(new)}"
            "\n  -> use a strategy that spreads replicas over racks, such as fewest-moves"
            f"\n  -> for a strategy of your own: {waiver_hint(RACKS)}"
        )

    def _count(self, replicas: Sequence[int]) -> int:
        """A drained broker may have no known rack. It then counts as a rack of its own, which is the worst case."""
        return len({self._racks.get(broker, broker) for broker in replicas})

    def _count_possible(self, request: AssignmentRequest, number: int, excluded: Exclusions) -> int:
        choices = [
            {self._racks[broker] for broker in allowed_brokers(request, excluded, [position], [number])}
            for position in range(request.replication_factor)
        ]
        return _count_distinct(choices)

    def _describe(self, replicas: Sequence[int]) -> str:
        racks = {self._racks.get(broker, "an unknown rack") for broker in replicas}
        return f"{list(replicas)} in {', '.join(sorted(racks))}"


def _waives_racks(strategy: object) -> bool:
    """The waiver of `striped` describes Kafka's algorithm. It is no user's decision about a real cluster."""
    declaring_class = next((cls for cls in type(strategy).__mro__ if WAIVE in vars(cls)), None)
    return declaring_class is not StripedStrategy and RACKS in declared_waivers(strategy, STRATEGY_POLICIES)


def _count_distinct(choices: Sequence[Collection[str]]) -> int:
    """Returns the most racks that result if each position takes one of its choices: a maximum bipartite matching."""
    holders: dict[str, int] = {}

    def take_rack(position: int, tried: set[str]) -> bool:
        for rack in choices[position]:
            if rack in tried:
                continue
            tried.add(rack)
            if rack not in holders or take_rack(holders[rack], tried):
                holders[rack] = position
                return True
        return False

    return sum(take_rack(position, set()) for position in range(len(choices)))
