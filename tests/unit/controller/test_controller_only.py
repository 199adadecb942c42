"""Controller-only nodes are in UpdateMetadata, but get no replicas and are hidden from selectors."""

import json
from collections import Counter

import pytest

from pytest_kcontroller.model.cluster import Address, Broker, Endpoint, LeaderAndIsr
from pytest_kcontroller.model.election import ElectionReason
from pytest_kcontroller.plugin.manager import load_plugins
from pytest_kcontroller.runtime.holds import BEFORE_TOPIC_WRITE
from pytest_kcontroller.utils.turns import MAX_REQUEST_PARTITIONS
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import (
    AlterPartitionReassignmentsRequest,
    ReassignablePartition,
    ReassignableTopic,
)
from pytest_kcontroller.zookeeper.session import Create, SetData
from pytest_kcontroller.zookeeper.znodes import (
    REASSIGN_PARTITIONS,
    broker_path,
    decode_broker,
    decode_topic,
    encode_broker,
    encode_reassignments,
    topic_path,
)
from tests.tools.controller_box import ControllerBox, partition

CONTROLLERS = (101, 102)
DEFAULTS = load_plugins(installed=False).selectors_for({})


@pytest.fixture
def box():
    with ControllerBox(controllers=CONTROLLERS) as box:
        yield box


def replicas(box, topic="t"):
    return [
        list(assignment.replicas) for assignment in decode_topic(topic, box.data(topic_path(topic))).partitions.values()
    ]


def live_brokers(box):
    return {broker.id: broker for broker in box.sent("UpdateMetadata", to=2)[-1].request.live_brokers}


def test_update_metadata_follows_every_registered_listener():
    plain = Endpoint("INTERNAL", Address("h", 1))

    def registration(*more):
        return encode_broker(Broker(id=1, address=plain.address, endpoints=(plain, *more)), 0)

    def sent():
        return [(e.listener, e.host, e.port, e.security_protocol) for e in live_brokers(box)[1].endpoints]

    with ControllerBox(brokers=(2,)) as box:
        box.write(Create(broker_path(1), registration(Endpoint("SECURE", Address("s", 2), "SASL_SSL"))))
        box.start()
        assert sent() == [("INTERNAL", "h", 1, 0), ("SECURE", "s", 2, 3)]
        box.write(SetData(broker_path(1), registration(Endpoint("CLIENT", Address("c", 3)))))
        assert sent() == [("INTERNAL", "h", 1, 0), ("CLIENT", "c", 3, 0)]


def test_an_unusable_listener_does_not_hide_its_broker():
    data = json.dumps({"endpoints": ["SSL://:1", "OTHER://h:2", "PLAINTEXT://h:3"]}).encode()
    assert decode_broker(1, data, 0).endpoints == (Endpoint("PLAINTEXT", Address("h", 3)),)


@pytest.mark.parametrize("rack", [None, "a"])
def test_controllers_have_a_rack_exactly_if_the_brokers_do(rack):
    with ControllerBox(brokers=(), controllers=(0, 101)) as box:
        box.move_broker(0, 9000, rack="x")
        box.register_broker(2, rack=rack)
        box.start()
        assert {number: broker.rack for number, broker in live_brokers(box).items()} == {0: rack, 2: rack, 101: rack}


def test_selectors_and_metrics_see_only_brokers():
    seen = []

    class Spy:
        name = "spy"

        def select(self, partition, reason):
            seen.append(([broker.id for broker in partition.brokers], list(partition.brokers.racks)))
            return DEFAULTS[reason].select(partition, reason)

    with ControllerBox(controllers=CONTROLLERS, selectors={**DEFAULTS, ElectionReason.OFFLINE: Spy()}) as box:
        box.start()
        box.create_topic("t", [[3, 2]])
        box.remove_broker(3)
        assert seen == [([1, 2], [1, 2, 3])]
        assert box.controller.metrics()["ActiveBrokerCount"] == 2


@pytest.mark.parametrize("before_failover", [False, True])
@pytest.mark.parametrize("topic_id", ["", None])
def test_new_replicas_move_to_brokers_before_the_first_election(box, before_failover, topic_id):
    if not before_failover:
        box.start()
    box.create_topic("t", [[1, 2], [2, 3], [3, 101], [101, 102], [102, 1], [102, 101]], topic_id=topic_id)
    if before_failover:
        box.start()
    rows = replicas(box)
    assert Counter(row[1] for row in rows) == {1: 2, 2: 2, 3: 2}
    assert all(len(set(row)) == 2 for row in rows)
    assert Counter(row[0] for row in rows) == {1: 2, 2: 2, 3: 2}
    assert [list(state.isr) for _, state in box.states_written()] == rows
    assert list(box.recipients("LeaderAndIsr")) == [1, 2, 3]
    assert box.events("controller.event-failed") == []


def test_added_partitions_move_too(box):
    box.start()
    box.create_topic("t", [[1, 2]])
    box.change_topic("t", [[1, 2], [101, 2]])
    old, added = replicas(box)
    assert old == [1, 2]
    assert len({1, 2, 3}.intersection(added)) == 2
    assert box.state("t-1").leader == added[0]


def test_moved_partitions_span_the_racks(box):
    for broker, rack in {1: "a", 2: "a", 3: "b"}.items():
        box.move_broker(broker, 9000 + broker, rack=rack)
    box.start()
    box.create_topic("t", [[1, 101], [1, 102]])
    assert all(3 in row for row in replicas(box))


def test_leaders_and_their_successors_are_even_with_racks(box):
    for broker, rack in {1: "a", 2: "b", 3: "c"}.items():
        box.move_broker(broker, 9000 + broker, rack=rack)
    box.start()
    box.create_topic("t", [[1, 2, 3], [2, 3, 101], [3, 101, 2], [101, 2, 3], [102, 2, 3]] * 6)
    assert list(Counter(map(tuple, replicas(box))).values()) == [5] * 6


def test_small_topics_have_different_leaders(box):
    box.start()
    for number in range(12):
        box.create_topic(f"t{number}", [[101]])
    leaders = Counter(box.state(f"t{number}-0").leader for number in range(12))
    assert min(leaders[broker] for broker in (1, 2, 3)) >= 3


@pytest.mark.slow
def test_a_restarted_broker_gets_whole_requests(box):
    count = MAX_REQUEST_PARTITIONS + 1
    box.start()
    box.create_topic("t", [[2, 3]] * count)
    box.remove_broker(3)
    box.forget()
    box.register_broker(3)
    for kind in ("LeaderAndIsr", "UpdateMetadata"):
        assert len(box.sent(kind, to=3)[0].entries) == count


@pytest.mark.parametrize(
    ("written", "offline", "reports"),
    [([101, 2], [], 0), ([101, 2, 3], [1], 0), ([101, 2, 3, 102], [1, 0], 1)],
)
def test_stopped_and_then_unknown_brokers_keep_the_replication_factor(box, written, offline, reports):
    box.start()
    box.remove_broker(1)
    box.create_topic("t", [written])
    assert replicas(box) in ([[2, 3, *offline]], [[3, 2, *offline]])
    assert box.state("t-0").leader in (2, 3)
    assert len(box.events("controller.event-failed")) == reports


def test_without_live_brokers_the_stopped_ones_take_turns(box):
    box.start()
    box.remove_broker(1, 2, 3)
    box.create_topic("t", [[101, 102]] * 3)
    assert replicas(box) == [[1, 2], [2, 3], [3, 1]]


def test_unknown_brokers_have_neither_a_known_id_nor_a_controllers():
    with ControllerBox(brokers=(0,), controllers=(1,)) as box:
        box.start()
        box.create_topic("t", [[1, 0]])
        assert replicas(box) == [[0, 2]]


def test_known_partition_without_a_leader_stays_when_an_added_one_moves(box):
    box.start()
    box.create_topic("t", [[9]])
    box.change_topic("t", [[9], [101]])
    assert replicas(box)[0] == [9]
    box.change_topic("t", [[101], replicas(box)[1]])
    assert replicas(box)[0] in ([1], [2], [3]), "unless a tool moves it to a controller"


def test_a_concurrent_change_of_the_topic_is_not_overwritten(box):
    box.start()
    box.hold(BEFORE_TOPIC_WRITE)
    box.create_topic("t", [[101]])
    box.change_topic("t", [[101], [3]])
    box.release(BEFORE_TOPIC_WRITE)
    assert replicas(box) == [[box.state(name).leader] for name in ("t-0", "t-1")]
    assert len([op for op in box.written() if op.path == topic_path("t")]) == 1


def test_a_partition_with_a_state_is_not_rewritten_and_no_controller_leads_it(box):
    state = LeaderAndIsr(leader=101, leader_epoch=0, isr=(101, 2), controller_epoch=0)
    box.create_topic("t", [[101, 2]], states={0: state})
    box.start()
    assert replicas(box) == [[101, 2]]
    assert box.state("t-0").leader == 2
    assert list(box.recipients("LeaderAndIsr")) == [2]
    box.bounce_broker(101)
    assert box.sent("LeaderAndIsr", to=101) == []
    box.create_topic("u", [[1, 2, 3, 102]])
    assert sorted(replicas(box, "u")[0]) == [0, 1, 2, 3]


def test_reassignments_to_a_controller_are_rejected(box):
    why = "node 102 is a controller-only node, which cannot hold a replica"
    box.start()
    box.create_topic("t", [[1, 2]])
    topic = ReassignableTopic(name="t", partitions=[ReassignablePartition(partition_index=0, replicas=[1, 102])])
    result = box.ask(AlterPartitionReassignmentsRequest(timeout_ms=1000, topics=[topic])).result()
    (rejected,) = result.responses[0].partitions
    assert (rejected.error_code, rejected.error_message) == (ErrorCode.INVALID_REPLICA_ASSIGNMENT, why)
    box.write(Create(REASSIGN_PARTITIONS, encode_reassignments({partition("t-0"): [1, 102]})))
    assert [event["why"] for event in box.events("reassignment.failed")] == [why]
    assert box.data(REASSIGN_PARTITIONS) is None
    assert replicas(box) == [[1, 2]]
