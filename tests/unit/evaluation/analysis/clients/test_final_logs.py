"""What the comparison with the final logs reports, skips and counts."""

import pytest

from kcontroller_chaos.analysis.clients.analysis import Analysis
from tests.tools.histories.cluster_zxids import STATUS, engine, made
from tests.tools.histories.events import S
from tests.tools.histories.record_runs import UNCLEAN, Application, Run, log
from tests.tools.named_rows import table


def analysis(run):
    return Analysis(run.history())


def fail_final_read(run, error="NETWORK_EXCEPTION", **place):
    run.operation("final-read", "fail", {"offset": 0, **place}, error=error)


UNREAD_SIBLINGS = {
    "its partition is unknown": ([{}], "t", "a", "unknown"),
    "its partition is known": ([{"partition": 0}], "t", "a", "violated"),
    "another send may have gone there": ([{}, {"partition": 0}], "t", "a", "unknown"),
    "it was found": ([{}, {"partition": 0}], "t", "ab", "held"),
    "the partition is of another topic": ([{}], "u", "a", "violated"),
}


@table("places,topic,values,verdict", UNREAD_SIBLINGS)
def test_record_of_a_command_may_be_in_an_unread_partition(places, topic, values, verdict):
    run = Application()
    for place in places:
        run.send("b", **place)
    fail_final_read(run, topic=topic, partition=1)
    result = analysis(run.end(*log(*values)))
    assert result.survival.verdict("").verdict == verdict
    assert result.duplicates.undecided == f"the final read of {topic}-1 failed"


def test_built_in_producer_retries_in_the_same_partition():
    run = Run()
    run.produce("a", 0)
    fail_final_read(run, partition=1)
    result = analysis(run.end())
    assert result.survival.violations == 1
    assert not result.duplicates.undecided


def test_record_at_another_offset_is_not_lost():
    run = Run()
    run.produce("b", 1)
    result = analysis(run.end(*log("b", "a")))
    assert (result.values.violations, result.survival.violations) == (2, 0)
    assert "'a' at offset 0 with acks=all, but the final log has it at offset 1" in result.values.verdict("").seen


@table("values,found", {"empty": ("", "has no record there"), "replaced": ("x", "has 'x' of leader epoch 0")})
def test_loss_names_what_the_log_has_instead(values, found):
    assert analysis(Run().end(*log(*values))).survival.verdict("").seen.endswith(f"but the final log {found}")


def test_loss_without_a_partition_concerns_all_of_them():
    run = Application()
    run.send("b")
    assert "of every partition lacks it" in analysis(run.end(*log("a"))).survival.verdict("").seen


def test_witness_is_the_acknowledgement_that_nothing_explains():
    run = Application()
    run.send("b", partition=0, offset=1)
    run.send("b", partition=0, offset=2, acks=1)
    run.state(2, [2, 3])
    witness = analysis(run.end(*log("a"))).survival.verdict("").witness
    assert (witness["t_us"] // S, witness["acks"], witness["offset"]) == (5, None, -1)
    assert not analysis(run.end(*log("a", "b"))).values.violations


def test_election_excuses_no_record_that_the_leader_had_to_reject():
    run = Application(config={UNCLEAN: True, "min.insync.replicas": 2})
    run.state(1, [1])
    run.now += 3
    run.send("b", partition=0)
    run.state(2, [2])
    assert "had to reject it" in analysis(run.end(*log("a"))).survival.verdict("").seen


SENDS_WITHOUT_PARTITION = {
    "acks=all": ([{"acks": -1}], 2, True),
    "the ISR is large enough": ([{"acks": -1}], 1, False),
    "acks=1": ([{"acks": 1}], 2, False),
    "acks was not printed": ([{}], 2, False),
    "the invoke was not printed": ([{"acks": -1, "implied": True}], 2, False),
    "the first of two sends": ([{"acks": -1}, {"acks": 1}], 2, True),
    "the second of two sends": ([{"acks": 1}, {"acks": -1}], 2, False),
}


@table("sends,minimum,is_violated", SENDS_WITHOUT_PARTITION)
def test_record_without_a_partition_may_have_required_a_rejection(sends, minimum, is_violated):
    run = Application(config={UNCLEAN: True, "min.insync.replicas": minimum})
    run.state(1, [1])
    run.now += 3
    for fields in sends:
        run.send("b", **fields)
    run.state(2, [2])
    verdict = analysis(run.end(*log("a"))).survival.verdict("")
    assert verdict.verdict == ("violated" if is_violated else "held")
    assert ("had to reject it" in verdict.seen) == is_violated


COPIES = {
    "idempotent": ({"resends": 1}, "abb", 1, False),
    "idempotent without a count of resends": ({"resends": None}, "abb", 1, False),
    "one copy for each send": ({"acks": 1, "resends": 1}, "abb", 0, False),
    "more copies than sends": ({"acks": 1, "resends": 1}, "abbb", 1, False),
    "unknown number of sends": ({"acks": 1, "resends": None}, "ab", 0, True),
    "unacknowledged single copy": ({"acks": 1, "resends": None, "outcome": "info"}, "ab", 0, False),
    "unacknowledged copies": ({"acks": 1, "resends": None, "outcome": "info"}, "abb", 0, True),
}


@table("send,values,violations,is_skipped", COPIES)
def test_copies_of_a_record(send, values, violations, is_skipped):
    run = Run()
    run.produce("b", 1, **send)
    tally = analysis(run.end(*log(*values))).duplicates
    assert (tally.violations, bool(tally.skipped)) == (violations, is_skipped)


@pytest.mark.parametrize(
    ("acks", "resends", "source"),
    [(-1, 0, "from an idempotent producer"), (1, 0, "was sent once, but"), (1, 1, "was sent 2 times, but")],
)
def test_duplicate_is_described_with_its_sends(acks, resends, source):
    run = Run()
    run.produce("b", 1, acks=acks, resends=resends)
    verdict = analysis(run.end(*log(*"abbb"))).duplicates.verdict("")
    assert verdict.seen == f"t-0: 'b' {source} is at the offsets 1, 2 and 3"


@pytest.mark.parametrize(("reset_to", "violations"), [(0, 1), (1, 0)])
def test_consumer_may_be_reset_only_beyond_what_it_has_read(reset_to, violations):
    run = Run()
    run.read(0, *log("a"))
    run.read(1, reset_to=reset_to)
    tally = analysis(run).order
    assert (tally.checks, tally.violations) == (2, violations)


def test_foreign_value_that_only_a_consumer_saw():
    run = Run()
    run.read(0, *log("x"))
    result = analysis(run.end(*log("a")))
    assert result.origin.violations == 1
    assert result.counts["rewritten"] == 1
    witness = result.values.verdict("").witness
    assert (witness["value"], witness["found"]) == ("x", "a")
    assert "but the final log has 'a'" in result.values.verdict("").seen


@pytest.mark.parametrize("f", ["consume", "final-read"])
@pytest.mark.parametrize(("topic", "violations", "skips"), [("t", 1, 0), ("u", 0, 1)])
def test_origin_is_checked_in_every_partition_of_a_recorded_topic(f, topic, violations, skips):
    run = Run()
    run.read(0, *log("x"), f=f, topic=topic, partition=1, last=True)
    tally = analysis(run).origin
    assert (tally.violations, len(tally.skipped)) == (violations, skips)


def test_markers_and_aborted_records_need_no_origin():
    run = Application("t")
    run.read(0, *log("a", "x"), f="final-read", last=True, next_offset=3, uncommitted=[1], stable_offset=3)
    tally = analysis(run).origin
    assert (tally.checks, tally.violations, tally.skipped) == (1, 0, {})


BESIDE_A_HEALTH_CHECK = {
    "its records": (["a", "canary", "canary"], set()),
    "its tombstone": (["a", None], set()),
    "a lost record": (["canary"], {"survival"}),
    "a duplicate": (["a", "canary", "a"], {"duplicates"}),
    "a rejected record": (["a", "rejected"], {"origin"}),
    "a workload's value that was never sent": (["a", "produce-0/0/7"], {"origin"}),
}


@table("values,violated", BESIDE_A_HEALTH_CHECK)
def test_a_health_check_excuses_only_foreign_values(values, violated):
    run = Run()
    run.events.append(engine("workload.started", t_us=0, workload="produce-0", name="produce", arguments={}))
    run.events.append(engine("health.checked", t_us=0, since_us=0))
    run.produce("rejected", -1, outcome="fail")
    result = analysis(run.end(*log(*values)))
    assert {name for name in ("survival", "duplicates", "origin") if getattr(result, name).violations} == violated


@table("events,excused", {"Kafka": ([], True), "built-in nodes": ([STATUS], False)})
def test_a_health_check_may_leave_transaction_markers_on_kafka(events, excused):
    run = Run()
    run.events += [*events, engine("health.checked", t_us=0, since_us=0)]
    run.read(0, records=[[0, 0, "a"], [2, 0, "canary"]], high_watermark=3)
    assert bool(analysis(run).order.violations) is not excused


def test_one_send_without_an_invoke_makes_foreign_values_a_note():
    run = Application()
    run.send("b", implied=True)
    run.send("c")
    result = analysis(run.end(*log(*"abcx")))
    assert not result.origin.violations
    assert any("without printing" in note for note in result.notes)


@table("events,excused", {"Kafka": ([], True), "built-in nodes": ([STATUS], False)})
@pytest.mark.parametrize("topic", [{}, {"cleanup.policy": "compact"}])
def test_only_kafka_removes_offsets(events, excused, topic):
    run = Application(topic=topic)
    run.events += events
    run.read(0, records=[[1, 0, "a"]], high_watermark=2)
    fail_final_read(run, "OFFSET_OUT_OF_RANGE")
    result = analysis(run)
    assert bool(result.order.violations) is not excused
    assert (("compaction" if topic else "retention") in result.survival.undecided) is excused


def test_counts_of_a_run_with_a_fault():
    run = Application()
    run.fault("kill", 3)
    run.produce("b", 1)
    run.produce("c", -1, outcome="info")
    run.send("d", "fail")
    run.restart("kill", 3)
    run.produce("e", 2)
    result = analysis(run.end(*log(*"abe")))
    expected = {"acknowledged": 3, "failed": 1, "unknown": 1, "abandoned": 1, "acknowledged_during_faults": 1}
    assert {name: result.counts[name] for name in expected} == expected
    assert (result.counts["lost"], result.counts["rewritten"]) == (0, None)
    assert not {"skipped", "expected"} & result.counts.keys()
    assert sum(span["errors"] for span in result.clients) == 2
    assert result.notes == []


def test_nothing_is_counted_without_a_final_log():
    run = Run()
    run.read(0, *log("a"))
    counts = analysis(run).counts
    assert (counts["lost"], counts["rewritten"], counts["duplicates"]) == (None, None, None)
    assert counts["client_unavailable_s"] == 0


@pytest.mark.parametrize(("took_us", "unavailable_s"), [(1000, None), (600_000, 0.6)])
def test_unobserved_fault_hides_no_measured_outage(took_us, unavailable_s):
    run = Run()
    run.produce("b", 1, took_us=took_us)
    run.fault("kill", 1)
    result = analysis(run)
    assert result.counts["client_unavailable_s"] == unavailable_s
    assert result.notes == ["no producer sent a record during kill-1"]


def test_without_an_acknowledgement_only_a_violation_is_conclusive():
    run = Run()
    run.steps[-1]["type"] = "fail"
    result = analysis(run.end(*log("a")))
    assert result.verdict(result.origin).verdict == "violated"
    assert result.verdict(result.order).verdict == "unknown"
    assert list(result.survival.skipped) == ["no record was acknowledged"]
    assert result.counts["lost"] is None


def test_deleted_topic_proves_nothing():
    run = Run()
    run.txn(made, "0x9", "/admin/delete_topics/t")
    result = analysis(run.end())
    assert result.verdict(result.survival).seen == "no record was acknowledged in a topic that was not deleted"
    assert result.counts["duplicates"] is None


def test_run_without_operations_exercises_nothing():
    run = Run()
    run.steps.clear()
    result = analysis(run)
    assert result.verdict(result.survival).verdict == "never exercised"


@pytest.mark.parametrize(("name", "violations"), [("probe", 0), ("produce", 1)])
def test_only_a_probe_may_write_to_other_topics_unrecorded(name, violations):
    run = Run()
    arguments = {"topic": "u", "other_topics": True}
    run.events.append(engine("workload.started", workload="w", name=name, arguments=arguments))
    assert analysis(run.end(*log("a", "w/1"))).origin.violations == violations
