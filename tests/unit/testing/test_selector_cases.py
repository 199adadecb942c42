"""The selector contract generates the elections that it promises, and only those that a controller runs."""

import random  # noqa: TID251 - seeded below
from itertools import chain, product, takewhile

import pytest

from pytest_kcontroller.model.election import ElectionReason
from pytest_kcontroller.model.selection import LogEndsNeed
from pytest_kcontroller.testing.names import NO_NAMES, Names, Pool
from pytest_kcontroller.testing.selector_cases import after_election, random_case, small_cases


def random_cases(reason, names=NO_NAMES, need=LogEndsNeed.NEVER):
    rng = random.Random(1)
    return [random_case(rng, [reason], names, need) for _ in range(200)]


def smallest_cases(reason, names=NO_NAMES):
    return list(takewhile(lambda case: len(case["replicas"]) <= 2, small_cases([reason], names)))


def state_of(case, broker):
    return next((state for state in ("dead", "shutting_down") if broker in case.get(state, ())), "live")


def needs_election(case):
    leader = case["leader"]
    if case["reason"] == "controlled_shutdown":
        return state_of(case, leader) == "shutting_down"
    if case["reason"] == "preferred":
        return leader != case["replicas"][0]
    if case["reason"] == "reassigned" and leader in case.get("removing", ()):
        return True
    return leader not in case["replicas"] or state_of(case, leader) != "live"


@pytest.mark.parametrize("reason", ElectionReason)
def test_every_case_needs_its_election(reason):
    for case in smallest_cases(reason) + random_cases(reason):
        assert needs_election(case), case
        assert case["leader"] in (-1, *case["isr"]), case
        assert case.get("removing") != case["replicas"], case
        assert reason is ElectionReason.OFFLINE or "unclean_allowed" not in case, case


def test_two_replicas_go_offline_in_every_state():
    found = {
        (state_of(case, 0), state_of(case, 1), tuple(case["isr"]), "unclean_allowed" in case, "racks" in case)
        for case in smallest_cases(ElectionReason.OFFLINE)
        if len(case["replicas"]) == 2
    }
    states = ["live", "dead", "shutting_down"]
    assert found == set(product(states, states, [(0,), (1,), (0, 1), (1, 0)], [True, False], [True, False]))


def test_an_offline_partition_has_a_dead_leader_a_stopping_one_or_none():
    cases = smallest_cases(ElectionReason.OFFLINE)
    assert {state_of(case, case["leader"]) for case in cases if case["leader"] != -1} == {"dead", "shutting_down"}
    assert -1 in {case["leader"] for case in cases}


def test_a_reassignment_removes_a_live_leader():
    cases = smallest_cases(ElectionReason.REASSIGNED)
    assert "live" in {state_of(case, case["leader"]) for case in cases if case["leader"] in case.get("removing", ())}


@pytest.mark.parametrize("reason", ElectionReason)
def test_an_isr_has_dropped_replicas_only_where_a_reassignment_leaves_them(reason):
    dropped = any(set(case["isr"]) - set(case["replicas"]) for case in random_cases(reason))
    assert dropped == (reason in (ElectionReason.OFFLINE, ElectionReason.REASSIGNED))


def test_random_elections_have_the_documented_features():
    cases = random_cases(ElectionReason.OFFLINE, Names(numbers=Pool.of([250, 700])))
    loads = set(chain(*(case.get("leaders", {}).values() for case in cases)))
    assert loads >= {249, 250, 251}
    assert max(loads) == 500
    assert max(case["leaders"][case["leader"]] for case in cases if case["leader"] != -1) == 500
    assert max(len(case["replicas"]) for case in cases) == 7
    assert any(case["previous_leader"] not in case["isr"] for case in cases if "previous_leader" in case)
    assert set(chain(*cases)) >= {"adding", "removing", "racks", "unclean_allowed", "topic", "partition", "existing"}


@pytest.mark.parametrize(("kind", "name"), [("brokers", 1003), ("racks", "east"), ("topics", "audit")])
def test_a_single_name_of_any_kind_is_used(kind, name):
    used = set()
    for case in smallest_cases(ElectionReason.OFFLINE, Names(**{kind: Pool.of([name])})):
        used.update(case["replicas"], case.get("racks", {}).values(), [case.get("topic")])
    assert name in used


def test_a_named_broker_occurs_with_and_without_racks():
    cases = smallest_cases(ElectionReason.OFFLINE, Names(Pool.of([1003])))
    assert {"racks" in case for case in cases if 1003 in case["replicas"]} == {True, False}


def test_every_named_broker_of_a_list_gets_to_lead():
    brokers = set(range(1000, 1020))
    cases = smallest_cases(ElectionReason.CONTROLLED_SHUTDOWN, Names(Pool.of(brokers)))
    assert {case["leader"] for case in cases} >= brokers


@pytest.mark.parametrize("need", LogEndsNeed)
def test_random_elections_have_log_ends_if_the_selector_needs_them(need):
    cases = random_cases(ElectionReason.OFFLINE, need=need)
    assert any("log_ends" in case for case in cases) == (need is not LogEndsNeed.NEVER)


def test_an_election_updates_the_counts_of_the_cluster():
    case = {"replicas": [0, 1, 2], "isr": [0, 1], "leader": 0, "leaders": {0: 3}, "out_of_sync": {2: 4}}
    after = after_election(case, leader=1, isr=[1])
    assert after["leaders"] == {0: 2, 1: 1}
    assert after["out_of_sync"] == {0: 1, 2: 4}
