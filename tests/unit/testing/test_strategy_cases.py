"""The strategy contract generates the clusters and requests that it promises."""

import random  # noqa: TID251 - seeded below
from bisect import bisect_left
from collections import Counter
from itertools import chain, product

import pytest

from pytest_kcontroller.model.placement_rules import MANY
from pytest_kcontroller.testing.names import NO_NAMES, Names, Pool
from pytest_kcontroller.testing.strategy_cases import random_case, small_cases

TASKS = {"create", "create many", "add", "fill", "drain 1", "drain 2"}


def task(case):
    if "existing" not in case:
        return "create many" if case["partitions"] >= MANY * len(case["brokers"]) else "create"
    if "start_index" in case:
        return "add"
    hosts = set(chain(*case["existing"].values()))
    if drained := hosts.difference(case["brokers"]):
        return f"drain {len(drained)}"
    return "fill" if len(hosts) < len(case["brokers"]) else "keep"


def brokers_per_rack(case):
    return Counter(case.get("racks", {}).values())


def random_cases(names=NO_NAMES):
    rng = random.Random(1)
    return [random_case(rng, names) for _ in range(500)]


def test_small_clusters_have_every_rack_layout_with_every_factor():
    def grouping(racks):
        return tuple(map(racks.index, racks))

    expected = set()
    for size in (1, 2, 3, 4):
        layouts = [(), *map(grouping, product("abcd", repeat=size))]
        expected.update(product([size], layouts, range(1, size + 1)))
    found = set()
    for case in small_cases(NO_NAMES):
        racks = list(case.get("racks", {}).values())
        found.add((len(case["brokers"]), grouping(racks), case["replication_factor"]))
    assert found == expected


def test_small_clusters_get_every_task():
    assert set(map(task, small_cases(NO_NAMES))) >= TASKS


@pytest.mark.parametrize("per_rack", [1, 2, 3, 4])
def test_named_racks_get_even_clusters_with_every_factor_and_task(per_rack):
    even = dict.fromkeys(["east", "north", "south"], per_rack)
    cases = [case for case in small_cases(Names(racks=Pool.of(even))) if brokers_per_rack(case) == even]
    assert {case["replication_factor"] for case in cases} == set(range(1, min(3 * per_rack, 9) + 1))
    assert set(map(task, cases)) >= TASKS


@pytest.mark.parametrize("racks", [["east", "west"], ["east", "spare", "west"], ["east", "other", "spare", "west"]])
def test_a_list_of_racks_occurs_alone_and_with_other_racks(racks):
    names = Names(racks=Pool.of(["east", "west"], ["spare"]))
    assert dict.fromkeys(racks, 4) in map(brokers_per_rack, small_cases(names))


def test_many_named_racks_get_one_broker_each_and_small_requests():
    racks = [f"rack-{number}" for number in range(30)]
    large = [case for case in small_cases(Names(racks=Pool.of(racks))) if len(case["brokers"]) > 12]
    assert dict.fromkeys(racks, 1) in map(brokers_per_rack, large)
    assert {max(brokers_per_rack(case).values()) for case in large} == {1}
    assert max(case["partitions"] for case in large) < len(racks)


@pytest.mark.parametrize("brokers", [[1001, 1002], [2001, 2002, 2003], [1001, 1002, 2001, 2002, 2003]])
def test_a_list_of_brokers_is_a_cluster_with_and_without_racks(brokers):
    names = Names(brokers=Pool.of([1001, 1002], [2001, 2002, 2003]))
    assert {"racks" in case for case in small_cases(names) if case["brokers"] == brokers} == {True, False}


def test_random_requests_reach_the_documented_limits():
    cases = random_cases()
    assert max(len(case["brokers"]) for case in cases) == 12
    assert 5 < max(case["replication_factor"] for case in cases) <= 12
    assert max(chain(*(case.get("replicas", {}).values() for case in cases))) == 1000
    assert max(chain(*(case.get("broker_bytes", {}).values() for case in cases))) == 128 * 2**40
    assert set(map(task, cases)) >= TASKS


def test_random_requests_are_consistent():
    for case in random_cases():
        assert 1 <= case["replication_factor"] <= len(case["brokers"]), case
        assert all(count <= case["replicas"][broker] for broker, count in case.get("leaders", {}).items()), case
        assert "existing" in case or "broker_bytes" not in case, case
        assert ("partial_racks" in case) == (0 < len(case.get("racks", ())) < len(case["brokers"])), case


def test_added_partitions_follow_partition_0_as_in_kafka():
    """Source: AdminZkClient.createNewPartitionsAssignment."""
    for case in random_cases():
        if task(case) == "add":
            replicas = case["existing"][0]
            assert case["replication_factor"] == len(replicas), case
            assert case["start_index"] == bisect_left(case["brokers"], replicas[0]) % len(case["brokers"]), case


def test_random_requests_have_many_seeds():
    assert len({case.get("seed") for case in random_cases()}) > 100


def test_a_rebalanced_topic_has_no_sizes_some_or_all():
    cases = [case for case in random_cases() if "sizes" in case]
    known_shares = {len(case["sizes"]) / len(case["existing"]) for case in cases}
    assert known_shares > {0, 1}
    assert min(chain(*(case["sizes"].values() for case in cases))) == 0


def test_an_integer_option_and_its_neighbours_occur_as_loads():
    cases = random_cases(Names(numbers=Pool.of([250])))
    assert set(chain(*(case.get("replicas", {}).values() for case in cases))) >= {249, 250, 251}
