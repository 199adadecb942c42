"""The verdicts and figures of a run in which the `controllers` 101 and 102 lead Kafka's brokers 1 and 2."""

import pytest

from kcontroller_chaos.effects import Pause
from kcontroller_chaos.evaluation.final_balance import final_brokers
from kcontroller_chaos.evaluation.recovery_waits import Waits
from kcontroller_chaos.invariants import NO_CONTROLLERS, check_all
from kcontroller_chaos.znode_invariants import failover_within
from tests.tools.histories.cluster_invariants import (
    TOOL,
    assign,
    create,
    elect,
    expire,
    history_of,
    of_node,
    register,
    restart,
    state,
    status,
    tree,
    txn,
)
from tests.tools.histories.events import HELD, IDLE, UNKNOWN, VIOLATED, S, at, exits, fault

ROLES = "roles-stay-separate"
METADATA = "metadata-agrees-after-healing"
ONE_CONTROLLER = "one-controller-after-healing"
NODES = [1, 2, 101, 102]


def start(node, t_s):
    if node < 100:
        events = [at(0, "session.granted", node=node, session=hex(node), timeout_ms=3000)]
    else:
        connected = of_node(0, node, "zk.state", state="connected", session=hex(node))
        events = [of_node(0, node, "node.started", node=node), connected]
    return [*events, txn(t_s - 0.01, node, kind="create-session"), register(t_s, node)]


def answer(node, **changed):
    known = {"leader": 1, "leader_epoch": 0, "isr": [1, 2], "replicas": [1, 2], **changed}
    metadata = {"controller": 101, "brokers": dict.fromkeys(map(str, NODES), "h:1"), "partitions": {"t-0": known}}
    return at(59, "node.metadata", node=node, metadata=metadata)


CONTROLLERS = at(0, "run.controllers", nodes=[101, 102])
CLUSTER = [
    *start(1, 0.1),
    *start(2, 0.2),
    *start(101, 0.3),
    *start(102, 0.4),
    elect(0.5, 101, 1),
    at(0.6, "run.started"),
]
FIRST_STATE = state(1.1, 1, [1, 2], by=101, kind="create")
TOPIC = [assign(1, [1, 2], TOOL, "create"), FIRST_STATE]
STATUSES = [status(101, active=True), status(102)]
ANSWERS = [answer(1), answer(2)]
TREE = tree(controller=101, controller_owner=hex(101), brokers=NODES)
ENDED = at(61, "run.ended")
END = [*STATUSES, *ANSWERS, TREE, ENDED]


def check(*events):
    return {entry["name"]: entry for entry in check_all(history_of([CONTROLLERS, *CLUSTER, *events]))}


def test_a_correct_run_holds_and_what_kafka_does_not_record_is_never_exercised():
    verdicts = {name: entry["verdict"] for name, entry in check(*TOPIC, *END).items()}
    assert set(verdicts.values()) == {HELD, IDLE}
    assert [verdicts[name] for name in (ROLES, METADATA, ONE_CONTROLLER)] == [HELD] * 3
    assert verdicts["replicas-hosted-after-healing"] == IDLE


def test_other_runs_do_not_list_the_roles():
    assert ROLES not in {entry["name"] for entry in check_all(history_of([*CLUSTER, *TOPIC, *END]))}


@pytest.mark.parametrize(
    ("events", "seen"),
    [
        ([*TOPIC, expire(2, 101), elect(3, 102, 2)], ""),
        ([*TOPIC, expire(2, 101), elect(3, 2, 2)], "Kafka's broker 2 became the controller"),
        ([*TOPIC, expire(2, 101), create(3, "/controller", {"brokerid": 2})], ""),
        ([assign(0.9, [101, 2], 1, "create"), assign(1, [1, 2], 101), FIRST_STATE], ""),
        ([assign(1, [1, 2, 102], 1, "create"), FIRST_STATE], "t-0 has a replica on node 102, which only controls"),
        ([*TOPIC, assign(2, [1, 2, 101], 101)], "t-0 has a replica on node 101, which only controls"),
    ],
    ids=["failover", "broker-elected", "written-by-a-test", "replaced-in-time", "not-replaced", "reassigned"],
)
def test_roles_stay_separate(events, seen):
    entry = check(*events, *END)[ROLES]
    assert (entry["verdict"], entry["seen"]) == (VIOLATED if seen else HELD, seen)


@pytest.mark.parametrize(
    ("second", "verdict"), [([answer(2, isr=[1])], VIOLATED), ([answer(2, replicas=[2, 1])], VIOLATED), ([], UNKNOWN)]
)
def test_each_broker_must_report_the_metadata_of_zookeeper(second, verdict):
    entry = check(*TOPIC, *STATUSES, answer(1), *second, TREE, ENDED)[METADATA]
    assert entry["verdict"] == verdict
    assert "node 2" in entry["seen"]


def test_a_broker_that_responds_must_be_registered():
    entry = check(*TOPIC, *STATUSES, *ANSWERS, {**TREE, "brokers": [1, 101, 102]})["nodes-stay-up"]
    assert entry["seen"] == "running but not registered: node 2"


def killed(t_s, node):
    return at(t_s, "test.action", action="kill", targets=[str(node)])


@pytest.mark.parametrize(
    ("events", "verdicts"),
    [
        ([killed(2, 102)], [IDLE, IDLE, HELD]),
        ([exits(2, 102)], [IDLE, IDLE, VIOLATED]),
        ([status(102)], [VIOLATED, VIOLATED, VIOLATED]),
        ([], [UNKNOWN, VIOLATED, HELD]),
        ([killed(2, 102), restart(3, 102)], [UNKNOWN, VIOLATED, HELD]),
    ],
    ids=["killed", "crashed", "idle", "silent", "restarted"],
)
def test_only_the_end_of_all_controllers_excuses_their_work(events, verdicts):
    vacant = {**TREE, "controller": None, "controller_owner": None, "brokers": [1, 2]}
    entries = check(*TOPIC, killed(2, 101), *events, *ANSWERS, vacant)
    assert [entries[name]["verdict"] for name in (ONE_CONTROLLER, METADATA, "nodes-stay-up")] == verdicts
    assert (NO_CONTROLLERS in entries[ONE_CONTROLLER].get("unchecked", ())) == (verdicts[0] == IDLE)


def test_controllers_do_not_count_in_the_balance():
    history = history_of([CONTROLLERS, *CLUSTER, *TOPIC, *END])
    assert [broker["id"] for broker in final_brokers(history)] == [1, 2]


def test_a_recovery_waits_for_a_controller_although_all_brokers_live():
    history = history_of([CONTROLLERS, *CLUSTER, expire(2, 102), expire(3, 101), register(7, 102), elect(8, 102, 2)])
    assert Waits(history).for_controller(2 * S, 9 * S) == [(3 * S, 7 * S)]


@pytest.mark.parametrize(("paused", "is_violated"), [(102, False), (2, True)])
def test_only_another_controller_could_have_taken_over(paused, is_violated):
    events = [*fault(2, 20, Pause(), node=paused), expire(3, 101), elect(20.5, 102, 2), *END]
    (invariant,) = failover_within("/controller", 5)
    verdict = invariant.check(history_of([CONTROLLERS, *CLUSTER, *events])).verdict
    assert (verdict == VIOLATED) is is_violated
