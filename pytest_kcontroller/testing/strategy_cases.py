"""The inputs of the strategy contract: requests that pass Kafka's checks, as only those reach a strategy.

For example, this case places an existing partition again, and drains broker 2:

    {"brokers": [0, 1], "partitions": 1, "replication_factor": 2, "existing": {0: [2, 1]}}

*Plain* cases cover every small cluster, *named* cases use the user's names, and *random* cases vary every field.
A value that a tuple repeats is used more often.
"""

import random  # noqa: TID251 - seeded below
from collections.abc import Iterator, Sequence
from heapq import merge
from itertools import combinations, cycle, groupby, product

from pytest_kcontroller.model.placement_rules import MANY
from pytest_kcontroller.testing.names import OTHER_TOPICS, Names
from pytest_kcontroller.testing.rules import Case, compact

_MIB = 2**20
_GIB = 2**30
_TIB = 2**40
_SIZES = (0, _MIB, _TIB, _GIB, _MIB)
_MAX_PLAIN_BROKERS = 4

# Named cases
_GENERATED_BROKERS = 12
"""The size of the largest random cluster. A larger named cluster gets only small requests."""
_MAX_BROKERS = 48
_MAX_GROUPS = 3
"""How many of the user's lists of brokers, and of racks, get dedicated clusters."""
_MAX_FACTOR = 4
_MAX_FACTOR_WITH_NAMED_RACKS = 9
_BROKERS_PER_RACK = (1, 2, 3, 4)
_UNNAMED_BROKER_COUNTS = (0, 1, 3)
_MIXED_CLUSTER_SIZES = (1, 2, 2, 3, 3, 4, 5, 6)
_NAMED_RACK_SHARE = 0.7
"""The probability that a broker of a mixed cluster is in one of the user's racks."""

# Random cases
_SEEDS = 1000
_MAX_USUAL_FACTOR = 5
_DEAD_OR_DRAINED_COUNTS = (0, 0, 1, 2)
_NEW_PARTITION_COUNTS = (1, 2, 5, 20, 50)
_EXISTING_PARTITION_COUNTS = (1, 2, 3, 6, 12)
_FULL_DISKS = (8 * _TIB, 128 * _TIB)
_REPLICA_COUNTS = ((0,), (0, 1, 2), (0, 1, 30, 1000), (600, 900, 901, 1000))
"""How many replicas a broker holds in an empty, a small, a lopsided and a large cluster."""

_Cluster = tuple[list[int], dict[int, str]]
"""The brokers, and their racks if they have any."""


def small_cases(names: Names) -> Iterator[Case]:
    """Yields new topics, added partitions and existing topics, on small clusters and on those with the user's names."""
    return merge(_plain_cases(thinned=bool(names)), _named_cases(names), key=lambda case: len(case["brokers"]))


def _plain_cases(*, thinned: bool) -> Iterator[Case]:
    """Covers 1 to 4 brokers, with every replication factor and rack layout."""
    for size in range(1, _MAX_PLAIN_BROKERS + 1):
        brokers = list(range(size))
        firsts = (1,) if thinned and size == _MAX_PLAIN_BROKERS else (1, size + 1)
        for layout, factor in product(["", *_rack_layouts(size)], range(1, size + 1)):
            cluster = brokers, dict(enumerate(layout))
            for count in sorted({*range(1, size + 2), 2 * size}):
                yield _request(cluster, count, factor)
                yield from (_added(cluster, count, factor, first, index) for first, index in product(firsts, brokers))
            yield _request(cluster, MANY * size, factor)
            for count in (1, 2 * size):
                yield _replaced(cluster, count, factor, [*brokers, size])
                yield _replaced(cluster, count, factor, brokers[:-1] if factor < size else brokers)
            if factor > 1:
                yield _drained_twice(cluster, factor, [size, size + 1])


def _named_cases(names: Names) -> Iterator[Case]:
    rng = random.Random(0)
    others = names.other_ids(_MAX_BROKERS)
    clusters = sorted(_named_clusters(names, rng, others), key=lambda cluster: len(cluster[0])) if names else []
    for cluster in clusters:
        brokers, racks = cluster
        size = len(brokers)
        unused = [broker for broker in (*names.brokers.all, *others) if broker not in brokers]
        max_factor = _MAX_FACTOR_WITH_NAMED_RACKS if racks and names.racks else _MAX_FACTOR
        for factor in range(1, min(size, max_factor) + 1):
            count = min(size, _GENERATED_BROKERS) + 1
            drained = names.pick_ids(rng, 1, unused)[0]
            cases = [
                _request(cluster, 1, factor),
                _request(cluster, count, factor),
                _added(cluster, count=2, factor=factor, first=count, index=rng.randrange(size)),
                _replaced(cluster, count, factor, [unused[0] if drained in brokers else drained, *brokers]),
                _replaced(cluster, count, factor, rng.sample(brokers, max(size - 1, factor))),
            ]
            if size <= _GENERATED_BROKERS and factor <= _MAX_FACTOR:  # a larger request could exceed the time limit
                cases.append(_request(cluster, MANY * size, factor))
            if size <= _GENERATED_BROKERS and factor == 3:  # two replicas are drained, and one stays
                cases.append(_drained_twice(cluster, factor, unused[:2]))
            yield from (case | compact(topic=names.pick_topic(rng)) for case in cases)


def _named_clusters(names: Names, rng: random.Random, others: Sequence[int]) -> Iterator[_Cluster]:
    """Yields clusters that a strategy accepts if it needs all its racks or brokers, or accepts no others."""

    def spread(brokers: list[int], racks: Sequence[str]) -> _Cluster:
        return sorted(brokers), dict(sorted(zip(brokers, cycle(racks), strict=False)))

    named = names.racks.all or ("a", "b", "c")
    lists = [group for group in names.racks.groups if len(group) > 1][:_MAX_GROUPS]
    for racks, per_rack in product(dict.fromkeys([named, *lists, (*named, "other")]), _BROKERS_PER_RACK):
        if per_rack == 1 or len(racks) * per_rack <= _MAX_BROKERS // 2:
            size = min(len(racks) * per_rack, _MAX_BROKERS)
            yield spread(names.pick_ids(rng, size, others), rng.sample(racks, len(racks)))
    groups = dict.fromkeys([names.brokers.all, *names.brokers.groups[:_MAX_GROUPS]])
    for group, extra in product(groups, _UNNAMED_BROKER_COUNTS):
        if group:
            brokers = [*rng.sample(group, min(len(group), _MAX_BROKERS)), *rng.sample(others, extra)]
            yield spread(brokers, ())
            yield spread(brokers, named)
    for size in _MIXED_CLUSTER_SIZES:
        brokers = names.pick_ids(rng, size, others)
        yield spread(brokers, [names.racks.pick(rng, "abc", _NAMED_RACK_SHARE) for _ in brokers])


def _request(cluster: _Cluster, count: int, factor: int) -> Case:
    return compact(brokers=cluster[0], partitions=count, replication_factor=factor, racks=cluster[1])


def _added(cluster: _Cluster, count: int, factor: int, first: int, index: int) -> Case:
    """Returns a request to add partitions to a topic whose partition 0 starts at the broker with this index."""
    existing = _striped(cluster[0][index:] + cluster[0][:index], first, factor)
    return _request(cluster, count, factor) | {"first_partition": first, "start_index": index, "existing": existing}


def _replaced(cluster: _Cluster, count: int, factor: int, hosts: Sequence[int]) -> Case:
    """Returns a request to place an existing topic again. Brokers not in `hosts` are new, and other hosts are drained."""
    sizes = {number: _SIZES[number % len(_SIZES)] for number in range(count - 1)}  # the last size is unknown
    return _request(cluster, count, factor) | compact(existing=_striped(hosts[::-1], count, factor), sizes=sizes)


def _drained_twice(cluster: _Cluster, factor: int, drained: list[int]) -> Case:
    """Returns a request in which each partition loses its two `drained` replicas, for every choice of the others."""
    staying = combinations(cluster[0], factor - len(drained))
    existing = {number: [*kept, *drained] for number, kept in enumerate(staying)}
    return _request(cluster, len(existing), factor) | {"existing": existing}


def _striped(hosts: Sequence[int], count: int, factor: int) -> dict[int, list[int]]:
    return {number: [hosts[(number + step) % len(hosts)] for step in range(factor)] for number in range(count)}


def _rack_layouts(size: int) -> list[str]:
    """Returns every way to group `size` brokers into racks, with one letter per broker."""
    if size == 1:
        return ["a"]
    return [layout + rack for layout in _rack_layouts(size - 1) for rack in "abcd"[: len(set(layout)) + 1]]


def random_case(rng: random.Random, names: Names) -> Case:
    """Returns a request for a cluster of up to 12 brokers, in which every field varies."""
    hosts = names.pick_cluster(rng)
    task = rng.choice(("create", "add", "rebalance", "rebalance"))
    brokers = sorted(hosts[rng.choice(_DEAD_OR_DRAINED_COUNTS) % len(hosts) :])
    racks = names.pick_racks(rng, brokers)
    factor = _random_factor(rng, len(brokers))
    partial = 0 < len(racks) < len(brokers)
    partitions = rng.choice(_NEW_PARTITION_COUNTS)
    case = _request((brokers, {} if partial and task == "rebalance" else racks), partitions, factor)
    case |= compact(topic=names.pick_topic(rng, OTHER_TOPICS), seed=rng.randrange(_SEEDS) or None)
    if task == "rebalance":
        case |= _rebalanced(rng, hosts, len(brokers), case.get("topic", "orders"))
    elif task == "add":
        existing = _random_topic(rng, hosts, factor, len(hosts))
        start = next((index for index, broker in enumerate(brokers) if broker >= existing[0][0]), 0)
        case |= {"first_partition": len(existing), "start_index": start, "existing": existing}
    counts = rng.choice([*_REPLICA_COUNTS, *names.loads_at_limits(1000)])
    held = {broker: count for broker in brokers if (count := rng.choice(counts))}
    stored = rng.choice(((0,), _SIZES, _FULL_DISKS)) if task == "rebalance" else ()
    return case | compact(
        partial_racks=partial and task != "rebalance",
        replicas=held,
        leaders={broker: count for broker in held if (count := rng.randint(0, held[broker]))},
        broker_bytes={broker: size for broker in brokers if stored and (size := rng.choice(stored))},
    )


def _random_factor(rng: random.Random, most: int) -> int:
    """Seven topics in eight have a usual replication factor, and the eighth is on every broker."""
    return rng.randint(1, min(most, _MAX_USUAL_FACTOR)) if rng.randrange(8) < 7 else most


def _random_topic(rng: random.Random, hosts: list[int], factor: int, most: int) -> dict[int, list[int]]:
    """Partition 0 has `factor` replicas. In some topics, other partitions have 1 to `most`."""
    factors = rng.choice(((factor,), range(1, min(most, _MAX_USUAL_FACTOR) + 1)))
    count = rng.choice(_EXISTING_PARTITION_COUNTS)
    return {number: rng.sample(hosts, rng.choice(factors) if number else factor) for number in range(count)}


def _rebalanced(rng: random.Random, hosts: list[int], most: int, topic: str) -> Case:
    """Returns one request of `kcontroller rebalance`. `before` and `after` are the others that `assign_all` gets."""
    requests: list[Case] = []
    for name in (topic, f"{topic}-2")[: rng.randint(1, 2)]:
        used = rng.sample(hosts, rng.randint(1, len(hosts)))
        existing = _random_topic(rng, used, _random_factor(rng, min(len(used), most)), min(len(used), most))
        known = rng.choice(((None,), _SIZES, (None, *_SIZES)))
        sizes = {number: size for number in existing if (size := rng.choice(known)) is not None}
        first = 0
        for factor, run in groupby(map(len, existing.values())):
            count = len(list(run))
            request = {"topic": name, "partitions": count, "replication_factor": factor, "first_partition": first}
            requests.append(request | {"existing": existing, "sizes": sizes})
            first += count
    index = rng.randrange(len(requests))
    return requests[index] | compact(before=requests[:index], after=requests[index + 1 :])
