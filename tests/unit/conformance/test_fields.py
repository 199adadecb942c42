"""A change to any field of a controller's requests is reported, unless `conform` lists the field as not compared."""

import tempfile
from copy import deepcopy
from dataclasses import fields, is_dataclass, replace
from functools import cache
from pathlib import Path

import pytest

from kcontroller_chaos.conformance import describe
from kcontroller_chaos.conformance.checking import Controller, Outcome, check_recording
from kcontroller_chaos.conformance.comparison import compare
from kcontroller_chaos.conformance.fields import not_compared
from kcontroller_chaos.conformance.recordings import Recording, Scenario, read_recordings, save_recording
from pytest_kcontroller.controller import topic_deletion
from pytest_kcontroller.stubs.broker import StubBroker
from pytest_kcontroller.wire.codec import decode, encode
from pytest_kcontroller.wire.generate.schema import load_schemas
from pytest_kcontroller.wire.messages import ApiKey, StopReplicaPartitionV0, StopReplicaRequest, StopReplicaTopicV1

SCENARIO = Scenario(name="s", stubs=1, racks={"101": "a"}, steps=(("create", "t0", [[101]]), ("delete", "t0")))
APIS = (ApiKey.LEADER_AND_ISR, ApiKey.UPDATE_METADATA, ApiKey.STOP_REPLICA)
SCHEMAS = [schema for schema in load_schemas() if schema.is_request and schema.api_key in APIS]
FIELDS = [
    pytest.param(schema.name, version, struct.name, field.name, id=f"{struct.name}.{field.name}-v{version}")
    for schema in SCHEMAS
    for struct in schema.structs
    for field in struct.fields
    for version in [min(field.versions.last, schema.versions.last)]
]
"""Each field, in the newest version that has it."""


def in_version(message, version):
    """Returns a copy of a request as an older controller sends it."""
    message = deepcopy(message)
    states = [(topic.topic_name, state) for topic in message.topic_states for state in topic.partition_states]
    if isinstance(message, StopReplicaRequest):
        message.delete_partitions = any(state.delete_partition for _, state in states)
        for topic, state in states:
            index = state.partition_index
            message.ungrouped_partitions.append(StopReplicaPartitionV0(topic_name=topic, partition_index=index))
            message.topics.append(StopReplicaTopicV1(name=topic, partition_indexes=(index,)))
    else:
        message.ungrouped_partition_states = [replace(state, topic_name=topic) for topic, state in states]
    return deepcopy(decode(type(message), encode(message, version), version))


def altered(value):
    match value:
        case bool():
            return not value
        case int():
            return value + 1
        case bytes():
            return value[::-1]
        case tuple():
            return (*value, 7)
        case list():
            return []
    return f"{value}x"


def alter(value, struct, field):
    if isinstance(value, list):
        for item in value:
            alter(item, struct, field)
    elif is_dataclass(value):
        for each in fields(value):
            alter(getattr(value, each.name, None), struct, field)
        if type(value).__name__ == struct:
            setattr(value, field, altered(getattr(value, field)))


def play(request, version, struct="", field=""):
    """Returns the log of a play whose stub records `request` in this version, with this field altered."""
    record = StubBroker.record

    def record_altered(stub, message, sent_version):
        if type(message).__name__ != request:
            return record(stub, message, sent_version)
        alter(copy := in_version(message, version), struct, field)
        return replace(record(stub, copy, version), message=message, version=sent_version)  # for the response

    with pytest.MonkeyPatch.context() as patch, tempfile.TemporaryDirectory() as directory:
        patch.setattr(StubBroker, "record", record_altered)
        return Controller().play(SCENARIO, Path(directory) / "cluster")


@cache
def recorded(request, version):
    return Recording(SCENARIO, "built-in", play(request, version))


@pytest.mark.slow
@pytest.mark.parametrize(("name", "version", "struct", "field"), FIELDS)
def test_an_altered_field_is_either_reported_or_listed(name, version, struct, field):
    reported = compare(recorded(name, version), play(name, version, struct, field)).differences
    assert bool(reported) != (f"{struct}.{field}" in not_compared())


@pytest.mark.slow
@pytest.mark.parametrize(("name", "version"), [(one.name, v) for one in SCHEMAS for v in one.supported_versions])
def test_a_version_passes_without_the_fields_that_it_lacks(name, version):
    recording = recorded(name, version)
    assert compare(recording, recording.log).differences == []
    assert [entry["got"]["101"][0][0] for entry in recording.log] == ["LeaderAndIsr", "StopReplica"]


def test_a_deletion_must_remove_the_config_znode(monkeypatch, tmp_path):
    monkeypatch.setattr(topic_deletion, "config_path", lambda kind, name: "/elsewhere")
    log = Controller().play(SCENARIO, tmp_path / "cluster")
    (saved,) = read_recordings(save_recording(Recording(SCENARIO, "fork", log), tmp_path))
    assert compare(saved, saved.log).differences == []
    result = check_recording(saved, Controller(), tmp_path)
    assert (result.outcome, describe.detail_lines(result)) == (
        Outcome.DIFFERS,
        ["whether /config/topics/t0 outlives its topic:", "  expected | built-in", "* false    | true"],
    )
