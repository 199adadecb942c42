"""A node that queues again in a new session has left the old one, unless it runs several candidates."""

import pytest

from tests.tools.histories.events import HELD, UNKNOWN, VIOLATED
from tests.tools.histories.service_checks import CLAIMANT, OWNED, check
from tests.tools.histories.service_events import LEADER, candidate, delete, expired, fault, follows, granted, leads, put


def queues(t_s, session="0xc", number=2, *, node=0, lock=LEADER):
    return [granted(t_s - 0.05, node, session), candidate(t_s, session, number, lock)]


ELECTED = [candidate(1, "0xa", 0), leads(0, 1.1, 1), candidate(1.2, "0xb", 1)]
EXPIRED = [*ELECTED, expired(5, "0xa"), leads(1, 5.2, 2)]
REMOVED = [*ELECTED, delete(5, "0xf", f"{LEADER}/n-0000000000"), leads(1, 5.2, 2)]
EXPIRY = fault(4.9, 5.1, "session_expiry:server")
CUT = fault(2, 2.5, "partition:zookeeper")
OLD_CLAIMS = {
    "reacts in time": ([*queues(5.5), follows(0, 7.4)], HELD),
    "reacts late": ([*queues(5.5), follows(0, 7.6)], VIOLATED),
    "is paused while it reacts": ([*queues(5.5), *fault(6, 8, "pause"), follows(0, 9.4)], HELD),
    "leaves early and reacts in time": ([*CUT, *queues(3), follows(0, 6.9)], HELD),
    "leaves early and reacts late": ([*CUT, *queues(3), follows(0, 7.1)], VIOLATED),
    "drops its session without a fault": ([*queues(3), follows(0, 7.1)], VIOLATED),
    "still writes in the old session": ([*CUT, *queues(3), put(3.5, "0xa", "/data"), follows(0, 9)], HELD),
    "opens a session without queuing": ([granted(5.5, 0, "0xc"), follows(0, 9)], HELD),
    "queues in another election": ([*queues(5.5, lock="/other"), follows(0, 9)], HELD),
    "queues in its second session": ([granted(0.2, 0, "0xc"), candidate(5.5, "0xc", 2), follows(0, 9)], HELD),
    "has a second candidate": ([*queues(1.5), *EXPIRY, follows(0, 9)], HELD),
    "starts a second candidate between faults": ([*CUT, *queues(3), *EXPIRY, follows(0, 9)], HELD),
    "its second candidate queues again": (
        [*queues(1.5), *EXPIRY, expired(5.01, "0xc"), *queues(5.5, "0xd", 3), follows(0, 9)],
        HELD,
    ),
}


@pytest.mark.parametrize(("events", "verdict"), OLD_CLAIMS.values(), ids=OLD_CLAIMS)
def test_only_the_time_to_react_excuses_the_claim_of_a_left_session(events, verdict):
    check(CLAIMANT, [*EXPIRED, *events], verdict, "queued again" if verdict == VIOLATED else "")


@pytest.mark.parametrize(("events", "verdict"), [([], HELD), (queues(6), VIOLATED), (queues(19), UNKNOWN)])
def test_a_node_that_queues_again_has_noticed_the_removal_of_its_znode(events, verdict):
    check(CLAIMANT, [*REMOVED, *events], verdict)


WAITER_LEAVES = [*fault(2, 2.5, "partition:zookeeper", node=1), *queues(3, node=1)]
SILENT_OWNERS = {
    "has left": ([*WAITER_LEAVES, expired(7, "0xb")], HELD),
    "has not left": ([expired(7, "0xb")], UNKNOWN),
    "leaves after it could claim": ([*queues(6.5, node=1), expired(7, "0xb")], UNKNOWN),
    "keeps both sessions alive": (WAITER_LEAVES, UNKNOWN),
}


@pytest.mark.parametrize(("events", "verdict"), SILENT_OWNERS.values(), ids=SILENT_OWNERS)
def test_a_node_need_not_claim_for_a_session_that_it_has_left(events, verdict):
    leader_goes = [follows(0, 3.5), expired(3.6, "0xa")]
    check(CLAIMANT, [*ELECTED, *leader_goes, *events, expired(7.1, "0xc")], verdict)


def test_a_claim_for_a_left_session_is_no_evidence_of_recovery():
    check(OWNED, [*ELECTED, *queues(18)], HELD)
    check(OWNED, [*ELECTED, *fault(17, 17.5, "pause"), *queues(18)], UNKNOWN, "has not been seen since 18.000 s")
