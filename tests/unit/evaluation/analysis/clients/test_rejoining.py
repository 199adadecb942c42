"""A consumer that copies `t` to `out` is killed at 10 s, so its group may be blocked until 55 s, plus a rebalance."""

import pytest

from kcontroller_chaos.analysis.clients.analysis import Analysis
from kcontroller_chaos.analysis.clients.arrivals import Arrivals
from kcontroller_chaos.analysis.clients.stored_logs import dump_logs
from kcontroller_chaos.backends.run import run_timeout_error
from kcontroller_chaos.evaluation.parts import injected_part
from kcontroller_chaos.history.read import build_history
from tests.tools.histories.cluster_zxids import engine
from tests.tools.histories.events import S
from tests.tools.histories.record_runs import Application, log
from tests.tools.histories.record_topics import logs
from tests.tools.named_rows import table

SETTING = "`session.timeout.ms`"
RELAY = {"topic": "out", "source": "t"}
LISTED = {"topic": "out", "messages": ["a", "b"]}


def fault(at_s, kind="kill", target="workload:own", status=-9, **fields):
    fields |= {"fault": f"at-{at_s}", "fault_kind": kind, "target": target}
    evidence = {} if kind == "pause" else {"statuses": [status], "exited_us": at_s * S}
    return [
        engine("fault.asked", t_us=at_s * S, **fields),
        engine("fault.applied", t_us=at_s * S, **fields),
        engine("fault.observed", t_us=at_s * S, evidence=evidence, **fields),
        engine("fault.healed", t_us=(at_s + 1) * S, **fields),
    ]


KILL = fault(10)


def broker_fault(at_s, **effect):
    return fault(at_s, target="node:0", node=0, effects=[effect])


def step(f, at_s, **fields):
    return {"id": 1, "workload": "own", "process": 0, "type": "ok", "f": f, "t_us": at_s * S, "topic": "t", **fields}


def consumed(at_s, **fields):
    return [step("client-consume", at_s, value="a", **fields)]


def sent(at_s):
    return [step("produce", at_s, value="a", type="invoke", workload="source")]


def started(**keys):
    return engine("workload.started", t_us=0, workload="own", name="command", arguments={"expect": [RELAY], **keys})


def stopping(at_s, copies=1, exited=()):
    return engine("workload.stopping", t_us=at_s * S, workload="own", copies=copies, exited_copies=list(exited))


def findings(end_s=30, events=KILL, steps=(), inputs="a b", outputs="a", exited=(), **keys):
    reads = []
    for topic, records in (("t", inputs), ("out", outputs)):
        reads.append(step("topic-read", end_s, topic=topic, logs=dump_logs(logs(records)), due_ends=[[0, 9], [1, 9]]))
    events = [started(**keys), *events, stopping(end_s, keys.get("processes", 1), exited)]
    return Arrivals(build_history(events, operations=[*steps, *reads])).findings


BORDERS = {
    "session": ({"end_s": 59}, {"end_s": 60}),
    "no kill": ({}, {"events": []}),
    "pause": ({}, {"events": fault(10, "pause")}),
    "target": ({"events": fault(10, target="workload:own/0")}, {"events": fault(10, target="workload:other")}),
    "stop": (
        {"events": fault(10, "graceful_stop", status=0), "end_s": 59},
        {"events": fault(10, "graceful_stop", status=0), "end_s": 60},
    ),
    "built-in brokers": ({}, {"events": [engine("node.started", t_us=0, node=0, pid=1), *KILL]}),
    "killed while joining": (
        {"events": KILL + fault(20), "end_s": 104},
        {"events": KILL + fault(20) + fault(25), "end_s": 120},
    ),
    "killed after joining": ({"events": KILL + fault(70), "end_s": 119}, {"events": KILL + fault(70), "end_s": 120}),
    "time of a broker's exit": (
        {"events": KILL + broker_fault(50, effect="exit"), "end_s": 80},
        {"events": KILL + broker_fault(60, effect="exit"), "end_s": 80},
    ),
    "slow broker": ({}, {"events": KILL + broker_fault(50, effect="link-delay", link="zookeeper"), "end_s": 80}),
    "later message arrived": ({"inputs": "b / a"}, {"inputs": "b a"}),
    "consumed again": ({"steps": consumed(9)}, {"steps": consumed(12)}),
    "only just rejoined": ({"steps": consumed(55), "end_s": 56}, {"steps": consumed(49), "end_s": 56}),
    "other copy consumed": (
        {"events": fault(10, target="workload:own/1"), "steps": consumed(12), "processes": 2},
        {"events": fault(10, target="workload:own/0"), "steps": consumed(12), "processes": 2},
    ),
    "delivered again": ({"steps": sent(9)}, {"steps": sent(12)}),
    "exited": ({"exited": [0], "processes": 2}, {"exited": [0]}),
    "no consumer": ({"expect": [LISTED], "consumes": ["t"]}, {"expect": [LISTED]}),
    "unexpected message": ({}, {"outputs": "a c"}),
    "consumer of the output": (
        {"outputs": "a b", "consumes": ["out"], "steps": consumed(9, topic="out")},
        {"outputs": "b a", "consumes": ["out"], "steps": consumed(9, topic="out")},
    ),
}


@table("unknown,violated", BORDERS)
def test_a_missing_message_is_unknown_only_while_the_group_may_be_blocked(unknown, violated):
    [doubt] = findings(**unknown)
    assert doubt.is_doubt
    assert SETTING in doubt.text
    assert not all(finding.is_doubt for finding in findings(**violated))


NOT_READY = "failed: `command` was restarted by a fault and must meet `ready` again, but was not ready within 30 s"
ABORTS = {
    "not ready": (f"the workload own {NOT_READY}", 59, "unknown"),
    "not ready after the session": (f"the workload own {NOT_READY}", 60, "environment"),
    "another workload": (f"the workload other {NOT_READY}", 30, "environment"),
    "crash": ("the workload own failed: `command` exited with status 1", 30, "environment"),
    "overtime": (str(run_timeout_error(30, "")), 30, "unknown"),
    "overtime after the session": (str(run_timeout_error(60, "")), 60, "environment"),
}


@table("error,at_s,verdict", ABORTS)
def test_a_limit_that_aborts_the_run(error, at_s, verdict):
    failed = engine("run.failed", t_us=at_s * S, error=error, of_workload=True)
    part = injected_part(build_history([started(), *KILL, failed]), (), None, ())
    assert part["verdict"] == verdict
    assert (SETTING in part["detail"]) == (verdict == "unknown")


@pytest.mark.parametrize(("end_s", "is_named"), [(59, True), (60, False)])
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
