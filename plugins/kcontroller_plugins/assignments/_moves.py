"""Chooses the brokers of each partition for `fewest-moves`."""

from collections import Counter, deque
from collections.abc import Sequence
from dataclasses import dataclass, field

from pytest_kcontroller.model.assignment import AssignableBroker

CANDIDATES = 32
"""The number of a broker's partitions that are compared for one move. It keeps the time linear in the moves."""


@dataclass(slots=True, eq=False)
class Partition:
    """A partition that is being placed. `before` is empty if it is new, and `size` is 0 if it is unknown."""

    before: tuple[int, ...]
    factor: int
    size: int
    replicas: list[int] = field(default_factory=list)

    def others(self, broker: int) -> list[int]:
        return [replica for replica in self.replicas if replica != broker]


class Cluster:
    """Changes the `replicas` of partitions, and tracks the load of each broker. It starts with the replicas that stay."""

    def __init__(self, brokers: Sequence[AssignableBroker], partitions: Sequence[Partition]) -> None:
        self.counts = {broker.id: broker.replicas for broker in brokers}
        self._bytes = {broker.id: broker.bytes for broker in brokers}
        self._racks = {broker.id: broker.rack for broker in brokers}
        self._ids = list(self._racks)
        # Mixes the topics, so that a filled broker does not get all partitions of the first ones.
        self._partitions = [partitions[index] for index in sorted(range(len(partitions)), key=_scramble)]
        self._leaders = Counter({broker.id: broker.leaders for broker in brokers})
        """The preferred leaders of each broker, without the partitions that `fill` has changed."""
        for partition in partitions:
            partition.replicas = [broker for broker in partition.before if broker in self._racks][: partition.factor]
            self._leaders.update(partition.before[:1])
            for broker in partition.replicas:
                self._count(partition, broker, 1)

    def place_missing(self) -> None:
        """Adds the missing replicas, largest first, and then corrects them until none has a better broker."""
        incomplete = [partition for partition in self._partitions if len(partition.replicas) < partition.factor]
        incomplete.sort(key=lambda partition: -partition.size)
        for index, partition in enumerate(incomplete):
            while len(partition.replicas) < partition.factor:
                start = _scramble(index + len(partition.replicas) * len(incomplete)) * len(self._ids) >> 32
                broker = self._best(partition, partition.replicas, self._ids[start:] + self._ids[:start])
                partition.replicas.append(broker)
                self._count(partition, broker, 1)
        while sum(self._correct(partition, broker) for partition in incomplete for broker in _added(partition)):
            pass

    def _correct(self, partition: Partition, broker: int) -> bool:
        """Moves an added replica if another broker is strictly better. Returns whether it did."""
        self._count(partition, broker, -1)
        best = self._best(partition, partition.others(broker), [broker, *self._ids])
        self._count(partition, broker, 1)
        if best != broker:
            self._move(partition, broker, best)
        return best != broker

    def _best(self, partition: Partition, others: list[int], brokers: list[int]) -> int:
        """Returns the first of the least loaded `brokers` in the racks that `others` use least."""
        racks = self._racks
        used = [self._racks[broker] for broker in others]
        allowed = [broker for broker in brokers if racks[broker] not in used]
        if not allowed:
            sharing = {broker: used.count(racks[broker]) for broker in brokers if broker not in others}
            fewest = min(sharing.values())
            allowed = [broker for broker, count in sharing.items() if count == fewest]
        return min(allowed, key=(self._bytes if partition.size else self.counts).__getitem__)

    def fill(self, brokers: Sequence[int]) -> None:
        """Brings `brokers` to their share, first with replicas that move anyway and then from the fullest brokers."""
        share = sum(self.counts.values()) // len(self._ids)
        for partition in sorted(self._partitions, key=lambda partition: partition.size):
            for source in _added(partition):
                if source not in brokers or self.counts[source] > share:
                    fitting = [b for b in brokers if self.counts[b] < share and self._fits(partition, source, b)]
                    if fitting:
                        self._move(partition, source, min(fitting, key=self.counts.__getitem__))
        while self._take_from_fullest(brokers, share):  # a move can make room for one that did not fit before
            pass

    def _take_from_fullest(self, brokers: Sequence[int], share: int) -> bool:
        """Moves replicas to `brokers` until each has its share or no source is left. Returns whether any moved."""
        counts = self.counts
        moved = False
        hosted = {broker: deque[Partition]() for broker in self._ids}
        for partition in self._partitions:
            for broker in partition.replicas:
                hosted[broker].append(partition)
        share_bytes = sum(self._bytes.values()) / len(self._ids)
        sources = {target: list(self._ids) for target in brokers}
        while sources:
            target = min(sources, key=counts.__getitem__)
            source = max(sources[target], key=lambda broker: (counts[broker], self._bytes[broker]))
            if counts[target] >= share or counts[source] < counts[target] + 2:
                del sources[target]
            elif candidates := self._candidates(hosted[source], source, target):
                size = (share_bytes - self._bytes[target]) / (share - counts[target])
                partition = self._choose(candidates, size)
                hosted[source].extend(other for other in candidates if other is not partition)
                self._move(partition, source, target)
                moved = True
            else:
                sources[target].remove(source)
        return moved

    def _candidates(self, hosted: deque[Partition], source: int, target: int) -> list[Partition]:
        """Removes and returns the next partitions in `hosted` that can move from `source` to `target`."""
        candidates: list[Partition] = []
        for _ in range(len(hosted)):
            partition = hosted.popleft()
            (candidates if self._fits(partition, source, target) else hosted).append(partition)
            if len(candidates) == CANDIDATES:
                break
        return candidates

    def _choose(self, candidates: list[Partition], size: float) -> Partition:
        """Returns the partition nearest to `size`, among those with the fewest moved replicas.

        A tie goes to the partition with the busiest leader, which can then hand it over.
        """
        chosen = min(
            candidates,
            key=lambda partition: (
                len(_added(partition)),
                abs(partition.size - size),
                -self._leaders[partition.replicas[0]],
            ),
        )
        self._leaders[chosen.replicas[0]] -= 1
        return chosen

    def _fits(self, partition: Partition, source: int, target: int) -> bool:
        """Whether a replica can move without sharing its rack with more replicas than it does now."""
        if target in partition.replicas:
            return False
        used = [self._racks[broker] for broker in partition.replicas if broker != source]
        return used.count(self._racks[target]) <= used.count(self._racks[source])

    def _move(self, partition: Partition, source: int, target: int) -> None:
        partition.replicas[partition.replicas.index(source)] = target
        self._count(partition, source, -1)
        self._count(partition, target, 1)

    def _count(self, partition: Partition, broker: int, change: int) -> None:
        self.counts[broker] += change
        self._bytes[broker] += change * partition.size


def _added(partition: Partition) -> list[int]:
    return [broker for broker in partition.replicas if broker not in partition.before]


def _scramble(number: int) -> int:
    """Maps consecutive numbers to scattered 32-bit numbers, so that plans need no seed."""
    mixed = number * 0x9E3779B1 % 2**32
    return (mixed ^ mixed >> 15) * 0x9E3779B1 % 2**32
