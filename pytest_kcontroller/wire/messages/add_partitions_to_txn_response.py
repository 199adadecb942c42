# Generated from wire/schemas by `make generated`. Do not edit.
"""AddPartitionsToTxnResponse (API key 24)."""

from dataclasses import dataclass
from struct import Struct

from pytest_kcontroller.wire.message import Entry, Layout, Response, Write
from pytest_kcontroller.wire.primitives import (
    NO_TAGS,
    plain_string,
    read_array,
    read_plain_array,
    read_plain_string,
    read_string,
    skip_tagged_fields,
    string,
    write_older_array,
    write_plain_array,
)

_i = Struct(">i")
_ih = Struct(">ih")
_ihB = Struct(">ihB")


@dataclass(slots=True, kw_only=True, repr=False)
class AddPartitionsToTxnPartitionResult(Entry):
    """A struct of the AddPartitionsToTxn API."""

    partition_index: int
    partition_error_code: int


@dataclass(slots=True, kw_only=True, repr=False)
class AddPartitionsToTxnTopicResult(Entry):
    """A struct of the AddPartitionsToTxn API."""

    name: str
    results_by_partition: list[AddPartitionsToTxnPartitionResult]


@dataclass(slots=True, kw_only=True, repr=False)
class AddPartitionsToTxnResponse(Response):
    """Whether each partition was added."""

    API_KEY = 24
    throttle_time_ms: int
    results: list[AddPartitionsToTxnTopicResult]


def _encode_add_partitions_to_txn_partition_result_v0(m: AddPartitionsToTxnPartitionResult, write: Write) -> None:
    write(_ih.pack(m.partition_index, m.partition_error_code))


def _decode_add_partitions_to_txn_partition_result_v0(
    data: bytes,
    at: int,
) -> tuple[AddPartitionsToTxnPartitionResult, int]:
    m = object.__new__(AddPartitionsToTxnPartitionResult)
    m.encoded = None
    m.partition_index, m.partition_error_code = _ih.unpack_from(data, at)
    at += 6
    return m, at


def _encode_add_partitions_to_txn_topic_result_v0(m: AddPartitionsToTxnTopicResult, write: Write) -> None:
    write(plain_string(m.name))
    write_plain_array(m.results_by_partition, _encode_add_partitions_to_txn_partition_result_v0, write)


def _decode_add_partitions_to_txn_topic_result_v0(data: bytes, at: int) -> tuple[AddPartitionsToTxnTopicResult, int]:
    m = object.__new__(AddPartitionsToTxnTopicResult)
    m.encoded = None
    m.name, at = read_plain_string(data, at)
    m.results_by_partition, at = read_plain_array(_decode_add_partitions_to_txn_partition_result_v0, data, at)
    return m, at


def _encode_add_partitions_to_txn_response_v0(m: AddPartitionsToTxnResponse, write: Write) -> None:
    write(_i.pack(m.throttle_time_ms))
    write_plain_array(m.results, _encode_add_partitions_to_txn_topic_result_v0, write)


def _decode_add_partitions_to_txn_response_v0(data: bytes, at: int) -> tuple[AddPartitionsToTxnResponse, int]:
    m = object.__new__(AddPartitionsToTxnResponse)
    (m.throttle_time_ms,) = _i.unpack_from(data, at)
    at += 4
    m.results, at = read_plain_array(_decode_add_partitions_to_txn_topic_result_v0, data, at)
    return m, at


def _encode_add_partitions_to_txn_partition_result_v3(m: AddPartitionsToTxnPartitionResult, write: Write) -> None:
    write(_ihB.pack(m.partition_index, m.partition_error_code, 0))


def _decode_add_partitions_to_txn_partition_result_v3(
    data: bytes,
    at: int,
) -> tuple[AddPartitionsToTxnPartitionResult, int]:
    m = object.__new__(AddPartitionsToTxnPartitionResult)
    m.encoded = None
    m.partition_index, m.partition_error_code, tags = _ihB.unpack_from(data, at)
    at = at + 7 if tags == 0 else skip_tagged_fields(data, at + 6)
    return m, at


def _encode_add_partitions_to_txn_topic_result_v3(m: AddPartitionsToTxnTopicResult, write: Write) -> None:
    write(string(m.name))
    write_older_array(m.results_by_partition, _encode_add_partitions_to_txn_partition_result_v3, write)
    write(NO_TAGS)


def _decode_add_partitions_to_txn_topic_result_v3(data: bytes, at: int) -> tuple[AddPartitionsToTxnTopicResult, int]:
    m = object.__new__(AddPartitionsToTxnTopicResult)
    m.encoded = None
    m.name, at = read_string(data, at)
    m.results_by_partition, at = read_array(_decode_add_partitions_to_txn_partition_result_v3, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_add_partitions_to_txn_response_v3(m: AddPartitionsToTxnResponse, write: Write) -> None:
    write(_i.pack(m.throttle_time_ms))
    write_older_array(m.results, _encode_add_partitions_to_txn_topic_result_v3, write)
    write(NO_TAGS)


def _decode_add_partitions_to_txn_response_v3(data: bytes, at: int) -> tuple[AddPartitionsToTxnResponse, int]:
    m = object.__new__(AddPartitionsToTxnResponse)
    (m.throttle_time_ms,) = _i.unpack_from(data, at)
    at += 4
    m.results, at = read_array(_decode_add_partitions_to_txn_topic_result_v3, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


AddPartitionsToTxnPartitionResult.LAYOUTS = {
    0: Layout(_encode_add_partitions_to_txn_partition_result_v0, _decode_add_partitions_to_txn_partition_result_v0),
    1: Layout(_encode_add_partitions_to_txn_partition_result_v0, _decode_add_partitions_to_txn_partition_result_v0),
    2: Layout(_encode_add_partitions_to_txn_partition_result_v0, _decode_add_partitions_to_txn_partition_result_v0),
    3: Layout(_encode_add_partitions_to_txn_partition_result_v3, _decode_add_partitions_to_txn_partition_result_v3),
}
AddPartitionsToTxnTopicResult.LAYOUTS = {
    0: Layout(_encode_add_partitions_to_txn_topic_result_v0, _decode_add_partitions_to_txn_topic_result_v0),
    1: Layout(_encode_add_partitions_to_txn_topic_result_v0, _decode_add_partitions_to_txn_topic_result_v0),
    2: Layout(_encode_add_partitions_to_txn_topic_result_v0, _decode_add_partitions_to_txn_topic_result_v0),
    3: Layout(_encode_add_partitions_to_txn_topic_result_v3, _decode_add_partitions_to_txn_topic_result_v3),
}
AddPartitionsToTxnResponse.LAYOUTS = {
    0: Layout(_encode_add_partitions_to_txn_response_v0, _decode_add_partitions_to_txn_response_v0),
    1: Layout(_encode_add_partitions_to_txn_response_v0, _decode_add_partitions_to_txn_response_v0),
    2: Layout(_encode_add_partitions_to_txn_response_v0, _decode_add_partitions_to_txn_response_v0),
    3: Layout(_encode_add_partitions_to_txn_response_v3, _decode_add_partitions_to_txn_response_v3),
}
