"""Which fault explains the end of a leader's term, and from when the failover counts."""

import pytest

from kcontroller_chaos.analysis.ownership.departures import departure, faults_on
from kcontroller_chaos.analysis.ownership.failovers import failovers
from kcontroller_chaos.analysis.ownership.terms import terms
from kcontroller_chaos.analysis.ownership.znodes import Pattern
from tests.tools.histories.events import S
from tests.tools.histories.service_events import (
    LEADER,
    OWNS,
    by_test,
    closed,
    create,
    delete,
    engine,
    exited,
    expired,
    fault,
    follows,
    in_seconds,
    leads,
    moves,
    run_of,
    timeline_of,
    wiped,
)

RESIGNS = follows(0, 11)
MEMBER = create(0.5, "0xa", "/member")


def first_term(*events):
    return terms(timeline_of(*events))[0]


def start_and_cause(*events):
    left = departure(first_term(*events))
    if left is None:
        return None
    return in_seconds(left.start_us), left.cause.kind if left.cause else None


def latency(from_s, to_s):
    return fault(from_s, to_s, "latency:zookeeper")


def outage(from_s, to_s):
    return fault(from_s, to_s, "zookeeper_restart", node=None)


EXPIRIES = {
    "no fault": ([], (12, None)),
    "an owner exits well after a pause": ([*fault(2, 5, "pause"), exited(9, 0)], (2, "pause")),
    "an outage within two timeouts": (outage(2, 4), (12, "zookeeper_restart")),
    "an older outage": (outage(2, 3.9), (12, None)),
    "the first stop that lasts until the loss": ([*fault(2, 12, "pause"), *fault(5, 15, "kill")], (2, "pause")),
    "the latest of the healed stops": ([*fault(2, 5, "pause"), *fault(6, 7, "kill")], (6, "kill")),
    "a fault outranks a test's action": ([by_test(2, "pause", 0), *fault(5, 15, "kill")], (5, "kill")),
    "a stop outranks later latency": ([*fault(2, 5, "pause"), *latency(6, 15)], (2, "pause")),
    "a wipe outranks later latency": (
        [*fault(5, 12, "zookeeper_wipe", node=None), *latency(6, 15)],
        (5, "zookeeper_wipe"),
    ),
    "steps down within 2 s of latency": ([leads(0, 1), *latency(6, 15), follows(0, 8)], (6, "latency:zookeeper")),
    "leads on despite latency": ([leads(0, 1), *latency(6, 15), follows(0, 8.1)], (8.1, "latency:zookeeper")),
}


@pytest.mark.parametrize(("events", "expected"), EXPIRIES.values(), ids=EXPIRIES)
def test_the_cause_of_an_expiry(events, expected):
    assert start_and_cause(OWNS, *events, expired(12, "0xa")) == expected


RELEASES = {
    "deletes its znode": ([delete(12, "0xa", LEADER)], None),
    "closes its session": ([closed(12, "0xa")], None),
    "keeps the znode without a claim": ([follows(0, 5)], None),
    "loses the znode in a wipe": ([wiped(12)], (12, None)),
    "deletes its znode in a fault": ([*fault(2, 5, "pause"), delete(12, "0xa", LEADER)], (2, "pause")),
    "releases promptly in an outage": ([*outage(2, 6), follows(0, 5), closed(7, "0xa")], None),
    "releases late in an outage": ([*outage(2, 6), follows(0, 5), closed(7.1, "0xa")], (5, "zookeeper_restart")),
    "never releases after an outage": ([*outage(2, 6), follows(0, 5)], (5, "zookeeper_restart")),
}


@pytest.mark.parametrize(("events", "expected"), RELEASES.values(), ids=RELEASES)
def test_a_voluntary_release_is_no_departure(events, expected):
    assert start_and_cause(OWNS, leads(0, 1), *events) == expected


WITHDRAWALS = {
    "as a fault begins": (outage(11, 12), True),
    "before a fault": (outage(11.1, 12), False),
    "2 s after a fault": (outage(5, 9), True),
    "later after a fault": (outage(5, 8.9), False),
    "in a fault that began with the term": (outage(1, 12), True),
    "in a fault that is older than the term": (outage(0.9, 12), False),
    "in a cut from its peers": (fault(10, 12, "partition:outbound"), True),
    "in a cut of another node": (fault(10, 12, "partition:outbound", node=1), False),
    "in a cut from its clients": (fault(10, 12, "partition:client"), False),
    "in a fault with unknown effects": (fault(10, 12, "custom"), True),
    "two timeouts after an expiry": ([MEMBER, expired(3, "0xa")], True),
    "later after an expiry": ([MEMBER, expired(2.9, "0xa")], False),
    "half a timeout before an expiry": ([MEMBER, expired(13, "0xa")], True),
    "earlier before an expiry": ([MEMBER, expired(13.1, "0xa")], False),
    "after closing its session": ([MEMBER, closed(10, "0xa")], False),
    "after the expiry of another node": ([create(1, "0xb", "/member"), expired(10, "0xb")], False),
}


@pytest.mark.parametrize(("events", "forced"), WITHDRAWALS.values(), ids=WITHDRAWALS)
def test_a_claim_without_a_znode_is_forced_to_end_only_by_a_disruption(events, forced):
    assert (start_and_cause(leads(0, 1), *events, RESIGNS) is not None) == forced


@pytest.mark.parametrize(("exits_s", "expected"), [(5, (2, "pause")), (5.1, (5.1, "pause"))])
def test_a_claimant_that_outlives_a_pause_by_2_s_leads_until_its_exit(exits_s, expected):
    assert start_and_cause(leads(0, 1), *fault(2, 3, "pause"), exited(exits_s, 0)) == expected


def pause(t_s, zxid):
    asked, *later = fault(t_s, 15, "pause")
    return [asked | {"zxid": zxid}, *later]


TARGETS = {
    "before the term": (pause(0.9, zxid=999), False),
    "after the creation, by zxid": (pause(0.999, zxid=1000), True),
    "after the creation, by time": (pause(1, zxid=999), True),
    "before the loss, by zxid": (pause(5.0005, zxid=4999), True),
    "after the loss, by zxid": (pause(5, zxid=5000), False),
    "an action before the term": ([by_test(0.9, "pause", 0)], False),
    "an action at its start": ([by_test(1, "pause", 0)], True),
    "an action at its end": ([by_test(5, "pause", 0)], True),
    "an action after the term": ([by_test(5.1, "pause", 0)], False),
}


@pytest.mark.parametrize(("events", "hits"), TARGETS.values(), ids=TARGETS)
def test_a_fault_hits_a_leader_only_during_its_term(events, hits):
    assert bool(faults_on(first_term(OWNS, *events, expired(5, "0xa")))) == hits


def on_server(name, t_s):
    """A fault on server 1, which the leader's session has just reached."""
    moved = engine(t_s, "session.moved", node=0, session="0xa", server=1)
    observed = engine(t_s + 1, "fault.observed", fault=f"f{t_s}", node=None, evidence={"servers": [1]})
    return [moved, *fault(t_s, 15, name, node=None), observed]


ISOLATION = "zookeeper_isolate_server"
EXPIRES = [OWNS, expired(12, "0xa")]
ISOLATIONS = {
    "the session expires": ([*EXPIRES, *on_server(ISOLATION, 5)], 5),
    "latency came first": ([*EXPIRES, *latency(2, 15), *on_server(ISOLATION, 5)], 5),
    "a pause came first": ([*EXPIRES, *fault(2, 15, "pause"), *on_server(ISOLATION, 5)], 2),
    "it was not observed": ([*EXPIRES, *fault(5, 15, ISOLATION, node=None)], 12),
    "it comes after the expiry": ([*EXPIRES, *on_server(ISOLATION, 13)], 12),
    "the server is restarted instead": ([*EXPIRES, *on_server("zookeeper_restart", 5)], 12),
    "another client deletes the znode": ([OWNS, delete(12, "0xf", LEADER), *on_server(ISOLATION, 5)], 12),
    "there is no znode": ([leads(0, 1), exited(12, 0), *on_server(ISOLATION, 5)], 12),
}


@pytest.mark.parametrize(("events", "start_s"), ISOLATIONS.values(), ids=ISOLATIONS)
def test_an_isolation_starts_the_failover_only_if_it_costs_the_session(events, start_s):
    assert departure(first_term(*events)).start_us == start_s * S


FIGURES = {
    "a fault on the owner": ([OWNS, *fault(2, 7, "pause"), *moves(6, 8)], None),
    "no fault": ([OWNS, *moves(6, 8)], 0),
    "an outage": ([OWNS, *outage(5, 7), *moves(6, 8)], 1),
    "an exit before the fault": ([OWNS, exited(2, 0), *fault(3, 7, "pause"), *moves(6, 8)], 0),
    "a fault on a claimant": ([leads(0, 1), *fault(2, 7, "pause"), follows(0, 6), leads(1, 8)], 0),
    "an exit in an outage": ([leads(0, 1), *outage(5, 7), exited(6, 0), leads(1, 8)], 1),
    "a claimant that steps down and is paused": (
        [leads(0, 1), MEMBER, expired(5, "0xa"), follows(0, 6), *fault(7, 9, "pause"), leads(1, 8)],
        1,
    ),
}


@pytest.mark.parametrize(("events", "excused_s"), FIGURES.values(), ids=FIGURES)
def test_the_excused_part_of_a_failover(events, excused_s):
    (entry,) = failovers(run_of(*events), Pattern(LEADER))
    assert entry["lost_us"] == 6 * S
    assert in_seconds(entry.get("excused_us")) == excused_s


def test_a_test_action_that_the_leader_survives_is_not_listed():
    run = run_of(OWNS, by_test(2, "pause", 0), by_test(3, "resume", 0))
    assert failovers(run, Pattern(LEADER)) == []
