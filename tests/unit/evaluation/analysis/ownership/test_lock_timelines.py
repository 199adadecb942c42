"""When an owner leads, and from when a former owner can know of its loss."""

import pytest

from tests.tools.histories.events import S
from tests.tools.histories.service_events import (
    LEADER,
    OWNS,
    candidate,
    create,
    delete,
    expired,
    fault,
    follows,
    granted,
    leads,
    moves,
    reader,
    reader_path,
    timeline_of,
)

CLAIMS = {
    "before the ownership": ([leads(0, 0.2), follows(0, 0.5)], []),
    "around it": ([leads(0, 0.5), follows(0, 7)], [(1, 5)]),
    "twice within it": ([leads(0, 2), follows(0, 3), leads(0, 4)], [(2, 3), (4, 5)]),
    "at its last moment": ([leads(0, 5)], [(5, 5)]),
    "after it": ([leads(0, 5.1)], []),
}


@pytest.mark.parametrize(("lines", "periods"), CLAIMS.values(), ids=CLAIMS)
def test_a_node_leads_while_it_both_owns_and_claims(lines, periods):
    timeline = timeline_of(OWNS, *lines, expired(5, "0xa"))
    assert [(lead.from_us / S, lead.to_us / S) for lead in timeline.leads] == periods


def test_an_owner_that_is_no_node_leads_without_a_claim():
    (lead,) = timeline_of(create(1, "0xf", LEADER), follows(0, 2)).leads
    assert lead.owned.session == "0xf"


@pytest.mark.parametrize(("t_s", "covered"), [(0.9, False), (1, True), (4.9, True), (5, False)])
def test_an_ownership_includes_its_start_but_not_its_end(t_s, covered):
    (owned,) = timeline_of(OWNS, expired(5, "0xa")).owners
    assert owned.covers(t_s * S) == covered


@pytest.mark.parametrize(("queues", "shared"), [(candidate, False), (reader, True)])
def test_only_readers_own_a_lock_together(queues, shared):
    timeline = timeline_of(queues(1, "0xa", 0), queues(2, "0xb", 1), expired(5, "0xa"), expired(6, "0xb"))
    first, second = timeline.owners
    assert first.coexists(second) == shared
    assert second.coexists(first) == shared


GRACE = {
    "it deleted the znode": ([delete(5, "0xa", LEADER)], 7),
    "another node deleted it": ([delete(5, "0xb", LEADER)], 11),
    "its session expired": ([expired(5, "0xa")], 11),
    "it was cut off for 1 s": ([*fault(4, 5, "partition:zookeeper"), expired(5, "0xa")], 13),
}


@pytest.mark.parametrize(("events", "until_s"), GRACE.values(), ids=GRACE)
def test_the_end_of_the_grace_period(events, until_s):
    timeline = timeline_of(OWNS, *events)
    assert not timeline.could_know(0, until_s * S)
    assert timeline.could_know(0, until_s * S + 1)


def test_the_grace_period_ends_2_s_after_the_node_queues_again():
    queue = [candidate(1, "0xa", 0), candidate(2, "0xb", 1)]
    timeline = timeline_of(*queue, expired(5, "0xa"), granted(5.5, 0, "0xc"), candidate(6, "0xc", 2))
    assert not timeline.could_know(0, 8 * S)
    assert timeline.could_know(0, 8 * S + 1)


@pytest.mark.parametrize(("t_s", "knows"), [(0.9, True), (0.96, False), (4.99, False), (5, True)])
def test_an_owner_of_no_known_node_may_be_any_node(t_s, knows):
    timeline = timeline_of(create(1, "0xf", LEADER), expired(5, "0xf"))
    assert timeline.could_know(0, t_s * S) == knows


def test_a_reader_that_keeps_its_older_share_has_lost_nothing():
    timeline = timeline_of(reader(1, "0xa", 0), reader(2, "0xa", 1), delete(3, "0xa", reader_path(1)))
    assert not timeline.could_know(0, 15 * S)


def test_a_node_that_never_owned_claims_knowingly():
    timeline = timeline_of(OWNS, leads(1, 2))
    assert timeline.claims_knowingly(timeline.claims[0], 2 * S, 3 * S)


@pytest.mark.parametrize(("owns_s", "silent"), [(15, []), (14.9, [1])])
def test_an_owner_may_be_silent_for_2_s_plus_twice_the_slowest_claim(owns_s, silent):
    timeline = timeline_of(OWNS, leads(0, 2.5), *moves(5, owns_s))
    assert [node for node, _ in timeline.silent_owners()] == silent
