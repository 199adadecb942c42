"""Plugins for policies that operators ask for. Each needs more than its own partition."""

from collections import Counter
from itertools import combinations

from pytest_kcontroller.hookspecs import hookimpl
from pytest_kcontroller.model.election import LeaderChoice


class Cheapest:
    """Elects the in-sync replica with the lowest `cost`, and among those the first."""

    defines_preferred_leader = True

    def select(self, partition, reason):
        live = [broker for broker in partition.assignment.replicas if partition.brokers.live(broker)]
        live.sort(key=self.cost(partition))
        in_sync = [broker for broker in live if broker in partition.isr]
        if in_sync:
            return LeaderChoice(in_sync[0], tuple(filter(partition.brokers.live, partition.isr)))
        if live and partition.unclean_allowed:
            return LeaderChoice(live[0], (live[0],))
        return None


class OffController(Cheapest):
    name = "off-controller"

    def cost(self, partition):
        return lambda broker: broker == partition.cluster.controller


class ByMinIsr(Cheapest):
    """The newest broker, which has the highest id, leads a topic that needs several in-sync replicas."""

    name = "by-min-isr"
    needs_config = True

    def cost(self, partition):
        is_critical = int(partition.config.get("min.insync.replicas", "1")) > 1
        return lambda broker: -broker if is_critical else 0


class CaughtUp(Cheapest):
    name = "caught-up"

    def cost(self, partition):
        return partition.cluster.out_of_sync


class Weighted(Cheapest):
    """Balances the leaders of all topics. A partition of a `heavy` topic counts ten times."""

    name = "weighted"

    def __init__(self, heavy=("payments",)):
        self.heavy_topics = heavy

    def cost(self, partition):
        load = Counter()
        for topic, partitions in partition.cluster.topics.items():
            for number, placed in partitions.items():
                if (topic, number) != (partition.topic, partition.partition):
                    load[placed.leader] += 10 if topic in self.heavy_topics else 1
        return load.__getitem__


class SpreadPairs:
    """Avoids brokers that already share partitions, so that no two failures affect many of them."""

    name = "spread-pairs"

    def assign(self, request, draw):
        held = Counter({broker.id: broker.replicas for broker in request.brokers})
        shared = Counter()
        for partitions in request.topics.values():
            for placed in partitions.values():
                shared.update(map(frozenset, combinations(placed.replicas, 2)))
        placement = {}
        for number in range(request.first_partition, request.first_partition + request.partitions):
            chosen = []
            for _ in range(request.replication_factor):
                free = [broker.id for broker in request.brokers if broker.id not in chosen]
                costs = {new: sum(shared[frozenset((new, old))] for old in chosen) for new in free}
                chosen.append(min((costs[new], held[new], new) for new in free)[-1])
            held.update(chosen)
            shared.update(map(frozenset, combinations(chosen, 2)))
            placement[number] = tuple(chosen)
        return placement


class CompactedLast:
    """Fills the brokers from the highest id for a compacted topic, and from the lowest for any other."""

    name = "compacted-last"
    needs_config = True

    def assign(self, request, draw):
        is_compacted = "compact" in request.config.get("cleanup.policy", "delete")
        ids = sorted((broker.id for broker in request.brokers), reverse=is_compacted)
        numbers = range(request.first_partition, request.first_partition + request.partitions)
        return {n: tuple(ids[(n + step) % len(ids)] for step in range(request.replication_factor)) for n in numbers}


@hookimpl
def kcontroller_leader_selectors():
    return [OffController, ByMinIsr, CaughtUp, Weighted]


@hookimpl
def kcontroller_assignment_strategies():
    return [SpreadPairs, CompactedLast]
