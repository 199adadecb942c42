"""The periods and effects of faults and test actions, and what they excuse."""

import pytest

from kcontroller_chaos import effects
from kcontroller_chaos.analysis.faults import attempts, fault_periods
from kcontroller_chaos.analysis.health.cluster import health
from kcontroller_chaos.analysis.intervals import FOREVER
from kcontroller_chaos.effects import DataLoss, Exit, LinkCut, LinkDelay, Pause, ZooKeeperDown
from kcontroller_chaos.evaluation.coverage import Plan
from kcontroller_chaos.evaluation.verdict import evaluate_history
from kcontroller_chaos.faults import kcontroller_faults
from kcontroller_chaos.history.validation import event_problem
from kcontroller_chaos.invariants import named
from tests.tools.histories.events import S, action, at, exits, fault, history


@pytest.mark.parametrize("kind", kcontroller_faults(), ids=lambda kind: f"{kind.kind}:{kind.mode}")
def test_each_builtin_fault_declares_effects_that_a_stored_run_gets_too(kind):
    declared = tuple(kind().declared_effects())
    asked = at(0, "fault.asked", fault="f", fault_kind=kind.kind, mode=kind.mode, node=1, parameters=kind().parameters)
    recorded = asked | {"effects": [effects.encode_effect(one) for one in declared]}
    assert [attempts(history(event))[0].effects for event in (asked, recorded)] == [declared, declared]


def test_a_plugin_fault_does_not_get_the_effects_of_a_builtin_one_with_its_name():
    (period,) = fault_periods(history(*(event | {"fault_kind": "disk_wipe"} for event in fault(1, 2, effects=None))))
    assert not period.declared and not period.has(DataLoss)


def test_a_fault_that_never_fired_has_no_period_and_an_id_may_be_used_again():
    events = history(*fault(1, 2, end="skipped"), *fault(3, 4), *fault(5, 6)[:2], at(9, "run.ended"))
    assert [(one.asked_us, one.end_us, one.to_us) for one in fault_periods(events)] == [
        (3 * S, 4 * S, 4 * S),
        (5 * S, FOREVER, 9 * S),
    ]
    assert len(attempts(events)) == 3


def test_each_link_of_a_test_action_heals_alone():
    calls = history(
        action(1, "net.cut", "0, 1, direction=a-to-b"),
        action(2, "pause", "2, processes=main"),
        action(3, "net.heal", "1, 0, plane=data"),
        action(4, "resume", "2"),
        action(5, "net.heal"),
    )
    assert [(one.nodes, one.effects, one.end_us // S) for one in fault_periods(calls)] == [
        ((0,), (LinkCut(link="control", peer=1, connections="outbound"),), 5),
        ((0,), (LinkCut(link="data", peer=1, connections="outbound"),), 3),
        ((2,), (Pause(main_only=True),), 4),
    ]


@pytest.mark.parametrize(
    ("make", "message"),
    [
        (lambda: LinkCut(link="zk"), "`link` must be one of zookeeper, control, data, client, not 'zk'"),
        (lambda: LinkDelay(link="data", delay_ms=-1), "`delay_ms` must be a number that is not negative"),
        (lambda: LinkDelay(link="data", delay_ms=float("nan")), "`delay_ms` must be"),
    ],
)
def test_an_invalid_effect_is_rejected(make, message):
    with pytest.raises(ValueError, match=message):
        make()


def test_a_damaged_effect_is_an_invalid_event():
    asked = fault(1, 2, effects=[{"effect": "flood"}], target=None, session=None, zxid=0, parameters={})[0]
    problem = event_problem({"writer": "engine", "seq": 0, "ends_process": False, "statuses": [], **asked})
    assert problem == "invalid fault.asked event: `effects[0]` is not a known effect"


@pytest.mark.parametrize(
    ("events", "connected", "replicating"),
    [
        (fault(1, 2), [0, 1], True),
        (fault(1, 2, Pause()), [0], False),
        (fault(1, 2, LinkCut(link="zookeeper")), [0], True),
        (fault(1, 2, LinkCut(link="data", peer=2)), [0, 1], True),
        (fault(1, 2, LinkCut(link="data", connections="outbound")), [0, 1], True),
        (fault(1, 2, LinkCut(link="data", connections="inbound")), [0, 1], False),
        (fault(1, 2, ZooKeeperDown(), node=None), [], True),
        (fault(1, 2, effects=None), [], False),
    ],
)
def test_a_fault_suspends_only_what_it_declares(events, connected, replicating):
    timing = at(0, "run.timing", bound_us=5, scale=1, session_timeout_ms=1, config={})
    starts = [at(0, "node.started", node=node, writer=f"node-{node}") for node in (0, 1)]
    model = health(history(timing, *starts, *events, at(9, "run.ended")))
    assert [node for node in (0, 1) if model.connected(node).covers(3 * S // 2)] == connected
    assert model.replication(0, 1).covers(3 * S // 2) == replicating


@pytest.mark.parametrize(
    ("declared", "times_s", "verdict"),
    [
        ([Exit(graceful=True)], [2], "held"),
        ([Exit(graceful=True)], [2, 3], "violated"),  # the restarted process crashed
        ([Exit()], [2, 3], "held"),  # as after `bounce`
        ([Exit()], [2, 5], "violated"),
        ([], [5], "held"),
        ([], [20], "violated"),
    ],
)
def test_a_fault_explains_an_exit_only_while_it_reaches_that_process(declared, times_s, verdict):
    events = history(*fault(1, 4, *declared, ends_process=True), *map(exits, times_s), at(30, "run.ended"))
    assert named("nodes-stay-up").check(events).verdict == verdict


@pytest.mark.parametrize(("killed_first", "verdict"), [(True, "held"), (False, "violated")])
def test_an_exit_at_the_time_of_a_stop_request_counts_only_if_it_follows_the_request(killed_first, verdict):
    kill = fault(0.5, 1, Exit(), name="kill", ends_process=True)
    stop = fault(1, 4, Exit(graceful=True), ends_process=True)
    tied = [exits(1), *stop] if killed_first else [*stop, exits(1)]
    events = history(*kill, *tied, exits(2), at(30, "run.ended"))
    assert named("nodes-stay-up").check(events).verdict == verdict


@pytest.mark.parametrize(
    ("before_s", "after_s", "verdict"), [([], [1], "held"), ([1], [2], "violated"), ([], [2, 2], "violated")]
)
def test_a_stop_request_explains_only_the_next_exit_even_at_equal_times(before_s, after_s, verdict):
    stop = fault(1, 4, Exit(graceful=True), ends_process=True)
    events = history(*map(exits, before_s), *stop, *map(exits, after_s), at(30, "run.ended"))
    assert named("nodes-stay-up").check(events).verdict == verdict


CUT = LinkCut(link="zookeeper")


@pytest.mark.parametrize(("healed_s", "notes"), [(1.5, 0), (4, 1)])
def test_a_cut_that_outlasts_its_duration_has_a_note(healed_s, notes):
    *begun, healed = fault(1, healed_s, CUT)
    observed = healed | {"kind": "fault.observed", "evidence": {}}
    plan, run = Plan(faults=("f",), durations_us={"f": 400_000}), {"system": {"command": "x"}}
    found = evaluate_history(history(*begun, observed, healed), plan, [], run=run)["notes"]
    assert ["lasted longer than its `duration_s` of 0.4 s" in note for note in found] == [True] * notes


@pytest.mark.parametrize("timed", [True, False])
def test_only_an_invariant_that_ran_is_named_as_suspended(timed):
    timing = [at(0, "run.timing", bound_us=5, scale=1, session_timeout_ms=1, config={})] * timed
    events = history(*timing, *fault(1, 2, effects=None))
    found = evaluate_history(events, invariants=[named("roles-in-time")])["notes"]
    assert ["suspended roles-in-time" in note for note in found] == [True] * timed
