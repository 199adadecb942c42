"""When a campaign's consumer has lost a record, has stalled, or is still working."""

from dataclasses import replace

import pytest

from kcontroller_chaos.analysis.clients.applications.skips import Skip, Trail
from kcontroller_chaos.analysis.clients.applications.unchecked import unchecked_application
from kcontroller_chaos.invariants import named
from tests.tools.histories.consumer_runs import ARRIVE, PROCESS, RELAY, ConsumerRun, working
from tests.tools.histories.record_topics import assert_lines
from tests.tools.named_rows import table

HELD = "held"
LOST = "violated: *own (`./app`) lost 1 message: *'b'*"
STALLED = "violated: *own (`./app`) stalled: *'b'*"
WORKING = "unknown: *was still working*'b'*"
NO_START = "unknown: *showed no progress before the faults*"
STEPS = {"consumes": ["in"]}
REFUSED = {"fault": "f", "fault_kind": "pause", "target": "node:1"}
BROKER = {"kind": "pause", "target": "node:1"}


def killed(session_s=45, **keys):
    """`own` is down from 10 to 11 s, and gets `b` meanwhile. With the default session, its patience ends at 88 s."""
    return working(session_s, **keys).fault(10, 11).input(10.5, "b")


def at_latest():
    """`own` begins to fetch after `old`."""
    return ConsumerRun().input(0, "old").fetch(1, 1)


def unseen():
    """The run cannot see the requests of `own`."""
    return ConsumerRun().input(0, "old").input(1, "a").output(2, "a")


START = {
    "older records are not due": (at_latest().input(2, "a").output(3, "a"), HELD),
    "the first fetched record is due": (at_latest().input(2, "b", "c").output(3, "c"), LOST),
    "a later fetch of another copy": (working().input(3, "b", "c").fetch(4, 2).output(5, "c"), LOST),
    "an earlier fetch of another consumer": (at_latest().fetch(1, 0).input(2, "a").output(3, "a"), HELD),
    "a fetch after the first fault": (killed().input(12, "c").fetch(13, 2).output(14, "c"), LOST),
    "unfetched partition before the fault": (working().input(9, "b", partition=1).fault(10, 11), HELD),
    "unfetched partition after it": (working().fault(10, 11).input(12, "b", partition=1), STALLED),
    "no relay, before the first handled record": (unseen().fault(10, 11), HELD),
    "no relay, after it": (unseen().input(3, "b", "c").output(4, "c"), LOST),
    "no progress": (ConsumerRun().fetch(1).input(1, "b"), f"{NO_START}it fetched, but nothing arrived in 'out'*"),
    "no fetch": (ConsumerRun().input(1, "b"), f"{NO_START}increase `ready_s`*"),
    "no input": (ConsumerRun().fetch(1), f"{NO_START}'in' got no message*"),
    "first progress after a fault": (ConsumerRun().fetch(1).input(1, "a").fault(70, 71).output(80, "a"), NO_START),
    "late start at latest": (
        ConsumerRun().fault(70, 71).input(75, "b").fetch(80, 1).input(81, "c").output(82, "c"),
        NO_START,
    ),
    "late progress after an early fetch": (
        ConsumerRun().fetch(1).fault(70, 71).input(75, "b", "c").output(82, "c"),
        LOST,
    ),
    "a commit of its start is no progress": (at_latest().commit(2, 1).input(3, "b"), NO_START),
    "nor is one before its first fetch": (at_latest().commit(0.5, 1).input(3, "b"), NO_START),
}

PATIENCE = {
    "in time": (killed().output(87, "b"), HELD),
    "too late": (killed().output(89, "b"), STALLED),
    "never": (killed(), STALLED),
    "its successor finishes during the stop": (killed().fault(100, 101).stop(102).output(103, "b"), STALLED),
    "a record that only the final read returned": (
        working().step(405, "topic-read", "final", type="invoke", topic="in").input(406, "b", partition=1),
        "unknown: *lacks a record of in-1, which the run could not follow*",
    ),
    "a pause after it has rejoined": (killed().fetch(56, 1).output(96, "b"), HELD),
    "only its first fetch counts": (killed().fetch(56, 1).fetch(100, 1).output(140, "b"), STALLED),
    "the run ends first": (killed().stop(87), WORKING),
    "a hang without a fault": (working().input(3, "b"), STALLED),
    "an idle partition": (working().input(300, "b").output(376, "b"), HELD),
    "short session, in time": (killed(6).output(48, "b"), HELD),
    "short session, too late": (killed(6).output(50, "b"), STALLED),
    "unknown session, in time": (killed(None).output(87, "b"), HELD),
    "no relay, in time": (unseen().fault(10, 11).input(11, "b").output(87, "b"), HELD),
    "no group, too late": (at_latest().input(1, "a").output(2, "a").input(3, "b").output(36, "b"), STALLED),
    "catch_up_s": (killed(catch_up_s=60).output(117, "b"), HELD),
    "slow start": (at_latest().input(1, "a").output(50, "a").input(51, "b").output(130, "b"), HELD),
    "slow host": (killed().event(0, "run.config", scale=2, config={}).output(117, "b"), HELD),
    "killed while it joins, in time": (killed().fault(20, 21).output(142, "b"), HELD),
    "killed while it joins, too late": (killed().fault(20, 21).output(144, "b"), STALLED),
    "two kills with progress between": (
        killed().input(12, "c").output(13, "b").fault(20, 21).output(99, "c"),
        "violated: *stalled*'c'*",
    ),
}

CLOCK = {
    "rests during a fault": (working().input(3, "b").fault(10, 200, **BROKER).output(276, "b"), HELD),
    "runs again after it": (working().input(3, "b").fault(10, 200, **BROKER).output(278, "b"), STALLED),
    "a later restart hides no hang": (working().input(3, "b").fault(90, 91).output(92, "b"), STALLED),
    "a fault that was not applied": (
        killed().event(50, "fault.asked", **REFUSED).event(51, "fault.not-applied", **REFUSED).output(89, "b"),
        STALLED,
    ),
    "rests while the output is unreadable": (killed().blind(50, 100).output(170, "b"), HELD),
    "runs while another topic is": (killed().write(0, "other").blind(50, 100, "other").output(170, "b"), STALLED),
    "rests during a backlog elsewhere": (
        killed().fetch(1, 0, "in-1").input(11, "x", "y", partition=1).output(70, "x").output(140, "y").output(200, "b"),
        HELD,
    ),
    "runs while another partition is up to date": (
        killed().fetch(1, 0, "in-1").input(69, "x", partition=1).output(70, "x").output(100, "b"),
        STALLED,
    ),
    "a commit is progress": (killed().commit(80, 1).output(150, "b"), HELD),
    "the same commit is none": (killed().commit(3, 1).commit(80, 1).output(150, "b"), STALLED),
    "a repeat after a healing is progress": (killed().output(80, "a").output(150, "b"), HELD),
    "a loop on one record is none": (killed().output(12, "a").output(80, "a").output(150, "b"), STALLED),
    "a respawn rests it": (working().input(3, "b").exit(50, "respawned", log="own.log").output(120, "b"), HELD),
    "a loop of respawns does not": (
        working()
        .input(3, "b")
        .exit(5, "respawned", log="own.log")
        .exit(100, "respawned", log="own.log")
        .output(170, "b"),
        STALLED,
    ),
}

LOSS = {
    "it went on": (killed().input(12, "c").output(56, "c"), f"{LOST}went on at offset 2 at 56.000 s*"),
    "it committed": (killed().commit(12, 2), f"{LOST}it has committed a later offset*"),
    "it went on, and then back": (
        working().input(3, "b", "c").output(4, "c", "a"),
        f"{LOST}it has handled a later message*",
    ),
    "out of order": (killed().input(12, "c").output(56, "c").output(120, "b"), HELD),
    "a commit ahead of the output": (working().input(3, "b").commit(4, 2).output(35, "b"), HELD),
    "a commit takes the session off the wait": (working().input(3, "b").commit(4, 2).stop(37), LOST),
    "but not with a later record to come": (working().input(3, "b", "c").commit(4, 2).stop(37), WORKING),
    "a repeated input needs one output": (working().input(3, "a", "a"), HELD),
    "markers are no records": (working().input(3, "|", "b", "|").output(4, "b"), HELD),
    "output that the run saw first": (working().output(3, "b").input(4, "b"), HELD),
}

END = {
    "a flush at the stop": (working().input(3, "b").output(401, "b"), HELD),
    "an incomplete flush": (working().input(3, "b", "c").output(401, "b"), STALLED),
    "input after the stop": (working().input(401, "b"), HELD),
    "an exit with everything done": (working().exit(3), HELD),
    "an exit before a record": (working().exit(3).input(4, "b").stop(5), "violated: *exited, and 'out' lacks 'b'*"),
    "an exit past a record": (working().input(3, "b", "c").output(4, "c").exit(5).stop(6), LOST),
    "an exit of one copy": (working(processes=2).exit(3).input(4, "b").stop(5), WORKING),
    "a crash at the stop": (working().input(3, "b").stop(5).exit(6, "crashed"), WORKING),
}

BY_STEPS = {
    "all": (killed(**STEPS).consume(56, "b"), HELD),
    "a skip": (killed(**STEPS).input(12, "c").consume(56, "c"), f"{LOST}flush stdout*"),
    "a skip within one batch": (working(**STEPS).input(3, "x", "b", "c").consume(4, "x", "c"), LOST),
    "a failed step": (working(**STEPS).input(3, "b", "c").consume(4, "b", type="fail").consume(4, "c"), LOST),
    "a hang": (killed(**STEPS), f"{STALLED}flush stdout*"),
    "a step of another workload": (killed(**STEPS).consume(56, "b", workload="other"), STALLED),
    "a tombstone": (working(**STEPS).input(3, None), HELD),
    "an exit": (working(**STEPS).input(3, "b").exit(4), "unknown: *had exited*"),
}


def committing(**keys):
    return ConsumerRun(**STEPS, **keys).join(1).fetch(1).input(1, "a").commit(2, 1).input(3, "b")


BY_COMMITS = {
    "all": (committing().commit(4, 2), "never exercised: *"),
    "a hang": (committing(), "violated: *stalled*it has not committed 'b'*"),
    "another group hides no hang": (committing(group="g").commit(4, 2, group="other"), STALLED),
    "a new group after a restart": (
        committing().fault(3, 4).join(5, group="other").commit(6, 2, group="other"),
        "unknown: *several groups*`group`*",
    ),
    "two commands on a topic": (committing().command("other", **STEPS), f"{NO_START}set its `group`*"),
    "another group causes no loss": (working().input(3, "b").commit(4, 2, group="other").output(70, "b"), HELD),
    "beside outputs": (working(**STEPS, expect=[RELAY]).output(2, "a"), HELD),
}


def rows(**tables):
    return {f"{topic}: {name}": row for topic, rows in tables.items() for name, row in rows.items()}


@table(
    "run,pattern",
    rows(start=START, patience=PATIENCE, clock=CLOCK, loss=LOSS, end=END, steps=BY_STEPS, commits=BY_COMMITS),
)
def test_verdict(run, pattern):
    assert_lines([run.result()], [pattern])


def test_a_stall_names_the_last_progress_each_fault_since_and_the_log():
    verdict = killed().fault(3, 4, **BROKER).output(5, "a").fault(20, 21, **BROKER).verdict()
    assert "its last progress was at 5.000 s" in verdict.seen
    assert [name for name in ("at-3", "at-10", "at-20") if name in verdict.seen] == ["at-10", "at-20"]
    assert "logs/own-*.log" in verdict.seen
    assert {"consumer": "own", "topic": "in", "offset": 1, "value": "b"}.items() <= verdict.witness.items()


def test_records_that_were_not_due_are_listed_as_unchecked():
    verdict = at_latest().input(2, "a").output(3, "a").input(401, "late").verdict()
    assert verdict.checks == 1
    assert_lines(verdict.unchecked, ["in-0 up to offset 0, because*", "1 message of 'in' from after the wait*"])


def test_each_service_of_a_pipeline_answers_for_its_own_input():
    def pipeline(*results):
        run = killed().command("next", expect=[{"source": "out", "topic": "end"}]).fetch(1, 0, "out-0")
        return run.write(3, "end", "a").output(80, "b").write(81, "end", *results)

    assert pipeline("b").result() == HELD
    assert_lines([pipeline().result()], ["violated: *next (`./app`) stalled*'end' lacks 'b' from out-0*"])


@pytest.mark.parametrize(("name", "keys"), [(ARRIVE, {}), (PROCESS, STEPS)])
def test_a_history_without_times_or_without_the_stop_is_unknown(name, keys):
    history = killed(**keys).history()
    aborted = tuple(event for event in history.events if event["kind"] != "workload.stopping")
    assert named(name).check(replace(history, schema=22)).verdict == "unknown"
    assert named(name).check(replace(history, events=aborted)).verdict == "unknown"


UNCHECKED = {
    "only commits": (committing(), PROCESS, "showed only its commits in 'in'"),
    "only failed steps": (committing().consume(2, "a", type="fail"), PROCESS, "showed only its commits in 'in'"),
    "nothing": (ConsumerRun(consumes=[]), "producers-recover", "nothing checked the records of own"),
}


@table("run,entry,text", UNCHECKED)
def test_a_run_that_checks_too_little_needs_an_entry_in_may_be_unused(run, entry, text):
    why = unchecked_application(run.history(), [ARRIVE])
    assert text in why
    assert f'may_be_unused = ["{entry}"]' in why
    assert not unchecked_application(run.history(), [entry])
    assert not unchecked_application(replace(run.history(), schema=22), [])


CHECKED = {
    "steps": working(**STEPS),
    "outputs": ConsumerRun(**STEPS, expect=[RELAY]),
    "a producer": ConsumerRun(consumes=[]).step(1, "client-produce", topic="in", value="a"),
    "a database beside a checked command": working().command("database"),
}


@pytest.mark.parametrize("run", CHECKED.values(), ids=CHECKED)
def test_one_checked_command_is_enough(run):
    assert not unchecked_application(run.history(), [])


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
    assert Trail(enumerate(offsets, 1)).skip_of(5) == skip


def test_a_drill_asks_of_a_silent_producer_that_it_writes_before_and_after_its_faults():
    run = ConsumerRun(consumes=[])

    def why():
        return unchecked_application(run.history(), [], is_drill=True)

    assert "wrote nothing to Kafka" in why()
    writes = {"out-0": 1}
    settings = {"client_id": "own", "acks": -1, "idempotent": True, "transactional": False}
    run.event(1, "traffic.produced", **settings, sent=writes, acknowledged=writes, ends=writes)
    assert not why()
    run.fault(2, 3)
    assert "had exited before the end" in why()
    run.event(9, "traffic.awaited", workloads=["own"], written=["out"], healed_us=3_000_000, since_us=8_000_000)
    assert not why()
