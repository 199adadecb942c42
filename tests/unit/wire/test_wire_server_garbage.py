"""Fuzzes the server: each frame is either answered, or rejected with a message and a closed connection."""

import asyncio
import json
from typing import Any

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from pytest_kcontroller.runtime.ports import ConnectionClosedError
from pytest_kcontroller.runtime.rng import NamedRng
from pytest_kcontroller.wire.codec import encode
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.frames import MAX_FRAME
from pytest_kcontroller.wire.generate.schema import SCHEMAS
from pytest_kcontroller.wire.headers import framed_request
from pytest_kcontroller.wire.messages import APIS, ProduceRequest
from pytest_kcontroller.wire.rejections import error_response
from pytest_kcontroller.wire.server import Service, serve
from tests.tools.wire_messages import inline_structs, random_message

CONTENTS = {
    key: inline_structs(json.loads((SCHEMAS / f"{api.request.__name__}.json").read_text())) for key, api in APIS.items()
}
RESPONSES = {key: error_response(api.response, ErrorCode.NONE) for key, api in APIS.items()}


class CannedStream:
    """A stream on which the peer has sent `data` and then closed."""

    peer = "a client"

    def __init__(self, data: bytes) -> None:
        self._data = data
        self.answered = 0
        self.closed = False

    async def read_exactly(self, count: int) -> bytes:
        if count > len(self._data):
            raise ConnectionClosedError("the end")
        read, self._data = self._data[:count], self._data[count:]
        return read

    def write(self, data: bytes) -> None:
        assert int.from_bytes(data[:4], "big") == len(data) - 4
        self.answered += 1

    async def drain(self) -> None:
        return

    def close(self) -> None:
        self.closed = True


def served(data: bytes) -> tuple[CannedStream, list[str]]:
    """Serves `data`, and returns the stream and the rejection messages. Unexpected exceptions propagate."""

    def handler(key: int) -> Any:
        async def handle(request: Any) -> Any:
            return RESPONSES[key]

        return handle

    stream, rejected = CannedStream(data), list[str]()
    service = Service(handlers={key: handler(key) for key in APIS}, on_rejected=rejected.append)
    asyncio.run(serve(stream, service))
    return stream, rejected


@st.composite
def frames(draw: Any) -> bytes:
    """Generates a valid request of any API and version, then corrupts some bytes and may truncate it."""
    key = draw(st.sampled_from(sorted(APIS)))
    api = APIS[key]
    version = draw(st.integers(api.min_version, api.max_version))
    rng = NamedRng(draw(st.integers(0, 2**32))).stream("request")
    body = encode(random_message(api.request, CONTENTS[key], rng, version), version)
    frame = bytearray(framed_request(key, version, 7, b"c", body, tagged=version >= api.flexible_from))
    for at, value in draw(st.lists(st.tuples(st.integers(4, len(frame) - 1), st.integers(0, 255)), max_size=4)):
        frame[at] = value
    length = draw(st.integers(0, len(frame) - 4) | st.just(len(frame) - 4))
    return length.to_bytes(4, "big") + bytes(frame[4 : 4 + length])


@pytest.mark.slow
@settings(max_examples=300, deadline=None, suppress_health_check=[HealthCheck.too_slow])
@given(frames())
def test_damaged_request_is_answered_or_rejected(frame: bytes) -> None:
    stream, rejected = served(frame)
    assert stream.closed
    assert stream.answered + len(rejected) == 1
    assert all(why.startswith("a client sent ") for why in rejected)


@settings(max_examples=100, deadline=None)
@given(st.binary(max_size=200))
def test_random_bytes_close_the_connection(data: bytes) -> None:
    stream, rejected = served(data)
    assert stream.closed
    assert len(rejected) <= 1


def test_oversized_request_is_rejected_before_it_is_read() -> None:
    stream, rejected = served((MAX_FRAME + 1).to_bytes(4, "big") + b"more")
    assert (stream.closed, stream.answered) == (True, 0)
    assert [f"frame length {MAX_FRAME + 1}" in why for why in rejected] == [True]


def test_request_without_a_response_does_not_block_the_next() -> None:
    async def no_response(request: Any) -> None:
        assert request.acks == 0

    produce = framed_request(0, 9, 7, b"c", encode(ProduceRequest(acks=0, timeout_ms=0, topic_data=[]), 9))
    stream = CannedStream(produce + produce + framed_request(18, 0, 8, b"c", b"", tagged=False))
    asyncio.run(serve(stream, Service(handlers={0: no_response})))
    assert stream.answered == 1


def test_nothing_is_read_after_a_rejected_request() -> None:
    body = encode(random_message(APIS[3].request, CONTENTS[3], NamedRng(1).stream("request"), 9), 9)
    good = framed_request(3, 9, 7, b"c", body)
    bad = (4).to_bytes(4, "big") + b"\0\3\0\x09"
    stream, rejected = served(good + good + bad + good)
    assert (stream.answered, len(rejected)) == (2, 1)
    assert "too short for a header" in rejected[0]
