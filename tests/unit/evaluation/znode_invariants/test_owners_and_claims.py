"""What a node claims, compared with what it owns: the excuses, the final state, and the layouts of the recipes."""

import pytest

from kcontroller_chaos.analysis.ownership.failovers import failovers
from kcontroller_chaos.analysis.ownership.owners import ownerships
from kcontroller_chaos.analysis.ownership.znodes import Pattern
from kcontroller_chaos.history.read import build_history
from kcontroller_chaos.znode_invariants import (
    failover_within,
    one_owner,
    one_writer,
    only_owner_writes,
    owned_after_healing,
)
from kcontroller_chaos.znode_invariants.claimants import OneClaimant
from tests.tools.histories.events import HELD, IDLE, UNKNOWN, VIOLATED, S, stall
from tests.tools.histories.service_checks import CLAIM, CLAIMANT, CLOSES, FAILOVER, OWNED, PASSES, check
from tests.tools.histories.service_events import (
    DATA,
    LEADER,
    OWNS,
    SESSIONS,
    create,
    delete,
    directory,
    ends,
    expired,
    fault,
    follows,
    granted,
    history,
    leads,
    moves,
    printed,
    put,
    write,
)

FIRST, SECOND = leads(0, 1.1, 1), leads(1, 5.2, 2)
RELEASED = [OWNS, delete(5, "0xa", LEADER), create(5.1, "0xb", LEADER), FIRST, SECOND]
REMOVED = [OWNS, delete(5, "0xf", LEADER), create(5.1, "0xb", LEADER), FIRST, SECOND]
EXPIRED = [*PASSES, FIRST, SECOND]
REGAINED = [delete(15, "0xb", LEADER), follows(1, 15), granted(14, 0, "0xc"), create(15.1, "0xc", LEADER)]
STALL = {**stall(5.5, 8), "writer": "engine", "seq": 0}
CLAIMS = {
    "never elected": ([OWNS, FIRST, SECOND], VIOLATED, "node 1 claims to lead in epoch 2, but had never owned"),
    "never elected, and alone": ([OWNS, leads(1, 3)], VIOLATED, "had never owned"),
    "claims before it is elected": ([*PASSES, FIRST, follows(0, 4), leads(1, 5, 2)], VIOLATED, "had never owned"),
    "the clocks differ": ([*PASSES, FIRST, follows(0, 4), leads(1, 5.06, 2)], HELD, ""),
    "the log may lag at the end": ([OWNS, FIRST, follows(0, 19), leads(1, 19.95, 2)], HELD, ""),
    "the owner's node is not known": ([create(1, "0xf", LEADER), FIRST], HELD, ""),
    "owns it in a second session": ([granted(0.2, 0, "0xc"), OWNS, FIRST], HELD, ""),
    "resumes its claim": ([OWNS, FIRST, follows(0, 3), leads(0, 9, 1)], HELD, ""),
    "learns of the expiry in time": ([*EXPIRED, follows(0, 10.9)], HELD, "could not yet know of its loss"),
    "ignores the expiry": ([*EXPIRED, follows(0, 11.1)], VIOLATED, "node 0 went on claiming"),
    "ignores the expiry until it owns again": ([*EXPIRED, *REGAINED], VIOLATED, "node 0 went on claiming"),
    "paused": ([*EXPIRED, *fault(2, 10, "pause"), follows(0, 15.9)], HELD, ""),
    "late after a pause": ([*EXPIRED, *fault(2, 10, "pause"), follows(0, 16.1)], VIOLATED, ""),
    "backs off after a cut": ([*EXPIRED, *fault(3, 6, "partition:zookeeper"), follows(0, 17.9)], HELD, ""),
    "late after a cut": ([*EXPIRED, *fault(3, 6, "partition:zookeeper"), follows(0, 18.1)], VIOLATED, ""),
    "the run ends before it can know": ([*EXPIRED, *fault(2, 19, "pause")], UNKNOWN, "still claims it beside node 1"),
    "releases, then follows": ([*RELEASED, follows(0, 6.9)], HELD, ""),
    "releases, and leads on": ([*RELEASED, follows(0, 7.1)], VIOLATED, ""),
    "another client deletes the znode": (REMOVED, HELD, "could not yet know"),
    "paused before it prints": ([*PASSES, SECOND, *fault(1, 15, "pause"), leads(0, 15.1, 1), follows(0, 16)], HELD, ""),
    "claims long after the loss": ([*PASSES, SECOND, leads(0, 15.1, 1), follows(0, 16)], VIOLATED, "had lost the"),
    "shuts down": ([*CLOSES, *ends(6.9)], HELD, "in the 2 s that node 0 has to exit"),
    "shuts down during a stall": ([*CLOSES, STALL, *ends(9.4)], HELD, "has to exit"),
    "shuts down late after a stall": ([*CLOSES, STALL, *ends(9.7)], VIOLATED, ""),
    "claims within a chroot": ([OWNS, *(printed(node, 2, leads="/leader") for node in (0, 1))], VIOLATED, "both"),
}


@pytest.mark.parametrize(("events", "verdict", "seen"), CLAIMS.values(), ids=CLAIMS)
def test_only_an_owner_claims(events, verdict, seen):
    check(CLAIMANT, events, verdict, seen)


def test_the_run_waits_for_a_former_owner_to_step_down():
    paused = [*EXPIRED, *fault(2, 19, "pause")]
    runs = (paused, [*paused, follows(0, 19.5)], EXPIRED)
    assert [CLAIMANT.pending(history([], *SESSIONS, *events)) for events in runs] == [True, False, False]


def test_a_gap_that_can_hide_a_second_writer_is_noted():
    (invariant,) = one_writer(max_gap=3)
    result = invariant.evaluate(history([write(1, 0), write(3, 1), write(5, 0)]))
    assert result["verdict"] == HELD
    assert "longer than `max_gap_s`" in result["unchecked"][0]


def reset(t_s):
    asked, *rest = fault(t_s, t_s + 0.01, "reset:zookeeper")
    return [{**asked, "effects": [{"effect": "link-reset", "link": "zookeeper"}]}, *rest]


LEAKED = [OWNS, CLAIM, *reset(2), follows(0, 2.1), granted(2.2, 0, "0xa")]
FINAL = {
    "the owner claims": ([OWNS, CLAIM], HELD, "", False),
    "the owner has stepped down": (LEAKED, VIOLATED, "has not claimed it since 2.100 s", True),
    "the owner has resumed": ([*LEAKED, leads(0, 3)], HELD, "", False),
    "only a former owner claims": ([*PASSES, CLAIM], VIOLATED, "node 1 (session 0xb) owns", True),
    "nobody ever claims": ([OWNS, follows(0, 0.5)], VIOLATED, "no node leads", True),
    "hand-over in flight": ([OWNS, CLAIM, follows(0, 18), delete(18.1, "0xa", LEADER)], HELD, "", True),
    "hand-over is overdue": ([OWNS, CLAIM, follows(0, 17), delete(17.1, "0xa", LEADER)], VIOLATED, "no owner", True),
    "claim in flight": ([OWNS, CLAIM, follows(0, 18), *moves(18, 19)], HELD, "", True),
    "no leader since the healing": ([OWNS, *fault(15, 19, "pause"), expired(18.5, "0xa")], UNKNOWN, "run ended", True),
    "disconnected": ([OWNS, *reset(15)], UNKNOWN, "has not been seen since 15.000 s", True),
    "reconnected": ([OWNS, *reset(15), granted(16, 0, "0xa")], HELD, "", False),
    "outlasts two timeouts": ([OWNS, *reset(11)], HELD, "", False),
    "short cut": ([OWNS, *fault(15, 17, "partition:zookeeper")], HELD, "", False),
    "long cut": ([OWNS, *fault(15, 18, "partition:zookeeper")], UNKNOWN, "has not been seen", True),
    "steps down in a short cut": (
        [OWNS, CLAIM, *fault(14, 15, "partition:zookeeper"), follows(0, 14.1)],
        UNKNOWN,
        "has not been seen",
        True,
    ),
    "leaves its session to expire": ([OWNS, CLAIM, follows(0, 15), granted(15, 0, "0xc")], UNKNOWN, "expires", True),
    "leads with two sessions": ([OWNS, CLAIM, granted(15, 0, "0xc")], HELD, "", False),
}


@pytest.mark.parametrize(("events", "verdict", "seen", "pending"), FINAL.values(), ids=FINAL)
def test_the_final_owner_leads(events, verdict, seen, pending):
    check(OWNED, events, verdict, seen)
    assert OWNED.pending(history([], *SESSIONS, *events)) is pending


STEPPED_DOWN = {
    "for good": (LEAKED, VIOLATED, "it still owned the znode 17.900 s later"),
    "resumes in time": ([*LEAKED, leads(0, 7)], IDLE, ""),
    "resumes late": ([*LEAKED, leads(0, 7.3)], VIOLATED, "node 0 led only"),
    "resumes after a pause": ([*LEAKED, *fault(4, 6, "pause"), leads(0, 9)], IDLE, ""),
    "releases in time": ([*LEAKED, *moves(6, 6.1), leads(1, 6.2)], HELD, ""),
    "releases late": ([*LEAKED, *moves(8, 8.1), leads(1, 8.2)], VIOLATED, "node 1 led only"),
}


@pytest.mark.parametrize(("events", "verdict", "seen"), STEPPED_DOWN.values(), ids=STEPPED_DOWN)
def test_an_owner_that_steps_down_starts_a_failover(events, verdict, seen):
    check(FAILOVER, events, verdict, seen)


def test_the_run_waits_for_an_owner_that_has_stepped_down():
    assert FAILOVER.pending(build_history([*SESSIONS, *LEAKED]))


@pytest.mark.parametrize(
    ("events", "outcome", "elapsed_s"),
    [([], "unfinished", 18), ([*moves(4, 4.5), leads(1, 6)], "replaced", 2.5), (moves(4, 4.5), "unfinished", 18)],
)
def test_a_failover_needs_a_successor_that_claims(events, outcome, elapsed_s):
    (entry,) = failovers(history([], *SESSIONS, *LEAKED, *events), Pattern(LEADER))
    assert (entry["outcome"], entry["elapsed_us"]) == (outcome, elapsed_s * S)


def kazoo_lease(t_s, session, number):
    guard = f"{LEADER}-__lock__/{session}__lock__{number:010d}"
    lease = f"{LEADER}/{session[-1] * 32}"
    return [create(t_s, session, guard), create(t_s + 0.01, session, lease), delete(t_s + 0.02, session, guard)]


def curator_lease(t_s, session, number, granted_s):
    guard = f"{LEADER}/locks/_c_{session}-lock-{number:010d}"
    lease = f"{LEADER}/leases/_c_{session}-lease-{number:010d}"
    return [create(t_s, session, guard), create(t_s + 0.01, session, lease), delete(granted_s, session, guard)]


def queue(*names):
    sessions = ("0xa", "0xb")
    return [create(1 + n, sessions[n], f"{LEADER}/{sessions[n]}{name}{n:010d}") for n, name in enumerate(names)]


KAZOO = [directory(LEADER), directory(f"{LEADER}-__lock__", 0.3), *kazoo_lease(1, "0xa", 0)]
CURATOR = [directory(LEADER), *curator_lease(1, "0xa", 0, 1.02)]
GUARD = f"{LEADER}/0xa__lock__0000000000"
TIMED_LEASE = [create(0.9, "0xa", GUARD), directory(f"{LEADER}/lease_holder", 0.95), delete(1, "0xa", GUARD)]
BOTH = [leads(0, 1.1), leads(1, 3)]
IN_TURN = [leads(0, 1.1), follows(0, 4), expired(5, "0xa"), leads(1, 5.2)]
RECIPES = {
    "kazoo's Semaphore": ([*KAZOO, *kazoo_lease(5.1, "0xb", 1), *IN_TURN], HELD),
    "two leases": ([*KAZOO, put(0.4, "0xa", LEADER, "2"), *kazoo_lease(2, "0xb", 1), *BOTH], HELD),
    "a lease too many": ([*KAZOO, put(0.4, "0xa", LEADER, "1"), *kazoo_lease(2, "0xb", 1), *BOTH], VIOLATED),
    "a lease after an expiry": ([*KAZOO, create(5.1, "0xb", f"{LEADER}/{'b' * 32}"), *IN_TURN], HELD),
    "Curator's mutex": ([*CURATOR, *curator_lease(2, "0xb", 1, 5.1), *IN_TURN], HELD),
    "Curator's semaphore": ([*CURATOR, *curator_lease(2, "0xb", 1, 2.02), *BOTH], HELD),
    "a waiting lease claims": ([*CURATOR, *curator_lease(2, "0xb", 1, 19), *BOTH], VIOLATED),
    "kazoo's readers": ([*queue("__rlock__", "__rlock__"), *BOTH], HELD),
    "Curator's readers": ([*queue("-__READ__", "-__READ__"), *BOTH], HELD),
    "a writer beside a reader": ([*queue("__rlock__", "__lock__"), *BOTH], VIOLATED),
    "a reader beside a writer": ([*queue("-__WRIT__", "-__READ__"), *BOTH], VIOLATED),
}


@pytest.mark.parametrize("path", [LEADER, "/my/*", "/my/**"])
@pytest.mark.parametrize(("events", "verdict"), RECIPES.values(), ids=RECIPES)
def test_recipes(events, verdict, path):
    owner, claimant = one_owner(path)
    check(owner, events, HELD)
    check(claimant, events, verdict)
    check(*owned_after_healing(path), events, HELD)
    assert {one.lock for one in ownerships(history([], *events), Pattern(path))} == {LEADER}


@pytest.mark.parametrize(("epoch", "verdict"), [(11, HELD), (9, VIOLATED)])
def test_the_successor_in_a_shared_lock_fences_with_a_higher_epoch(epoch, verdict):
    together = [*KAZOO, put(0.4, "0xa", LEADER, "2"), *kazoo_lease(2, "0xb", 1)]
    again = [delete(3, "0xb", f"{LEADER}/{'b' * 32}"), expired(5, "0xa"), *kazoo_lease(5.1, "0xb", 2)]
    check(CLAIMANT, [*together, *again, leads(0, 1.1, 10), leads(1, 5.2, epoch), follows(0, 6)], verdict)


def test_a_shared_lock_has_several_writers_and_no_failover():
    events = [*RECIPES["two leases"][0], put(6, "0xa", DATA), put(7, "0xb", DATA)]
    check(*only_owner_writes(LEADER, DATA), events, HELD)
    check(FAILOVER, events, UNKNOWN, "several owners at once")


@pytest.mark.parametrize(
    "invariant",
    [one_owner(LEADER)[0], OWNED, *failover_within(LEADER, 5), *only_owner_writes(LEADER, DATA)],
    ids=lambda one: one.rule,
)
@pytest.mark.parametrize(
    ("layout", "seen"), [([create(1, "0xa", f"{LEADER}/host-a")], "recipe: host-a;"), (TIMED_LEASE, "lease_holder")]
)
def test_another_layout_is_unknown(invariant, layout, seen):
    check(invariant, [directory(LEADER), *layout, CLAIM, put(2, "0xa", DATA)], UNKNOWN, seen)


@pytest.mark.parametrize(
    ("path", "lines", "verdict", "seen"),
    [
        ("/my/*", [], HELD, "/my/idle (an empty directory"),
        ("/my/idle", [], UNKNOWN, "a lock that was never used"),
        ("/my/*", [printed(1, 3, leads="/my/idle")], VIOLATED, "persistent"),
    ],
)
def test_an_empty_persistent_znode_may_be_an_unused_lock(path, lines, verdict, seen):
    check(one_owner(path)[0], [OWNS, directory("/my/idle"), *lines], verdict, seen)


@pytest.mark.parametrize("doubt_s", [1, 8])
@pytest.mark.parametrize(
    ("claimant", "verdict", "seen"), [(0, UNKNOWN, "which are sequential znodes"), (1, VIOLATED, "had never owned")]
)
def test_a_doubt_about_sequential_znodes_hides_no_violation_on_another_lock(doubt_s, claimant, verdict, seen):
    events = [
        create(doubt_s, "0xa", "/jobs/n0000000000"),
        create(doubt_s + 0.1, "0xb", "/jobs/n0000000001"),
        printed(0, doubt_s + 0.2, leads="/jobs/n0000000000"),
        printed(1, doubt_s + 0.3, leads="/jobs/n0000000001"),
        create(4, "0xa", "/service/leader"),
        printed(claimant, 5, leads="/service/leader"),
    ]
    check(OneClaimant(path="/*/*"), events, verdict, seen)
