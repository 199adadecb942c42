"""An excuse of a service's deadlines ends when the nodes' connections show that its cause is over.

Each fault lasts from 2 s to 19 s, and sessions time out after 4 s. Node 0 leads. It is on server 1, and node 1 on server 2.
"""

import pytest

from kcontroller_chaos.analysis.health.programs import (
    able,
    disconnected_since_us,
    unprovoked_exits_us,
    without_zookeeper,
)
from kcontroller_chaos.analysis.health.recoveries import expiry_waits
from kcontroller_chaos.backends.process import _moves
from kcontroller_chaos.znode_invariants.after_healing import ExistsAfterHealing
from kcontroller_chaos.znode_invariants.failover import FailoverWithin
from kcontroller_chaos.znode_invariants.persistence import EphemeralBackWithin
from pytest_kcontroller.cluster.contract import NodeSession
from tests.tools.histories.events import HELD, IDLE, UNKNOWN, VIOLATED, S
from tests.tools.histories.service_events import (
    LEADER,
    OWNS,
    closed,
    create,
    engine,
    exited,
    expired,
    fault,
    follows,
    granted,
    in_seconds,
    leads,
    put,
    run_of,
    txn,
)

SESSIONS = {0: "0xa", 1: "0xb"}
ENSEMBLE = txn(0.05, "0xf", "create-session") | {"zxid": 1 << 32}
MEMBER = "/members/0"


def move(t_s, node, server, session=None):
    return engine(t_s, "session.moved", node=node, session=session or SESSIONS[node], server=server)


def reconnects(node, lost_s, back_s, server=2):
    return [move(lost_s, node, None), move(back_s, node, server)]


def replaces_session(lost_s, back_s):
    return [move(lost_s, 0, None), granted(back_s, 0, "0xc"), move(back_s, 0, 2, "0xc")]


def observed(name, node=None, parameters=None, **evidence):
    observation = engine(2.5, "fault.observed", fault="f2", node=node, evidence=evidence)
    return [*fault(2, 19, name, node=node, **(parameters or {})), observation]


def on_servers(name, role, *servers, **evidence):
    return observed(name, parameters={"server": role}, servers=list(servers), **evidence)


def service(*events, ensemble=True):
    start = [move(0.1, 0, 1), move(0.1, 1, 2), *[ENSEMBLE] * ensemble]
    return run_of(*start, *sorted(events, key=lambda event: event["t_us"]))


def of_the_fault(periods):
    return [(period.start_us / S, period.end_us / S) for period in periods if period.cause.startswith("f2 ")]


KILLED = observed("zookeeper_kill_leader", servers=[3], leader=2, t_us=3 * S)
RESTARTED = on_servers("zookeeper_restart", "leader", 3)
PAUSED = on_servers("zookeeper_pause", "leader", 1, state="T")
FOLLOWER = on_servers("zookeeper_restart", "follower", 1)
NO_QUORUM = observed("zookeeper_lose_quorum", servers=[1, 2])
WIPE = observed("zookeeper_wipe", servers=[1, 2, 3])
EXPIRY = [*observed("session_expiry:server", 0), closed(2.01, "0xa")]
NEW_PROCESS = [exited(2.2, 0), *replaces_session(2.2, 3)]
WHOLE = [(2, 19)]

BLOCKS = {
    "the fault sees the new leader": (KILLED, [(2, 3)]),
    "the node reconnects later": ([*KILLED, *reconnects(0, 2.1, 5)], [(2, 5)]),
    "only the other node reconnects later": ([*KILLED, *reconnects(1, 2.1, 5)], [(2, 3)]),
    "it reconnects with a new session": ([*KILLED, *replaces_session(2.1, 5)], [(2, 5)]),
    "it never reconnects, after an outage of 1 s": ([*KILLED, move(2.1, 0, None)], [(2, 13)]),
    "it loses its connection again": ([*KILLED, *reconnects(0, 8, 9)], [(2, 3), (8, 9)]),
    "it reconnects after the healing": ([*KILLED, *reconnects(0, 18, 19.5)], [(2, 3), (18, 19)]),
    "another node's session shows the quorum": ([*RESTARTED, *reconnects(1, 2.1, 4)], [(2, 4)]),
    "a transaction shows the quorum": ([*RESTARTED, put(6, "0xf", "/a")], [(2, 6)]),
    "nothing shows the quorum": (RESTARTED, WHOLE),
    "a session from before the injection": ([*RESTARTED, *reconnects(1, 1.9, 2.05)], WHOLE),
    "it leaves the paused leader": ([*PAUSED, put(4, "0xf", "/a"), *reconnects(0, 5, 6)], [(2, 6)]),
    "it stays on the paused leader": ([*PAUSED, put(4, "0xf", "/a")], WHOLE),
    "a leader without followers logs": ([*NO_QUORUM, move(2.1, 0, None), expired(3, "0xf")], WHOLE),
    "the quorum is back before the last server": ([*NO_QUORUM, *reconnects(0, 2.1, 17)], [(2, 17)]),
    "a second server fails": ([*KILLED, *fault(10, 12, "zookeeper_pause", node=None)], WHOLE),
    "the fault was not observed": (fault(2, 19, "zookeeper_kill_leader", node=None), WHOLE),
    "a wipe": ([*WIPE, *replaces_session(2, 4)], [(2, 4)]),
    "an ended session is replaced": ([*EXPIRY, *replaces_session(2.05, 3)], [(2, 3)]),
    "an ended session is not replaced": ([*EXPIRY, move(2.05, 0, None)], [(2, 10.05)]),
    "a storm ends the next session too": ([*observed("expiry_storm", 0), *replaces_session(2.05, 3)], WHOLE),
    "a restart": ([*observed("restart", 0, restarted=True), *NEW_PROCESS], [(2, 3)]),
    "a restart of a node that was ready after 0.5 s": (
        [engine(0.6, "run.started"), *observed("restart", 0, restarted=True), *NEW_PROCESS],
        [(2, 4)],
    ),
    "a bounce, until the expiry": ([*observed("bounce", 0, restarted=True), *NEW_PROCESS, expired(6, "0xa")], [(2, 6)]),
    "a restart without a new session": ([*observed("restart", 0, restarted=True), exited(2.2, 0)], WHOLE),
    "a kill, until the node is ready": ([*observed("kill", 0), *NEW_PROCESS], WHOLE),
}


@pytest.mark.parametrize(("events", "periods"), BLOCKS.values(), ids=BLOCKS)
def test_when_a_fault_excuses_a_node(events, periods):
    assert of_the_fault(able(service(*events), 0).blocks) == periods


@pytest.mark.parametrize("events", [KILLED, WIPE, EXPIRY, [*observed("restart", 0, restarted=True), exited(2.2, 0)]])
def test_a_run_without_connections_is_excused_until_the_healing(events):
    run = run_of(ENSEMBLE, *events, granted(3, 0, "0xc"))
    assert of_the_fault(able(run, 0).blocks) == WHOLE


FURTHER_CLIENT = [granted(12, 1, "0xd"), move(12, 1, 2, "0xd")]
SLOWDOWNS = {
    "a client of the follower": ([*FOLLOWER, *reconnects(0, 2.1, 3)], 0, [(2, 3)]),
    "a client of another server": ([*FOLLOWER, *reconnects(0, 2.1, 3)], 1, []),
    "the server of a client may lead": (
        [*on_servers("zookeeper_pause", "follower", 1, client=0), *reconnects(0, 5, 6)],
        1,
        [(2, 6)],
    ),
    "a further client tries a paused server": ([*PAUSED, put(4, "0xf", "/a"), *FURTHER_CLIENT], 1, [(8, 12)]),
    "a further client tries a dead server": ([*KILLED, *FURTHER_CLIENT], 1, [(10, 12)]),
    "a further client of another node": ([*KILLED, *FURTHER_CLIENT], 0, []),
    "a reconnection is not excused twice": ([*KILLED, *replaces_session(2.1, 5)], 0, []),
}


@pytest.mark.parametrize(("events", "node", "periods"), SLOWDOWNS.values(), ids=SLOWDOWNS)
def test_when_a_faulty_server_slows_a_node(events, node, periods):
    assert of_the_fault(able(service(*events), node).slowdowns) == periods


WAITS = {
    "given up in the election": ([*KILLED, move(2.1, 0, None), expired(7, "0xa")], [(2.1, 7)]),
    "given up just after it": ([*KILLED, move(5, 0, None), expired(9, "0xa")], [(5, 9)]),
    "given up long after it": ([*KILLED, move(5.1, 0, None), expired(9, "0xa")], []),
    "given up before the fault": ([*KILLED, move(1.9, 0, None), expired(7, "0xa")], []),
    "given up on the paused leader": ([*PAUSED, put(3, "0xf", "/a"), move(6, 0, None), expired(7, "0xa")], [(6, 7)]),
    "resumed": ([*KILLED, *reconnects(0, 2.1, 4)], []),
    "closed": ([*KILLED, closed(3.5, "0xa"), move(3.6, 0, None)], []),
    "never expires": ([*KILLED, move(2.1, 0, None)], [(2.1, 11)]),
}


@pytest.mark.parametrize(("events", "periods"), WAITS.values(), ids=WAITS)
def test_when_the_nodes_must_wait_for_a_session(events, periods):
    assert of_the_fault(expiry_waits(service(*events), "0xa")) == periods


ELECTION = [OWNS, leads(0, 1), *KILLED, follows(0, 2.1), *reconnects(1, 2.1, 4)]


@pytest.mark.parametrize(("claim_s", "verdict"), [(5.9, IDLE), (6.1, VIOLATED)])
def test_a_failover_counts_from_the_reconnection(claim_s, verdict):
    run = service(*ELECTION, *reconnects(0, 2.1, 4), leads(0, claim_s))
    assert FailoverWithin(path=LEADER, within_s=2).check(run).verdict == verdict


@pytest.mark.parametrize(("claim_s", "verdict"), [(8.9, HELD), (9.1, VIOLATED)])
def test_a_failover_counts_from_the_expiry_of_the_leaders_session(claim_s, verdict):
    successor = [create(7.1, "0xb", LEADER), leads(1, claim_s)]
    run = service(*ELECTION, *replaces_session(2.1, 4), expired(7, "0xa"), *successor)
    assert FailoverWithin(path=LEADER, within_s=2).check(run).verdict == verdict


def test_a_session_that_does_not_hold_the_lock_excuses_no_failover():
    other = [granted(1, 1, "0xd"), move(1, 1, 2, "0xd"), move(2.1, 1, None, "0xd"), expired(7, "0xd")]
    further = [granted(4, 1, "0xe"), move(4, 1, 2, "0xe")]
    run = service(*ELECTION, *other, *further, *reconnects(0, 2.1, 4), leads(0, 6.1))
    assert FailoverWithin(path=LEADER, within_s=2).check(run).verdict == VIOLATED


@pytest.mark.parametrize("cause", [[*KILLED, expired(3.5, "0xa")], EXPIRY], ids=["election", "expiry"])
@pytest.mark.parametrize(("back_s", "verdict"), [(5.9, HELD), (6.1, VIOLATED)])
def test_a_znode_is_due_from_the_reconnection(cause, back_s, verdict):
    run = service(create(1, "0xa", MEMBER), *cause, *replaces_session(2.05, 4), create(back_s, "0xc", MEMBER))
    assert EphemeralBackWithin(path=MEMBER, within_s=2).check(run).verdict == verdict


@pytest.mark.parametrize(
    ("events", "exit_s", "provoked"), [(KILLED, 11, True), (KILLED, 11.1, False), (FOLLOWER, 3, False)]
)
def test_a_fault_provokes_an_exit_for_two_timeouts_after_it_reached_the_node(events, exit_s, provoked):
    run = service(*events, move(exit_s - 0.01, 1, None), exited(exit_s, 1))
    assert (not unprovoked_exits_us(run, 1)) is provoked


def test_a_node_has_zookeeper_again_when_it_resumes_its_session():
    assert without_zookeeper(service(*NO_QUORUM, *reconnects(0, 2.1, 17)), 0) == [(2 * S, 17 * S)]


OUTAGE = fault(10, 12.5, "zookeeper_restart", node=None, server="all")
CUT = fault(14, 18, "partition:zookeeper")
DISCONNECTIONS = {
    "connected": ([], None),
    "lost": ([move(12.1, 0, None)], 12.1),
    "lost two timeouts ago": ([move(12, 0, None)], None),
    "an outage restarts the timeout": ([*OUTAGE, move(10, 0, None)], 10),
    "resumed": (reconnects(0, 15, 16), None),
    "lost in the teardown": ([move(20.1, 0, None)], None),
    "resumed after a cut": ([*CUT, *reconnects(0, 17, 18.5)], None),
    "resumed without a response": ([*CUT, *reconnects(0, 16, 17)], 14),
}


@pytest.mark.parametrize(("events", "since_s"), DISCONNECTIONS.values(), ids=DISCONNECTIONS)
def test_a_session_without_a_connection_is_no_evidence_of_recovery(events, since_s):
    run = service(create(1, "0xa", MEMBER), *events)
    exists = ExistsAfterHealing(path=MEMBER)
    assert in_seconds(disconnected_since_us(run, 0, "0xa")) == since_s
    assert exists.check(run).verdict == (UNKNOWN if since_s else HELD)
    assert exists.pending(run) is bool(since_s)


def test_a_znode_above_the_count_may_be_about_to_expire():
    run = service(create(1, "0xa", MEMBER), create(1.5, "0xb", "/members/1"), move(19, 0, None))
    assert [ExistsAfterHealing(path="/members/*", count=n).check(run).verdict for n in (1, 2)] == [HELD, UNKNOWN]


def test_a_znode_counts_after_a_cut_in_a_run_without_connections():
    assert ExistsAfterHealing(path=MEMBER).check(run_of(create(1, "0xa", MEMBER), *CUT)).verdict == HELD


def polled(connection, *, connected=True):
    return NodeSession(
        session_id=1, password=b"", timeout_ms=4000, connected=connected, connection=connection, server=2
    )


POLLS = {
    "new": (None, polled(1), [2]),
    "new and already lost": (None, polled(1, connected=False), [2, None]),
    "unchanged": (polled(1), polled(1), []),
    "lost": (polled(1), polled(1, connected=False), [None]),
    "still lost": (polled(1, connected=False), polled(1, connected=False), []),
    "resumed": (polled(1, connected=False), polled(2), [2]),
    "lost and resumed": (polled(1), polled(2), [None, 2]),
}


@pytest.mark.parametrize(("before", "now", "servers"), POLLS.values(), ids=POLLS)
def test_a_change_between_two_polls_is_recorded(before, now, servers):
    assert list(_moves(before, now)) == servers
