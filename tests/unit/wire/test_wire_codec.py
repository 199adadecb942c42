"""Random messages encode as in kafka-python, damaged ones are rejected, and cached entries are reused."""

import gc
import json
import tracemalloc
from collections.abc import Iterator
from dataclasses import replace
from functools import cache
from typing import Any

import pytest

from pytest_kcontroller.runtime.rng import NamedRng
from pytest_kcontroller.wire.codec import decode, encode, encode_once
from pytest_kcontroller.wire.errors import MalformedMessageError
from pytest_kcontroller.wire.generate.schema import SCHEMAS
from pytest_kcontroller.wire.messages import (
    APIS,
    LeaderAndIsrPartitionState,
    LeaderAndIsrRequest,
    LeaderAndIsrTopicState,
    MetadataRequest,
    StopReplicaResponse,
    UpdateMetadataRequest,
)
from tests.tools.wire_messages import KafkaPython, inline_structs, message_class, random_message

CONTENTS = {
    path.stem: inline_structs(json.loads(path.read_text(encoding="utf-8"))) for path in sorted(SCHEMAS.glob("*.json"))
}
SEEDS = 20
"""The number of messages of each type, spread over its versions with at least three per version."""


def samples(name: str, version: int | None = None, first: int = 0) -> Iterator[Any]:
    """Messages of one version (None: the newest)."""
    kind = message_class(name)
    version = max(kind.LAYOUTS) if version is None else version
    for seed in range(first, first + max(3, SEEDS // len(kind.LAYOUTS))):
        yield random_message(kind, CONTENTS[name], NamedRng(seed).stream("messages"), version)


@cache
def bodies(name: str) -> list[tuple[Any, int, bytes]]:
    """Messages of every version, with their bytes."""
    versions = message_class(name).LAYOUTS
    return [(one, version, encode(one, version)) for version in versions for one in samples(name, version)]


@pytest.mark.slow
@pytest.mark.parametrize("name", CONTENTS)
def test_kafka_python_produces_the_same_bytes(name: str) -> None:
    other = KafkaPython(CONTENTS[name])
    for _, version, body in bodies(name):
        assert other.reencode(body, version) == body


def test_comparison_does_not_affect_kafka_python_clients() -> None:
    """kafka-python finds response classes in a table of weak references, which every new class enters."""
    before = {key: KafkaPython.response_class_name(key) for key in (0, 3, 18)}
    KafkaPython(CONTENTS["MetadataResponse"])
    KafkaPython(CONTENTS["ApiVersionsResponse"])
    gc.collect()
    assert {key: KafkaPython.response_class_name(key) for key in before} == before


@pytest.mark.parametrize("name", CONTENTS)
def test_round_trip(name: str) -> None:
    kind = message_class(name)
    for message, version, body in bodies(name):
        assert decode(kind, body, version) == message
        assert decode(kind, b"before" + body + b"behind", version, 6) == message


@pytest.mark.slow
@pytest.mark.parametrize("name", CONTENTS)
def test_rejects_truncated_body(name: str) -> None:
    kind = message_class(name)
    for _, version, body in bodies(name):
        for length in sorted({*range(min(len(body), 40)), *range(max(0, len(body) - 40), len(body))}):
            with pytest.raises(MalformedMessageError, match=name):
                decode(kind, body[:length], version)


@pytest.mark.slow
@pytest.mark.parametrize("name", CONTENTS)
def test_damaged_bytes_decode_or_raise_malformed_message_error(name: str) -> None:
    kind, rng = message_class(name), NamedRng(7).stream("messages")
    for _, version, whole_body in bodies(name):
        for _ in range(20):
            body = bytearray(whole_body or b"\0")
            for _ in range(rng.choice((1, 1, 3))):
                body[rng.randrange(min(len(body), 500))] = rng.choice((0, 1, 0x7F, 0x80, 0xFF, rng.randrange(256)))
            try:
                decode(kind, bytes(body), version)
            except MalformedMessageError:
                continue


@pytest.mark.parametrize(
    "count",
    [b"\xff\xff\xff\xff\x07", b"\xff\xff\xff\xff\x0f", b"\xff" * 200_000, b"\x80" * 200_000, b"\x00"],
    ids=["2**31", "2**32", "endless ones", "endless zeros", "null"],
)
def test_huge_length_allocates_no_memory(count: bytes) -> None:
    tracemalloc.start()
    try:
        with pytest.raises(MalformedMessageError):
            decode(StopReplicaResponse, b"\0\0" + count, 4)
        assert tracemalloc.get_traced_memory()[1] < 2_000_000
    finally:
        tracemalloc.stop()


def test_skips_unknown_tagged_fields() -> None:
    bare = encode(StopReplicaResponse(error_code=3, partition_errors=[]), 4)
    assert bare.endswith(b"\0")
    tagged = bare[:-1] + b"\x02" + b"\x00\x03abc" + b"\x85\x01\x81\x01" + b"x" * 129
    assert decode(StopReplicaResponse, tagged, 4) == StopReplicaResponse(error_code=3, partition_errors=[])
    with pytest.raises(MalformedMessageError, match="expected 129 bytes"):
        decode(StopReplicaResponse, tagged[:-1], 4)


def test_a_field_is_required_unless_the_schema_has_a_default() -> None:
    with pytest.raises(TypeError, match="live_brokers"):
        UpdateMetadataRequest(controller_id=1, controller_epoch=1, topic_states=[])  # type: ignore[call-arg]
    assert (
        UpdateMetadataRequest(controller_id=1, controller_epoch=1, topic_states=[], live_brokers=[]).broker_epoch == -1
    )


def test_rejects_null_in_a_version_that_forbids_it() -> None:
    every_topic = MetadataRequest(topics=None)
    assert encode(every_topic, 1)[:4] == b"\xff" * 4
    with pytest.raises(ValueError, match="does not allow null"):
        encode(every_topic, 0)


def leader_and_isr(states: list[LeaderAndIsrPartitionState], broker_epoch: int) -> LeaderAndIsrRequest:
    topic = LeaderAndIsrTopicState(topic_name="t", topic_id=bytes(16), partition_states=states)
    return LeaderAndIsrRequest(
        controller_id=1, controller_epoch=2, broker_epoch=broker_epoch, topic_states=[topic], live_leaders=[]
    )


def test_cached_entry_encodes_like_a_fresh_one() -> None:
    def states() -> list[LeaderAndIsrPartitionState]:
        topics = next(f for f in CONTENTS["LeaderAndIsrRequest"]["fields"] if f["name"] == "TopicStates")
        content, rng = topics["fields"][2], NamedRng(5).stream("messages")
        return [random_message(LeaderAndIsrPartitionState, content, rng, 7) for _ in range(5)]

    fresh, once = states(), [encode_once(state) for state in states()]
    assert fresh == once
    for epoch in (1, 2**40):
        body = encode(leader_and_isr(fresh, epoch), 7)
        assert encode(leader_and_isr(once, epoch), 7) == body
        assert decode(LeaderAndIsrRequest, body, 7) == leader_and_isr(once, epoch)


def test_cached_bytes_are_used() -> None:
    (state,) = (
        decode(LeaderAndIsrRequest, encode(next(m for m in samples("LeaderAndIsrRequest") if m.topic_states), 7), 7)
        .topic_states[0]
        .partition_states[:1]
    )
    encode_once(state)
    state.encoded = b"spliced"
    assert encode(leader_and_isr([state], 1), 7).count(b"spliced") == 1


@pytest.mark.parametrize("name", ["FetchRequest", "FetchResponse", "MetadataResponse"])
def test_entries_are_cached_in_the_newest_version_of_built_in_nodes(name: str) -> None:
    kind = message_class(name)
    newest = APIS[kind.API_KEY].max_version
    field = "responses" if name == "FetchResponse" else "topics"
    message = next(one for one in samples(name, newest) if getattr(one, field))
    expected = {version: encode(message, version) for version in kind.LAYOUTS if version >= newest}
    entry = encode_once(getattr(message, field)[0])
    assert {version: encode(message, version) for version in expected} == expected
    entry.encoded = b"spliced"
    assert [version for version in expected if b"spliced" in encode(message, version)] == [newest]


def test_update_for_many_brokers_is_decoded_once() -> None:
    first = next(message for message in samples("UpdateMetadataRequest") if message.topic_states)
    second = replace(first, broker_epoch=first.broker_epoch ^ 1)
    read = [decode(UpdateMetadataRequest, encode(message, 8), 8) for message in (first, second)]
    assert read == [first, second]
    assert read[0].topic_states is read[1].topic_states
