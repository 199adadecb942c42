"""Which lock a printed claim names, and for how long the claim certainly lasts."""

import pytest

from kcontroller_chaos.analysis.ownership.leadership_claims import claims, ignored_values, reporters
from kcontroller_chaos.analysis.ownership.znodes import Pattern
from tests.tools.histories.events import S
from tests.tools.histories.service_events import (
    LEADER,
    OWNS,
    candidate,
    candidate_path,
    closed,
    create,
    delete,
    directory,
    ends,
    exited,
    fault,
    follows,
    in_seconds,
    leads,
    of_node,
    printed,
    run_of,
)


def claims_in(*events, path=LEADER):
    return claims(run_of(*events), Pattern(path))


TWO_LOCKS = [create(1, "0xa", "/my/a"), create(2, "0xa", "/my/b")]
NAMES = {
    "a path within a chroot": ("/my/*", TWO_LOCKS, "/b", ["/my/b"]),
    "the end of a name": ("/my/*", TWO_LOCKS, "b", []),
    "another znode with the same end": ("/my/*", [*TWO_LOCKS, directory("/b")], "/b", []),
    "the parent of the znode": (LEADER, [OWNS], "/my", []),
    "the directory of matching candidates": ("/**", [candidate(1, "0xa", 0)], LEADER, [LEADER]),
    "the directory of a pattern": (f"{LEADER}/*", [directory(LEADER), candidate(1, "0xa", 0)], LEADER, [LEADER]),
    "a candidate that is not in the log": (LEADER, [], candidate_path(7), [LEADER]),
    "a candidate of another lock": (LEADER, [], candidate_path(7, "/other"), []),
    "a child that is no candidate": (LEADER, [], f"{LEADER}/config", []),
}


@pytest.mark.parametrize(("path", "events", "named", "locks"), NAMES.values(), ids=NAMES)
def test_the_lock_that_a_line_names(path, events, named, locks):
    found = claims_in(*events, printed(0, 3, leads=named), path=path)
    assert [claim.lock for claim in found] == locks


SECOND_LINES = {
    "a repetition": (leads(0, 5, 1), [None]),
    "a new epoch": (leads(0, 5, 2), [5, None]),
    "both keys for one lock": (printed(0, 5, leads=LEADER, follows=LEADER, epoch=1), [None]),
    "at the final check": (follows(0, 20), [20]),
    "in the teardown": (follows(0, 20.1), [None]),
}


@pytest.mark.parametrize(("line", "ends_s"), SECOND_LINES.values(), ids=SECOND_LINES)
def test_which_line_ends_a_claim(line, ends_s):
    found = claims_in(leads(0, 2, 1), line)
    assert [in_seconds(claim.to_us) for claim in found] == ends_s


SHUTDOWNS = {
    "none": ([], 10),
    "a request 2 s before": (fault(8, 15, "kill"), 8),
    "an earlier request": (fault(7.9, 15, "kill"), 10),
    "a request after the exit": (fault(12, 15, "kill"), 10),
    "a request to another node": (fault(9, 15, "kill", node=1), 10),
    "the exit of another node": (ends(10.8, 1), 10),
    "the exit of a later process": (ends(15), 10),
    "it deletes its znode": ([delete(9, "0xa", LEADER)], 9),
    "another node deletes its znode": ([delete(9, "0xb", LEADER)], 10),
    "it deletes another znode": ([create(3, "0xa", "/other"), delete(9, "0xa", "/other")], 10),
    "it closes its session under latency": ([*fault(3, 15, "latency:zookeeper"), closed(9, "0xa")], 9),
    "a fault closes its session at once": ([*fault(9.001, 9.5, "session_expiry:server"), closed(9, "0xa")], 10),
    "a fault closes its session at last": ([*fault(8.5, 9, "session_expiry:server"), closed(9, "0xa")], 10),
    "it closes its session after such a fault": ([*fault(8, 8.9, "session_expiry:server"), closed(9, "0xa")], 9),
}


@pytest.mark.parametrize(("events", "until_s"), SHUTDOWNS.values(), ids=SHUTDOWNS)
def test_a_claim_lasts_until_its_own_shutdown_or_the_last_poll(events, until_s):
    (claim,) = claims_in(OWNS, leads(0, 2), *events, *ends(11, alive_s=10))
    assert claim.certain_until_us == until_s * S
    assert claim.shutdown_us == (10 - until_s) * S


@pytest.mark.parametrize(("asked_s", "until_s"), [(8.9, 10), (9, 9)])
def test_a_request_to_stop_does_not_end_a_later_claim(asked_s, until_s):
    (claim,) = claims_in(*fault(asked_s, 15, "kill"), leads(0, 9), *ends(11, alive_s=10))
    assert claim.certain_until_us == until_s * S


@pytest.mark.parametrize(("alive_us", "until_s"), [(10 * S, 10), (None, 9)])
def test_without_a_poll_an_exit_may_be_recorded_2_s_late(alive_us, until_s):
    ended = of_node(0, 11, "program.ended", node=0, last=[], alive_us=alive_us)
    (claim,) = claims_in(*ends(1), leads(0, 2), ended, exited(11, 0))
    assert claim.certain_until_us == until_s * S


@pytest.mark.parametrize(("t_s", "expected"), [(20, {LEADER: {1}}), (20.1, {})])
def test_a_line_in_the_teardown_makes_no_reporter(t_s, expected):
    assert reporters(run_of(follows(1, t_s)), Pattern(LEADER)) == expected


INVALID_VALUES = {
    "at the final check": (printed(0, 20, leads=LEADER, epoch="x"), 1),
    "in the teardown": (printed(0, 21, leads=LEADER, epoch="x"), 0),
    "of another lock": (printed(0, 2, leads="/other", epoch="x"), 0),
    "in a withdrawal": (printed(0, 2, follows=LEADER, at_ns=1), 1),
    "a valid time": (printed(0, 2, at_us=S, leads=LEADER, at_ns=1), 0),
}


@pytest.mark.parametrize(("line", "notes"), INVALID_VALUES.values(), ids=INVALID_VALUES)
def test_an_invalid_value_is_noted_only_in_a_line_that_counts(line, notes):
    assert len(ignored_values(run_of(line), Pattern(LEADER))) == notes
