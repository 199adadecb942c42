"""A consumer that copies `t` to `out` is killed at 10 s and stopped at 90 s. `b` is missing."""

from dataclasses import replace

import pytest

from kcontroller_chaos.analysis.clients.analysis import Analysis
from kcontroller_chaos.analysis.clients.applications.arrivals import Arrivals
from kcontroller_chaos.analysis.clients.applications.stored_logs import dump_logs
from kcontroller_chaos.history.read import build_history
from tests.tools.histories.cluster_zxids import engine
from tests.tools.histories.events import S
from tests.tools.histories.killed_consumers import (
    BUILT_IN,
    KILL,
    RELAY,
    SETTING,
    consumed,
    fault,
    sent,
    started,
    step,
    stopping,
)
from tests.tools.histories.record_runs import Application, log
from tests.tools.histories.record_topics import logs
from tests.tools.named_rows import table

LISTED = {"topic": "out", "messages": ["a", "b"]}
KILL_OF_COPY = fault(10, target="workload:own/1")
SECOND_WRITER = [started() | {"workload": "other"}]
SINK = [started(expect=[], consumes=["out"]) | {"workload": "sink"}, stopping(90) | {"workload": "sink"}]


def findings(end_s=90, events=KILL, steps=(), inputs="a b", outputs="a", written_s=(), exited=(), schema=16, **keys):
    """`written_s` has, for each output, when the wait last saw the log without it."""
    seen_ends = [[0, offset, at_s * S] for offset, at_s in enumerate(written_s)]
    reads = [
        step("topic-read", end_s, topic="t", logs=dump_logs(logs(inputs)), due_ends=[[0, 9], [1, 9]]),
        step("topic-read", end_s, topic="out", logs=dump_logs(logs(outputs)), due_ends=[], seen_ends=seen_ends),
    ]
    events = [started(**keys), *events, stopping(end_s, keys.get("processes", 1), exited)]
    history = build_history(events, operations=[*steps, *reads])
    return Arrivals(replace(history, schema=schema)).findings


def stamped(at_s):
    """Sets the wall clock so that the first output's timestamp means this time."""
    return [*KILL, engine("zk.txn", t_us=at_s * S, time_ms=0, zxid=1, type="close-session", session="0x1")]


# What both runs share, what makes the message unknown, and what makes it lost.
BORDERS = {
    "silence": ({}, {"end_s": 309}, {"end_s": 310}),
    "silence after the last kill": ({"events": KILL + fault(70), "written_s": [60]}, {"end_s": 369}, {"end_s": 370}),
    "no kill": ({"written_s": [89]}, {}, {"events": []}),
    "pause": ({}, {"events": fault(10, "graceful_stop", status=0)}, {"events": fault(10, "pause")}),
    "target": ({}, {"events": fault(10, target="workload:own/0")}, {"events": fault(10, target="workload:other")}),
    "silence without groups": ({}, {}, {"events": BUILT_IN + KILL}),
    "exited": ({"exited": [0]}, {"processes": 2}, {}),
    "no consumer": ({"expect": [LISTED]}, {"consumes": ["t"]}, {}),
    "unexpected message": ({}, {}, {"outputs": "a c"}),
    "line ends the silence": ({}, {"steps": consumed(10)}, {"steps": consumed(10.5)}),
    "late line of an older run": ({"schema": 15}, {"steps": consumed(10.5)}, {"steps": consumed(11.5)}),
    "line of another workload": ({}, {"steps": consumed(12, workload="other")}, {"steps": consumed(12)}),
    "output of a new input ends the silence": ({}, {"steps": sent(9)}, {"steps": sent(12)}),
    "timestamp ends the silence": ({}, {"events": stamped(9)}, {"events": stamped(12)}),
    "timestamp in the future": ({"written_s": [55]}, {"events": stamped(89)}, {"events": stamped(91)}),
    "line of another copy": (
        {"events": KILL_OF_COPY, "processes": 2},
        {"steps": consumed(12)},
        {"steps": consumed(12, process=1)},
    ),
    "output of another copy": ({"written_s": [12], "processes": 2}, {"events": KILL_OF_COPY}, {}),
    "output of another workload": ({"written_s": [12]}, {"events": KILL + SECOND_WRITER}, {}),
    "recent line": ({}, {"steps": consumed(76)}, {"steps": consumed(75)}),
    "recent output": ({}, {"written_s": [76]}, {"written_s": [75]}),
    "advancing long after the kill": ({"end_s": 900, "catch_up_s": 800}, {"written_s": [886]}, {"written_s": [885]}),
    "short catch_up_s": ({"catch_up_s": 10}, {"written_s": [86]}, {"written_s": [85]}),
    "scaled limits": ({"written_s": [61]}, {"events": [*KILL, engine("run.config", scale=2, config={})]}, {}),
    "slow pace": ({"inputs": "a c b", "outputs": "a c"}, {"written_s": [59, 70]}, {"written_s": [60, 70]}),
    "repeated output": ({"written_s": [55, 89]}, {"inputs": "a c b", "outputs": "a c"}, {"outputs": "a a"}),
    "repeated line": ({}, {"steps": consumed(9) + consumed(89)}, {"steps": consumed(55) + consumed(89)}),
    "passed over": ({"written_s": [80]}, {"inputs": "b / a"}, {"inputs": "b a"}),
    "passed before the kill": ({"inputs": "b a"}, {"written_s": [9]}, {"written_s": [80]}),
    "passed between two kills": (
        {"inputs": "b a", "events": KILL + fault(70)},
        {"written_s": [56]},
        {"written_s": [55]},
    ),
    "passed before two kills": ({"inputs": "b a", "events": KILL + fault(70)}, {"written_s": [9]}, {"written_s": [11]}),
    "in flight at the stop": ({"inputs": "b a"}, {"written_s": [89]}, {"written_s": [88]}),
    "pool passes it again": (
        {"inputs": "b a c", "outputs": "a a c"},
        {"written_s": [9, 76, 89]},
        {"written_s": [9, 75, 89]},
    ),
    "out of order": ({"inputs": "b a c", "written_s": [80, 81]}, {"outputs": "c a"}, {"outputs": "a c"}),
    "consumer of the output": (
        {"consumes": ["out"], "steps": consumed(80, topic="out")},
        {"outputs": "a b"},
        {"outputs": "b a"},
    ),
    "pool that consumes the output": (
        {"consumes": ["out"], "outputs": "b a"},
        {"steps": consumed(9, topic="out")},
        {"steps": consumed(80, topic="out")},
    ),
    "sink of the killed writer": (
        {"events": KILL + SINK, "outputs": "a b", "steps": consumed(9, topic="out", workload="sink")},
        {"written_s": [8, 89]},
        {"written_s": [8, 9]},
    ),
    "sink with the writer's backlog": (
        {"events": KILL + SINK, "outputs": "a b", "written_s": [55, 55]},
        {"steps": consumed(76, topic="out", workload="sink")},
        {"steps": consumed(75, topic="out", workload="sink")},
    ),
    "sink of another writer": (
        {"outputs": "a b", "steps": consumed(89, topic="out", workload="sink")},
        {"events": KILL + SINK},
        {"events": KILL + SINK + SECOND_WRITER, "expect": [], "consumes": ["t"]},
    ),
    "sink that skips": (
        {"events": KILL + SINK, "written_s": [80, 81], "steps": consumed(82, topic="out", workload="sink")},
        {"outputs": "a b"},
        {"outputs": "b a"},
    ),
}


@table("shared,unknown,violated", BORDERS)
def test_a_missing_message_is_unknown_only_while_the_consumer_catches_up(shared, unknown, violated):
    [doubt] = set(findings(**shared, **unknown))
    assert doubt.is_doubt
    assert SETTING in doubt.text
    assert "`catch_up_s`" in doubt.text
    assert not all(finding.is_doubt for finding in findings(**shared, **violated))


LONG_KILL = [*KILL[:-1], KILL[-1] | {"t_us": 29 * S}]
PAUSE_BORDERS = {
    "50 s after the kill": ({"written_s": [12]}, {"end_s": 59}, {"end_s": 60}),
    "slow first batch": ({"written_s": [40]}, {"end_s": 59}, {"end_s": 60}),
    "downtime": ({"written_s": [30], "events": LONG_KILL}, {"end_s": 59}, {"end_s": 60}),
    "two kills": ({"written_s": [12], "events": fault(5) + KILL}, {"end_s": 59}, {"end_s": 60}),
    "output of a new input": ({"steps": sent(12)}, {"end_s": 59}, {"end_s": 60}),
    "timestamp": ({"events": stamped(12)}, {"end_s": 59}, {"end_s": 60}),
    "passed over": ({"written_s": [12], "end_s": 40}, {}, {"inputs": "b a"}),
    "line": ({"written_s": [12], "end_s": 40}, {}, {"steps": consumed(12)}),
    "exited": ({"written_s": [12], "end_s": 40}, {}, {"exited": [0]}),
    "no groups": ({"written_s": [12], "end_s": 40}, {}, {"events": BUILT_IN + KILL}),
}


@table("shared,unknown,violated", PAUSE_BORDERS)
def test_an_output_alone_does_not_end_the_excuse_within_50_s_of_the_kill(shared, unknown, violated):
    [doubt] = findings(**shared, **unknown)
    assert doubt.is_doubt
    assert "increase `catch_up_s`, as such a pause is excused only until 50 s after the kill" in doubt.text
    [loss] = findings(**shared, **violated)
    assert not loss.is_doubt


@pytest.mark.parametrize(("written_s", "is_doubt"), [(26, True), (25, False)])
def test_a_pause_of_the_writer_does_not_excuse_its_sink(written_s, is_doubt):
    events = [*KILL, SINK[0], stopping(40) | {"workload": "sink"}]
    steps = consumed(9, topic="out", workload="sink")
    [finding] = findings(40, events, steps, outputs="a b", written_s=[8, written_s])
    assert finding.is_doubt == is_doubt


def test_the_message_states_the_limit_of_silence():
    [doubt] = findings()
    assert "80 s after" in doubt.text
    assert "only until 300 s after the kill" in doubt.text


def test_a_backlog_on_built_in_brokers_does_not_name_the_session():
    [doubt] = findings(events=BUILT_IN + KILL, written_s=[89])
    assert doubt.is_doubt
    assert SETTING not in doubt.text


def test_a_loss_has_a_hint_only_if_the_consumer_stopped_before_it():
    passed, unreached = findings(inputs="b a c", written_s=[55])
    assert not passed.is_doubt and not unreached.is_doubt
    assert "`catch_up_s`" not in passed.text
    assert "had stopped advancing; if it is only slow, increase `catch_up_s`" in unreached.text


def test_only_the_passed_message_of_a_backlog_is_lost():
    found = findings(inputs="b a c d", written_s=[80])
    assert [finding.absent for finding in found if not finding.is_doubt] == [b"b"]
    assert len(found) == 3


@pytest.mark.parametrize(("written_s", "is_doubt"), [(89, True), (55, False)])
def test_an_output_in_another_topic_is_progress(written_s, is_doubt):
    read = step("topic-read", 90, topic="audit", logs=dump_logs(logs("x")), due_ends=[])
    read["seen_ends"] = [[0, 0, written_s * S]]
    [finding] = findings(steps=[read], written_s=[55], expect=[RELAY, {"topic": "audit", "messages": ["x"]}])
    assert finding.is_doubt == is_doubt


@pytest.mark.parametrize(
    ("passed_s", "verdict"),
    [([9], "unknown"), ([9, 55], "violated"), ([9, 80], "unknown"), ([55], "violated")],
    ids=["before the kill", "again", "again just before the stop", "after the kill"],
)
def test_a_skip_counts_once_the_restarted_consumer_has_made_it(passed_s, verdict):
    run = Application("t")
    run.produce("b", 1)
    run.process(error="TIMED_OUT", took_s=80)
    run.events += [*KILL, stopping(90)]
    for at_s in passed_s:
        run.steps += consumed(at_s, "b")
    assert Analysis(run.end(*log("a", "b")).history()).consumers.verdict("").verdict == verdict


@pytest.mark.parametrize(("end_s", "is_named"), [(309, True), (310, False)])
def test_a_consumer_that_is_behind_names_the_session(end_s, is_named):
    run = Application("t")
    run.process(error="TIMED_OUT", took_s=end_s)
    run.events += [*KILL, stopping(end_s)]
    assert (SETTING in Analysis(run.end(*log("a")).history()).consumers.undecided) == is_named


@pytest.mark.parametrize(("left_s", "verdict"), [(16, "violated"), (14, "unknown")])
def test_a_longer_wait_gives_a_skip_only_half_of_catch_up_s(left_s, verdict):
    run = Application("t")
    run.produce("b", 1)
    run.process(error="TIMED_OUT", took_s=75)
    run.steps.append(step("client-consume", run.now - left_s, value="b"))
    assert Analysis(run.end(*log("a", "b")).history()).consumers.verdict("").verdict == verdict
