"""Both sides of each excuse and each doubt in the invariants of a user's service."""

from typing import Any

import pytest

from kcontroller_chaos.analysis.clients.programs.read_anomalies import read_anomalies
from kcontroller_chaos.history.validation import event_problem
from kcontroller_chaos.znode_invariants import (
    ZnodeInvariant,
    exists_after_healing,
    one_owner,
    only_owner_writes,
    owned_after_healing,
    steps_down_within,
    value_never_decreases,
)
from tests.tools.histories.events import HELD, IDLE, UNKNOWN, VIOLATED, Event
from tests.tools.histories.service_checks import (
    CLAIM,
    CLAIMANT,
    CLOSES,
    CUT,
    EPOCH,
    FAILOVER,
    IN_ENSEMBLE,
    OWNED,
    PASSES,
    RECREATED,
    STEPS_DOWN,
    WRITES,
    check,
)
from tests.tools.histories.service_events import (
    DATA,
    LEADER,
    MEMBER,
    OWNS,
    SESSIONS,
    Call,
    create,
    delete,
    directory,
    ends,
    exited,
    expired,
    fault,
    follows,
    granted,
    history,
    leads,
    moves,
    on_link,
    printed,
    put,
    read,
    txn,
    write,
)

EXPIRES = [OWNS, CLAIM, *moves(5, 5.1), leads(1, 5.2)]
WIPED = [OWNS, txn(5, "0x0", "wipe", cxid=0), create(5.1, "0xb", LEADER)]
BACK = [delete(8, "0xb", LEADER), granted(7, 0, "0xc"), create(8.1, "0xc", LEADER)]
CLAIMS = {
    "exits before the successor claims": ([*EXPIRES, *ends(5.1)], HELD, ""),
    "exits after the successor claims": ([*EXPIRES, *ends(5.4)], VIOLATED, "both claim"),
    "exit is recorded late": ([*EXPIRES, *ends(9, alive_s=5.1)], HELD, ""),
    "no poll, exit recorded soon": ([*EXPIRES, exited(7, 0)], HELD, ""),
    "no poll, exit recorded much later": ([*EXPIRES, exited(7.5, 0)], VIOLATED, ""),
    "releases and exits": ([*CLOSES, *ends(6.9)], HELD, ""),
    "releases and works on": ([*CLOSES, *ends(7.2)], VIOLATED, ""),
    "session is closed by a fault": ([*CLOSES, *fault(4.9, 5.1, "session_expiry:server"), *ends(6)], VIOLATED, ""),
    "stops on request": ([CLAIM, *fault(5, 9, "graceful_stop"), leads(1, 5.2), *ends(6.9)], HELD, ""),
    "works on after the request": ([CLAIM, *fault(5, 9, "graceful_stop"), leads(1, 5.2), *ends(7.2)], VIOLATED, ""),
    "null field": ([CLAIM, printed(0, 2, leads=None, follows=LEADER), leads(1, 3)], HELD, ""),
    "one line for two paths": ([CLAIM, printed(0, 2, leads="/other", follows=LEADER), leads(1, 3)], HELD, ""),
    "epoch grows": ([*PASSES, leads(0, 1.1, 10), leads(1, 5.2, 11), follows(0, 6)], HELD, ""),
    "epoch falls": ([*PASSES, leads(0, 1.1, 11), leads(1, 5.2, 10)], VIOLATED, "lower than the epoch 11"),
    "epoch falls after a wipe": (
        [*WIPED, leads(0, 1.1, 11), follows(0, 5), leads(1, 5.2, 10)],
        HELD,
        "lower epoch 10 after 11",
    ),
    "overlap after a wipe": ([*WIPED, leads(0, 1.1, 11), leads(1, 5.2, 10)], VIOLATED, "does not fence"),
    "fenced overlap after a wipe": ([*WIPED, leads(0, 1.1, 10), leads(1, 5.2, 11), follows(0, 19)], HELD, ""),
    "two leaders for ever after a wipe": ([*WIPED, leads(0, 1.1, 10), leads(1, 5.2, 11)], UNKNOWN, "still claims"),
    "old epoch is printed late": ([*PASSES, leads(1, 5.2, 11), leads(0, 9, 10), follows(0, 10)], HELD, ""),
    "old owner takes a higher epoch": ([*PASSES, leads(1, 5.2, 11), leads(0, 9, 12)], VIOLATED, "lower"),
    "epoch falls without an owner": ([leads(0, 1, 11), leads(1, 5, 10)], HELD, "lower epoch 10 after 11"),
    "returns with its old epoch": ([*PASSES, *BACK, leads(0, 2, 1), leads(1, 6, 2), leads(0, 9, 1)], VIOLATED, "lower"),
    "repeats its old epoch before the new one": (
        [*PASSES, *BACK, leads(0, 2, 1), leads(1, 6, 2), leads(0, 8.2, 1), leads(0, 8.3, 3), follows(1, 9)],
        HELD,
        "",
    ),
    "owner never prints": ([*PASSES, CLAIM], UNKNOWN, "node 1 owned /my/leader from 5.100 s, but never printed"),
    "owner prints that it follows": ([*PASSES, CLAIM, printed(1, 1, follows=LEADER)], HELD, ""),
    "owner had no time to print": ([*PASSES, CLAIM, *fault(6, 19, "pause", node=1)], HELD, ""),
}


@pytest.mark.parametrize(("events", "verdict", "seen"), CLAIMS.values(), ids=CLAIMS)
def test_claims(events: list[Event], verdict: str, seen: str) -> None:
    check(CLAIMANT, events, verdict, seen)


@pytest.mark.parametrize(("exit_s", "verdict"), [(4.9, HELD), (5.2, VIOLATED)])
def test_a_leader_may_step_down_by_exiting(exit_s: float, verdict: str) -> None:
    check(STEPS_DOWN, [OWNS, CLAIM, *CUT, *ends(exit_s)], verdict)


@pytest.mark.parametrize(
    ("lines", "verdict", "seen"),
    [([], UNKNOWN, "node 1 owned"), ([printed(1, 1, follows=LEADER)], HELD, "node 1 after 12.000 s")],
)
def test_a_leader_without_claims_is_not_seen_to_step_down(lines: list[Event], verdict: str, seen: str) -> None:
    check(STEPS_DOWN, [*PASSES, CLAIM, printed(0, 6, follows=LEADER), expired(12, "0xb"), *lines], verdict, seen)


def test_reads_an_exit_that_was_stored_without_a_poll() -> None:
    (ended, _) = ends(5)
    del ended["alive_us"]
    assert event_problem(ended) is None


@pytest.mark.parametrize(
    ("path", "first", "verdict"), [("/jobs/*", 1700000000, HELD), ("/jobs/*", 0, UNKNOWN), ("/jobs", 0, VIOLATED)]
)
def test_a_name_is_sequential_only_if_zookeeper_can_have_chosen_it(path: str, first: int, verdict: str) -> None:
    events = [directory("/jobs")]
    for node, session in enumerate(("0xa", "0xb")):
        job = f"/jobs/{first + node:010d}"
        events += [create(1 + node, session, job), printed(node, 1.1 + node, leads=job)]
    check(one_owner(path)[1], events, verdict)


SHARDS = [create(1, "0xa", "/owners/a"), create(3, "0xb", "/owners/b")]
LOCKS = [directory("/locks"), directory("/locks/a", 0.3), create(1, "0xa", "/locks/a/lock-0000000000")]
(PAIRED,), (DEEP,) = only_owner_writes("/owners/*", "/data/*"), only_owner_writes("/owners/*", "/data/**")
(PREFIXED,) = only_owner_writes("/owners/*", "/data/shard-*")
(TWO_PARTS,) = only_owner_writes("/owners/*-*", "/data/*.*")
PARTITIONS = [create(1, "0xa", "/owners/orders-0"), create(3, "0xb", "/owners/orders-1")]
(TWO_EXIST,) = exists_after_healing("/owners/*", count=2)
(COUNTER,) = value_never_decreases("/my/epoch", field="n")
ZNODES = {
    "own shard": (PAIRED, [*SHARDS, put(4, "0xa", "/data/a"), put(5, "0xb", "/data/b")], HELD, ""),
    "other shard": (PAIRED, [*SHARDS, put(4, "0xa", "/data/b")], VIOLATED, "the owner of /owners/b was node 1"),
    "other shard, deep": (DEEP, [*SHARDS, put(4, "0xa", "/data/b/a")], VIOLATED, ""),
    "other shard, prefixed": (PREFIXED, [*SHARDS, put(4, "0xa", "/data/shard-b")], VIOLATED, ""),
    "own shard, two wildcards": (TWO_PARTS, [*PARTITIONS, put(4, "0xa", "/data/orders.0")], HELD, ""),
    "other shard, two wildcards": (TWO_PARTS, [*PARTITIONS, put(4, "0xa", "/data/orders.1")], VIOLATED, "orders-1"),
    "set-up of a shard": (PAIRED, [*SHARDS, put(2, "0xb", "/data/b"), put(4, "0xb", "/data/b")], HELD, ""),
    "shard without an owner": (PAIRED, [*SHARDS, put(2, "0xa", "/data/a"), put(4, "0xb", "/data/c")], HELD, "/data/c"),
    "unrelated names": (PAIRED, [*SHARDS, put(4, "0xa", "/data/x")], UNKNOWN, "for each lock"),
    "unrelated names, no lock": (
        PAIRED,
        [*SHARDS, delete(4, "0xa", "/owners/a"), put(5, "0xa", "/data/x")],
        VIOLATED,
        "",
    ),
    "set-up after a wipe": (WRITES, [*WIPED, put(2, "0xa", DATA), put(5.05, "0xa", DATA)], HELD, ""),
    "write under the owner after a wipe": (WRITES, [*WIPED, put(5.2, "0xa", DATA)], VIOLATED, ""),
    "second session": (WRITES, [OWNS, granted(2, 0, "0xc"), put(3, "0xc", DATA)], HELD, ""),
    "second process": (WRITES, [OWNS, exited(1.5, 0), granted(2, 0, "0xc"), put(3, "0xc", DATA)], VIOLATED, ""),
    "lock directories": (one_owner("/locks/**")[0], LOCKS, HELD, ""),
    "every lock is owned": (owned_after_healing("/locks/*")[0], LOCKS, HELD, ""),
    "one lock never was": (
        owned_after_healing("/locks/*")[0],
        [*LOCKS, directory("/locks/b", 2)],
        HELD,
        "/locks/b (an empty directory",
    ),
    "nodes wait for a lock that never was": (
        owned_after_healing("/locks/*")[0],
        [*LOCKS, directory("/locks/b", 2), printed(0, 3, follows="/locks/b")],
        VIOLATED,
        "/locks/b never had an owner",
    ),
    "owner has exited": (OWNED, [OWNS, *ends(18)], UNKNOWN, "whose process exited at 18.000 s"),
    "another node has exited": (OWNED, [OWNS, *ends(18, 1)], HELD, ""),
    "session was resumed": (OWNED, [OWNS, *ends(18), put(19, "0xa", DATA)], HELD, ""),
    "session outlasts its timeout": (OWNED, [OWNS, *ends(5)], HELD, ""),
    "member has exited": (TWO_EXIST, [*SHARDS, *ends(18)], UNKNOWN, "/owners/a"),
    "spare member has exited": (exists_after_healing("/owners/*")[0], [*SHARDS, *ends(18)], HELD, ""),
    "empty data": (EPOCH, [put(n, "0xa", "/my/epoch", data) for n, data in enumerate(("1", "", "2"))], HELD, ""),
    "other data": (EPOCH, [put(n, "0xa", "/my/epoch", data) for n, data in enumerate(("1", "2", "x"))], UNKNOWN, ""),
    "leading zeros": (EPOCH, [put(n, "0xa", "/my/epoch", f"{9 - n:010d}") for n in (1, 2)], VIOLATED, "7 after 8"),
    "digits in a field": (COUNTER, [put(n, "0xa", "/my/epoch", f'{{"n": "{9 - n}"}}') for n in (1, 2)], VIOLATED, ""),
}


@pytest.mark.parametrize(("invariant", "events", "verdict", "seen"), ZNODES.values(), ids=ZNODES)
def test_znodes(invariant: ZnodeInvariant, events: list[Event], verdict: str, seen: str) -> None:
    check(invariant, events, verdict, seen)


FOLLOWER = [IN_ENSEMBLE, *fault(4, 19, "zookeeper_pause", node=None, server="follower")]
RETURNS = {
    "own pause": (fault(4, 12, "pause"), 14, HELD),
    "late after its own pause": (fault(4, 12, "pause"), 17.1, VIOLATED),
    "pause of another node": (fault(4, 12, "pause", node=1), 14, VIOLATED),
    "own cut by a test": ([on_link(4, "net.cut", "0, zookeeper"), on_link(12, "net.heal", "")], 14, HELD),
    "slow link": (fault(4, 19, "latency:zookeeper", delay_ms=50, jitter_ms=0), 11.9, HELD),
    "later than the slow link explains": (fault(4, 19, "latency:zookeeper", delay_ms=50, jitter_ms=0), 12.1, VIOLATED),
    "ZooKeeper is down": (fault(4, 12, "zookeeper_pause", node=None), 14, HELD),
    "a follower is down": (FOLLOWER, 13.9, HELD),
    "later than the follower explains": (FOLLOWER, 14.1, VIOLATED),
    "fault without declared effects": (fault(4, 12, "of_a_plugin", node=1), 14, HELD),
}


@pytest.mark.parametrize(("faults", "back_s", "verdict"), RETURNS.values(), ids=RETURNS)
def test_only_what_hinders_the_node_extends_its_time_to_return(
    faults: list[Event], back_s: float, verdict: str
) -> None:
    lost = [create(1, "0xa", MEMBER), expired(5, "0xa")]
    check(RECREATED, [*lost, *faults, granted(back_s, 0, "0xc"), create(back_s, "0xc", MEMBER)], verdict)


def slow(from_s: float, to_s: float, node: int = 0) -> list[Event]:
    return fault(from_s, to_s, "latency:zookeeper", node=node, delay_ms=50, jitter_ms=0)


OTHER, NEW = f"{MEMBER}-other", create(6, "0xc", f"{MEMBER}-new")
EARLY = create(2, "0xc", OTHER)
REPLACEMENTS = {
    "new name": ([NEW], HELD),
    "one new name for two znodes": ([create(2, "0xa", OTHER), NEW], VIOLATED),
    "only the other znode": ([create(2, "0xa", OTHER), create(6, "0xc", OTHER)], VIOLATED),
    "znode of a second session": ([create(2, "0xc", OTHER)], VIOLATED),
    "znode of the next process": ([exited(1.5, 0), create(2, "0xc", OTHER)], HELD),
    "new session before it closes the old one": ([EARLY, {**expired(3, "0xa"), "cxid": 7}], HELD),
    "new session on a slow link": ([*slow(1.5, 3), EARLY], HELD),
    "new session on a link that was slow before": ([*slow(0.5, 3), EARLY], HELD),
    "new session on a flapping link": ([*fault(0.5, 3, "flap:zookeeper"), EARLY], HELD),
    "new session while a follower is down": (
        [IN_ENSEMBLE, *fault(1.5, 3, "zookeeper_pause", node=None, server="follower"), EARLY],
        HELD,
    ),
    "second session after a slow link": ([*slow(0.3, 0.8), EARLY], VIOLATED),
    "second session before a slow link": ([*slow(2.5, 3), EARLY], VIOLATED),
    "second session during a slow link of another node": ([*slow(1.5, 3, 1), EARLY], VIOLATED),
}


@pytest.mark.parametrize(("events", "verdict"), REPLACEMENTS.values(), ids=REPLACEMENTS)
def test_replacement_of_an_ephemeral_znode(events: list[Event], verdict: str) -> None:
    check(RECREATED, [create(1, "0xa", MEMBER), granted(1.9, 0, "0xc"), expired(5, "0xa"), *events], verdict)


SLOW = fault(1, 19, "latency:zookeeper", node=1, delay_ms=50, jitter_ms=0)
UNCLAIMED = [CLAIM, *moves(3, 3.1), delete(5, "0xb", LEADER), create(5.1, "0xb", LEADER)]
FAILOVERS = {
    "slow candidate": ([*SLOW, *moves(6, 8.9)], IDLE),
    "later than its slow link explains": ([*SLOW, *moves(6, 9.1)], VIOLATED),
    "second attempt leads in time": ([*UNCLAIMED, leads(1, 6.9)], HELD),
    "second attempt leads late": ([*UNCLAIMED, leads(1, 7.1)], VIOLATED),
}


@pytest.mark.parametrize(("events", "verdict"), FAILOVERS.values(), ids=FAILOVERS)
def test_failover(events: list[Event], verdict: str) -> None:
    check(FAILOVER, [OWNS, *CUT, *events], verdict)


BOTH = [create(1, "0xa", "/owners/a"), create(1.1, "0xa", "/owners/b")]
STEPS = {
    "owns another lock": ([delete(2, "0xa", "/owners/a")], [write(9, 0)], IDLE),
    "has just lost the other lock": ([delete(2, "0xa", "/owners/a"), expired(7, "0xa")], [write(9, 0)], IDLE),
    "has lost both locks": ([expired(2, "0xa")], [write(9, 0)], VIOLATED),
    "has lost ZooKeeper": (CUT, [write(9, 0)], VIOLATED),
    "rejects within the limit": (CUT, [write(4.9, 0, "fail")], HELD),
    "is first tried after the limit": (CUT, [write(5.1, 0, "fail")], IDLE),
}


@pytest.mark.parametrize(("events", "calls", "verdict"), STEPS.values(), ids=STEPS)
def test_writes_show_whether_a_leader_steps_down(events: list[Event], calls: list[Call], verdict: str) -> None:
    (invariant,) = steps_down_within("/owners/*", 3)
    assert invariant.evaluate(history([write(1.5, 0), *calls], *SESSIONS, *BOTH, *events))["verdict"] == verdict


def early(value: list[Any], t_s: float, **fields: Any) -> Call:
    return read(value, t_s=t_s, final=False, **fields)


ONE = write(1, 0, value=1)
READS = {
    "read during the write": ([ONE, early([], 1.005), early([1], 2)], "stale_reads", 0),
    "read after the write": ([ONE, early([], 1.02)], "stale_reads", 1),
    "value disappears": ([write(1, 0, "info", value=1), early([1], 2), early([], 3)], "stale_reads", 1),
    "lost write": ([ONE, write(2, 0, value=2), early([2], 3), read([2])], "stale_reads", 1),
    "other store": ([ONE, write(1, 0, value=2, workload="b"), early([1], 2)], "stale_reads", 0),
    "same store": ([ONE, write(1, 0, value=2, workload="b"), early([1], 2), read([1, 2])], "stale_reads", 1),
    "only a final read": ([ONE, read([1])], "stale_reads", None),
    "no read": ([ONE], "values_duplicated", None),
    "one read of each node": ([ONE, read([1], 0), read([1], 1)], "values_duplicated", 0),
    "pages or repetitions": ([ONE, read([1]), read([1])], "values_duplicated", None),
    "other type": ([ONE, read(["1"])], "values_never_written", None),
    "write in flight without an invoke": (
        [write(1, 0, value=1, implied=True), read([1, 2])],
        "values_never_written",
        None,
    ),
    "more than can be in flight": ([write(1, 0, value=1, implied=True), read([1, 2, 3])], "values_never_written", 2),
    "retry after fail": ([write(0.5, 0, "fail", value=1), ONE, read([1])], "failed_writes_stored", 0),
}


@pytest.mark.parametrize(("calls", "figure", "count"), READS.values(), ids=READS)
def test_read_anomalies(calls: list[Call], figure: str, count: int | None) -> None:
    assert read_anomalies(history(calls))[figure].count == count
