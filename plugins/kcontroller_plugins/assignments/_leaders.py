"""Chooses the preferred leaders for `fewest-moves`."""

from collections.abc import Collection, Mapping, Sequence

from kcontroller_plugins.assignments._moves import Partition

_Handovers = dict[int, dict[int, dict[Partition, None]]]
"""Leader -> follower -> the partitions that the leader can hand over to that follower."""


def balance_leaders(partitions: Sequence[Partition], others: Mapping[int, int], filled: Collection[int]) -> None:
    """Reorders replicas until the preferred leaders are as even as the partitions that may change allow.

    These partitions are the ones that lost their leader or gained a replica on a `filled` broker. `others` maps every
    broker to the number of other partitions that it leads.
    """
    counts = dict(others)
    orphans: list[Partition] = []
    flexible: list[Partition] = []
    for partition in partitions:
        if not partition.before or partition.before[0] not in partition.replicas:
            orphans.append(partition)
            continue
        _lead(partition, partition.before[0])
        counts[partition.before[0]] += 1
        if any(broker in filled and broker not in partition.before for broker in partition.replicas):
            flexible.append(partition)
    for partition in orphans:
        _lead(partition, min(partition.replicas, key=counts.__getitem__))
        counts[partition.replicas[0]] += 1
    handovers: _Handovers = {broker: {} for broker in counts}
    for partition in (*flexible, *orphans):
        _offer(handovers, partition)
    sources = list(counts)
    while sources:
        source = max(sources, key=counts.__getitem__)
        previous = _reachable(handovers, source)
        target = min(previous, key=counts.__getitem__)
        if counts[source] < counts[target] + 2:
            sources.remove(source)
            continue
        counts[source] -= 1
        counts[target] += 1
        while target != source:
            _hand_over(handovers, previous[target], target)
            target = previous[target]


def _reachable(handovers: _Handovers, source: int) -> dict[int, int]:
    """Maps each broker that a chain of handovers from `source` reaches to its predecessor, nearest first."""
    previous = {source: source}
    queue = [source]
    for leader in queue:
        for follower, partitions in handovers[leader].items():
            if partitions and follower not in previous:
                previous[follower] = leader
                queue.append(follower)
    return previous


def _hand_over(handovers: _Handovers, leader: int, follower: int) -> None:
    partition = next(reversed(handovers[leader][follower]))
    for broker in partition.replicas[1:]:
        del handovers[leader][broker][partition]
    _lead(partition, follower)
    _offer(handovers, partition)


def _offer(handovers: _Handovers, partition: Partition) -> None:
    for follower in partition.replicas[1:]:
        handovers[partition.replicas[0]].setdefault(follower, {})[partition] = None


def _lead(partition: Partition, leader: int) -> None:
    partition.replicas = [leader, *partition.others(leader)]
