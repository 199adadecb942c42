"""Masks the secrets in the znodes' data in a copy of ZooKeeper's transaction log. Sizes, paths and versions stay.

chaos/kcontroller_chaos/history/txnlog.py describes the format.
"""

import struct
import zlib

from pytest_kcontroller.masking import mask_znode_data

_FRAME = struct.Struct(">qi")
"""A transaction's checksum and size."""
_END = b"B"
_TYPE_OFFSET = 28
_INT_BYTES = 4
_MULTI = 14
_WRITES = (1, 5, 15, 19, 21)
"""The types whose record begins with a path and data."""
_KAFKA_PATHS = (b"/admin/", b"/brokers/", b"/controller/", b"/controller_epoch/", b"/isr_change_notification/")
"""Verdicts parse these znodes, and a password such as `controller` would damage them."""


def mask_transactions(log: bytes) -> bytes:
    """Takes a log file without its header. Drops an unfinished transaction, which may end within a secret."""
    masked = bytearray()
    at = 0
    while at + _FRAME.size <= len(log):
        checksum, size = _FRAME.unpack_from(log, at)
        start = at + _FRAME.size
        at = start + size + len(_END)
        if size <= 0 or log[start + size : at] != _END:
            break
        original = log[start : start + size]
        body = mask_znode_data(original)
        if body != original and zlib.adler32(original) == checksum:  # a damaged one keeps its wrong checksum
            body = original[:_TYPE_OFFSET] + _mask_transaction(original[_TYPE_OFFSET:])
            checksum = zlib.adler32(body)
        masked += _FRAME.pack(checksum, size) + body + _END
    return bytes(masked)


def _mask_transaction(typed: bytes) -> bytes:
    """Takes a transaction's type and record."""
    kind = _int(typed, 0)
    if kind != _MULTI:
        return typed[:_INT_BYTES] + _mask_record(kind, typed[_INT_BYTES:])
    masked = bytearray(typed)
    at = 2 * _INT_BYTES
    for _ in range(_int(typed, _INT_BYTES)):
        record = _buffer(typed, at + _INT_BYTES)
        masked[record] = _mask_record(_int(typed, at), typed[record])
        at = record.stop
    return bytes(masked)


def _mask_record(kind: int, record: bytes) -> bytes:
    if kind not in _WRITES:
        return record
    path = _buffer(record, 0)
    if (record[path] + b"/").startswith(_KAFKA_PATHS):
        return record
    data = _buffer(record, path.stop)
    return record[: data.start] + mask_znode_data(record[data]) + record[data.stop :]


def _buffer(data: bytes, at: int) -> slice:
    """Locates the bytes whose size is at `at`. A null buffer has the size -1."""
    start = at + _INT_BYTES
    return slice(start, start + max(0, _int(data, at)))


def _int(data: bytes, at: int) -> int:
    return int.from_bytes(data[at : at + _INT_BYTES], signed=True)
