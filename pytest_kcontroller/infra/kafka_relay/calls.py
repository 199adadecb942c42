"""One request of a client, and the codec of its response. Frames are without their length."""

import struct
from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Any

from pytest_kcontroller.wire.codec import decode, encode
from pytest_kcontroller.wire.errors import MalformedMessageError
from pytest_kcontroller.wire.headers import client_id_of, framed_response, request_body, response_body
from pytest_kcontroller.wire.messages.client_apis import CLIENT_APIS
from pytest_kcontroller.wire.primitives import read_varint
from pytest_kcontroller.wire.topic_ids import topic_id_text

_HEADER = struct.Struct(">hhi")
_LENGTH_BYTES = 4
_USUAL_FIELDS = ("topics", "partitions", "partition_index")
_PARTITION_FIELDS = {
    "ProduceRequest": ("topic_data", "partition_data", "index"),
    "ProduceResponse": ("responses", "partition_responses", "index"),
    "FetchRequest": ("topics", "partitions", "partition"),
    "FetchResponse": ("responses", "partitions", "partition_index"),
    "AddPartitionsToTxnRequest": ("topics", "partitions", ""),
    "AddPartitionsToTxnResponse": ("results", "results_by_partition", "partition_index"),
    "ListOffsetsRequest": _USUAL_FIELDS,
    "OffsetCommitRequest": _USUAL_FIELDS,
    "OffsetCommitResponse": _USUAL_FIELDS,
    "TxnOffsetCommitRequest": _USUAL_FIELDS,
    "TxnOffsetCommitResponse": _USUAL_FIELDS,
}
"""The fields with a message's topics, a topic's partitions, and a partition's number unless it is the entry itself."""
_GROUP_KEY = 0


class Call:
    """`name` is empty unless faults can hit the API, and `request` is None unless a schema fits the frame.

    Nothing is read from any other frame, because it may be a SASL token with a password.
    """

    def __init__(self, frame: bytes, topic_names: Mapping[bytes, str]) -> None:
        self.frame = frame
        self._topic_names = topic_names
        self.name = ""
        self.client_id = ""
        self.request: Any = None
        key, self.version, self._correlation_id = _HEADER.unpack(frame[: _HEADER.size].ljust(_HEADER.size))
        if (api := CLIENT_APIS.get(key)) is None:
            return
        self.name = api.request.__name__.removesuffix("Request")
        self.client_id = client_id_of(frame)
        self.response_type = api.response
        self._tagged = self.version >= api.flexible_from
        if api.min_version <= self.version <= api.max_version:
            with suppress(MalformedMessageError):  # the broker will reject it
                self._body_at = request_body(frame, tagged=self._tagged)
                self.request = decode(api.request, frame, self.version, self._body_at)

    @property
    def has_response(self) -> bool:
        """False for Produce with acks=0, also in a future version, whose connection would otherwise hang."""
        if self.name != "Produce":
            return True
        if self.request is not None:
            return bool(self.request.acks)
        try:
            id_bytes, at = read_varint(self.frame, request_body(self.frame))
        except MalformedMessageError, IndexError:
            return False
        at += max(0, id_bytes - 1)  # the transactional id precedes `acks`
        return any(self.frame[at : at + 2])

    @property
    def transactional_id(self) -> str:
        return getattr(self.request, "transactional_id", None) or ""

    @property
    def groups(self) -> list[str]:
        request = self.request
        if self.name == "FindCoordinator" and request is not None:
            return list(request.coordinator_keys or [request.key]) if request.key_type == _GROUP_KEY else []
        return [group.group_id for group in getattr(request, "groups", ())] or [getattr(request, "group_id", "")]

    def partitions(self, message: Any) -> Iterator[tuple[str, Any]]:
        """Yields the name and the entry of each partition in the request or its response."""
        if (fields := _PARTITION_FIELDS.get(type(message).__name__)) is None:
            return
        topics, partitions, number = fields
        for topic in getattr(message, topics):
            name = self.topic_name(topic)
            for entry in getattr(topic, partitions):
                yield f"{name}-{getattr(entry, number) if number else entry}", entry

    def topic_name(self, topic: Any) -> str:
        """Newer versions have only the topic's id, which the client got from a Metadata response."""
        name: str = getattr(topic, "name", "") or getattr(topic, "topic", "")
        topic_id = getattr(topic, "topic_id", bytes(16))
        return name or self._topic_names.get(topic_id) or str(topic_id_text(topic_id))

    def with_body(self, request: Any) -> bytes:
        """Returns the frame with another request in the place of its own."""
        return self.frame[: self._body_at] + encode(request, self.version)

    def decode_response(self, frame: bytes) -> Any:
        """Returns None if the request or the frame does not fit the schema."""
        if self.request is None:
            return None
        try:
            return decode(self.response_type, frame, self.version, response_body(frame, tagged=self._tagged))
        except MalformedMessageError:
            return None

    def encode_response(self, response: Any) -> bytes:
        framed = framed_response(self._correlation_id, encode(response, self.version), tagged=self._tagged)
        return framed[_LENGTH_BYTES:]

    def error_of(self, response: Any) -> int:
        """Returns the first error anywhere in the response, or 0."""
        parts = [response, *(entry for _, entry in self.partitions(response))]
        parts += [*getattr(response, "groups", ()), *getattr(response, "coordinators", ())]
        codes = (getattr(part, "error_code", 0) or getattr(part, "partition_error_code", 0) for part in parts)
        return next(filter(None, codes), 0)
