"""Parses ZooKeeper's transaction log, the independent record of which session wrote what, and in which order.

A file starts with a header (magic ZKLG, version, dbid). Each transaction has an Adler-32 checksum (8 bytes), a length
(4), a header (session, cxid, zxid, time, type), a record, a digest from ZooKeeper 3.6 on, and the byte 'B'. Files are
preallocated, so zeros follow. Source: org.apache.zookeeper.server.persistence.FileTxnLog, zookeeper.jute.
"""

from __future__ import annotations

import os
import re
import struct
import zlib
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.zookeeper.wipes import ARCHIVE_PREFIX
from pytest_kcontroller.zookeeper.txn import Op, Txn

if TYPE_CHECKING:
    from pytest_kcontroller.infra.zookeeper.server import LogPosition

MAGIC = b"ZKLG"
HEADER_BYTES = 16
_LOG_NAME = re.compile(r"log\.[0-9a-fA-F]+")
_FRAME = struct.Struct(">qi")
_TXN = struct.Struct(">qiqqi")
_CREATES = {1: "create", 15: "create2", 19: "create-container", 21: "create-ttl"}
_NAMES = {**_CREATES, 2: "delete", 5: "set", 13: "check", 14: "multi", -1: "error", -10: "create-session"}
_NAMES |= {-11: "close-session", 20: "delete-container"}


class CorruptLogError(EnvironmentFailure):
    """A transaction log cannot be parsed. `where` has the file and byte offset."""

    def __init__(self, path: Path, offset: int, why: str) -> None:
        super().__init__(f"ZooKeeper's transaction log: {why}", where=f"{path} at byte {offset}")


class _JuteReader:
    """Reads Jute, ZooKeeper's encoding: big-endian numbers, and length-prefixed strings and buffers."""

    def __init__(self, data: bytes) -> None:
        self._data = data
        self._offset = 0

    def take(self, count: int) -> bytes:
        if count < 0 or self._offset + count > len(self._data):
            raise ValueError("a record is shorter than its declared length")
        self._offset += count
        return self._data[self._offset - count : self._offset]

    @property
    def remaining(self) -> int:
        return len(self._data) - self._offset

    def int32(self) -> int:
        return int.from_bytes(self.take(4), "big", signed=True)

    def buffer(self) -> bytes | None:
        length = self.int32()
        return None if length < 0 else self.take(length)

    def text(self) -> str:
        return (self.buffer() or b"").decode()

    def flag(self) -> bool:
        return self.take(1) != b"\0"


def decode_txn(data: bytes) -> Txn:
    """Decodes a transaction. Raises ValueError if the bytes are not one valid transaction."""
    if len(data) < _TXN.size:
        raise ValueError("a transaction is shorter than its header")
    session, cxid, zxid, time_ms, number = _TXN.unpack_from(data)
    name = _NAMES.get(number, str(number))
    txn = Txn(zxid=zxid, session=session, cxid=cxid, time_ms=time_ms, type=name)
    body = _JuteReader(data[_TXN.size :])
    if name == "create-session":
        return replace(txn, timeout_ms=body.int32())
    if name == "close-session":
        return replace(txn, closed=_closed_paths(body))
    if name == "error":
        return replace(txn, error=body.int32())
    if name == "multi":
        return replace(txn, ops=tuple(_multi_op(body) for _ in range(body.int32())))
    op = _op(number, body)
    return txn if op is None else replace(txn, ops=(op,))


def _closed_paths(body: _JuteReader) -> tuple[str, ...]:
    """Reads the ephemeral paths that ZooKeeper 3.6+ logs. If that setting is off, at most a 12-byte digest follows."""
    if body.remaining <= 12:
        return ()
    return tuple(body.text() for _ in range(max(0, body.int32())))


def _multi_op(body: _JuteReader) -> Op:
    number = body.int32()
    record = _JuteReader(body.buffer() or b"")
    return _op(number, record) or Op(type=_NAMES.get(number, str(number)))


def _op(number: int, body: _JuteReader) -> Op | None:
    name = _NAMES.get(number)
    if number in _CREATES:
        path = body.text()
        data = body.buffer()
        for _ in range(body.int32()):  # the ACL: permissions, scheme, id
            body.int32()
            body.text()
            body.text()
        ephemeral = body.flag() if number in (1, 15) else False
        return Op(type=_CREATES[number], path=path, data=data, version=0, ephemeral=ephemeral)
    if name in ("delete", "delete-container"):
        return Op(type="delete", path=body.text())
    if name == "set":
        return Op(type=name, path=body.text(), data=body.buffer(), version=body.int32())
    if name == "check":
        return Op(type=name, path=body.text(), version=body.int32())
    if name == "error":
        return Op(type=name, code=body.int32())
    return None


Decode = Callable[[bytes], Txn]
"""`decode_txn`, or a cache of it for a log that is read repeatedly."""


class TxnLogReader:
    """Reads a directory of log files starting at `since`, even while ZooKeeper writes them."""

    def __init__(self, directory: Path, since: LogPosition | None = None, decode: Decode = decode_txn) -> None:
        self._decode = decode
        self._directory = directory
        self._path = None if since is None else directory / since.file
        self._offset = 0 if since is None else since.offset
        self.torn: str | None = None
        """Where the newest file ended inside a transaction at the last poll, or None if it ended cleanly."""

    def poll(self) -> tuple[Txn, ...]:
        """Returns new transactions in zxid order. Raises CorruptLogError for a bad checksum before the log's end."""
        result: list[Txn] = []
        files = log_files(self._directory)
        for path in files:
            if self._path is not None and _first_zxid(path) < _first_zxid(self._path):
                continue
            if path != self._path:
                self._path = path
                self._offset = 0
            with suppress(FileNotFoundError):  # a server that truncates its log may delete whole files
                for txn, end in self._read(path, last=path == files[-1]):
                    result.append(txn)
                    self._offset = end
        return tuple(result)

    def _read(self, path: Path, *, last: bool) -> Iterator[tuple[Txn, int]]:
        self.torn = None
        with path.open("rb") as file:
            start = self._offset
            file.seek(start)
            if not file.read(_FRAME.size).strip(b"\0"):  # the usual case: skip a megabyte of preallocated zeros
                return
            file.seek(start)
            data = file.read()
        at = 0
        if start == 0:
            if len(data) < HEADER_BYTES or data[:4] == b"\0\0\0\0":
                return  # just created
            if data[:4] != MAGIC:
                raise CorruptLogError(path, 0, "the file does not begin with ZKLG")
            at = HEADER_BYTES
        while (end := self._frame_end(path, data, at, start, last)) is not None:
            try:
                yield self._decode(data[at + _FRAME.size : end - 1]), start + end
            except (ValueError, UnicodeDecodeError) as error:
                raise CorruptLogError(path, start + at, str(error)) from None
            at = end

    def _frame_end(self, path: Path, data: bytes, at: int, start: int, last: bool) -> int | None:
        """Returns the end offset of the transaction at `at`, or None if there is none or it is incomplete."""
        body = at + _FRAME.size
        if not data[at:body].strip(b"\0"):
            return None
        if len(data) >= body:
            checksum, length = _FRAME.unpack_from(data, at)
            end: int = body + length
            complete = length > 0 and data[end : end + 1] == b"B"
            if complete and zlib.adler32(data[body:end]) == checksum:
                return end + 1
            if complete and (not last or data[end + 1 :].strip(b"\0")):
                raise CorruptLogError(path, start + at, "a transaction has a bad checksum")
        self.torn = f"{path} at byte {start + at}"
        return None


def log_files(directory: Path) -> list[Path]:
    """Returns the log files below `directory` (ZooKeeper uses version-2/), sorted by the zxid in their name.

    Omits the logs from before a wipe.
    """
    paths: list[Path] = []
    for folder, folders, names in os.walk(directory):
        folders[:] = [name for name in folders if not name.startswith(ARCHIVE_PREFIX)]
        paths += [Path(folder, name) for name in names]
    return sorted((path for path in paths if _LOG_NAME.fullmatch(path.name)), key=_first_zxid)


def _first_zxid(path: Path) -> int:
    return int(path.name.removeprefix("log."), 16)
