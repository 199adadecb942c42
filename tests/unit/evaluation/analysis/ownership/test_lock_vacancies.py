"""When a lock is without a leader, and for how long another node could have taken over."""

import pytest

from kcontroller_chaos.analysis.ownership.terms import terms
from kcontroller_chaos.analysis.ownership.vacancies import vacancies
from kcontroller_chaos.znode_invariants import failover_within
from tests.tools.histories.events import HELD, S
from tests.tools.histories.service_events import (
    LEADER,
    OWNS,
    by_test,
    candidate,
    create,
    delete,
    directory,
    exited,
    expired,
    fault,
    follows,
    granted,
    leads,
    moves,
    run_of,
    timeline_of,
)

(FAILOVER,) = failover_within(LEADER, "5s")


def vacancies_in(*events):
    first_term = terms(timeline_of(*events))[0]
    return list(vacancies(first_term, 5 * S))


REGAINS = [granted(8, 0, "0xc"), *moves(9, 10, "0xc")]
PERIODS = {
    "a pause that ends the term": ([*fault(2, 15, "pause"), *moves(6, 7)], [(2, 7)]),
    "a short pause, and another leader": ([*fault(2, 4, "pause"), *moves(6, 7)], [(2, 7)]),
    "a pause within the limit, and the same leader": ([*fault(2, 7, "pause"), *REGAINS], [(9, 10)]),
    "a longer pause, and the same leader": ([*fault(2, 7.1, "pause"), *REGAINS], [(2, 10)]),
    "a pause too short to be certain": (fault(2, 2.1, "pause"), []),
    "a second fault ends with the failover": (
        [*fault(2, 15, "pause"), *fault(3, 15, "partition:zookeeper"), *moves(6, 7)],
        [(2, 7), (3, 7)],
    ),
    "a release within a fault": ([*fault(2, 6, "pause"), delete(6, "0xa", LEADER)], [(2, 20)]),
    "a release after a fault": ([*fault(2, 6, "pause"), delete(7, "0xa", LEADER)], [(7, 20), (2, 5.9)]),
    "a short kill counts from the expiry": ([*fault(2, 3, "kill"), exited(2, 0), *REGAINS], [(9, 10)]),
    "an exit at the end of a kill": ([*fault(2, 3, "kill"), exited(3, 0), *REGAINS], [(9, 10)]),
    "an exit after a kill": ([*fault(2, 3, "kill"), exited(3.5, 0), *REGAINS], [(3.5, 10)]),
    "a test's pause ends the term": ([by_test(2, "pause", 0), *moves(6, 7)], [(2.1, 7)]),
    "a test's kill, and the session outlasts the run": (
        [by_test(2, "kill", 0), exited(2.2, 0), by_test(9, "restart", 0)],
        [(2.1, 20)],
    ),
    "the znode outlives a test's pause": (
        [leads(0, 1), by_test(2, "pause", 0), by_test(9, "resume", 0), follows(0, 10)],
        [(10, 20), (2.1, 9)],
    ),
    "the znode outlives a long fault": ([leads(0, 1), *fault(2, 9, "pause"), follows(0, 10)], [(10, 20), (2, 20)]),
    "a step-down, and then a release": ([leads(0, 1), follows(0, 3), delete(4, "0xa", LEADER)], [(3, 20), (4, 20)]),
}


@pytest.mark.parametrize(("events", "periods"), PERIODS.values(), ids=PERIODS)
def test_the_vacancies_of_an_owner(events, periods):
    assert [(vacancy.from_us / S, vacancy.to_us / S) for vacancy in vacancies_in(OWNS, *events)] == periods


def test_without_a_znode_a_step_down_is_the_only_start():
    (vacancy,) = vacancies_in(leads(0, 1), *fault(2, 5, "zookeeper_restart", node=None), follows(0, 4))
    assert vacancy.stepped_down


SILENT_HOLDER = [granted(0.1, 2, "0xd"), OWNS, leads(0, 1), *moves(2, 6), delete(10, "0xb", LEADER)]
"""Node 1 owns the vacant lock from 6 s to 10 s without claiming it. Node 2 is healthy throughout."""
HINDRANCES = {
    "none": ([], 18),
    "before its turn": (fault(3, 6, "pause", node=1), 18),
    "in its turn": (fault(7, 8, "pause", node=1), 17),
    "with the loss of its session": ([*fault(7, 8, "pause", node=1), expired(9, "0xb")], 12),
    "beyond its turn": (fault(7, 15, "pause", node=1), 10),
    "after its turn": (fault(11, 15, "pause", node=1), 18),
}


@pytest.mark.parametrize(("events", "free_s"), HINDRANCES.values(), ids=HINDRANCES)
def test_a_fault_on_the_next_owner_excuses_the_others_only_in_its_turn(events, free_s):
    (vacancy,) = vacancies_in(*SILENT_HOLDER, *events)
    assert vacancy.best_chance.free_us == free_s * S


@pytest.mark.parametrize(("from_s", "delays"), [(7, True), (11, False)])
def test_a_slow_link_of_the_next_owner_delays_the_others_only_in_its_turn(from_s, delays):
    (vacancy,) = vacancies_in(*SILENT_HOLDER, *fault(from_s, 15, "latency:zookeeper", node=1))
    assert (vacancy.best_chance.free_us < 18 * S) == delays


def test_a_fault_on_the_old_leader_excuses_nothing_after_its_release():
    found = vacancies_in(OWNS, leads(0, 1), follows(0, 3), delete(4, "0xa", LEADER), *fault(6, 15, "pause"))
    assert found[0].best_chance.free_us == 17 * S


@pytest.mark.parametrize(("paused", "free_s"), [(0, 18), (2, 14)])
def test_without_a_znode_a_stop_of_a_node_without_a_session_restarts_the_time(paused, free_s):
    found = vacancies_in(leads(0, 1), exited(2, 0), *fault(6, 15, "pause", node=paused))
    assert found[-1].best_chance.free_us == free_s * S


SLOW_FAILOVER = [granted(0.1, 2, "0xd"), leads(0, 1), exited(2, 0), leads(1, 14)]
"""Node 1 takes over after 12 s, and node 2 takes no part."""
CUT = [*fault(8, 8.2, "partition:zookeeper", node=2), granted(9, 2, "0xd")]
INTERRUPTIONS = {
    "a short pause": (fault(8, 8.2, "pause", node=2), 11.8),
    "a short pause of the successor": (fault(8, 8.2, "pause", node=1), 11.8),
    "a pause before the failover": (fault(1.2, 1.4, "pause", node=2), 12),
    "two pauses at once": (
        [*fault(7, 8, "pause", node=2), *fault(7.5, 8, "pause", node=1), granted(0.1, 3, "0xe")],
        11,
    ),
    "a reconnection during a takeover": ([*CUT, expired(6, "0xa")], 9),
    "a reconnection while the leader's session lasts": (CUT, 6),
    "a pause, and a second session": ([*fault(8, 8.2, "pause", node=2), granted(9, 2, "0xe")], 11.8),
    "a session that ends after the failover": ([*fault(13, 13.2, "pause", node=2), expired(15, "0xd")], 11.8),
    "a pause that ends a session": ([*fault(8, 12, "pause", node=2), expired(11, "0xd")], 6),
    "a pause long before a session ends": ([*fault(3, 3.2, "pause", node=2), expired(19, "0xd")], 11.8),
    "a kill": (fault(8, 8.2, "kill", node=2), 6),
}


@pytest.mark.parametrize(("events", "free_s"), INTERRUPTIONS.values(), ids=INTERRUPTIONS)
def test_without_a_znode_a_fault_on_another_node_excuses_only_what_it_can_cause(events, free_s):
    found = vacancies_in(*SLOW_FAILOVER, *events)
    assert found[-1].best_chance.free_us / S == pytest.approx(free_s, abs=0.01)


def test_a_waived_failover_names_the_fault_on_the_only_other_node():
    result = FAILOVER.evaluate(run_of(OWNS, *fault(2, 15, "pause", node=1), *moves(3, 15)))
    assert result["obligations"]["waived"] == {"f2 (pause)": 1}


MESSAGES = {
    "an exit": ([OWNS, leads(0, 1), exited(2, 0)], "the session of an exited process still owned"),
    "an exit of the next in line": (
        [candidate(1, "0xa", 0), candidate(2, "0xb", 1), granted(0.1, 2, "0xd"), exited(3, 1), expired(4, "0xa")],
        "the session of an exited process still owned",
    ),
    "a silent successor": ([OWNS, leads(0, 1), exited(2, 0), *moves(4, 5)], "node 1 took the znode"),
    "a failover at the end": ([OWNS, exited(17, 0)], "raise `duration_s`"),
}


@pytest.mark.parametrize(("events", "text"), MESSAGES.values(), ids=MESSAGES)
def test_the_message_says_how_a_vacancy_ended(events, text):
    assert text in FAILOVER.evaluate(run_of(*events))["seen"]


def test_claims_decide_a_failover_in_an_unknown_recipe():
    layout = [directory(LEADER), create(1, "0xa", f"{LEADER}/holder")]
    assert FAILOVER.evaluate(run_of(*layout, leads(0, 1), exited(2, 0), leads(1, 4)))["verdict"] == HELD
