"""Which znodes are the candidates and leases of a recipe, and which sessions own it through them."""

import pytest

from kcontroller_chaos.analysis.ownership.owners import ownerships, unowned_znodes
from kcontroller_chaos.analysis.ownership.znodes import Pattern, lifetimes
from tests.tools.histories.events import S
from tests.tools.histories.service_events import (
    LEADER,
    OWNS,
    candidate,
    candidate_path,
    create,
    delete,
    directory,
    expired,
    put,
    reader,
    run_of,
)


def owners(*events, path=LEADER):
    found = ownerships(run_of(*events), Pattern(path))
    return [(owned.lock, owned.session, owned.from_us / S) for owned in found]


GUARD = f"{LEADER}/locks"
LEASES = f"{LEADER}/leases"
FIRST_LEASE = [
    candidate(1, "0xa", 0, GUARD),
    candidate(2, "0xa", 0, LEASES),
    delete(3, "0xa", candidate_path(0, GUARD)),
]
WAITS = [candidate(4, "0xb", 1, GUARD), candidate(5, "0xb", 1, LEASES)]
SECOND_LEASES = {
    "waits in the internal lock": (WAITS, []),
    "leaves the internal lock": ([*WAITS, delete(6, "0xb", candidate_path(1, GUARD))], [(LEADER, "0xb", 6)]),
    "comes without the internal lock": ([candidate(5, "0xb", 1, LEASES)], [(LEADER, "0xb", 5)]),
    "is not sequential": ([create(5, "0xb", f"{LEASES}/other")], []),
    "is not ephemeral": ([directory(candidate_path(1, LEASES), 5)], []),
    "is in another directory": ([candidate(5, "0xb", 0, f"{LEADER}/other")], []),
    "waits, after an earlier attempt": (
        [candidate(3.1, "0xb", 9, GUARD), delete(3.2, "0xb", candidate_path(9, GUARD)), *WAITS],
        [],
    ),
}


@pytest.mark.parametrize(("events", "later"), SECOND_LEASES.values(), ids=SECOND_LEASES)
def test_the_second_lease_of_a_curator_semaphore(events, later):
    assert owners(*FIRST_LEASE, *events) == [(LEADER, "0xa", 2), *later]


@pytest.mark.parametrize("path", ["/my/**", LEASES])
def test_a_path_that_matches_the_leases_finds_only_the_semaphore(path):
    assert owners(*FIRST_LEASE, path=path) == [(LEADER, "0xa", 2)]


def test_the_internal_lock_of_a_semaphore_is_no_unknown_recipe():
    assert unowned_znodes(run_of(directory(GUARD), *FIRST_LEASE), Pattern("/my/**")) == []


@pytest.mark.parametrize(("limit", "holders"), [("1", 1), ("2", 2), ("", 2)])
def test_a_kazoo_semaphore_has_no_more_owners_than_its_stored_limit(limit, holders):
    events = [
        create(0.5, "0xa", LEADER, limit, ephemeral=False),
        candidate(1, "0xa", 0, f"{LEADER}-__lock__"),
        create(2, "0xa", f"{LEADER}/{'a' * 32}"),
        create(3, "0xb", f"{LEADER}/{'b' * 32}"),
    ]
    assert len(owners(*events)) == holders


@pytest.mark.parametrize(("ephemeral", "holders"), [(False, 0), (True, 1)])
def test_the_lock_beside_a_persistent_lease_holder_has_no_owner(ephemeral, holders):
    holder = create(2, "0xa", f"{LEADER}/lease_holder", ephemeral=ephemeral)
    assert len(owners(candidate(1, "0xa", 0), holder)) == holders


NUMBERS = {
    "the count of children": ([candidate(1, "0xa", 0), candidate(2, "0xb", 1)], [0, 1]),
    "a number that a client chose": ([candidate(1, "0xa", 0), candidate(2, "0xb", 7)], [None, None]),
    "a writer's number on its read lock": ([candidate(1, "0xa", 0), reader(2, "0xa", 0)], [0, 0]),
}


@pytest.mark.parametrize(("events", "sequences"), NUMBERS.values(), ids=NUMBERS)
def test_a_znode_is_sequential_if_zookeeper_can_have_numbered_it(events, sequences):
    _, *children = lifetimes(run_of(directory(LEADER), *events))
    assert [child.sequence for child in children] == sequences


def test_a_downgraded_writer_keeps_its_place_in_the_queue():
    queue = [candidate(1, "0xa", 0), candidate(2, "0xb", 1), reader(3, "0xa", 0)]
    assert owners(*queue, delete(4, "0xa", candidate_path(0))) == [(LEADER, "0xa", 1), (LEADER, "0xa", 4)]


def test_the_candidates_of_another_lock_own_nothing():
    assert owners(candidate(1, "0xa", 0, "/other")) == []


SURVIVALS = {
    "an ephemeral znode and the teardown": (OWNS, expired(21, "0xa")),
    "a persistent znode and its session": (directory(LEADER), expired(5, "0xa")),
    "a change of its data": (OWNS, put(5, "0xa", LEADER)),
}


@pytest.mark.parametrize(("creation", "event"), SURVIVALS.values(), ids=SURVIVALS)
def test_what_does_not_end_a_znode(creation, event):
    (znode,) = lifetimes(run_of(creation, event))
    assert znode.to_us is None


def test_the_data_of_a_read_lock_is_no_limit():
    assert len(owners(create(0.5, "0xa", LEADER, "1", ephemeral=False), reader(1, "0xa", 0), reader(2, "0xb", 1))) == 2
