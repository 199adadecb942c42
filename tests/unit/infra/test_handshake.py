"""Parsing the ConnectResponse from relayed traffic."""

import struct

import pytest

from pytest_kcontroller.infra.zookeeper.handshake import ConnectResponseParser, Expired, Granted

PASSWORD = bytes(range(16))
GRANTED = Granted(session_id=0x8000_0000_0000_00FE, password=PASSWORD, timeout_ms=3000)


def response(timeout_ms: int, session_id: int, *, read_only: bytes = b"\0") -> bytes:
    body = struct.pack(">iiQi", 0, timeout_ms, session_id, len(PASSWORD)) + PASSWORD + read_only
    return struct.pack(">i", len(body)) + body


def test_positive_timeout_grants_the_session() -> None:
    assert ConnectResponseParser().feed(response(3000, GRANTED.session_id)) == GRANTED


def test_servers_before_3_4_have_no_read_only_flag() -> None:
    assert ConnectResponseParser().feed(response(3000, GRANTED.session_id, read_only=b"")) == GRANTED


def test_zero_timeout_means_expired() -> None:
    assert ConnectResponseParser().feed(response(0, 0)) == Expired()


@pytest.mark.parametrize("size", [1, 3, 4, 5, 40])
def test_result_comes_with_the_completing_chunk(size: int) -> None:
    data, handshake = response(3000, GRANTED.session_id), ConnectResponseParser()
    chunks = [data[at : at + size] for at in range(0, len(data), size)]
    assert [handshake.feed(chunk) for chunk in chunks] == [None] * (len(chunks) - 1) + [GRANTED]


def test_data_after_the_response_is_ignored() -> None:
    handshake = ConnectResponseParser()
    assert handshake.feed(response(3000, GRANTED.session_id) + response(4000, 5)) == GRANTED
    assert handshake.feed(response(4000, 5)) is None


@pytest.mark.parametrize("text", [b"Zookeeper version: 3.9.3", b"imok", b"\0\0\0\1"])
def test_four_letter_word_output_is_not_a_handshake(text: bytes) -> None:
    handshake = ConnectResponseParser()
    assert handshake.feed(text) is None
    assert handshake.feed(response(3000, GRANTED.session_id)) is None
