"""What further faults excuse of a failover, in each design of an election.

Node 0 is killed at 2 s, and its session expires at 6 s. Node 1 is next in line, and node 2 is last.
"""

import pytest

from kcontroller_chaos.znode_invariants import failover_within
from tests.tools.histories.events import HELD, IDLE, VIOLATED
from tests.tools.histories.servers import move
from tests.tools.histories.service_events import (
    ELECTION,
    LEADER,
    OWNS,
    candidate,
    create,
    exited,
    expired,
    fault,
    follows,
    granted,
    leads,
    run_of,
)

DESIGNS = ("queue", "leader znode", "race", "claims")
SESSIONS = ("0xa", "0xb", "0xd")


def killed(t_s, node):
    return [*fault(t_s, 19, "kill", node=node), exited(t_s, node), expired(t_s + 4, SESSIONS[node])]


def paused(from_s, to_s, node):
    return fault(from_s, to_s, "pause", node=node)


def cut(t_s, node):
    """The node reconnects one second after the start of a short cut."""
    return [*fault(t_s, t_s + 0.2, "partition:zookeeper", node=node), granted(t_s + 1, node, SESSIONS[node])]


def applied_at(t_s, steps):
    asked, applied, healed = steps
    return [asked, applied | {"t_us": round(t_s * 1e6)}, healed]


def failover(design, successor, further):
    """The successor leads at 14 s."""
    events = [granted(0.1, 2, "0xd"), leads(0, 1.5), *killed(2, 0), *further, leads(successor, 14)]
    if design != "race":
        lock = LEADER if design == "queue" else ELECTION
        events += [candidate(0.5 + node / 10, session, node, lock) for node, session in enumerate(SESSIONS)]
    if design in ("leader znode", "race"):
        events += [OWNS, create(14, SESSIONS[successor], LEADER)]
    return run_of(*events)


def evaluate(run, limit_s):
    (invariant,) = failover_within(LEADER, limit_s)
    return invariant.evaluate(run)


CONNECTED = [{"writer": "engine", "seq": 0, **move(0.2, node, 1, session)} for node, session in enumerate(SESSIONS)]
OUTAGE = fault(7, 8, "zookeeper_pause", node=None)
SLOW_LINK = fault(1, 19, "latency:zookeeper", node=1, delay_ms=50, jitter_ms=0)
COUNTED = {
    # The further events, the successor, and the seconds that count in each design.
    "nothing": ([], 1, (12, 12, 12, 12)),
    "a pause of the successor": (paused(8, 9, 1), 1, (11, 11, 12, 11)),
    "a pause of the last": (paused(8, 9, 2), 1, (12, 12, 12, 11)),
    "a pause before the expiry": (paused(4, 5, 1), 1, (12, 12, 12, 11)),
    "a pause across the expiry": (paused(5, 7, 1), 1, (11, 11, 12, 10)),
    "a pause after the failover": (paused(15, 16, 1), 1, (12, 12, 12, 12)),
    "three pauses": ([*paused(7, 9, 1), *paused(8, 10, 2), *paused(11, 12, 1)], 1, (9, 9, 10, 8)),
    "a slow link": (SLOW_LINK, 1, (10, 10, 12, 10)),
    "a cut that keeps the connection": (fault(8, 9, "partition:zookeeper", node=1), 1, (11, 11, 12, 11)),
    "a reconnection": (cut(8, 1), 1, (6, 6, 12, 6)),
    "a reconnection of the last": (cut(8, 2), 1, (12, 12, 12, 9)),
    "a reconnection before the expiry": (cut(3, 1), 1, (12, 12, 12, 10)),
    "a reconnection after the limit": (cut(12, 1), 1, (10, 10, 12, 10)),
    "a short pause before a reconnection": ([*paused(9, 10, 1), *cut(12, 1)], 1, (9, 9, 12, 9)),
    "a longer pause can have caused it": ([*paused(9, 11, 1), *cut(12, 1)], 1, (7, 7, 12, 7)),
    "a cut between nodes": (fault(7, 8, "partition:control", node=1), 1, (9, 9, 12, 9)),
    "a cut between the last and the others": (fault(1.8, 19, "partition:control", node=2), 1, (12, 12, 12, 12)),
    "a kill of the last, whose session expires": (killed(8, 2), 1, (12, 12, 12, 6)),
    "a cut from clients": (fault(7, 8, "partition:client", node=1), 1, (12, 12, 12, 12)),
    "a kill before the expiry": (killed(5, 1), 2, (5, 9, 12, 9)),
    "a kill in the takeover": (killed(7, 1), 2, (7, 7, 12, 7)),
    "a kill, and a pause of the last": ([*killed(5, 1), *paused(10, 11, 2)], 2, (4, 8, 11, 8)),
    "a kill of the last, which is overtaken": (killed(11, 2), 1, (12, 12, 12, 9)),
    "a pause that costs the session": ([*paused(5, 8.5, 1), expired(8, "0xb")], 2, (6, 9, 12, 9)),
    "a long pause that keeps the connection": ([*CONNECTED, *paused(7, 11, 1)], 1, (8, 8, 12, 8)),
    "a long pause and a reconnection": ([*CONNECTED, *paused(7, 11, 1), granted(11, 1, "0xb")], 1, (5, 5, 12, 5)),
    "a long pause without recorded connections": (paused(7, 11, 1), 1, (5, 7, 12, 7)),
    "a reset needs no backoff": (
        [*applied_at(8, fault(7, 9, "reset:zookeeper", node=1)), granted(8, 1, "0xb")],
        1,
        (6, 6, 12, 6),
    ),
    "a cut may need one": ([*fault(7, 9, "partition:zookeeper", node=1), granted(9, 1, "0xb")], 1, (5, 5, 12, 5)),
    "a backoff lasts as long as the cut": (
        [*fault(6, 7, "partition:zookeeper", node=1), granted(7, 1, "0xb")],
        1,
        (6, 6, 12, 6),
    ),
    "a crash": ([exited(5, 1), expired(9, "0xb")], 2, (12, 12, 12, 12)),
    "faults without a node": (
        [*fault(7, 8, "kill", node=None), *fault(9, 10, "pause", node=None)],
        1,
        (12, 12, 12, 12),
    ),
    "ZooKeeper keeps its clients": ([*CONNECTED, *OUTAGE], 1, (11, 11, 11, 11)),
    "ZooKeeper drops its clients": ([*CONNECTED, *OUTAGE, granted(8, 1, "0xb"), granted(8, 2, "0xd")], 1, (6, 6, 6, 6)),
    "an outage without recorded connections": (OUTAGE, 1, (6, 6, 6, 6)),
}


@pytest.mark.parametrize("design", DESIGNS)
@pytest.mark.parametrize(("further", "successor", "counted"), COUNTED.values(), ids=COUNTED)
def test_the_time_that_counts(design, further, successor, counted):
    run = failover(design, successor, further)
    counted_s = counted[DESIGNS.index(design)]
    assert evaluate(run, counted_s - 0.01)["verdict"] == VIOLATED
    assert evaluate(run, counted_s)["verdict"] in (HELD, IDLE)


def members(*names):
    return [create(0.5, session, f"/members/{name}") for session, name in zip(SESSIONS, names, strict=True)]


def queue(*nodes):
    return [candidate(0.5 + number / 10, SESSIONS[node], number, ELECTION) for number, node in enumerate(nodes)]


PASSED_LOCK = [create(0.5, "0xa", "/lock"), create(6.1, "0xd", "/lock")]
PLACES = {
    # The other znodes, and whether they put node 2 before node 1.
    "next in a queue": (queue(0, 2, 1), True),
    "last in a queue": (queue(0, 1, 2), False),
    "a queue in which the leader waited": (queue(2, 0, 1), False),
    "a queue without the leader": (queue(2, 1), False),
    "the lowest member": (members("m8", "m10", "m9"), True),
    "a higher member": (members("m8", "m9", "m10"), False),
    "the highest member after the leader": (members("c", "a", "b"), True),
    "a lock that passes to the successor": ([*PASSED_LOCK, create(12.1, "0xb", "/lock")], True),
    "a lock that the successor does not need": (PASSED_LOCK, False),
    "a znode of its own": ([create(0.5, "0xd", f"{LEADER}-helper")], False),
}


@pytest.mark.parametrize(("znodes", "excused"), PLACES.values(), ids=PLACES)
def test_a_killed_node_is_awaited_only_if_it_may_be_first_in_line(znodes, excused):
    run = failover("race", 1, [*znodes, *killed(8, 2)])
    assert evaluate(run, 8)["verdict"] == (IDLE if excused else VIOLATED)


@pytest.mark.parametrize("published", [[OWNS], []], ids=["leader znode", "claims"])
@pytest.mark.parametrize(("node", "verdict"), [(1, IDLE), (2, VIOLATED)])
def test_only_a_long_cut_of_the_first_in_line_excuses_that_no_node_leads(published, node, verdict):
    faults = [*killed(2, 0), *fault(1.8, 19, "partition:control", node=node)]
    run = run_of(granted(0.1, 2, "0xd"), *queue(0, 1, 2), *published, leads(0, 1.5), *faults)
    assert evaluate(run, 6)["verdict"] == verdict


@pytest.mark.parametrize(("node", "successor", "verdict"), [(1, 2, IDLE), (2, 1, VIOLATED)])
def test_only_the_first_claimant_in_line_is_awaited_while_it_shuts_down(node, successor, verdict):
    stop = [*fault(5, 19, "graceful_stop", node=node), exited(9.9, node), expired(13.9, SESSIONS[node])]
    assert evaluate(failover("claims", successor, stop), 4.5)["verdict"] == verdict


def test_an_excused_failover_names_only_the_faults_that_excuse_it():
    result = evaluate(failover("queue", 1, [*paused(8, 9, 1), *paused(10, 11, 2)]), 11)
    assert result["seen"].endswith("to 14.000 s, excused by fault f8 (pause on node 1), 8.000 s to 9.000 s")
    assert result["obligations"]["waived"] == {"f8 (pause)": 1}


def test_a_violation_names_only_the_faults_whose_delay_was_subtracted():
    result = evaluate(failover("queue", 1, [*paused(8, 9, 1), *paused(10, 11, 2)]), 9)
    subtracted = "11.000 s count, after subtracting 1.000 s for fault f8 (pause on node 1), 8.000 s to 9.000 s"
    assert result["seen"].endswith(f"; {subtracted}; the limit is 9 s")
    assert "subtracting" not in evaluate(failover("queue", 1, []), 9)["seen"]


def test_the_example_in_the_docstring_of_vacancies():
    line = [candidate(0.5 + node / 10, session, node) for node, session in enumerate(SESSIONS)]
    faults = [*killed(2, 0), *killed(5, 1), *paused(10, 11, 2)]
    run = run_of(granted(0.1, 2, "0xd"), *line, leads(0, 1.5), *faults, leads(2, 16))
    assert evaluate(run, 5.99)["verdict"] == VIOLATED
    assert evaluate(run, 6)["verdict"] == IDLE


@pytest.mark.parametrize("kind", ["kill", "graceful_stop", "pause", "partition:zookeeper"])
@pytest.mark.parametrize(("node", "down_s"), [(0, 2), (1, 1.7), (1, 7), (1, 11)])
@pytest.mark.parametrize("queues", [False, True], ids=["race", "queue"])
def test_a_downtime_before_the_turn_does_not_excuse_a_standby_that_never_stands(queues, node, down_s, kind):
    """The node takes the lock in a new session at 13 s, and its fault is healed at 13.5 s. Node 2 does nothing."""
    events = [granted(0.1, 2, "0xd"), leads(0, 1.5), granted(12.9, node, "0xc"), leads(node, 14)]
    events += [*fault(down_s, 13.5, kind, node=node), expired(down_s + 4, SESSIONS[node])]
    if kind in ("kill", "graceful_stop"):
        events.append(exited(down_s, node))
    else:
        events.append(follows(node, 12.8))
    if node != 0:
        events += killed(2, 0)
    if queues:
        events += [candidate(1, "0xa", 0), candidate(13, "0xc", 1)]
    else:
        events += [OWNS, create(13, "0xc", LEADER)]
    assert evaluate(run_of(*events), 11.4)["verdict"] == VIOLATED
    assert evaluate(run_of(*events), 11.5)["verdict"] != VIOLATED


def test_a_verdict_of_held_names_the_fault_too():
    result = evaluate(failover("queue", 2, killed(5, 1)), 6)
    assert result["verdict"] == HELD
    (note,) = result["unchecked"]
    assert "excused by fault f5 (kill on node 1)" in note


@pytest.mark.parametrize(("expiry_s", "counted_s"), [(10, 5), (3, 9)])
def test_a_slow_injection_counts_from_at_most_one_timeout_before_the_expiry(expiry_s, counted_s):
    run = run_of(OWNS, *applied_at(10.5, paused(2, 19, 0)), expired(expiry_s, "0xa"), create(11, "0xb", LEADER))
    assert evaluate(run, counted_s + 0.1)["verdict"] == HELD
    assert evaluate(run, counted_s - 0.1)["verdict"] == VIOLATED


@pytest.mark.parametrize("first_claim_s", [0.01, 1.5], ids=["before the session is recorded", "after"])
@pytest.mark.parametrize("expires", [True, False])
def test_a_claimant_that_leads_again_is_awaited_only_while_it_has_its_session(expires, first_claim_s):
    loss = [expired(4, "0xa"), granted(9, 0, "0xc")] if expires else []
    cuts = [*fault(2, 7, "partition:zookeeper"), follows(0, 3)]
    run = run_of(leads(0, first_claim_s), *cuts, *loss, leads(0, 12))
    assert (evaluate(run, 7)["verdict"] == VIOLATED) == expires


@pytest.mark.parametrize(("expiry_s", "verdict"), [(8, VIOLATED), (13, IDLE)])
def test_the_exit_of_a_claimant_that_has_lost_its_place_restarts_nothing(expiry_s, verdict):
    further = [*paused(4, 9, 1), exited(9.1, 1), expired(expiry_s, SESSIONS[1])]
    assert evaluate(failover("claims", 2, further), 7)["verdict"] == verdict
