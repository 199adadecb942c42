# Generated from wire/schemas by `make generated`. Do not edit.
"""FetchResponse (API key 1)."""

from dataclasses import dataclass, field
from struct import Struct

from pytest_kcontroller.wire.message import Entry, Layout, Response, Write
from pytest_kcontroller.wire.primitives import (
    NO_TAGS,
    NULL,
    NULL_LENGTH,
    joined,
    plain_string,
    read_array,
    read_nullable,
    read_octets,
    read_plain_array,
    read_plain_nullable,
    read_plain_octets,
    read_plain_string,
    read_string,
    read_tagged_fields,
    remembering,
    required,
    skip_tagged_fields,
    string,
    tagged_fields,
    write_array,
    write_older_array,
    write_plain_array,
    write_plain_records,
    write_records,
)

_i = Struct(">i")
_ihi = Struct(">ihi")
_ihq = Struct(">ihq")
_ihqq = Struct(">ihqq")
_ihqqq = Struct(">ihqqq")
_iiB = Struct(">iiB")
_iqB = Struct(">iqB")
_qiB = Struct(">qiB")
_qq = Struct(">qq")
_qqB = Struct(">qqB")
_u = Struct(">16s")


@dataclass(slots=True, kw_only=True, repr=False)
class DivergingEpoch(Entry):
    """A struct of the Fetch API."""

    epoch: int = 0
    end_offset: int = 0


@dataclass(slots=True, kw_only=True, repr=False)
class FetchCurrentLeader(Entry):
    """A struct of the Fetch API."""

    leader_id: int = -1
    leader_epoch: int = -1


@dataclass(slots=True, kw_only=True, repr=False)
class SnapshotId(Entry):
    """A struct of the Fetch API."""

    end_offset: int = -1
    epoch: int = -1


@dataclass(slots=True, kw_only=True, repr=False)
class AbortedTransaction(Entry):
    """A struct of the Fetch API."""

    producer_id: int = 0
    first_offset: int = 0


@dataclass(slots=True, kw_only=True, repr=False)
class FetchedPartition(Entry):
    """A struct of the Fetch API."""

    partition_index: int
    error_code: int
    high_watermark: int
    last_stable_offset: int = -1
    log_start_offset: int = -1
    diverging_epoch: DivergingEpoch | None = None
    current_leader: FetchCurrentLeader | None = None
    snapshot_id: SnapshotId | None = None
    aborted_transactions: list[AbortedTransaction] | None = None
    preferred_read_replica: int = -1
    records: bytes | None


@dataclass(slots=True, kw_only=True, repr=False)
class FetchableTopicResponse(Entry):
    """A struct of the Fetch API."""

    topic: str = ""
    topic_id: bytes = bytes(16)
    partitions: list[FetchedPartition]


@dataclass(slots=True, kw_only=True, repr=False)
class FetchNodeEndpoint(Entry):
    """A struct of the Fetch API."""

    node_id: int = 0
    host: str = ""
    port: int = 0
    rack: str | None = None


@dataclass(slots=True, kw_only=True, repr=False)
class FetchResponse(Response):
    """The record batches and the high watermark of each partition, or an error."""

    API_KEY = 1
    throttle_time_ms: int = 0
    error_code: int = 0
    session_id: int = 0
    responses: list[FetchableTopicResponse]
    node_endpoints: list[FetchNodeEndpoint] = field(default_factory=list)


def _encode_fetched_partition_v0(m: FetchedPartition, write: Write) -> None:
    write(_ihq.pack(m.partition_index, m.error_code, m.high_watermark))
    if m.records is None:
        write(NULL_LENGTH)
    else:
        write_plain_records(m.records, write)


def _decode_fetched_partition_v0(data: bytes, at: int) -> tuple[FetchedPartition, int]:
    m = object.__new__(FetchedPartition)
    m.encoded = None
    m.last_stable_offset = -1
    m.log_start_offset = -1
    m.diverging_epoch = None
    m.current_leader = None
    m.snapshot_id = None
    m.aborted_transactions = None
    m.preferred_read_replica = -1
    m.partition_index, m.error_code, m.high_watermark = _ihq.unpack_from(data, at)
    at += 14
    m.records, at = read_plain_nullable(NULL_LENGTH, read_plain_octets, data, at)
    return m, at


def _encode_fetchable_topic_response_v0(m: FetchableTopicResponse, write: Write) -> None:
    write(plain_string(m.topic))
    write_plain_array(m.partitions, _encode_fetched_partition_v0, write)


def _decode_fetchable_topic_response_v0(data: bytes, at: int) -> tuple[FetchableTopicResponse, int]:
    m = object.__new__(FetchableTopicResponse)
    m.encoded = None
    m.topic_id = bytes(16)
    m.topic, at = read_plain_string(data, at)
    m.partitions, at = read_plain_array(_decode_fetched_partition_v0, data, at)
    return m, at


def _encode_fetch_response_v0(m: FetchResponse, write: Write) -> None:
    write_plain_array(m.responses, _encode_fetchable_topic_response_v0, write)


def _decode_fetch_response_v0(data: bytes, at: int) -> tuple[FetchResponse, int]:
    m = object.__new__(FetchResponse)
    m.throttle_time_ms = 0
    m.error_code = 0
    m.session_id = 0
    m.node_endpoints = []
    m.responses, at = read_plain_array(_decode_fetchable_topic_response_v0, data, at)
    return m, at


def _encode_fetch_response_v1(m: FetchResponse, write: Write) -> None:
    write(_i.pack(m.throttle_time_ms))
    write_plain_array(m.responses, _encode_fetchable_topic_response_v0, write)


def _decode_fetch_response_v1(data: bytes, at: int) -> tuple[FetchResponse, int]:
    m = object.__new__(FetchResponse)
    m.error_code = 0
    m.session_id = 0
    m.node_endpoints = []
    (m.throttle_time_ms,) = _i.unpack_from(data, at)
    at += 4
    m.responses, at = read_plain_array(_decode_fetchable_topic_response_v0, data, at)
    return m, at


def _encode_aborted_transaction_v4(m: AbortedTransaction, write: Write) -> None:
    write(_qq.pack(m.producer_id, m.first_offset))


def _decode_aborted_transaction_v4(data: bytes, at: int) -> tuple[AbortedTransaction, int]:
    m = object.__new__(AbortedTransaction)
    m.encoded = None
    m.producer_id, m.first_offset = _qq.unpack_from(data, at)
    at += 16
    return m, at


def _encode_fetched_partition_v4(m: FetchedPartition, write: Write) -> None:
    write(_ihqq.pack(m.partition_index, m.error_code, m.high_watermark, m.last_stable_offset))
    if m.aborted_transactions is None:
        write(NULL_LENGTH)
    else:
        write_plain_array(m.aborted_transactions, _encode_aborted_transaction_v4, write)
    if m.records is None:
        write(NULL_LENGTH)
    else:
        write_plain_records(m.records, write)


def _decode_fetched_partition_v4(data: bytes, at: int) -> tuple[FetchedPartition, int]:
    m = object.__new__(FetchedPartition)
    m.encoded = None
    m.log_start_offset = -1
    m.diverging_epoch = None
    m.current_leader = None
    m.snapshot_id = None
    m.preferred_read_replica = -1
    m.partition_index, m.error_code, m.high_watermark, m.last_stable_offset = _ihqq.unpack_from(data, at)
    at += 22
    m.aborted_transactions, at = read_plain_nullable(
        NULL_LENGTH,
        lambda data, at: read_plain_array(_decode_aborted_transaction_v4, data, at),
        data,
        at,
    )
    m.records, at = read_plain_nullable(NULL_LENGTH, read_plain_octets, data, at)
    return m, at


def _encode_fetchable_topic_response_v4(m: FetchableTopicResponse, write: Write) -> None:
    write(plain_string(m.topic))
    write_plain_array(m.partitions, _encode_fetched_partition_v4, write)


def _decode_fetchable_topic_response_v4(data: bytes, at: int) -> tuple[FetchableTopicResponse, int]:
    m = object.__new__(FetchableTopicResponse)
    m.encoded = None
    m.topic_id = bytes(16)
    m.topic, at = read_plain_string(data, at)
    m.partitions, at = read_plain_array(_decode_fetched_partition_v4, data, at)
    return m, at


def _encode_fetch_response_v4(m: FetchResponse, write: Write) -> None:
    write(_i.pack(m.throttle_time_ms))
    write_plain_array(m.responses, _encode_fetchable_topic_response_v4, write)


def _decode_fetch_response_v4(data: bytes, at: int) -> tuple[FetchResponse, int]:
    m = object.__new__(FetchResponse)
    m.error_code = 0
    m.session_id = 0
    m.node_endpoints = []
    (m.throttle_time_ms,) = _i.unpack_from(data, at)
    at += 4
    m.responses, at = read_plain_array(_decode_fetchable_topic_response_v4, data, at)
    return m, at


def _encode_fetched_partition_v5(m: FetchedPartition, write: Write) -> None:
    write(_ihqqq.pack(m.partition_index, m.error_code, m.high_watermark, m.last_stable_offset, m.log_start_offset))
    if m.aborted_transactions is None:
        write(NULL_LENGTH)
    else:
        write_plain_array(m.aborted_transactions, _encode_aborted_transaction_v4, write)
    if m.records is None:
        write(NULL_LENGTH)
    else:
        write_plain_records(m.records, write)


def _decode_fetched_partition_v5(data: bytes, at: int) -> tuple[FetchedPartition, int]:
    m = object.__new__(FetchedPartition)
    m.encoded = None
    m.diverging_epoch = None
    m.current_leader = None
    m.snapshot_id = None
    m.preferred_read_replica = -1
    (
        m.partition_index,
        m.error_code,
        m.high_watermark,
        m.last_stable_offset,
        m.log_start_offset,
    ) = _ihqqq.unpack_from(data, at)
    at += 30
    m.aborted_transactions, at = read_plain_nullable(
        NULL_LENGTH,
        lambda data, at: read_plain_array(_decode_aborted_transaction_v4, data, at),
        data,
        at,
    )
    m.records, at = read_plain_nullable(NULL_LENGTH, read_plain_octets, data, at)
    return m, at


def _encode_fetchable_topic_response_v5(m: FetchableTopicResponse, write: Write) -> None:
    write(plain_string(m.topic))
    write_plain_array(m.partitions, _encode_fetched_partition_v5, write)


def _decode_fetchable_topic_response_v5(data: bytes, at: int) -> tuple[FetchableTopicResponse, int]:
    m = object.__new__(FetchableTopicResponse)
    m.encoded = None
    m.topic_id = bytes(16)
    m.topic, at = read_plain_string(data, at)
    m.partitions, at = read_plain_array(_decode_fetched_partition_v5, data, at)
    return m, at


def _encode_fetch_response_v5(m: FetchResponse, write: Write) -> None:
    write(_i.pack(m.throttle_time_ms))
    write_plain_array(m.responses, _encode_fetchable_topic_response_v5, write)


def _decode_fetch_response_v5(data: bytes, at: int) -> tuple[FetchResponse, int]:
    m = object.__new__(FetchResponse)
    m.error_code = 0
    m.session_id = 0
    m.node_endpoints = []
    (m.throttle_time_ms,) = _i.unpack_from(data, at)
    at += 4
    m.responses, at = read_plain_array(_decode_fetchable_topic_response_v5, data, at)
    return m, at


def _encode_fetch_response_v7(m: FetchResponse, write: Write) -> None:
    write(_ihi.pack(m.throttle_time_ms, m.error_code, m.session_id))
    write_plain_array(m.responses, _encode_fetchable_topic_response_v5, write)


def _decode_fetch_response_v7(data: bytes, at: int) -> tuple[FetchResponse, int]:
    m = object.__new__(FetchResponse)
    m.node_endpoints = []
    m.throttle_time_ms, m.error_code, m.session_id = _ihi.unpack_from(data, at)
    at += 10
    m.responses, at = read_plain_array(_decode_fetchable_topic_response_v5, data, at)
    return m, at


def _encode_fetched_partition_v11(m: FetchedPartition, write: Write) -> None:
    write(_ihqqq.pack(m.partition_index, m.error_code, m.high_watermark, m.last_stable_offset, m.log_start_offset))
    if m.aborted_transactions is None:
        write(NULL_LENGTH)
    else:
        write_plain_array(m.aborted_transactions, _encode_aborted_transaction_v4, write)
    write(_i.pack(m.preferred_read_replica))
    if m.records is None:
        write(NULL_LENGTH)
    else:
        write_plain_records(m.records, write)


def _decode_fetched_partition_v11(data: bytes, at: int) -> tuple[FetchedPartition, int]:
    m = object.__new__(FetchedPartition)
    m.encoded = None
    m.diverging_epoch = None
    m.current_leader = None
    m.snapshot_id = None
    (
        m.partition_index,
        m.error_code,
        m.high_watermark,
        m.last_stable_offset,
        m.log_start_offset,
    ) = _ihqqq.unpack_from(data, at)
    at += 30
    m.aborted_transactions, at = read_plain_nullable(
        NULL_LENGTH,
        lambda data, at: read_plain_array(_decode_aborted_transaction_v4, data, at),
        data,
        at,
    )
    (m.preferred_read_replica,) = _i.unpack_from(data, at)
    at += 4
    m.records, at = read_plain_nullable(NULL_LENGTH, read_plain_octets, data, at)
    return m, at


def _encode_fetchable_topic_response_v11(m: FetchableTopicResponse, write: Write) -> None:
    write(plain_string(m.topic))
    write_plain_array(m.partitions, _encode_fetched_partition_v11, write)


def _decode_fetchable_topic_response_v11(data: bytes, at: int) -> tuple[FetchableTopicResponse, int]:
    m = object.__new__(FetchableTopicResponse)
    m.encoded = None
    m.topic_id = bytes(16)
    m.topic, at = read_plain_string(data, at)
    m.partitions, at = read_plain_array(_decode_fetched_partition_v11, data, at)
    return m, at


def _encode_fetch_response_v11(m: FetchResponse, write: Write) -> None:
    write(_ihi.pack(m.throttle_time_ms, m.error_code, m.session_id))
    write_plain_array(m.responses, _encode_fetchable_topic_response_v11, write)


def _decode_fetch_response_v11(data: bytes, at: int) -> tuple[FetchResponse, int]:
    m = object.__new__(FetchResponse)
    m.node_endpoints = []
    m.throttle_time_ms, m.error_code, m.session_id = _ihi.unpack_from(data, at)
    at += 10
    m.responses, at = read_plain_array(_decode_fetchable_topic_response_v11, data, at)
    return m, at


def _encode_diverging_epoch_v12(m: DivergingEpoch, write: Write) -> None:
    write(_iqB.pack(m.epoch, m.end_offset, 0))


def _decode_diverging_epoch_v12(data: bytes, at: int) -> tuple[DivergingEpoch, int]:
    m = object.__new__(DivergingEpoch)
    m.encoded = None
    m.epoch, m.end_offset, tags = _iqB.unpack_from(data, at)
    at = at + 13 if tags == 0 else skip_tagged_fields(data, at + 12)
    return m, at


def _encode_fetch_current_leader_v12(m: FetchCurrentLeader, write: Write) -> None:
    write(_iiB.pack(m.leader_id, m.leader_epoch, 0))


def _decode_fetch_current_leader_v12(data: bytes, at: int) -> tuple[FetchCurrentLeader, int]:
    m = object.__new__(FetchCurrentLeader)
    m.encoded = None
    m.leader_id, m.leader_epoch, tags = _iiB.unpack_from(data, at)
    at = at + 9 if tags == 0 else skip_tagged_fields(data, at + 8)
    return m, at


def _encode_snapshot_id_v12(m: SnapshotId, write: Write) -> None:
    write(_qiB.pack(m.end_offset, m.epoch, 0))


def _decode_snapshot_id_v12(data: bytes, at: int) -> tuple[SnapshotId, int]:
    m = object.__new__(SnapshotId)
    m.encoded = None
    m.end_offset, m.epoch, tags = _qiB.unpack_from(data, at)
    at = at + 13 if tags == 0 else skip_tagged_fields(data, at + 12)
    return m, at


def _encode_aborted_transaction_v12(m: AbortedTransaction, write: Write) -> None:
    write(_qqB.pack(m.producer_id, m.first_offset, 0))


def _decode_aborted_transaction_v12(data: bytes, at: int) -> tuple[AbortedTransaction, int]:
    m = object.__new__(AbortedTransaction)
    m.encoded = None
    m.producer_id, m.first_offset, tags = _qqB.unpack_from(data, at)
    at = at + 17 if tags == 0 else skip_tagged_fields(data, at + 16)
    return m, at


def _encode_fetched_partition_v12(m: FetchedPartition, write: Write) -> None:
    write(_ihqqq.pack(m.partition_index, m.error_code, m.high_watermark, m.last_stable_offset, m.log_start_offset))
    if m.aborted_transactions is None:
        write(NULL)
    else:
        write_array(m.aborted_transactions, _encode_aborted_transaction_v12, write)
    write(_i.pack(m.preferred_read_replica))
    if m.records is None:
        write(NULL)
    else:
        write_records(m.records, write)
    tagged: dict[int, bytes] = {}
    if m.diverging_epoch is not None:
        tagged[0] = joined(lambda write: _encode_diverging_epoch_v12(required(m.diverging_epoch), write))
    if m.current_leader is not None:
        tagged[1] = joined(lambda write: _encode_fetch_current_leader_v12(required(m.current_leader), write))
    if m.snapshot_id is not None:
        tagged[2] = joined(lambda write: _encode_snapshot_id_v12(required(m.snapshot_id), write))
    write(tagged_fields(tagged))


@remembering(37)
def _decode_fetched_partition_v12(data: bytes, at: int) -> tuple[FetchedPartition, int]:
    m = object.__new__(FetchedPartition)
    m.encoded = None
    m.diverging_epoch = None
    m.current_leader = None
    m.snapshot_id = None
    (
        m.partition_index,
        m.error_code,
        m.high_watermark,
        m.last_stable_offset,
        m.log_start_offset,
    ) = _ihqqq.unpack_from(data, at)
    at += 30
    m.aborted_transactions, at = read_nullable(
        lambda data, at: read_array(_decode_aborted_transaction_v12, data, at),
        data,
        at,
    )
    (m.preferred_read_replica,) = _i.unpack_from(data, at)
    at += 4
    m.records, at = read_nullable(read_octets, data, at)
    tagged, at = read_tagged_fields(data, at)
    if 0 in tagged:
        m.diverging_epoch = _decode_diverging_epoch_v12(tagged[0], 0)[0]
    if 1 in tagged:
        m.current_leader = _decode_fetch_current_leader_v12(tagged[1], 0)[0]
    if 2 in tagged:
        m.snapshot_id = _decode_snapshot_id_v12(tagged[2], 0)[0]
    return m, at


def _encode_fetchable_topic_response_v12(m: FetchableTopicResponse, write: Write) -> None:
    write(string(m.topic))
    write_array(m.partitions, _encode_fetched_partition_v12, write)
    write(NO_TAGS)


def _decode_fetchable_topic_response_v12(data: bytes, at: int) -> tuple[FetchableTopicResponse, int]:
    m = object.__new__(FetchableTopicResponse)
    m.encoded = None
    m.topic_id = bytes(16)
    m.topic, at = read_string(data, at)
    m.partitions, at = read_array(_decode_fetched_partition_v12, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_fetch_response_v12(m: FetchResponse, write: Write) -> None:
    write(_ihi.pack(m.throttle_time_ms, m.error_code, m.session_id))
    write_array(m.responses, _encode_fetchable_topic_response_v12, write)
    write(NO_TAGS)


def _decode_fetch_response_v12(data: bytes, at: int) -> tuple[FetchResponse, int]:
    m = object.__new__(FetchResponse)
    m.node_endpoints = []
    m.throttle_time_ms, m.error_code, m.session_id = _ihi.unpack_from(data, at)
    at += 10
    m.responses, at = read_array(_decode_fetchable_topic_response_v12, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_fetched_partition_v13(m: FetchedPartition, write: Write) -> None:
    write(_ihqqq.pack(m.partition_index, m.error_code, m.high_watermark, m.last_stable_offset, m.log_start_offset))
    if m.aborted_transactions is None:
        write(NULL)
    else:
        write_older_array(m.aborted_transactions, _encode_aborted_transaction_v12, write)
    write(_i.pack(m.preferred_read_replica))
    if m.records is None:
        write(NULL)
    else:
        write_records(m.records, write)
    tagged: dict[int, bytes] = {}
    if m.diverging_epoch is not None:
        tagged[0] = joined(lambda write: _encode_diverging_epoch_v12(required(m.diverging_epoch), write))
    if m.current_leader is not None:
        tagged[1] = joined(lambda write: _encode_fetch_current_leader_v12(required(m.current_leader), write))
    if m.snapshot_id is not None:
        tagged[2] = joined(lambda write: _encode_snapshot_id_v12(required(m.snapshot_id), write))
    write(tagged_fields(tagged))


def _decode_fetched_partition_v13(data: bytes, at: int) -> tuple[FetchedPartition, int]:
    m = object.__new__(FetchedPartition)
    m.encoded = None
    m.diverging_epoch = None
    m.current_leader = None
    m.snapshot_id = None
    (
        m.partition_index,
        m.error_code,
        m.high_watermark,
        m.last_stable_offset,
        m.log_start_offset,
    ) = _ihqqq.unpack_from(data, at)
    at += 30
    m.aborted_transactions, at = read_nullable(
        lambda data, at: read_array(_decode_aborted_transaction_v12, data, at),
        data,
        at,
    )
    (m.preferred_read_replica,) = _i.unpack_from(data, at)
    at += 4
    m.records, at = read_nullable(read_octets, data, at)
    tagged, at = read_tagged_fields(data, at)
    if 0 in tagged:
        m.diverging_epoch = _decode_diverging_epoch_v12(tagged[0], 0)[0]
    if 1 in tagged:
        m.current_leader = _decode_fetch_current_leader_v12(tagged[1], 0)[0]
    if 2 in tagged:
        m.snapshot_id = _decode_snapshot_id_v12(tagged[2], 0)[0]
    return m, at


def _encode_fetchable_topic_response_v13(m: FetchableTopicResponse, write: Write) -> None:
    write(_u.pack(m.topic_id))
    write_older_array(m.partitions, _encode_fetched_partition_v13, write)
    write(NO_TAGS)


def _decode_fetchable_topic_response_v13(data: bytes, at: int) -> tuple[FetchableTopicResponse, int]:
    m = object.__new__(FetchableTopicResponse)
    m.encoded = None
    m.topic = ""
    (m.topic_id,) = _u.unpack_from(data, at)
    at += 16
    m.partitions, at = read_array(_decode_fetched_partition_v13, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_fetch_response_v13(m: FetchResponse, write: Write) -> None:
    write(_ihi.pack(m.throttle_time_ms, m.error_code, m.session_id))
    write_older_array(m.responses, _encode_fetchable_topic_response_v13, write)
    write(NO_TAGS)


def _decode_fetch_response_v13(data: bytes, at: int) -> tuple[FetchResponse, int]:
    m = object.__new__(FetchResponse)
    m.node_endpoints = []
    m.throttle_time_ms, m.error_code, m.session_id = _ihi.unpack_from(data, at)
    at += 10
    m.responses, at = read_array(_decode_fetchable_topic_response_v13, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_fetch_node_endpoint_v16(m: FetchNodeEndpoint, write: Write) -> None:
    write(_i.pack(m.node_id))
    write(string(m.host))
    write(_i.pack(m.port))
    if m.rack is None:
        write(NULL)
    else:
        write(string(m.rack))
    write(NO_TAGS)


def _decode_fetch_node_endpoint_v16(data: bytes, at: int) -> tuple[FetchNodeEndpoint, int]:
    m = object.__new__(FetchNodeEndpoint)
    m.encoded = None
    (m.node_id,) = _i.unpack_from(data, at)
    at += 4
    m.host, at = read_string(data, at)
    (m.port,) = _i.unpack_from(data, at)
    at += 4
    m.rack, at = read_nullable(read_string, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_fetch_response_v16(m: FetchResponse, write: Write) -> None:
    write(_ihi.pack(m.throttle_time_ms, m.error_code, m.session_id))
    write_older_array(m.responses, _encode_fetchable_topic_response_v13, write)
    tagged: dict[int, bytes] = {}
    if m.node_endpoints:
        tagged[0] = joined(lambda write: write_older_array(m.node_endpoints, _encode_fetch_node_endpoint_v16, write))
    write(tagged_fields(tagged))


def _decode_fetch_response_v16(data: bytes, at: int) -> tuple[FetchResponse, int]:
    m = object.__new__(FetchResponse)
    m.node_endpoints = []
    m.throttle_time_ms, m.error_code, m.session_id = _ihi.unpack_from(data, at)
    at += 10
    m.responses, at = read_array(_decode_fetchable_topic_response_v13, data, at)
    tagged, at = read_tagged_fields(data, at)
    if 0 in tagged:
        m.node_endpoints = read_array(_decode_fetch_node_endpoint_v16, tagged[0], 0)[0]
    return m, at


DivergingEpoch.LAYOUTS = {
    12: Layout(_encode_diverging_epoch_v12, _decode_diverging_epoch_v12),
    13: Layout(_encode_diverging_epoch_v12, _decode_diverging_epoch_v12),
    14: Layout(_encode_diverging_epoch_v12, _decode_diverging_epoch_v12),
    15: Layout(_encode_diverging_epoch_v12, _decode_diverging_epoch_v12),
    16: Layout(_encode_diverging_epoch_v12, _decode_diverging_epoch_v12),
    17: Layout(_encode_diverging_epoch_v12, _decode_diverging_epoch_v12),
    18: Layout(_encode_diverging_epoch_v12, _decode_diverging_epoch_v12),
}
DivergingEpoch.NEWEST_VERSION = 12
FetchCurrentLeader.LAYOUTS = {
    12: Layout(_encode_fetch_current_leader_v12, _decode_fetch_current_leader_v12),
    13: Layout(_encode_fetch_current_leader_v12, _decode_fetch_current_leader_v12),
    14: Layout(_encode_fetch_current_leader_v12, _decode_fetch_current_leader_v12),
    15: Layout(_encode_fetch_current_leader_v12, _decode_fetch_current_leader_v12),
    16: Layout(_encode_fetch_current_leader_v12, _decode_fetch_current_leader_v12),
    17: Layout(_encode_fetch_current_leader_v12, _decode_fetch_current_leader_v12),
    18: Layout(_encode_fetch_current_leader_v12, _decode_fetch_current_leader_v12),
}
FetchCurrentLeader.NEWEST_VERSION = 12
SnapshotId.LAYOUTS = {
    12: Layout(_encode_snapshot_id_v12, _decode_snapshot_id_v12),
    13: Layout(_encode_snapshot_id_v12, _decode_snapshot_id_v12),
    14: Layout(_encode_snapshot_id_v12, _decode_snapshot_id_v12),
    15: Layout(_encode_snapshot_id_v12, _decode_snapshot_id_v12),
    16: Layout(_encode_snapshot_id_v12, _decode_snapshot_id_v12),
    17: Layout(_encode_snapshot_id_v12, _decode_snapshot_id_v12),
    18: Layout(_encode_snapshot_id_v12, _decode_snapshot_id_v12),
}
SnapshotId.NEWEST_VERSION = 12
AbortedTransaction.LAYOUTS = {
    4: Layout(_encode_aborted_transaction_v4, _decode_aborted_transaction_v4),
    5: Layout(_encode_aborted_transaction_v4, _decode_aborted_transaction_v4),
    6: Layout(_encode_aborted_transaction_v4, _decode_aborted_transaction_v4),
    7: Layout(_encode_aborted_transaction_v4, _decode_aborted_transaction_v4),
    8: Layout(_encode_aborted_transaction_v4, _decode_aborted_transaction_v4),
    9: Layout(_encode_aborted_transaction_v4, _decode_aborted_transaction_v4),
    10: Layout(_encode_aborted_transaction_v4, _decode_aborted_transaction_v4),
    11: Layout(_encode_aborted_transaction_v4, _decode_aborted_transaction_v4),
    12: Layout(_encode_aborted_transaction_v12, _decode_aborted_transaction_v12),
    13: Layout(_encode_aborted_transaction_v12, _decode_aborted_transaction_v12),
    14: Layout(_encode_aborted_transaction_v12, _decode_aborted_transaction_v12),
    15: Layout(_encode_aborted_transaction_v12, _decode_aborted_transaction_v12),
    16: Layout(_encode_aborted_transaction_v12, _decode_aborted_transaction_v12),
    17: Layout(_encode_aborted_transaction_v12, _decode_aborted_transaction_v12),
    18: Layout(_encode_aborted_transaction_v12, _decode_aborted_transaction_v12),
}
AbortedTransaction.NEWEST_VERSION = 12
FetchedPartition.LAYOUTS = {
    0: Layout(_encode_fetched_partition_v0, _decode_fetched_partition_v0),
    1: Layout(_encode_fetched_partition_v0, _decode_fetched_partition_v0),
    2: Layout(_encode_fetched_partition_v0, _decode_fetched_partition_v0),
    3: Layout(_encode_fetched_partition_v0, _decode_fetched_partition_v0),
    4: Layout(_encode_fetched_partition_v4, _decode_fetched_partition_v4),
    5: Layout(_encode_fetched_partition_v5, _decode_fetched_partition_v5),
    6: Layout(_encode_fetched_partition_v5, _decode_fetched_partition_v5),
    7: Layout(_encode_fetched_partition_v5, _decode_fetched_partition_v5),
    8: Layout(_encode_fetched_partition_v5, _decode_fetched_partition_v5),
    9: Layout(_encode_fetched_partition_v5, _decode_fetched_partition_v5),
    10: Layout(_encode_fetched_partition_v5, _decode_fetched_partition_v5),
    11: Layout(_encode_fetched_partition_v11, _decode_fetched_partition_v11),
    12: Layout(_encode_fetched_partition_v12, _decode_fetched_partition_v12),
    13: Layout(_encode_fetched_partition_v13, _decode_fetched_partition_v13),
    14: Layout(_encode_fetched_partition_v13, _decode_fetched_partition_v13),
    15: Layout(_encode_fetched_partition_v13, _decode_fetched_partition_v13),
    16: Layout(_encode_fetched_partition_v13, _decode_fetched_partition_v13),
    17: Layout(_encode_fetched_partition_v13, _decode_fetched_partition_v13),
    18: Layout(_encode_fetched_partition_v13, _decode_fetched_partition_v13),
}
FetchedPartition.NEWEST_VERSION = 12
FetchableTopicResponse.LAYOUTS = {
    0: Layout(_encode_fetchable_topic_response_v0, _decode_fetchable_topic_response_v0),
    1: Layout(_encode_fetchable_topic_response_v0, _decode_fetchable_topic_response_v0),
    2: Layout(_encode_fetchable_topic_response_v0, _decode_fetchable_topic_response_v0),
    3: Layout(_encode_fetchable_topic_response_v0, _decode_fetchable_topic_response_v0),
    4: Layout(_encode_fetchable_topic_response_v4, _decode_fetchable_topic_response_v4),
    5: Layout(_encode_fetchable_topic_response_v5, _decode_fetchable_topic_response_v5),
    6: Layout(_encode_fetchable_topic_response_v5, _decode_fetchable_topic_response_v5),
    7: Layout(_encode_fetchable_topic_response_v5, _decode_fetchable_topic_response_v5),
    8: Layout(_encode_fetchable_topic_response_v5, _decode_fetchable_topic_response_v5),
    9: Layout(_encode_fetchable_topic_response_v5, _decode_fetchable_topic_response_v5),
    10: Layout(_encode_fetchable_topic_response_v5, _decode_fetchable_topic_response_v5),
    11: Layout(_encode_fetchable_topic_response_v11, _decode_fetchable_topic_response_v11),
    12: Layout(_encode_fetchable_topic_response_v12, _decode_fetchable_topic_response_v12),
    13: Layout(_encode_fetchable_topic_response_v13, _decode_fetchable_topic_response_v13),
    14: Layout(_encode_fetchable_topic_response_v13, _decode_fetchable_topic_response_v13),
    15: Layout(_encode_fetchable_topic_response_v13, _decode_fetchable_topic_response_v13),
    16: Layout(_encode_fetchable_topic_response_v13, _decode_fetchable_topic_response_v13),
    17: Layout(_encode_fetchable_topic_response_v13, _decode_fetchable_topic_response_v13),
    18: Layout(_encode_fetchable_topic_response_v13, _decode_fetchable_topic_response_v13),
}
FetchableTopicResponse.NEWEST_VERSION = 12
FetchNodeEndpoint.LAYOUTS = {
    16: Layout(_encode_fetch_node_endpoint_v16, _decode_fetch_node_endpoint_v16),
    17: Layout(_encode_fetch_node_endpoint_v16, _decode_fetch_node_endpoint_v16),
    18: Layout(_encode_fetch_node_endpoint_v16, _decode_fetch_node_endpoint_v16),
}
FetchResponse.LAYOUTS = {
    0: Layout(_encode_fetch_response_v0, _decode_fetch_response_v0),
    1: Layout(_encode_fetch_response_v1, _decode_fetch_response_v1),
    2: Layout(_encode_fetch_response_v1, _decode_fetch_response_v1),
    3: Layout(_encode_fetch_response_v1, _decode_fetch_response_v1),
    4: Layout(_encode_fetch_response_v4, _decode_fetch_response_v4),
    5: Layout(_encode_fetch_response_v5, _decode_fetch_response_v5),
    6: Layout(_encode_fetch_response_v5, _decode_fetch_response_v5),
    7: Layout(_encode_fetch_response_v7, _decode_fetch_response_v7),
    8: Layout(_encode_fetch_response_v7, _decode_fetch_response_v7),
    9: Layout(_encode_fetch_response_v7, _decode_fetch_response_v7),
    10: Layout(_encode_fetch_response_v7, _decode_fetch_response_v7),
    11: Layout(_encode_fetch_response_v11, _decode_fetch_response_v11),
    12: Layout(_encode_fetch_response_v12, _decode_fetch_response_v12),
    13: Layout(_encode_fetch_response_v13, _decode_fetch_response_v13),
    14: Layout(_encode_fetch_response_v13, _decode_fetch_response_v13),
    15: Layout(_encode_fetch_response_v13, _decode_fetch_response_v13),
    16: Layout(_encode_fetch_response_v16, _decode_fetch_response_v16),
    17: Layout(_encode_fetch_response_v16, _decode_fetch_response_v16),
    18: Layout(_encode_fetch_response_v16, _decode_fetch_response_v16),
}
