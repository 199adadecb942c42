"""A consumer is killed at 10 s, so its group may be blocked until 55 s, plus a rebalance. Then a limit aborts the run."""

from kcontroller_chaos.backends.run import failure_event, run_timeout_error
from kcontroller_chaos.evaluation.parts import injected_part
from kcontroller_chaos.history.read import build_history
from tests.tools.histories.cluster_zxids import engine
from tests.tools.histories.events import S
from tests.tools.histories.killed_consumers import (
    BUILT_IN,
    KILL,
    SETTING,
    broker_fault,
    consumed,
    fault,
    started,
    stopping,
)
from tests.tools.named_rows import table

OVERTIME = {"workload": "", "limit": failure_event(run_timeout_error(30, "")).limit}


def aborted(end_s=30, events=KILL, steps=(), workload="own", limit="ready_s", **keys):
    failed = engine("run.failed", t_us=end_s * S, error="any words", workload=workload, limit=limit)
    return injected_part(build_history([started(**keys), *events, failed], operations=steps), (), None, ())


BORDERS = {
    "session": ({"end_s": 59}, {"end_s": 60}),
    "another workload": ({}, {"workload": "other"}),
    "crash": ({}, {"limit": ""}),
    "overtime": (OVERTIME, OVERTIME | {"end_s": 60}),
    "overtime after the stop": (OVERTIME, OVERTIME | {"events": [*KILL, stopping(20)]}),
    "no kill": ({}, {"events": []}),
    "built-in brokers": ({}, {"events": BUILT_IN + KILL}),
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
    "consumed again": ({"steps": consumed(9)}, {"steps": consumed(12)}),
    "only just rejoined": ({"steps": consumed(55), "end_s": 56}, {"steps": consumed(49), "end_s": 56}),
    "other copy consumed": (
        {"events": fault(10, target="workload:own/1"), "steps": consumed(12), "processes": 2},
        {"events": fault(10, target="workload:own/0"), "steps": consumed(12), "processes": 2},
    ),
}


@table("unknown,environment", BORDERS)
def test_an_aborted_run_is_unknown_only_while_the_group_may_be_blocked(unknown, environment):
    part = aborted(**unknown)
    assert part["verdict"] == "unknown"
    assert SETTING in part["detail"]
    assert aborted(**environment)["verdict"] == "environment"
