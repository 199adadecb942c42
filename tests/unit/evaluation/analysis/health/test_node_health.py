"""How the processes, sessions and log directories of a broker limit its health. Node 0 of three is the controller."""

import pytest

from kcontroller_chaos.analysis.health.backlogs import backlogs
from kcontroller_chaos.analysis.health.cluster import health
from kcontroller_chaos.effects import Exit
from pytest_kcontroller.model.cluster import TopicPartition
from tests.tools.histories.cluster_duties import STATE, TOOL, cluster, dies, failover, paused, request, restarts, state
from tests.tools.histories.events import S, action, at, exits, fault
from tests.tools.histories.health import gaps_s
from tests.tools.histories.service_events import create, has_session, of_node, opened, put

FROM_10 = [(10, 60)]
REGISTRATIONS = {
    "its process exits": ([exits(10)], FROM_10),
    "exit and restart": ([exits(10), *restarts(19.8, 1)], [(10, 20)]),
    "it opens another session": ([opened(10, "0xb1"), has_session(1, 10, "0xb1")], FROM_10),
    "a tool edits it": ([put(10, TOOL, "/brokers/ids/1")], FROM_10),
    "a tool takes its id": ([dies(10, 1), create(20, TOOL, "/brokers/ids/1")], FROM_10),
    "a fault asks it to stop": (fault(10, 20, Exit(graceful=True)), FROM_10),
    "a kill counts from the exit": ([*fault(8, 20, Exit()), exits(10)], FROM_10),
    "a test kills it": ([action(10, "kill", "1")], FROM_10),
    "a test kills another node": ([action(10, "kill", "2")], []),
    "its second session": ([*restarts(10, 1), opened(10.1, "0xb1")], [(10, 10.2)]),
}


@pytest.mark.parametrize(("events", "gaps"), REGISTRATIONS.values(), ids=REGISTRATIONS)
def test_a_registration_counts_only_while_its_process_uses_that_session(events, gaps):
    assert gaps_s(health(cluster(opened(0, "0xa1"), *events)).registered(1)) == gaps


def test_a_tool_that_owns_the_controller_znode_has_no_term():
    model = health(cluster(dies(10, 0), create(20, TOOL, "/controller")))
    assert [tenure.node for tenure in model.controllers] == [0, None]
    assert [term.node for term in model.terms] == [0]
    assert gaps_s(model.controller) == FROM_10


def replica(t_s, step):
    return of_node(1, t_s, f"broker.{step}", topic="t", partition=0, seq=t_s)


def directory_fails(t_s, partition, node=1):
    return of_node(node, t_s, "broker.log-dir-offline", partitions=[partition], seq=t_s)


HOSTED = replica(6, "become-follower")
REPLICAS = {
    "in another directory": ([HOSTED], []),
    "never hosted": ([], FROM_10),
    "hosted only afterwards": ([replica(11, "become-follower")], FROM_10),
    "stopped before": ([HOSTED, replica(8, "stop-replica")], FROM_10),
    "stopped afterwards": ([HOSTED, replica(20, "stop-replica")], [(20, 60)]),
    "leads afterwards": ([HOSTED, replica(20, "become-leader")], []),
    "fails on another node": ([HOSTED, directory_fails(20, "t-0", node=2)], []),
    "restart": ([HOSTED, *restarts(20, 1), replica(21, "become-leader") | {"writer": "node-1.2"}], [(20, 20.2)]),
}


@pytest.mark.parametrize(("events", "gaps"), REPLICAS.values(), ids=REPLICAS)
def test_a_failed_directory_excuses_a_replica_unless_it_is_known_to_be_elsewhere(events, gaps):
    model = health(cluster(directory_fails(10, "t-1"), *events))
    assert gaps_s(model.eligible_for(1, TopicPartition("t", 0))) == gaps


ENDS = {
    "final snapshot": (at(50, "zk.tree"), 50),
    "tampering": (put(40, TOOL, "/controller_epoch", "7"), 40),
    "exit in the teardown": (exits(70), 60),
    "later event of a node": (of_node(1, 70, "node.stopping", node=1), 60),
}


@pytest.mark.parametrize(("event", "end_s"), ENDS.values(), ids=ENDS)
def test_when_the_observation_ends(event, end_s):
    assert health(cluster(event)).end_us == end_s * S


SUSPECTS = {
    "pause until two timeouts before": (paused(1, 10, 24), "f (mine)"),
    "earlier pause": (paused(1, 10, 23.9), ""),
    "pause of another node": (paused(2, 10, 24), ""),
    "kill": (fault(29, 31, Exit()), "f (mine)"),
    "fault without effects, just injected": (fault(24, 40), "f (mine)"),
    "fault without effects, injected earlier": (fault(23.9, 40), ""),
}


@pytest.mark.parametrize(("events", "cause"), SUSPECTS.values(), ids=SUSPECTS)
def test_which_fault_explains_a_lost_registration(events, cause):
    assert health(cluster(*events, dies(30, 1))).registered(1).hindrance(30 * S, 60 * S) == cause


def test_a_fault_on_a_former_controller_does_not_explain_a_vacancy():
    model = health(cluster(*failover(10), dies(20, 2), *paused(0, 20, 30)))
    assert model.controller.hindrance(20 * S, 30 * S) == ""


def test_each_created_state_counts_as_one_partition():
    assert health(cluster(request(10, STATE), state(11, 1, [1]))).partitions == 1


@pytest.mark.parametrize(("length_us", "pauses"), [(100, 0), (101, 1)])
def test_a_burst_counts_if_it_exceeds_a_tenth_of_the_bound(length_us, pauses):
    assert len(list(backlogs(range(length_us + 1), bound_us=1000, partitions=1))) == pauses
