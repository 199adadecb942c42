"""A request must agree with ZooKeeper, and a race excuses only what it can cause."""

import json
from functools import partial

import pytest

from kcontroller_chaos.conformance.audit import Audit
from pytest_kcontroller.model.cluster import Address, Broker
from pytest_kcontroller.stubs.requests import ReceivedRequest
from pytest_kcontroller.wire import messages
from pytest_kcontroller.wire.topic_ids import topic_id_text
from pytest_kcontroller.zookeeper.txn import Op, Txn
from pytest_kcontroller.zookeeper.znodes import encode_broker, encode_controller

ID_A, ID_B, NO_ID = b"a" * 16, b"b" * 16, bytes(16)
TOPIC, CONFIG = "/brokers/topics/t", "/config/topics/t"


def write(kind, path, data=b"", session=0):
    return {"type": kind, "session": session, "ops": (Op(type=kind, path=path, data=data, ephemeral=session > 0),)}


def register(broker, listeners=("A", "B")):
    data = encode_broker(Broker(id=broker, address=Address("h", broker)), 0, listeners)
    return write("create2", f"/brokers/ids/{broker}", data, session=broker)


def stop(broker):
    return {"type": "close-session", "session": broker}


def topic(kind, topic_id):
    return write(kind, TOPIC, json.dumps({"topic_id": topic_id_text(topic_id)}).encode())


START = [
    register(101),
    register(1, listeners=("A",)),
    write("create", "/controller", encode_controller(1, 0)),
    write("create", "/controller_epoch", b"1"),
]
BOUNCE, NEW_EPOCH = [stop(101), register(101)], len(START) + 2
FAILOVER = [write("set", "/controller_epoch", b"2")]


def audit(*requests, earlier=(), step=()):
    """Returns the subjects of the mismatches in the requests to broker 101, without the words that all share."""
    history = [*START, *earlier, *step]
    txns = [Txn(zxid=zxid, cxid=0, time_ms=0, **txn) for zxid, txn in enumerate(history, 1)]
    found = Audit(txns, len(history) - len(step)).mismatches({101: requests})
    return [subject.removeprefix("the ").partition(" in ")[0] for subject, *_ in found]


def request(kind=messages.LeaderAndIsrRequest, version=7, **fields):
    fields = ({"live_leaders": []} if kind is messages.LeaderAndIsrRequest else {}) | fields
    message = kind(**{"controller_id": 1, "controller_epoch": 1, "broker_epoch": 1} | fields)
    return ReceivedRequest(api=messages.ApiKey(message.API_KEY), version=version, at_us=0, message=message)


def about(topic_id, version=7, states=()):
    state = messages.LeaderAndIsrTopicState(topic_name="t", topic_id=topic_id, partition_states=states)
    return request(version=version, topic_states=[state])


def metadata(listeners):
    """`listeners` has the names of each live broker's listeners."""
    endpoint = partial(messages.UpdateMetadataEndpoint, host="h", security_protocol=0)
    brokers = [
        messages.UpdateMetadataBroker(
            id=broker,
            rack=None,
            endpoints=[endpoint(port=broker, listener=name) for name in names],
        )
        for broker, names in listeners.items()
    ]
    return request(messages.UpdateMetadataRequest, live_brokers=brokers)


@pytest.mark.parametrize(
    ("change", "field", "value"), [(BOUNCE, "broker_epoch", NEW_EPOCH), (FAILOVER, "controller_epoch", 2)]
)
def test_an_old_epoch_passes_only_in_the_step_that_replaces_it_and_before_a_current_request(change, field, value):
    old, new = request(), request(**{field: value})
    assert audit(old, new, step=change) == []
    assert audit(old, new, earlier=change) == [field]
    assert audit(new, old, step=change) == [field]
    assert audit(old, request(messages.StopReplicaRequest, 4, **{field: value}), step=change) == [field]
    assert audit(request(**{field: 99}), new, step=change) == [field]


def test_a_stopped_broker_needs_no_current_request():
    assert audit(request(), step=[stop(101)]) == []
    assert audit(request(broker_epoch=99), step=[stop(101)]) == ["broker_epoch"]


def test_only_a_version_without_the_field_may_omit_the_broker_epoch_or_the_topic_id():
    assert [audit(request(version=version, broker_epoch=-1)) for version in (1, 2)] == [[], ["broker_epoch"]]
    created = [topic("create", NO_ID), topic("set", ID_A)]
    assert [audit(about(NO_ID, version), step=created) for version in (4, 5)] == [[], ["topic_id of t"]]


@pytest.mark.parametrize(
    ("step", "expected"),
    [
        ([], NO_ID),
        ([topic("set", ID_A)], ID_A),
        ([topic("set", ID_A), topic("set", ID_B)], ID_A),
        ([topic("set", ID_A), write("delete", TOPIC)], ID_A),
        ([topic("set", ID_A), write("delete", TOPIC), topic("create", NO_ID), topic("set", ID_B)], ID_B),
    ],
)
def test_a_topic_has_the_first_id_since_its_creation(step, expected):
    passing = [one for one in (NO_ID, ID_A, ID_B) if not audit(about(one), earlier=[topic("create", NO_ID)], step=step)]
    assert passing == [expected]


def test_the_last_metadata_of_a_step_lists_exactly_the_registered_brokers():
    without, with_102 = metadata({1: "A", 101: "A"}), metadata({1: "A", 101: "A", 102: "A"})
    assert audit(without, with_102, step=[register(102)]) == []
    assert audit(without, step=[register(102)]) == ["live_brokers"]
    assert audit(with_102, earlier=[register(102)], step=[stop(102)]) == ["live_brokers"]


@pytest.mark.parametrize(("listeners", "passes"), [("A", True), ("AB", True), ("B", False), ("AC", False), ("", False)])
def test_only_a_listener_that_the_controller_lacks_may_be_omitted(listeners, passes):
    assert audit(metadata({1: "A", 101: listeners})) == ([] if passes else ["endpoints of 101"])


def test_only_a_registered_leader_must_be_a_live_leader():
    epochs = {"controller_epoch": 1, "leader_epoch": 0, "partition_epoch": 0}
    state = messages.LeaderAndIsrPartitionState(partition_index=0, leader=102, isr=(102,), replicas=(102,), **epochs)
    led = about(NO_ID, states=[state])
    assert audit(led) == []
    assert audit(led, earlier=[register(102)]) == ["live_leaders entry of 102"]


def test_a_config_must_be_removed_only_by_the_step_that_deletes_its_topic():
    created, deleted = [write("create", CONFIG), topic("create", NO_ID)], write("delete", TOPIC)
    assert audit(earlier=created, step=[deleted]) == [f"whether {CONFIG} outlives its topic"]
    assert audit(earlier=created, step=[deleted, write("delete", CONFIG)]) == []
    assert audit(earlier=[topic("create", NO_ID), deleted], step=[write("create", CONFIG)]) == []


def test_a_wrong_field_is_not_blamed_on_another_one() -> None:
    """Before the brokers registered, the first request would have had only the wrong `live_brokers`."""
    wrong = metadata({1: ("A",), 101: ("A",), 102: (), 103: ()})
    assert audit(wrong, wrong, step=[register(102), register(103)]) == ["endpoints of 102", "endpoints of 103"]
