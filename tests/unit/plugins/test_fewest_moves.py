"""`fewest-moves` stays within bounds that are computed here from the placements alone."""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import combinations, permutations
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from kcontroller_plugins.assignments._leaders import balance_leaders
from kcontroller_plugins.assignments._moves import Partition
from kcontroller_plugins.assignments.fewest_moves import FewestMovesStrategy
from kcontroller_plugins.assignments.rack_aware import RackAwareStrategy
from pytest_kcontroller.plugin.rebalancing import Sizes, StrategyFailedError, Topics, rebalance
from pytest_kcontroller.testing.builders import assignment_request, seeded_draw
from tests.tools.tiers import exhaustive


def place(
    topics: Topics, brokers: Iterable[int], racks: Sequence[str] = (), sizes: Sizes | None = None, **options: Any
) -> Topics:
    table = {broker: racks[broker] if racks else None for broker in brokers}
    return rebalance(FewestMovesStrategy(**options), topics, table, sizes or {}, seeded_draw(), limit_s=60)


def pairs(before: Topics, after: Topics) -> Iterator[tuple[tuple[int, ...], tuple[int, ...]]]:
    return (pair for topic in before for pair in zip(before[topic], after[topic], strict=True))


def moves(before: Topics, after: Topics) -> int:
    return sum(len(set(new) - set(old)) for old, new in pairs(before, after))


def held(topics: Topics, *, first: int | None = None) -> Counter[int]:
    return Counter(broker for partitions in topics.values() for replicas in partitions for broker in replicas[:first])


def spread(counts: Mapping[int, int]) -> int:
    return max(counts.values()) - min(counts.values())


@st.composite
def clusters(draw: st.DrawFn) -> tuple[Topics, list[int], Sequence[str], Sizes]:
    """Any placement on the brokers 0 to 5, and a new set of brokers that may include 6 and 7."""
    replicas = st.lists(st.integers(0, 5), min_size=1, max_size=3, unique=True).map(tuple)
    partitions = st.lists(replicas, min_size=1, max_size=12).map(tuple)
    topics = {f"t{n}": one for n, one in enumerate(draw(st.lists(partitions, min_size=1, max_size=5)))}
    brokers = draw(st.lists(st.integers(0, 7), min_size=3, unique=True))
    racks = draw(st.just("") | st.text("abc", min_size=8, max_size=8))
    sized = draw(st.booleans())
    sizes = {topic: {n: draw(st.integers(0, 99)) for n in range(len(topics[topic]))} for topic in topics if sized}
    return topics, brokers, racks, sizes


@pytest.mark.slow
@settings(max_examples=150, deadline=None, derandomize=True, database=None)
@given(clusters())
def test_any_cluster_stays_within_the_bounds(cluster: tuple[Topics, list[int], Sequence[str], Sizes]) -> None:
    before, brokers, racks, sizes = cluster
    after = place(before, brokers, racks, sizes)
    counts, empty = held(after), [broker for broker in brokers if not held(before)[broker]]
    drained = sum(count for broker, count in held(before).items() if broker not in brokers)
    share = counts.total() // len(brokers)
    assert drained <= moves(before, after) <= drained + share * len(empty)
    assert place(after, brokers, racks, sizes) == after
    if not racks:
        assert all(counts[broker] >= share for broker in empty)
        if not drained:
            assert moves(before, after) == share * len(empty)
    for old, new in pairs(before, after):
        assert len(set(new)) == len(old) and set(new) <= set(brokers)
        assert set(new) != set(old) or new == old
        kept = [broker for broker in old if broker in brokers]
        if racks:
            possible = len({racks[broker] for broker in kept}) + len(old) - len(kept)
            assert len({racks[broker] for broker in new}) >= min(possible, len({racks[broker] for broker in brokers}))
        if not empty:
            assert set(kept) <= set(new) and (old[0] not in kept or new[0] == old[0])
        if not (empty or racks or sizes):
            lighter = [counts[broker] for broker in brokers if broker not in new]
            assert all(counts[added] <= count + 1 for added in set(new) - set(old) for count in lighter)


def even_cluster(*, one_topic: bool, racks: Sequence[str] = ()) -> Topics:
    """Twelve brokers with 180 replicas and 60 preferred leaders each."""
    request = assignment_request(range(12), partitions=720, replication_factor=3, racks=dict(enumerate(racks[:12])))
    partitions = tuple(RackAwareStrategy().assign(request, seeded_draw()).values())
    return {"t": partitions} if one_topic else {f"t{n}": (replicas,) for n, replicas in enumerate(partitions)}


@pytest.mark.slow
@pytest.mark.parametrize("one_topic", [True, exhaustive(False)])
@pytest.mark.parametrize(
    ("brokers", "racks", "moved"),
    [
        (range(12), "", 0),
        (range(1, 12), "", 180),
        (range(13), "", 2160 // 13),
        (range(1, 13), "", 180),
        (range(3, 12), "abc" * 5, 3 * 180),
        (range(15), "abc" * 5, 3 * 144),
        (range(1, 13), "abc" * 5, 180),
    ],
)
def test_an_even_cluster_stays_even(brokers: range, racks: str, moved: int, one_topic: bool) -> None:
    before = even_cluster(one_topic=one_topic, racks=racks)
    after = place(before, brokers, racks)
    assert moves(before, after) == moved and sorted(held(after)) == list(brokers)
    assert spread(held(after)) <= 1 and spread(held(after, first=1)) <= 1


def test_a_broker_is_filled_only_from_its_rack_if_each_rack_needs_a_replica() -> None:
    racks = "abc" * 5
    after = place(even_cluster(one_topic=True, racks=racks), range(13), racks)
    assert held(after) == {broker: 144 if racks[broker] == "a" else 180 for broker in range(13)}


def test_sizes_decide_where_a_drained_replica_goes() -> None:
    before = {"t": ((0,), (1,), (2,), (2,))}
    assert place(before, [1, 2])["t"][0] == (1,)
    assert place(before, [1, 2], sizes={"t": {0: 5, 1: 100, 2: 1, 3: 1}})["t"][0] == (2,)


def test_the_largest_drained_replica_is_placed_first() -> None:
    for sizes in set(permutations([1, 1, 2, 2, 6, 6])):
        after = place({"t": ((0,),) * 6 + ((1,), (2,))}, [1, 2], sizes={"t": dict(enumerate(sizes))})["t"]
        assert sum(size for number, size in enumerate(sizes) if after[number] == (1,)) == 9, sizes


def test_a_filled_broker_gets_its_share_of_the_bytes() -> None:
    sizes = {number: number + 1 for number in range(60)}
    after = place({"t": ((0,), (1,)) * 30}, [0, 1, 2], sizes={"t": sizes})["t"]
    filled = sum(size for number, size in sizes.items() if after[number] == (2,))
    assert filled == pytest.approx(sum(sizes.values()) / 3, rel=0.02)


@pytest.mark.parametrize(
    ("hosts", "sizes", "expected"),
    [
        pytest.param([0, 0, 1, 2, 2, 2], [99, 1, 1, 9, 9, 9], {1: 1, 2: 3, 3: 2}, id="before-a-lighter-broker"),
        pytest.param([0, 0, 0, 0, 1, 1, 1, 1], [99, 1, 1, 1, 9, 9, 9, 9], {1: 4, 2: 2, 3: 2}, id="two-empty-brokers"),
        pytest.param([0, 0, 0, 1], [99, 1, 1, 1], {1: 2, 2: 2}, id="only-up-to-the-share"),
    ],
)
def test_drained_replicas_fill_empty_brokers(hosts: list[int], sizes: list[int], expected: dict[int, int]) -> None:
    """The share is two replicas, and those of the drained broker 0 suffice."""
    before = {"t": tuple((host,) for host in hosts)}
    after = place(before, expected, sizes={"t": dict(enumerate(sizes))})
    assert held(after) == expected
    assert moves(before, after) == hosts.count(0)


def test_a_broker_is_filled_from_the_fullest() -> None:
    assert held(place({"t": ((0,),) * 8 + ((1,),) * 4}, range(3))) == {0: 4, 1: 4, 2: 4}


@pytest.mark.parametrize("leaders", [[1] * 7 + [2] * 5, [1] * 5 + [2] * 7, [1] * 8 + [2] * 4, [1] * 4 + [2] * 8])
def test_a_filled_broker_takes_partitions_of_the_busiest_leaders(leaders: list[int]) -> None:
    """Broker 3 gets six replicas, and can lead only those partitions."""
    after = place({"t": tuple((leader, 0) for leader in leaders)}, range(4))
    assert max(held(after, first=1).values()) <= len(leaders) / 3


def test_a_filled_broker_gets_partitions_of_every_topic() -> None:
    after = place(dict.fromkeys("abcd", ((0,),) * 50), [0, 1])
    assert all(set(partitions) == {(0,), (1,)} for partitions in after.values())


@pytest.mark.parametrize("load", [{"replicas": {1: 1}}, {"broker_bytes": {1: 1}}])
def test_a_broker_that_holds_other_topics_is_not_empty(load: dict[str, Any]) -> None:
    existing = dict.fromkeys(range(6), (0,))
    request = assignment_request([0, 1], partitions=6, existing=existing, **load)
    assert FewestMovesStrategy().assign(request, seeded_draw()) == existing


def test_a_broker_with_replicas_is_filled_only_on_request() -> None:
    before = {"t": ((0,),) * 9 + ((1,),)}
    assert place(before, [0, 1]) == before
    assert held(place(before, [0, 1], fill=[1])) == {0: 5, 1: 5}
    with pytest.raises(StrategyFailedError, match="`fill` lists broker 9"):
        place(before, [0, 1], fill=[9])


@pytest.mark.parametrize("fill", [["1"], [True], 0, 4])
def test_fill_must_be_a_list_of_ids(fill: Any) -> None:
    with pytest.raises(TypeError, match="fill must be a list of broker ids"):
        FewestMovesStrategy(fill=fill)


def test_new_partitions_go_to_the_least_loaded_brokers() -> None:
    request = assignment_request(
        range(3), first_partition=1, replication_factor=2, existing={0: (0, 1)}, replicas={0: 5, 1: 1}, leaders={2: 1}
    )
    assert FewestMovesStrategy().assign(request, seeded_draw()) == {1: (1, 2)}


def test_new_partitions_use_every_pair_of_brokers() -> None:
    """Otherwise a few brokers would take over all partitions of a failed one."""
    request = assignment_request(range(6), partitions=120, replication_factor=2)
    placed = FewestMovesStrategy().assign(request, seeded_draw())
    assert {tuple(sorted(replicas)) for replicas in placed.values()} == set(combinations(range(6), 2))


def test_the_least_used_rack_comes_before_the_load() -> None:
    before = {"t": ((0, 1, 3, 9),), "other": ((2,), (4,), (4,))}
    assert place(before, range(5), "aaabb")["t"] == ((0, 1, 3, 4),)


def test_a_second_plan_is_empty_although_one_move_enables_another() -> None:
    brokers = list(range(5))
    after = place({"t": ((2,),) * 4 + ((3, 1, 0),) * 7}, brokers, "caabb", fill=brokers)
    assert place(after, brokers, "caabb", fill=brokers) == after


def test_leaders_become_even_if_a_partition_must_be_handed_over_twice() -> None:
    before = {"t": ((0,), (0,), (1, 0), (1, 0), (1, 0), (1, 2, 0))}
    assert sorted(held(place(before, range(4), "aabb"), first=1).values()) == [1, 1, 2, 2]


def test_a_leader_whose_replica_moved_away_and_back_still_leads() -> None:
    partition = Partition(before=(0, 1), factor=2, size=0, replicas=[2, 0])
    balance_leaders([partition], {0: 0, 1: 0, 2: 0}, filled=[0, 2])
    assert partition.replicas == [0, 2]
