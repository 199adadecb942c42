"""Kafka's znode formats: encoding is byte-identical to Kafka's, and decoding handles older, newer and corrupt data."""

import json
from copy import deepcopy
from dataclasses import asdict, replace
from typing import Any

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from pytest_kcontroller.model.cluster import (
    Address,
    Assignment,
    Broker,
    Endpoint,
    LeaderAndIsr,
    TopicPartition,
    TopicState,
)
from pytest_kcontroller.zookeeper.znodes import (
    CorruptZnodeError,
    _decode_any_state,
    broker_of,
    decode_broker,
    decode_controller,
    decode_controller_epoch,
    decode_reassignments,
    decode_state,
    decode_topic,
    encode_broker,
    encode_controller,
    encode_reassignments,
    encode_state,
    encode_topic,
    parse_state_path,
    state_path,
)

TP = TopicPartition("t", 0)
PATH = "/brokers/topics/t/partitions/0/state"
STATE = LeaderAndIsr(leader=1, leader_epoch=4, isr=(1, 2), controller_epoch=7, partition_epoch=9)
WRITTEN = b'{"controller_epoch":7,"leader":1,"version":1,"leader_epoch":4,"isr":[1,2]}'

numbers = st.integers(-1, 2**31 - 1)
states = st.builds(
    LeaderAndIsr,
    leader=numbers,
    leader_epoch=numbers,
    isr=st.lists(numbers, max_size=5).map(tuple),
    controller_epoch=numbers,
    partition_epoch=numbers,
    recovering=st.booleans(),
)


# --- partition states


def test_a_state_is_written_as_kafka_writes_it() -> None:
    assert encode_state(STATE) == WRITTEN
    recovering = replace(STATE, recovering=True, isr=(1,), leader=-1)
    assert encode_state(recovering) == (
        b'{"controller_epoch":7,"leader":-1,"version":1,"leader_epoch":4,"isr":[1],"leader_recovery_state":1}'
    )


@pytest.mark.slow
@given(states)
@example(replace(STATE, isr=()))
def test_state_round_trips_as_compact_json(state: LeaderAndIsr) -> None:
    data = encode_state(state)
    assert json.dumps(json.loads(data), separators=(",", ":")).encode() == data
    assert decode_state(TP, data, state.partition_epoch) == state


@pytest.mark.parametrize(
    "data",
    [
        b'{"version":1,"leader":1,"isr":[1,2],"controller_epoch":7,"leader_epoch":4}',
        b'{ "controller_epoch": 7, "leader": 1, "version": 1, "leader_epoch": 4, "isr": [ 1, 2 ] }\n',
        b'{"controller_epoch":7,"leader":1,"version":1,"leader_epoch":4,"isr":[1, 2]}',
        b'{"controller_epoch":7,"leader":1,"version":2,"leader_epoch":4,"isr":[1,2],"something":"new"}',
        b'{"controller_epoch":7,"leader":1,"version":1,"leader_epoch":4,"isr":[1,2],"leader_recovery_state":0}',
    ],
)
def test_the_order_of_keys_spaces_and_unknown_keys_do_not_matter(data: bytes) -> None:
    assert decode_state(TP, data, 9) == STATE


@pytest.mark.parametrize(
    ("data", "why"),
    [
        (b"", "is not valid JSON"),
        (WRITTEN[:-1], "is not valid JSON"),
        (WRITTEN + b"}", "is not valid JSON"),
        (WRITTEN.replace(b":7", b":07"), "is not valid JSON"),
        (WRITTEN.replace(b":7", b":" + b"7" * 5000), "is not valid JSON"),
        (WRITTEN.replace(b"[1,2]", b"[1,]"), "is not valid JSON"),
        (WRITTEN.replace(b"[1,2]", b"[1,02]"), "is not valid JSON"),
        (WRITTEN.replace(b"[1,2]", b"[1,[2]]"), "is not a valid partition state"),
        (WRITTEN.replace(b"[1,2]", b"[1,null]"), "is not a valid partition state"),
        (WRITTEN.replace(b"[1,2]", b'["x"]'), "is not a valid partition state"),
        (WRITTEN.replace(b"[1,2]", b"[1,2147483648]"), "is not a valid partition state"),
        (WRITTEN.replace(b'"leader":1', b'"leader":2147483648'), "is not a valid partition state"),
        (WRITTEN.replace(b'"leader":1,', b""), "is not a valid partition state"),
        (WRITTEN.replace(b'"leader":1', b'"leader":null'), "is not a valid partition state"),
        (b"[1]", "is not a JSON object"),
        (b"\xff", "is not valid JSON"),
    ],
)
def test_corrupt_state_error_has_the_path(data: bytes, why: str) -> None:
    with pytest.raises(CorruptZnodeError) as raised:
        decode_state(TP, data, 9)
    assert (raised.value.path, raised.value.data) == (PATH, data)
    assert raised.value.why.startswith(why)
    assert "correct it or delete it" in str(raised.value)


def outcome(decode: Any, data: bytes) -> object:
    try:
        return decode(TP, data, 9)
    except CorruptZnodeError as corrupt:
        return str(corrupt)


@pytest.mark.slow
@given(states, st.data())
def test_fast_path_agrees_with_the_general_decoder(state: LeaderAndIsr, draw: st.DataObject) -> None:
    """This also holds for states with corrupted bytes."""
    data = bytearray(encode_state(state))
    for _ in range(draw.draw(st.integers(0, 3))):
        at = draw.draw(st.integers(0, len(data) - 1))
        data[at : at + draw.draw(st.integers(0, 2))] = draw.draw(
            st.sampled_from([b"", b"0", b"-", b" ", b",", b"1.5", b"]"])
        )
        if not data:
            break
    assert outcome(decode_state, bytes(data)) == outcome(_decode_any_state, bytes(data))


def test_a_state_path_names_its_partition() -> None:
    assert state_path(TP) == PATH
    assert parse_state_path(PATH) == TP
    others = [PATH.replace("0", number) for number in ("x", "²", "9" * 5000)]
    for other in ("/brokers/topics/t", f"{PATH}/x", PATH.replace("brokers", "consumers"), *others):
        assert parse_state_path(other) is None


# --- topics


def test_a_topic_is_written_as_kafka_writes_it() -> None:
    topic = TopicState(
        name="t",
        topic_id="AAAAAAAAAAAAAAAAAAAAAQ",
        partitions={1: Assignment((2, 1)), 0: Assignment((1, 2, 3), adding=(3,), removing=(1,))},
    )
    data = encode_topic(topic)
    assert data == (
        b'{"removing_replicas":{"0":[1]},"partitions":{"0":[1,2,3],"1":[2,1]},'
        b'"topic_id":"AAAAAAAAAAAAAAAAAAAAAQ","adding_replicas":{"0":[3]},"version":3}'
    )
    assert decode_topic("t", data) == topic


@pytest.mark.parametrize(
    "data",
    [
        b'{"version":1,"partitions":{"10":[2],"9":[1]}}',
        b'{"version":2,"partitions":{"10":[2],"9":[1]},"adding_replicas":{},"removing_replicas":{}}',
        b'{"version":2,"partitions":{"10":[2],"9":[1]},"adding_replicas":null}',
    ],
)
def test_older_topics_have_no_id_and_sorted_partitions(data: bytes) -> None:
    topic = decode_topic("t", data)
    assert topic == TopicState(name="t", partitions={9: Assignment((1,)), 10: Assignment((2,))})
    assert list(topic.partitions) == [9, 10]


@pytest.mark.parametrize(
    "data",
    [
        b"{}",
        b'{"partitions":[1]}',
        b'{"partitions":{"x":[1]}}',
        b'{"partitions":{"0":1}}',
        b'{"partitions":{"0":["x"]}}',
        b'{"partitions":{"0":[1]},"adding_replicas":{"0":null}}',
        b'{"partitions":{"0":[1]},"adding_replicas":[3]}',
        b'{"partitions":{"0":[2147483648]}}',
        b'{"partitions":{"2147483648":[1]}}',
    ],
)
def test_corrupt_topic_error_has_the_path(data: bytes) -> None:
    with pytest.raises(CorruptZnodeError, match=r"znode /brokers/topics/t: is not a valid assignment"):
        decode_topic("t", data)


@pytest.mark.parametrize("topic_id", ["", "xyz", "!" * 22, "A" * 23, "\u00fc" * 22, 5])
def test_rejects_invalid_topic_id(topic_id: object) -> None:
    with pytest.raises(CorruptZnodeError, match="is not a valid topic id"):
        decode_topic("t", json.dumps({"partitions": {"0": [1]}, "topic_id": topic_id}).encode())


# --- other znodes


def test_a_registration_is_written_as_kafka_writes_it() -> None:
    broker = Broker(id=1, address=Address("h", 9092), epoch=77, rack="r")
    data = encode_broker(broker, 123)
    assert data == (
        b'{"features":{},"listener_security_protocol_map":{"PLAINTEXT":"PLAINTEXT"},"endpoints":["PLAINTEXT://h:9092"],'
        b'"rack":"r","jmx_port":-1,"port":9092,"host":"h","version":5,"timestamp":"123"}'
    )
    assert decode_broker(1, data, 77) == broker


@pytest.mark.parametrize(
    ("changes", "listeners", "written"),
    [
        ({"rack": "r"}, None, ["INTERNAL://h:1", "SSL://h:2"]),
        ({"address": Address("h", 3)}, None, ["PLAINTEXT://h:3"]),
        ({"address": Address("h", 3)}, ["A", "B"], ["A://h:3", "B://h:3"]),
        ({}, ("PLAINTEXT",), ["PLAINTEXT://h:1"]),
        ({}, (), []),
        ({"address": Address("h", 2)}, None, ["PLAINTEXT://h:2"]),
        ({"endpoints": (Endpoint("NEW", Address("h", 3)),)}, None, ["NEW://h:3"]),
        ({"endpoints": (Endpoint("SSL", Address("h", 2), "SSL"),)}, None, ["SSL://h:2"]),
    ],
)
def test_endpoints_stay_unless_the_address_changes_or_listeners_are_given(changes, listeners, written) -> None:
    endpoints = (Endpoint("INTERNAL", Address("h", 1)), Endpoint("SSL", Address("h", 2), "SSL"))
    decoded = decode_broker(1, encode_broker(Broker(id=1, address=Address("h", 1), endpoints=endpoints), 0), 0)
    broker = replace(deepcopy(decoded), **changes)
    data = encode_broker(broker, 0) if listeners is None else encode_broker(broker, 0, listeners)
    assert json.loads(data)["endpoints"] == written
    assert type(asdict(broker)["endpoints"]) is tuple


@pytest.mark.parametrize(
    ("name", "broker"), [("7", 7), ("\u00b2", None), ("\u0663", None), ("x", None), ("9" * 11, None)]
)
def test_broker_of_accepts_only_decimal_ids(name: str, broker: int | None) -> None:
    assert broker_of(name) == broker


def test_broker_of_accepts_ids_up_to_the_largest_int32() -> None:
    assert (broker_of("2147483647"), broker_of("2147483648")) == (2147483647, None)


@pytest.mark.parametrize(
    "data",
    [
        b"{}",
        b'{"endpoints":["PLAINTEXT://h"]}',
        b'{"host":"h","port":"x"}',
        b'{"host":"h","port":65536}',
        b'{"host":"\\ud800","port":1}',
        b'{"endpoints":["PLAINTEXT://\\ud800:1"],"host":"h","port":1}',
        b'{"host":"h","port":1,"rack":"\\ud800"}',
        b'{"host":"h","port":1,"rack":5}',
        b"1",
    ],
)
def test_corrupt_registration_error_has_the_path(data: bytes) -> None:
    with pytest.raises(CorruptZnodeError, match=r"znode /brokers/ids/1: "):
        decode_broker(1, data, 77)


def registration(**protocols: str) -> bytes:
    """As Kafka writes it without a listener named PLAINTEXT; the listeners are on ports 1, 2 and so on."""
    endpoints = [f"{name}://h:{port}" for port, name in enumerate(protocols, 1)]
    value = {"version": 4, "host": None, "port": -1, "endpoints": endpoints}
    return json.dumps(value | {"listener_security_protocol_map": protocols}).encode()


def test_a_listener_is_chosen_by_its_protocol_not_by_its_name() -> None:
    assert decode_broker(1, registration(PLAINTEXT="SSL", INTERNAL="PLAINTEXT"), 77).address == Address("h", 2)


@pytest.mark.parametrize(
    "data", [registration(INTERNAL="SSL"), b'{"version":3,"host":null,"port":-1,"endpoints":["SSL://h:1"]}']
)
def test_a_broker_without_a_plaintext_listener_is_not_called_corrupt(data: bytes) -> None:
    with pytest.raises(CorruptZnodeError, match="broker 1001 has no PLAINTEXT listener, only SSL") as raised:
        decode_broker(1001, data, 77)
    assert "delete" not in str(raised.value)


@pytest.mark.parametrize("field", ["host", "port", "rack", "endpoints"])
def test_the_invalid_field_of_a_registration_is_named(field: str) -> None:
    with pytest.raises(CorruptZnodeError, match=f"/brokers/ids/1: {field} "):
        decode_broker(1, json.dumps({"host": "h", "port": 1, field: 1.5}).encode(), 77)


def test_a_controller_is_an_object_or_in_old_clusters_a_number() -> None:
    assert encode_controller(3, 5) == b'{"version":2,"brokerid":3,"timestamp":"5","kraftControllerEpoch":-1}'
    assert decode_controller(encode_controller(3, 5)) == decode_controller(b"3") == 3
    for data in (b"true", b"{}", b'{"brokerid":"3"}', b"x"):
        with pytest.raises(CorruptZnodeError):
            decode_controller(data)
    with pytest.raises(CorruptZnodeError, match="decimal number"):
        decode_controller_epoch(b"x")


def test_reassignments_are_written_as_kafka_writes_them() -> None:
    written = b'{"version":1,"partitions":[{"topic":"t","partition":0,"replicas":[1,2]}]}'
    assert encode_reassignments({TP: (1, 2)}) == written
    assert decode_reassignments(written) == {TP: (1, 2)}


def test_last_reassignment_of_a_partition_wins() -> None:
    twice = [{"topic": "t", "partition": 0, "replicas": [broker]} for broker in (1, 2)]
    assert decode_reassignments(json.dumps({"version": 1, "partitions": twice}).encode()) == {TP: (2,)}


@pytest.mark.parametrize(
    "data",
    [
        b"",
        b"[]",
        b'{"partitions":7}',
        b'{"partitions":[7]}',
        b'{"partitions":[{"topic":"t","partition":0}]}',
        b'{"partitions":[{"topic":7,"partition":0,"replicas":[1]}]}',
        b'{"partitions":[{"topic":"t","partition":"x","replicas":[1]}]}',
        b'{"partitions":[{"topic":"t","partition":0,"replicas":7}]}',
        b'{"partitions":[{"topic":"t","partition":0,"replicas":"12"}]}',
        b'{"partitions":[{"topic":"t","partition":0,"replicas":[4294967296]}]}',
    ],
)
def test_corrupt_reassignment_error_has_the_path(data: bytes) -> None:
    with pytest.raises(CorruptZnodeError, match="znode /admin/reassign_partitions"):
        decode_reassignments(data)
