"""What the period of a fault tells checks and readers: its times, its reach and its name."""

import pytest

from kcontroller_chaos.analysis.faults import applied_faults, attempts, describe_faults, list_faults
from kcontroller_chaos.analysis.health.model import undisturbed
from kcontroller_chaos.effects import Exit, LinkCut, LinkDelay, LinkReset, Pause, ZooKeeperIsolation, ZooKeeperLag
from tests.tools.histories.events import S, action, at, fault, history


def period_of(events):
    (period,) = attempts(history(*events, at(60, "run.ended")))
    return period


def asked(**fields):
    return at(10, "fault.asked", **{"fault": "f", "fault_kind": "mine", "mode": None, **fields})


TEST_PAUSES = [action(10, "pause", "1"), action(20, "resume", "1")]
TIMES = {
    "a healing is recorded after it acts": (fault(10, 20), [10, 19.9], [10, 20]),
    "never healed": (fault(10, 20)[:2], [10, 60], [10, 60]),
    "an action is recorded before it acts": (TEST_PAUSES, [10.1, 20], [10, 20.1]),
}


@pytest.mark.parametrize(("events", "certain_s", "possible_s"), TIMES.values(), ids=TIMES)
def test_when_a_fault_was_certainly_and_possibly_in_effect(events, certain_s, possible_s):
    period = period_of(events)
    assert [t_us / S for t_us in period.certain] == certain_s
    assert [t_us / S for t_us in period.possible] == possible_s


def test_only_a_fault_that_fired_counts_as_applied():
    run = history(*fault(1, 2, name="fired"), *fault(3, 4, end="skipped"), asked(), *TEST_PAUSES)
    assert [period.fault for period in applied_faults(run)] == ["fired"]


@pytest.mark.parametrize(("fields", "nodes"), [({}, ()), ({"node": 0}, (0,)), ({"node": 1, "nodes": [1, 2]}, (1, 2))])
def test_the_nodes_of_a_fault(fields, nodes):
    assert period_of([asked(**fields)]).nodes == nodes


@pytest.mark.parametrize(
    ("effect", "stops"),
    [
        (Pause(), True),
        (Exit(), True),
        (LinkCut(link="zookeeper"), True),
        (LinkCut(link="control"), False),
        (LinkDelay(link="zookeeper", delay_ms=5), False),
    ],
)
def test_what_keeps_only_its_own_node_from_leading(effect, stops):
    period = period_of(fault(10, 20, effect))
    assert period.stops(1) is stops
    assert not period.stops(2)


@pytest.mark.parametrize(
    ("effects", "calm"),
    [
        ([LinkCut(link="client")], True),
        ([LinkCut(link="data")], False),
        ([LinkCut(link="client"), Pause()], False),
        ([], False),
    ],
)
def test_only_a_fault_on_clients_alone_leaves_the_cluster_undisturbed(effects, calm):
    assert undisturbed([period_of(fault(10, 20, *effects))]).covers(15 * S) is calm


LAG = ZooKeeperLag(link="zookeeper", delay_ms=5)


@pytest.mark.parametrize(
    ("declared", "effects"),
    [
        (ZooKeeperIsolation(servers="follower"), (ZooKeeperIsolation(servers="leader"),)),
        (LAG, (LAG, LinkReset(link="zookeeper"))),
        (Pause(), (Pause(),)),
    ],
)
def test_evidence_completes_only_the_effects_on_a_server(declared, effects):
    observed = at(11, "fault.observed", fault="f", node=1, evidence={"role": "leader", "moved": True})
    assert period_of([*fault(10, 20, declared), observed]).effects == effects
    assert period_of(fault(10, 20, declared)).effects == (declared,)


@pytest.mark.parametrize(("parameters", "main_only"), [(None, False), ({"processes": "main"}, True)])
def test_the_effects_in_an_old_run_follow_from_the_stored_parameters(parameters, main_only):
    assert period_of([asked(fault_kind="pause", parameters=parameters)]).effects == (Pause(main_only=main_only),)


@pytest.mark.parametrize(
    ("events", "text"),
    [
        (fault(10, 20), "fault f (mine on node 1), 10.000 s to 20.000 s"),
        (fault(10, 10, node=None), "fault f (mine), 10.000 s"),
        (fault(10, 20, ends_process=True), "fault f (mine on node 1), applied at 10.000 s"),
        (fault(10, 10, parameters={"processes": "main"}), "fault f (mine on node 1, main process only), 10.000 s"),
        (TEST_PAUSES, "the test's pause(1), 10.000 s to 20.000 s"),
    ],
)
def test_a_fault_is_shown_with_its_target_and_times(events, text):
    assert str(period_of(events)) == text


@pytest.mark.parametrize(
    ("t_s", "test_began_s", "text"),
    [
        (9, 0, "before any fault"),
        (10, 0, "during fault long"),
        (30, 10, "during fault long"),
        (31, 0, "after fault long"),
        (31, 11, "after fault short"),
        (31, 16, "before any fault of this test"),
    ],
)
def test_a_time_is_placed_among_the_faults_of_its_test(t_s, test_began_s, text):
    run = history(*fault(10, 30, name="long"), *fault(15, 20, name="short"))
    description = describe_faults(run, t_s * S, t_s * S, test_began_s * S)
    assert description.partition(" (")[0] == text


def test_a_failure_without_a_time_is_not_placed_during_a_fault():
    run = history(*fault(10, 30, name="long"), *fault(15, 20, name="short"))

    assert "fault short (" in list_faults(run)
    assert list_faults(run, 21 * S).startswith("possible causes include fault long (")  # as from a wider fixture
    assert "fault short (" not in list_faults(run, 21 * S)
    assert list_faults(run, 31 * S) == "there was no fault"
