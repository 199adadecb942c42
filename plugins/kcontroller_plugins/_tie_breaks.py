"""The two orders in which a RankingStrategy chooses among brokers of equal rank. An instance serves one request."""

import math
from collections import Counter
from collections.abc import Collection, Sequence

from pytest_kcontroller.model.assignment import AssignableBroker, AssignmentRequest
from pytest_kcontroller.model.cluster_view import count_succession

Brokers = Collection[AssignableBroker]


class ByLoad:
    """Balances the topic's leaders and replicas, and then the cluster's. Users' tests may pin its results."""

    def __init__(self) -> None:
        self.held = Counter[int]()
        """Broker id -> its replicas in the topic so far."""
        self.led = Counter[int]()
        """The same for preferred leaders."""

    def add(self, replicas: Sequence[int]) -> None:
        """Counts a partition of the topic."""
        self.held.update(replicas)
        self.led.update(replicas[:1])

    def choose_leader(self, tied: Brokers, allowed: Brokers) -> AssignableBroker:
        def key(broker: AssignableBroker) -> tuple[int, ...]:
            return self.led.get(broker.id, 0), self.held.get(broker.id, 0), broker.leaders, broker.replicas

        return min(tied, key=key)

    def choose_follower(self, tied: Brokers, allowed: Brokers, chosen: Sequence[AssignableBroker]) -> AssignableBroker:
        """A broker that leads less follows last, because its turn to lead will bring it a replica."""

        def key(broker: AssignableBroker) -> tuple[int, ...]:
            return self.held.get(broker.id, 0), -self.led.get(broker.id, 0), broker.replicas

        return min(tied, key=key)


class InTurn(ByLoad):
    """Also lets the racks take turns to lead, and a leader's successors take turns.

    A partition's successor is its second replica, which takes over if the leader fails. For example, 4 brokers get 12
    partitions with 2 replicas each. Each broker's share is 3 leaders and 6 replicas, and the 3 partitions that it leads
    get 3 different successors. The shares come first: a broker that has its 6 replicas misses its turn.
    """

    def __init__(self, request: AssignmentRequest, partitions: int) -> None:
        """`partitions` is the topic's number of partitions after the request."""
        super().__init__()
        self._partitions = partitions
        self._replicas = partitions * request.replication_factor
        self._placed = 0
        self._may_lead: set[int] = set()
        self._topic_pairs = Counter[tuple[int, ...]]()
        """(leader, successor) -> its partitions in the topic so far."""
        self._cluster = count_succession(request.topics)

    def add(self, replicas: Sequence[int]) -> None:
        super().add(replicas)
        self._placed += 1
        self._topic_pairs[tuple(replicas[:2])] += 1

    def choose_leader(self, tied: Brokers, allowed: Brokers) -> AssignableBroker:
        """A rack's share of the topic's leaders is its share of the allowed brokers."""
        self._may_lead = {broker.id for broker in allowed}
        rack_sizes = Counter(broker.rack for broker in allowed)
        rack_leaders = Counter[str | None]()
        for broker in allowed:
            rack_leaders[broker.rack] += self.led.get(broker.id, 0)
        even_load = (rack_leaders.total() + 1) / len(allowed)

        def key(broker: AssignableBroker) -> tuple[float, ...]:
            rack_load = rack_leaders[broker.rack] / rack_sizes[broker.rack]
            rack_has_its_share = rack_load >= even_load
            led = self.led.get(broker.id, 0)
            held = self.held.get(broker.id, 0)
            preferred = broker.leaders + self._cluster.owed.get(broker.id, 0)  # a restarted broker leads nothing yet
            return led, rack_has_its_share, preferred, rack_load, held, broker.replicas

        return min(tied, key=key)

    def choose_follower(self, tied: Brokers, allowed: Brokers, chosen: Sequence[AssignableBroker]) -> AssignableBroker:
        holders = self._may_lead.union(broker.id for broker in allowed)
        least_replicas = self._replicas // len(holders)
        most_replicas = math.ceil(self._replicas / len(holders))
        least_leaders = self._partitions // len(self._may_lead)
        later_partitions = self._partitions - self._placed - 1

        def key(broker: AssignableBroker) -> tuple[int, ...]:
            held = self.held.get(broker.id, 0)
            can_wait = held + later_partitions >= least_replicas
            if broker.id in self._may_lead:  # each turn to lead will bring it a replica
                held += max(0, least_leaders - self.led.get(broker.id, 0))
            excess = max(0, held + 1 - most_replicas)
            return can_wait, excess, *self._turns(chosen, broker), held, broker.replicas

        return min(tied, key=key)

    def _turns(self, chosen: Sequence[AssignableBroker], broker: AssignableBroker) -> tuple[int, ...]:
        """For a second replica, returns how often the broker succeeds this leader in the topic, and in the cluster."""
        if len(chosen) > 1:
            return ()
        pair = (chosen[0].id, broker.id)
        return self._topic_pairs.get(pair, 0), self._cluster.pairs.get(pair, 0)
