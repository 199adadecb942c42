"""Topic ids: 16 bytes on the wire, unpadded URL-safe base64 in a topic's znode."""

import base64
from functools import lru_cache

_CACHE_SIZE = 4096
"""The number of cached topic id conversions. An id recurs in every message about its topic."""

ZERO_TOPIC_ID = bytes(16)
"""The wire value for a topic without an id."""


@lru_cache(maxsize=_CACHE_SIZE)
def topic_uuid(topic_id: str | None) -> bytes:
    """Converts a topic id from its znode form to 16 bytes. Raises ValueError."""
    if topic_id is None:
        return ZERO_TOPIC_ID
    uuid = base64.urlsafe_b64decode(topic_id + "=" * (-len(topic_id) % 4))
    if len(uuid) != len(ZERO_TOPIC_ID):
        raise ValueError(f"{topic_id!r} is not a valid topic id: it has {len(uuid)} bytes instead of 16")
    return uuid


@lru_cache(maxsize=_CACHE_SIZE)
def topic_id_text(topic_id: bytes) -> str | None:
    """Converts a topic id from 16 bytes to its znode form. Returns None for the zero id."""
    if topic_id == ZERO_TOPIC_ID:
        return None
    return base64.urlsafe_b64encode(topic_id).rstrip(b"=").decode()
