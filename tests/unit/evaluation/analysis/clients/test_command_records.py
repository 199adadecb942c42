"""The record checks of a campaign whose producer or consumer is a `command`."""

import re
from typing import Any

import pytest

from tests.tools.histories.cluster_zxids import engine
from tests.tools.histories.record_runs import DUPLICATES, ORDER, ORIGIN, REPLICAS, SURVIVE, Application, Run, log

PROCESSED = "consumers-process-records"
PLACES = [{}, {"partition": 0}, {"partition": 0, "offset": 1}]


@pytest.mark.parametrize("place", PLACES)
def test_a_lost_record_needs_a_cause(place: dict[str, int]) -> None:
    run = Application()
    run.send("b", **place)
    assert run.end(*log("a")).lost() == {"unexplained": 1}
    assert re.search("the client reported that .* acknowledged 'b'", run.having("violated")[SURVIVE]["seen"])

    run = Application()
    run.state(1, [1], bump=0)
    run.send("b", **place)
    run.state(2, [2])
    assert run.end(*log("a")).lost() == {"unclean-election": 1}


@pytest.mark.parametrize("place", PLACES)
def test_an_earlier_unclean_election_explains_nothing(place: dict[str, int]) -> None:
    run = Application()
    run.state(1, [1], bump=0)
    run.state(2, [2])
    run.now += 3
    run.send("b", **place)
    assert run.end(*log("a")).lost() == {"unexplained": 1}


@pytest.mark.parametrize(
    ("acks", "moves", "cause"), [(1, True, "acks-below-all"), (1, False, "unexplained"), (-1, True, "unexplained")]
)
def test_acks_1_explains_a_loss_only_with_a_new_leader(acks: int, moves: bool, cause: str) -> None:
    run = Application()
    run.send("b", acks=acks)
    run.state(2 if moves else 1, [1, 2])
    assert run.end(*log("a")).lost() == {cause: 1}


def test_a_witness_has_no_broker_or_offset_that_the_client_did_not_show() -> None:
    run = Application()
    run.send("b")
    run.end(*log("a"))
    violation = run.having("violated")[SURVIVE]
    assert (violation["where"], violation["witness"]["node"]) == ("t-0", None)


def test_duplicates_are_counted_and_limited() -> None:
    run = Application()
    run.send("b", "info")
    run.send("b", "fail")
    run.end(*log("a", "b", "b"))
    assert not run.having("violated", max_records_duplicated=1)
    assert set(run.having("violated", max_records_duplicated=0)) == {"max_records_duplicated"}
    seen = run.having("violated", max_records_duplicated=0)["max_records_duplicated"]["seen"]
    assert seen.endswith("'b' is at t-0 offset 2, and also at offset 1")
    assert any("only `max_records_duplicated` or" in note for note in run.verdicts()["notes"])


@pytest.mark.parametrize("again", ["ok", "fail", "info"])
def test_a_value_that_is_sent_again_is_the_same_message(again: str) -> None:
    def ending(*values: str) -> Run:
        run = Application()
        run.send("b", partition=0, offset=1)
        run.send("b", again, partition=0, offset=2)
        return run.end(*log(*values))

    assert not ending("a", "b", "b").having("violated", max_records_duplicated=1)
    assert set(ending("a", "b", "b").having("violated", max_records_duplicated=0)) == {"max_records_duplicated"}
    assert ending("a", "b").lost() == {}
    assert ending("a").lost() == {"unexplained": 1}


@pytest.mark.parametrize(("values", "lost"), [("a", {"unexplained": 1}), ("ab", {})])
def test_an_allowed_loss_of_one_copy_does_not_excuse_a_later_copy(values: str, lost: dict[str, int]) -> None:
    run = Application()
    run.state(1, [1], bump=0)
    run.send("b", partition=0, offset=2)
    run.state(2, [2])
    run.now += 3
    run.send("b", partition=0, offset=1)
    assert run.end(*log(*values)).lost() == lost
    assert bool(run.having("violated")) == bool(lost)


@pytest.mark.parametrize(("acks", "cause"), [(1, "acks-below-all"), (-1, "unexplained")])
def test_an_allowed_loss_of_one_copy_does_not_excuse_an_earlier_copy(acks: int, cause: str) -> None:
    run = Application()
    run.send("b", acks=acks)
    run.send("b", acks=1)
    run.state(2, [1, 2])
    assert run.end(*log("a")).lost() == {cause: 1}


@pytest.mark.parametrize("outcome", ["ok", "fail"])
def test_a_command_may_requeue_a_record_of_a_built_in_producer(outcome: str) -> None:
    run = Application()
    run.send("a", outcome)
    run.end(*log("a", "a") if outcome == "ok" else log("a"))
    assert not run.having("violated")
    assert run.verdicts()["figures"]["records_duplicated"] == (outcome == "ok")


@pytest.mark.parametrize(
    ("first", "second", "lost", "duplicated"), [("ab", "b", 0, 1), ("ab", "", 0, 0), ("a", "b", 0, 0), ("a", "", 1, 0)]
)
def test_a_copy_in_any_partition_counts(first: str, second: str, lost: int, duplicated: int) -> None:
    run = Application()
    run.send("b", partition=0, offset=1)
    run.send("b", partition=1, offset=0)
    run.end(*log(*first))
    start = len(run.steps)
    run.end(*log(*second))
    run.steps[start:] = [step | {"partition": 1} for step in run.steps[start:]]
    figures = run.verdicts()["figures"]
    assert (figures["records_lost"], figures["records_duplicated"]) == (lost, duplicated)
    assert set(run.having("violated")) == ({SURVIVE} if lost else set())


@pytest.mark.parametrize(("uncommitted", "verdict"), [([2], "held"), ([1, 2], "unknown")])
def test_an_open_transaction_does_not_hide_a_message_with_a_committed_copy(uncommitted, verdict: str) -> None:
    run = Application()
    run.send("b")
    run.send("b", "info")
    run.read(0, *log("a", "b", "b"), f="final-read", last=True, log_end=3, uncommitted=uncommitted, stable_offset=2)
    assert SURVIVE in run.having(verdict)


def test_a_consumer_may_drop_duplicates() -> None:
    run = Application("t")
    for value in "bcb":
        run.send(value)
    run.process("c", "a", "b")
    assert PROCESSED in run.end(*log("a", "b", "c", "b")).having("held")


@pytest.mark.parametrize("is_printed", [True, False])
def test_tombstones_are_not_checked(is_printed: bool) -> None:
    run = Application("t")
    run.send("b")
    for _ in range(3 * is_printed):
        run.send(None)
    run.process("a", None, "b")
    run.end(*log("a", None, "b", None))
    assert not run.having("violated", max_records_duplicated=0)
    assert PROCESSED in run.having("held")
    assert any("tombstone" in note for note in run.verdicts()["notes"])


def test_a_tombstone_is_foreign_in_a_run_without_a_command() -> None:
    assert set(Run().end(*log("a", None)).having("violated")) == {ORIGIN}


def test_values_that_are_printed_in_another_form_are_no_loss() -> None:
    run = Application()
    run.send("1")
    run.end(*log("a", '{"id": 1}'))
    assert not run.having("violated")
    assert "exact value" in run.having("unknown")[SURVIVE]["seen"]


@pytest.mark.parametrize(
    ("consumes", "f", "fields", "is_excused"),
    [
        ((), "write", {}, True),
        ((), "client-produce", {"implied": True}, True),
        ((), "client-produce", {}, False),
        (("t",), "client-consume", {}, False),
        (("t",), "write", {}, True),
    ],
)
def test_a_foreign_record_needs_a_command_that_may_have_written_it(consumes, f: str, fields, is_excused: bool) -> None:
    run = Application(*consumes)
    run.step(f, "info", value="b", **fields)
    run.end(*log("a", "foreign"))
    assert set(run.having("violated")) == (set() if is_excused else {ORIGIN})


def test_no_command_excuses_a_record_whose_produce_failed() -> None:
    run = Application()
    run.step("write", value="x")
    run.produce("b", -1, outcome="fail")
    assert set(run.end(*log("a", "b")).having("violated")) == {ORIGIN}


@pytest.mark.parametrize(
    ("processed", "keywords", "verdict"),
    [
        ("abbc", {}, "held"),
        ("acb", {}, "held"),
        ("ac", {}, "violated"),
        ("bc", {}, "violated"),
        ("ca", {}, "violated"),
        ("ac", {"exits": True, "took_s": 0}, "violated"),
        ("ac", {"took_s": 0}, "unknown"),
        ("ab", {"took_s": 0}, "unknown"),
        ("", {}, "unknown"),
    ],
)
def test_a_consumer_that_skips_is_violated_and_one_that_is_behind_is_unknown(processed, keywords, verdict) -> None:
    run = Application("t")
    run.produce("b", 1)
    run.send("c")
    run.process(*processed, **keywords)
    run.end(*log("a", "b", "c"))
    assert PROCESSED in run.having(verdict)
    figures = run.verdicts()["figures"]
    assert figures["records_skipped"] == {"held": 0, "violated": 1, "unknown": None}[verdict]
    missed = run.having("violated", max_records_reprocessed=0).get("max_records_reprocessed", {"seen": ""})
    assert ("the consumer own processed 'b' of t-0 at " in missed["seen"]) == (processed == "abbc")


def test_a_consumer_need_not_process_what_the_log_lost_or_what_came_after_its_wait() -> None:
    run = Application("t")
    run.send("lost")
    run.process("a")
    run.send("late")
    assert PROCESSED in run.end(*log("a", "late")).having("held")


def test_only_a_run_with_a_consumer_lists_its_invariant() -> None:
    assert PROCESSED not in {one["name"] for one in Application().end(*log("a")).verdicts()["invariants"]}


@pytest.mark.parametrize(
    ("keywords", "is_allowed"),
    [
        ({"topic": {"cleanup.policy": "compact"}}, True),
        ({"config": {"log.cleanup.policy": "compact,delete"}}, True),
        ({"topic": {"cleanup.policy": "delete"}}, False),
    ],
)
def test_a_gap_is_unknown_only_if_the_topic_is_compacted(keywords: dict[str, Any], is_allowed: bool) -> None:
    run = Run(**keywords)
    run.produce("b", 1)
    run.read(0, f="final-read", last=True, log_end=2, records=[[1, 0, "b"]], high_watermark=2)
    assert set(run.having("violated")) == (set() if is_allowed else {ORDER})
    assert {SURVIVE, DUPLICATES} <= set(run.having("unknown"))


@pytest.mark.parametrize(
    ("keywords", "is_allowed"),
    [({"topic": {"retention.ms": "1000"}}, True), ({"config": {"log.retention.bytes": 1}}, True), ({}, False)],
)
def test_a_missing_start_is_unknown_only_with_limited_retention(keywords: dict[str, Any], is_allowed: bool) -> None:
    run = Run(**keywords)
    run.now += 3
    run.operation("final-read", "fail", {"offset": 0}, error="OFFSET_OUT_OF_RANGE")
    assert set(run.having("violated")) == (set() if is_allowed else {REPLICAS})
    assert SURVIVE in run.having("unknown")


@pytest.mark.parametrize(
    ("uncommitted", "stable_offset", "verdict"), [([1], 5, "held"), ([1, 3], 5, "violated"), ([1, 3], 3, "unknown")]
)
def test_only_the_committed_records_of_a_command_count(
    uncommitted: list[int], stable_offset: int, verdict: str
) -> None:
    run = Application()
    run.final["isr"] = [1, 2, 3]
    run.send("b", "fail")
    run.send("b", partition=0, offset=3)
    chunk = {"records": [[0, 0, "a"], [1, 0, "b"], [3, 0, "b"]], "next_offset": 5, "high_watermark": 5, "last": True}
    run.read(0, f="final-read", log_end=5, uncommitted=uncommitted, stable_offset=stable_offset, **chunk)
    for node in (1, 2, 3):
        run.read(0, f="read-replica", node=node, **chunk)
    assert SURVIVE in run.having(verdict)
    assert set(run.having("violated", max_records_duplicated=0)) <= {SURVIVE}
    assert verdict != "held" or not run.having("unknown")


def with_relayed_acks(*settings: int) -> Application:
    run = Application()
    for acks in settings:
        run.events.append(
            engine("traffic.produced", t_us=1, client_id="shop", acks=acks, sent={"t-0": 1}, acknowledged={})
        )
    run.send("b", partition=0)
    return run


@pytest.mark.parametrize(
    ("settings", "cause"), [([1], "acks-below-all"), ([-1], "unexplained"), ([1, -1], "unexplained")]
)
def test_the_relay_knows_the_acks_that_a_client_did_not_print(settings: list[int], cause: str) -> None:
    run = with_relayed_acks(*settings)
    run.state(2, [2, 3])
    assert run.end(*log("a")).lost() == {cause: 1}


@pytest.mark.parametrize("settings", [[-1], [], [1, -1]])
def test_a_loss_states_acks_only_if_they_are_known(settings: list[int]) -> None:
    seen = with_relayed_acks(*settings).end(*log("a")).having("violated")[SURVIVE]["seen"]
    assert ("acks=all" in seen) == (settings == [-1])
    assert ("if the producer has acks=1" in seen) == (settings != [-1])
