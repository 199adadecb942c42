"""ZooKeeper credentials and framing."""

import asyncio

import pytest
from kazoo.protocol.serialization import Auth

from pytest_kcontroller.infra.zookeeper.access import Identity, read_frame


def test_kazoo_does_not_log_the_password() -> None:
    """kazoo logs its requests at level DEBUG, which a test run may show."""
    ((scheme, credential),) = Identity("digest", "me", "secret").kazoo["auth_data"]
    request = Auth(0, scheme, credential)
    assert "secret" not in f"{request} {request!r}"
    assert request.serialize() == Auth(0, "digest", "me:secret").serialize()


def test_negative_frame_length_is_a_connection_error() -> None:
    """Another protocol can produce one, and callers already handle OSError."""

    async def read() -> bytes:
        reader = asyncio.StreamReader()
        reader.feed_data(b"\xff\xff\xff\xff more")
        return await read_frame(reader)

    with pytest.raises(ConnectionError, match="not ZooKeeper: it sent a frame length of -1"):
        asyncio.run(read())
