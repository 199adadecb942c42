"""Records where a user's client begins to read each partition, as the relay does on Kafka's brokers."""

from typing import cast

from pytest_kcontroller.model.history import Record, TrafficFetchBegan
from pytest_kcontroller.wire.headers import HARNESS_CLIENT, client_id_of
from pytest_kcontroller.wire.messages import APIS, ApiKey, FetchRequest
from pytest_kcontroller.wire.server import decode_request

_FETCH = APIS[ApiKey.FETCH]
_CONSUMER = -1
"""The `replica_id` in a consumer's requests."""


class FirstFetches:
    """Watches one connection."""

    def __init__(self, record: Record) -> None:
        self._record = record
        self._fetched: set[str] = set()
        self._is_consumer = True

    async def intercept(self, key: int, version: int, payload: bytes) -> None:
        """Implements `Service.intercept`, and leaves every request to the handlers."""
        if key != _FETCH.key or not self._is_consumer or not _FETCH.min_version <= version <= _FETCH.max_version:
            return
        client_id = client_id_of(payload)
        request = cast(FetchRequest, decode_request(_FETCH, payload, version))
        if request.replica_id != _CONSUMER or client_id.startswith(HARNESS_CLIENT):
            self._is_consumer = False
            return

        offsets = {}
        for topic in request.topics:
            for entry in topic.partitions:
                if (name := f"{topic.topic}-{entry.partition}") not in self._fetched:
                    offsets[name] = entry.fetch_offset
        if offsets:
            self._fetched.update(offsets)
            self._record(TrafficFetchBegan(client_id=client_id, offsets=offsets))
