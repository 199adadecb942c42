"""Which new znode `ephemeral_back_within` accepts in place of a lost one."""

import pytest

from kcontroller_chaos.evaluation.verdict import evaluate_run
from kcontroller_chaos.znode_invariants import ephemeral_back_within
from tests.tools.histories.events import HELD, IDLE, VIOLATED, S
from tests.tools.histories.service_events import (
    LEADER,
    OWNS,
    candidate,
    candidate_path,
    closed,
    create,
    delete,
    directory,
    exited,
    expired,
    fault,
    granted,
    run_of,
)
from tests.tools.recorded_runs import unpack

(BACK,) = ephemeral_back_within("/my/*", "3s")
RENAMED = "/my/renamed"
LOST = [OWNS, expired(5, "0xa")]


def evaluate(*events):
    return BACK.evaluate(run_of(granted(0.2, 0, "0xc"), *events))


REPLACEMENTS = {
    "a persistent znode": ([*LOST, create(6, "0xc", LEADER, ephemeral=False)], VIOLATED),
    "a new name from the same node": ([*LOST, create(6, "0xc", RENAMED)], HELD),
    "a new name from another node": ([*LOST, create(6, "0xb", RENAMED)], VIOLATED),
    "a new name, if no node is known": (
        [create(1, "0xf", LEADER), expired(5, "0xf"), create(6, "0xe", RENAMED)],
        VIOLATED,
    ),
    "a znode that is deleted later": ([*LOST, create(6, "0xc", LEADER), delete(9, "0xc", LEADER)], HELD),
    "a predecessor": ([create(0.3, "0xc", LEADER), delete(0.5, "0xc", LEADER), *LOST], VIOLATED),
    "a znode from a faulty connection": ([*LOST, *fault(2, 4, "latency:zookeeper"), create(3, "0xc", RENAMED)], HELD),
    "a fault on clients disrupts no session": (
        [*LOST, *fault(2, 4, "partition:client"), create(3, "0xc", RENAMED)],
        VIOLATED,
    ),
    "an early replacement that is gone": (
        [*LOST, *fault(2, 2.5, "pause"), create(3, "0xc", RENAMED), delete(4, "0xc", RENAMED)],
        VIOLATED,
    ),
    "a newer znode before a close": ([OWNS, create(2, "0xc", RENAMED), closed(5, "0xa")], HELD),
    "an older znode before a close": ([create(0.5, "0xc", RENAMED), OWNS, closed(5, "0xa")], VIOLATED),
    "one candidate for two of a retry": (
        [
            candidate(1, "0xa", 0, "/my"),
            candidate(2, "0xa", 1, "/my"),
            expired(5, "0xa"),
            candidate(6, "0xc", 2, "/my"),
        ],
        HELD,
    ),
}


@pytest.mark.parametrize(("events", "verdict"), REPLACEMENTS.values(), ids=REPLACEMENTS)
def test_replacements(events, verdict):
    assert evaluate(*events)["verdict"] == verdict


@pytest.mark.parametrize(
    ("rejoined", "missing"), [("ab", ""), ("ba", ""), ("cd", ""), ("ca", ""), ("a", "b"), ("b", "a"), ("c", "b")]
)
def test_a_new_candidate_replaces_those_of_one_directory(rejoined, missing):
    old = [candidate(1 + number, "0xa", number, f"/my/{name}") for number, name in enumerate("aab")]
    new = [candidate(6 + number, "0xc", 3 + number, f"/my/{name}") for number, name in enumerate(rejoined)]
    (invariant,) = ephemeral_back_within("/my/*/*", "3s")
    result = invariant.evaluate(run_of(*old, expired(5, "0xa"), granted(5.5, 0, "0xc"), *new))
    assert result["verdict"] == (VIOLATED if missing else HELD)
    if missing:
        assert result["witness"]["path"].startswith(f"/my/{missing}/")


def rejoin(lost, joined, *, together):
    """Each letter is a candidate in the directory of that name."""
    events = [candidate(1 + number, "0xa", number, f"/my/{name}") for number, name in enumerate(lost)]
    for number, name in enumerate(joined, start=len(lost)):
        created_s = 6 + number / 4
        events.append(candidate(created_s, "0xc", number, f"/my/{name}"))
        if not together:
            events.append(delete(created_s + 0.1, "0xc", candidate_path(number, f"/my/{name}")))
    (invariant,) = ephemeral_back_within("/my/*/*", "3s")
    return invariant.evaluate(run_of(*events, expired(5, "0xa"), granted(5.5, 0, "0xc")))["verdict"]


@pytest.mark.parametrize(("joined", "verdict"), [("aa", VIOLATED), ("cc", VIOLATED), ("aab", HELD), ("aac", HELD)])
def test_successive_candidates_in_one_directory_count_as_one(joined, verdict):
    assert rejoin("ab", joined, together=False) == verdict


@pytest.mark.parametrize(
    ("lost", "joined", "verdict"),
    [
        ("ab", "aa", HELD),
        ("ab", "bb", HELD),
        ("ab", "cc", HELD),
        ("abc", "aab", HELD),
        ("abc", "aa", VIOLATED),
        ("aab", "aa", VIOLATED),
        ("aab", "aaa", HELD),
        ("aab", "cc", VIOLATED),
        ("abb", "cc", VIOLATED),
        ("abb", "ccc", HELD),
    ],
)
def test_candidates_that_exist_together_count_separately(lost, joined, verdict):
    assert rejoin(lost, joined, together=True) == verdict


def test_a_late_znode_is_reported_with_its_times():
    result = evaluate(*LOST, *fault(6, 7, "pause"), create(10, "0xc", LEADER))
    assert "ended at 5.000 s, was recreated after 4.000 s without faults" in result["seen"]
    assert result["witness"]["back_us"] == 10 * S


def test_only_a_znode_that_is_still_missing_is_unchecked():
    result = evaluate(*LOST, create(6, "0xc", LEADER), create(2, "0xb", "/my/other"), expired(19, "0xb"))
    assert result["unchecked"] == ["/my/other (the run ended, or the node was down)"]


ONE_OF_TWO = "(node 0 lost 2 sequential znodes there, and the run shows only 1 back at a time within the limit)"
SECOND_ZNODES = {
    "never": ([], True),
    "in time": ([candidate(7.9, "0xc", 3, "/my/a")], False),
    "too late": ([candidate(8.5, "0xc", 3, "/my/a")], True),
    "delayed by a pause": ([*fault(7, 9, "pause"), candidate(9.5, "0xc", 3, "/my/a")], False),
    "after a pause of another node": ([*fault(7, 9, "pause", node=1), candidate(9.5, "0xc", 3, "/my/a")], True),
    "from another session of the node": ([granted(6.5, 0, "0xd"), candidate(7, "0xd", 3, "/my/a")], False),
    "from another node": ([candidate(7, "0xb", 3, "/my/a")], True),
    "in another directory": ([candidate(7, "0xc", 0, "/my/b")], True),
    "after the first is gone": (
        [delete(6.5, "0xc", candidate_path(2, "/my/a")), candidate(7, "0xc", 3, "/my/a")],
        True,
    ),
}


def find_unchecked(*events):
    (invariant,) = ephemeral_back_within("/my/*/*", "3s")
    result = invariant.evaluate(run_of(expired(5, "0xa"), granted(5.5, 0, "0xc"), *events))
    assert result["verdict"] == HELD
    return result.get("unchecked", [])


@pytest.mark.parametrize(("second", "is_noted"), SECOND_ZNODES.values(), ids=SECOND_ZNODES)
def test_a_directory_is_unchecked_unless_both_znodes_return_in_time(second, is_noted):
    lost = [candidate(1, "0xa", 0, "/my/a"), candidate(2, "0xa", 1, "/my/a")]
    unchecked = find_unchecked(*lost, candidate(6, "0xc", 2, "/my/a"), *second)
    assert unchecked == ([f"/my/a {ONE_OF_TWO}"] if is_noted else [])


def test_a_duplicate_that_the_node_deleted_need_not_return():
    old = [candidate(1, "0xa", 0, "/my/a"), candidate(2, "0xa", 1, "/my/a")]
    deletion = delete(3, "0xa", candidate_path(0, "/my/a"))
    assert find_unchecked(*old, deletion, candidate(6, "0xc", 2, "/my/a")) == []


def test_the_note_counts_the_znodes_in_the_directory_of_the_replacement():
    lost = [candidate(1 + number, "0xa", number, "/my/a") for number in range(3)]
    new = [candidate(6 + number, "0xc", number, "/my/b") for number in range(2)]
    note = "/my/a (node 0 lost 3 sequential znodes there, and the run shows only 2 back at a time in /my/b within the limit)"
    assert find_unchecked(*lost, *new) == [note]


RECORDED_NOTES = {
    "endpoints-one-returns": [f"not checked by ephemeral-back-within(/endpoints/*): /endpoints {ONE_OF_TWO}"],
    "endpoints-both-return": [],
    "slots-one-pool": [],
}


@pytest.mark.slow
@pytest.mark.parametrize("name", RECORDED_NOTES)
def test_a_recorded_run_has_the_note_only_if_a_znode_stays_missing(name, tmp_path):
    notes = evaluate_run(unpack(f"services/{name}", tmp_path))["notes"]
    assert [note for note in notes if note.startswith("not checked by")] == RECORDED_NOTES[name]


REASONS = {
    "the run is too short": ([OWNS, expired(19, "0xa")], "wait longer in the test"),
    "the node is down": ([*LOST, exited(4, 0)], "before a znode had to be recreated"),
    "the znode is persistent": ([directory(LEADER)], "no ephemeral znode /my/* was created"),
}


@pytest.mark.parametrize(("events", "ending"), REASONS.values(), ids=REASONS)
def test_why_nothing_was_checked(events, ending):
    result = evaluate(*events)
    assert result["verdict"] == IDLE
    assert result["seen"].endswith(ending)


@pytest.mark.parametrize(("applied_s", "verdict"), [(0.9, VIOLATED), (1.1, HELD)])
def test_an_outage_disrupts_a_session_that_began_during_its_injection(applied_s, verdict):
    asked, applied, healed = fault(0.5, 3, "zookeeper_pause", node=None)
    outage = [asked, applied | {"t_us": round(applied_s * S)}, healed]
    znodes = [create(1, "0xa", LEADER), create(4, "0xc", RENAMED), expired(5, "0xa")]
    assert evaluate(*outage, *znodes)["verdict"] == verdict
