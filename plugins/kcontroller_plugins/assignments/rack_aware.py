"""`rack-aware`: Kafka 3.9's rack-aware replica assignment."""

from collections.abc import Callable, Iterator
from itertools import count

from kcontroller_plugins.assignments._ring import Ring
from kcontroller_plugins.assignments.striped import StripedStrategy
from pytest_kcontroller.hookspecs import AssignmentStrategy, hookimpl
from pytest_kcontroller.model.assignment import AssignableBroker, AssignmentRequest, PartialRacksError, check_request


class RackAwareStrategy:
    """Spreads each partition's replicas over as many racks as possible. Without racks, it behaves like `striped`.

    As in Kafka's Enforced mode, it is an error if only some brokers have a rack. Source:
    org.apache.kafka.admin.AdminUtils.assignReplicasToBrokersRackAware.
    """

    name = "rack-aware"

    def assign(self, request: AssignmentRequest, draw: Callable[[int], int]) -> dict[int, tuple[int, ...]]:
        check_request(request)
        rackless = [broker.id for broker in request.brokers if broker.rack is None]
        if len(rackless) == len(request.brokers):
            return StripedStrategy().assign(request, draw)
        if rackless:
            raise PartialRacksError(
                f"brokers without a rack: {rackless}", hint="give every broker a rack, or use the strategy 'striped'"
            )
        brokers = _alternating(request.brokers)
        ring = Ring.of(request, len(brokers), draw)
        racks = len({broker.rack for broker in brokers})
        assigned: dict[int, tuple[int, ...]] = {}
        for partition, first, shift in ring.partitions(request.partitions):
            chosen = [brokers[first]]
            candidates = _candidates(ring, brokers, first, shift * racks)
            while len(chosen) < request.replication_factor:
                candidate = next(candidates)
                if _fits(candidate, chosen, racks):
                    chosen.append(candidate)
            assigned[partition] = tuple(broker.id for broker in chosen)
        return assigned


def _candidates(ring: Ring, brokers: list[AssignableBroker], first: int, shift: int) -> Iterator[AssignableBroker]:
    return (brokers[ring.follower(first, shift, number)] for number in count())


def _fits(candidate: AssignableBroker, chosen: list[AssignableBroker], racks: int) -> bool:
    """Whether the candidate is an unused broker in an unused rack. A rack may repeat once all racks are used."""
    used_racks = {broker.rack for broker in chosen}
    if candidate.rack in used_racks and len(used_racks) < racks:
        return False
    return candidate.id not in {broker.id for broker in chosen}


def _alternating(brokers: tuple[AssignableBroker, ...]) -> list[AssignableBroker]:
    """Orders brokers by cycling through the racks by name, taking each rack's brokers by id."""
    by_rack: dict[str, list[AssignableBroker]] = {}
    for broker in sorted(brokers, key=lambda b: (b.rack or "", b.id)):
        by_rack.setdefault(broker.rack or "", []).append(broker)
    longest = max(len(members) for members in by_rack.values())
    return [members[turn] for turn in range(longest) for members in by_rack.values() if turn < len(members)]


@hookimpl
def kcontroller_assignment_strategies() -> list[type[AssignmentStrategy]]:
    return [RackAwareStrategy]
