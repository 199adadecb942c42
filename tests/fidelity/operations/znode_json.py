"""znode_json: the JSON content of znodes. A vector's keys identify the znode, and its source identifies the version.

An older Kafka's content must equal the current encoding without the keys added later, and must still be decodable.
"""

import json
import re
from collections.abc import Mapping
from typing import Any

from pytest_kcontroller.model.cluster import Assignment, LeaderAndIsr, TopicPartition, TopicState
from pytest_kcontroller.zookeeper.partition_lists import decode_partitions, encode_partitions
from pytest_kcontroller.zookeeper.session import Create
from pytest_kcontroller.zookeeper.znodes import (
    REASSIGN_PARTITIONS,
    decode_controller,
    decode_log_dir_event,
    decode_reassignments,
    decode_state,
    decode_topic,
    encode_controller,
    encode_log_dir_event,
    encode_reassignments,
    encode_state,
    encode_topic,
)
from tests.fidelity.vectors import Vector
from tests.tools.controller_box import ControllerBox, partition

SINCE = {
    "controller": {(0, 8): (1, ()), (3, 4): (2, ("kraftControllerEpoch",))},
    "topic": {(0, 8): (1, ()), (2, 4): (2, ("adding_replicas", "removing_replicas")), (2, 8): (3, ("topic_id",))},
}
"""Znode -> Kafka release -> the format version that the release introduced, and its new keys."""
TIMESTAMP = 1_700_000_000_000


def observe(vector: Vector) -> dict[str, Any]:
    inputs, keys = vector.inputs, vector.expected.keys()
    if isinstance(inputs, str):
        return _invalid_reassignment(inputs.encode())
    if "brokerid" in keys:
        return _controller(inputs, vector.source)
    if "event" in keys:
        return _log_dir_event(inputs)
    if "leader" in keys or "leader_recovery_state" in keys:
        return _state(inputs)
    if isinstance(inputs, Mapping) and all(key.isdigit() for key in inputs):
        return _topic(inputs, vector.source)
    return _partition_list(inputs)


def _read_back(data: bytes, decoded: object, expected: object) -> dict[str, Any]:
    """Returns the parsed content, after asserting that it decoded to the expected value."""
    assert decoded == expected, f"{data!r} is read as {decoded}"
    value: dict[str, Any] = json.loads(data)
    return value


def _as_of(znode: str, source: str, value: dict[str, Any]) -> dict[str, Any]:
    """Converts a value to the format of the first release named in `source` (`code 2.4-2.7`), or of the newest release."""
    named = re.search(r"(\d+)\.(\d+)", source)
    release = (int(named[1]), int(named[2])) if named else (99, 0)
    for since, (version, new) in SINCE[znode].items():
        if since <= release:
            value["version"] = version
        else:
            for key in new:
                value.pop(key, None)
    return value


def _controller(inputs: Mapping[str, Any], source: str) -> dict[str, Any]:
    value = _as_of("controller", source, json.loads(encode_controller(inputs["broker"], TIMESTAMP)))
    value = _read_back(json.dumps(value).encode(), decode_controller(json.dumps(value).encode()), inputs["broker"])
    return value | {"timestamp": "<ms as string>" if value["timestamp"] == str(TIMESTAMP) else value["timestamp"]}


def _log_dir_event(inputs: Mapping[str, Any]) -> dict[str, Any]:
    data = encode_log_dir_event(inputs["broker"])
    return _read_back(data, decode_log_dir_event(data, "/"), inputs["broker"])


def _state(inputs: Mapping[str, Any]) -> dict[str, Any]:
    """Missing inputs take their initial values. The recovery key is present only during recovery."""
    state = LeaderAndIsr(
        leader=inputs.get("leader", 0),
        leader_epoch=inputs.get("leader_epoch", 0),
        isr=tuple(inputs.get("isr", (0,))),
        controller_epoch=inputs.get("controller_epoch", 1),
        recovering=inputs.get("recovery") == "RECOVERING",
    )
    data = encode_state(state)
    value = _read_back(data, decode_state(TopicPartition("t", 0), data, 0), state)
    return {"leader_recovery_state": None, **value}


def _topic(inputs: Mapping[str, Any], source: str) -> dict[str, Any]:
    """The topic id is optional. A topic without an id has no `topic_id` key."""
    partitions = {int(number): Assignment(tuple(replicas)) for number, replicas in inputs.items()}
    value = json.loads(encode_topic(TopicState(name="t", topic_id="q8zHkq3VTyOqmVbGcUNWjA", partitions=partitions)))
    data = json.dumps(_as_of("topic", source, value)).encode()
    value = _read_back(data, decode_topic("t", data).partitions, partitions)
    without = json.loads(encode_topic(TopicState(name="t", partitions=partitions)))
    return value | ({"topic_id": "<optional>"} if "topic_id" in value and "topic_id" not in without else {})


def _partition_list(inputs: Any) -> dict[str, Any]:
    """Encodes /admin/reassign_partitions if the inputs have replicas, otherwise a preferred election or ISR change."""
    if isinstance(inputs, Mapping):
        targets = {partition(name): tuple(replicas) for name, replicas in inputs.items()}
        data = encode_reassignments(targets)
        return _read_back(data, decode_reassignments(data), targets)
    named = tuple(map(partition, inputs))
    data = encode_partitions(named)
    return _read_back(data, decode_partitions(data, "/"), named)


def _invalid_reassignment(data: bytes) -> dict[str, Any]:
    """Writes invalid data to /admin/reassign_partitions. The controller must move nothing and report the error."""
    with ControllerBox(brokers=(1, 2)) as box:
        box.create_topic("t", [[1]])
        box.start()
        box.forget()
        box.write(Create(REASSIGN_PARTITIONS, data))
        errors = [event["error"] for event in box.events("controller.event-failed")]
        ignored = not box.states_written() and len(errors) == 1 and REASSIGN_PARTITIONS in errors[0]
    return {
        "error": "decode error; controller treats it as an empty reassignment with a warning"
        if ignored
        else str(errors)
    }
