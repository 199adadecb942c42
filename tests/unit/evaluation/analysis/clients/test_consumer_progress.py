"""Whether the consumer of a `command` skipped a record, is behind, or did not have to process it."""

from kcontroller_chaos.analysis.clients.analysis import Analysis
from kcontroller_chaos.analysis.clients.applications.progress import Progress, Skip
from kcontroller_chaos.history.operations import EXITED
from tests.tools.histories.events import S
from tests.tools.histories.record_runs import Application, log
from tests.tools.named_rows import table

SKIPS = {
    "nothing processed": ([], None),
    "behind": ([3, 4], None),
    "at the record": ([4, 5], None),
    "passed": ([3, 4, 6, 7], Skip(2, 3, 6, is_start=False)),
    "started beyond": ([6, 7], Skip(0, 1, 6, is_start=True)),
    "went back": ([4, 6, 3], None),
    "passed again": ([4, 6, 3, 7], Skip(1, 2, 6, is_start=False)),
}


@table("offsets,skip", SKIPS)
def test_skip_of_offset_five(offsets, skip):
    assert Progress(enumerate(offsets, 1)).skip_of(5) == skip


def consumers(run, values):
    return Analysis(run.end(*log(*values)).history()).consumers


DUE = {
    "acknowledged 2 s before a successful wait": (5, "", "its `catch_up_s` had passed"),
    "later": (5.1, "", ""),
    "acknowledged when a failed wait began": (7, EXITED, "it exited"),
    "during that wait": (7.1, EXITED, ""),
}


@table("acknowledged_s,error,doubt", DUE)
def test_record_is_due_if_it_was_acknowledged_before_the_wait(acknowledged_s, error, doubt):
    run = Application("t")
    run.produce("b", 1, t_us=round(acknowledged_s * S))
    run.process("a", error=error)
    tally = consumers(run, "ab")
    assert doubt in tally.undecided
    assert (tally.verdict("").verdict, tally.checks) == (("unknown", 2) if doubt else ("held", 1))


def test_unacknowledged_records_and_other_topics_are_not_due():
    run = Application("t")
    run.produce("b", 1, outcome="info")
    run.produce("c", 0, topic="u")
    run.process("a", error=EXITED)
    assert consumers(run, "ab").verdict("").verdict == "held"


def test_failed_processing_is_a_skip_even_if_the_consumer_is_also_behind():
    run = Application("t")
    run.produce("b", 1)
    run.produce("c", 2)
    run.step("client-consume", "fail", value="a")
    run.process("b", error=EXITED)
    result = Analysis(run.end(*log(*"abc")).history())
    assert "never processed it: it started at offset 1" in result.consumers.verdict("").seen
    assert result.counts["skipped"] == 1


def test_complete_consumer_has_counts():
    run = Application("t")
    run.process("a", "a")
    counts = Analysis(run.end(*log("a")).history()).counts
    assert (counts["skipped"], counts["reprocessed"]) == (0, 1)


def test_tombstone_shows_no_position():
    run = Application("t")
    run.process(None, error=EXITED)
    assert consumers(run, ["a", None]).verdict("").verdict == "unknown"


def test_message_with_a_copy_in_another_partition_may_still_arrive():
    run = Application("t")
    run.send("b")
    run.send("c")
    run.process("a", "c", error=EXITED)
    run.read(0, *log("b"), f="final-read", partition=1, last=True)
    assert consumers(run, "abc").verdict("").verdict == "unknown"


def test_check_needs_a_final_log_a_wait_and_a_record():
    run = Application("t")
    assert "final read of t-0 is missing" in Analysis(run.history()).consumers.undecided
    assert "time to catch up" in consumers(run, "a").undecided
    run.process()
    assert "no acknowledged record of 't' was due" in consumers(run, "").undecided


def test_a_skip_between_steps_with_one_time_is_found():
    run = Application("t")
    run.produce("b", 1)
    earlier = len(run.steps)
    run.process("a", "c", error=EXITED)
    batch = run.steps[earlier : earlier + 4]
    for step in batch:
        step["t_us"] = batch[0]["t_us"]
    assert "it went on at offset 2" in consumers(run, "abc").verdict("").seen
