"""`fewest-moves`: drains and fills the brokers of an existing cluster, and leaves everything else in place."""

from collections.abc import Callable, Sequence

from kcontroller_plugins.assignments._leaders import balance_leaders
from kcontroller_plugins.assignments._moves import Cluster, Partition
from pytest_kcontroller.hookspecs import AssignmentStrategy, hookimpl
from pytest_kcontroller.model.assignment import AssignmentError, AssignmentRequest, check_request


class FewestMovesStrategy:
    """Moves only the replicas of drained brokers, and those that empty brokers need to reach their share.
    `fill` lists brokers to fill although they are not empty, as in `[4, 5]`.

    It is for the plans of `kcontroller rebalance`, not for new topics: it does not spread a leader's second replicas.

    A new or drained replica goes to the rack that its partition uses least, and there to the least loaded broker, by
    bytes if the partition's size is known. A broker's share is the mean number of replicas, rounded down. It gets fewer
    if more would bring a partition's replicas into fewer racks. Brokers without a rack count as one rack.

    A partition changes its preferred leader only if that replica moves, or if it gets a replica on a filled broker.
    """

    name = "fewest-moves"

    def __init__(self, fill: Sequence[int] | None = None) -> None:
        if not isinstance(fill, list | tuple | None) or any(type(broker) is not int for broker in fill or ()):
            raise TypeError(f"fill must be a list of broker ids, such as [4, 5], not {fill!r}")
        self._fill = tuple(fill or ())

    def assign(self, request: AssignmentRequest, draw: Callable[[int], int]) -> dict[int, tuple[int, ...]]:
        return self._place([request])[0]

    def assign_all(
        self, requests: Sequence[AssignmentRequest], draw: Callable[[int], int]
    ) -> list[dict[int, tuple[int, ...]]]:
        """Places all requests together, because one topic does not show which brokers are drained or empty."""
        if unknown := sorted(set(self._fill).difference(broker.id for broker in requests[0].brokers)):
            raise AssignmentError(f"`fill` lists broker {unknown[0]}, which is not in the new placement")
        return self._place(requests)

    def _place(self, requests: Sequence[AssignmentRequest]) -> list[dict[int, tuple[int, ...]]]:
        for request in requests:
            check_request(request)
        placed = [_partitions(request) for request in requests]
        partitions = [partition for numbered in placed for partition in numbered.values()]
        cluster = Cluster(requests[0].brokers, partitions)
        filled = [b.id for b in requests[0].brokers if not (cluster.counts[b.id] or b.bytes) or b.id in self._fill]
        cluster.place_missing()
        if any(partition.before for partition in partitions):
            cluster.fill(filled)
        balance_leaders(partitions, {broker.id: broker.leaders for broker in requests[0].brokers}, filled)
        return [{number: tuple(partition.replicas) for number, partition in numbered.items()} for numbered in placed]


def _partitions(request: AssignmentRequest) -> dict[int, Partition]:
    return {
        number: Partition(request.existing.get(number, ()), request.replication_factor, request.sizes.get(number, 0))
        for number in range(request.first_partition, request.first_partition + request.partitions)
    }


@hookimpl
def kcontroller_assignment_strategies() -> list[type[AssignmentStrategy]]:
    return [FewestMovesStrategy]
