"""When a node's session ends, when the node has left it, and when it may be about to expire."""

import pytest

from kcontroller_chaos.analysis.ownership.sessions import expiring_sessions, sessions
from tests.tools.histories.service_events import (
    candidate,
    closed,
    ends,
    expired,
    fault,
    granted,
    has_session,
    in_seconds,
    put,
    run_of,
    timeline_of,
    wiped,
)


def test_a_wipe_ends_only_the_sessions_that_exist():
    found = sessions(run_of(expired(3, "0xa"), wiped(5), granted(5, 0, "0xc")))
    assert {name: in_seconds(session.to_us) for name, session in found.items()} == {"0xa": 3, "0xb": 5, "0xc": None}


@pytest.mark.parametrize(("t_s", "counts"), [(20, True), (20.1, False)])
def test_a_session_of_the_teardown_is_ignored(t_s, counts):
    assert ("0xc" in sessions(run_of(granted(t_s, 0, "0xc")))) == counts


EXITS = {
    "at the final check": (ends(20), {"0xa"}),
    "in the teardown": (ends(20.1), set()),
    "within two timeouts": (ends(12.1), {"0xa"}),
    "two timeouts before the end": (ends(12), set()),
    "with a last write": ([*ends(15), put(15, "0xa", "/data")], {"0xa"}),
    "with a write by the next process": ([*ends(15), put(16, "0xa", "/data")], set()),
    "after the expiry": ([expired(14, "0xa"), *ends(15)], set()),
}


@pytest.mark.parametrize(("events", "expected"), EXITS.values(), ids=EXITS)
def test_the_session_of_an_exited_process_may_still_expire(events, expected):
    assert expiring_sessions(run_of(*events), possibly=False) == expected


SECOND = [granted(5, 0, "0xc"), candidate(6, "0xc", 5)]
OLD_SESSIONS = {
    "expires without a fault": ([expired(9, "0xa")], 6),
    "had two candidates": ([candidate(2, "0xa", 1), expired(9, "0xa")], 6),
    "expires two timeouts later": ([expired(14, "0xa")], 6),
    "is kept alive for longer": ([expired(14.1, "0xa")], None),
    "writes until the node queues again": ([put(6, "0xa", "/data"), expired(9, "0xa")], 6),
    "expires under latency": ([*fault(7, 10, "latency:zookeeper"), expired(9, "0xa")], None),
    "expires in a later pause": ([*fault(7, 10, "pause"), expired(9, "0xa")], None),
    "expires before a pause": ([expired(9, "0xa"), *fault(10, 11, "pause")], 6),
    "is closed as the new one opens": ([closed(5, "0xa")], 6),
    "is closed later": ([closed(9, "0xa")], None),
    "is disrupted as the new one opens": ([*fault(5, 5.5, "pause"), closed(9, "0xa")], 6),
    "was disrupted only before it queued": ([*fault(0.5, 1, "pause"), closed(9, "0xa")], None),
}


@pytest.mark.parametrize(("events", "left_s"), OLD_SESSIONS.values(), ids=OLD_SESSIONS)
def test_a_second_session_replaces_the_first_only_with_evidence(events, left_s):
    timeline = timeline_of(candidate(1, "0xa", 0), *SECOND, *events)
    assert in_seconds(timeline.left_us(timeline.owners[0])) == left_s


@pytest.mark.parametrize(("old", "new"), [("0xa", "0xc"), ("0xc", "0xa")])
def test_a_session_without_a_recorded_grant_proves_no_replacement(old, new):
    timeline = timeline_of(has_session(0, 0.5, "0xc"), candidate(1, old, 0), expired(3, old), candidate(6, new, 1))
    assert timeline.left_us(timeline.owners[0]) is None
