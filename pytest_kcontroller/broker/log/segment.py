"""A log's only segment: a file of record batches, and an in-memory index with every batch's header and position."""

import errno
from bisect import bisect_right
from collections.abc import Callable, Sequence

from pytest_kcontroller.broker.log.errors import LogError
from pytest_kcontroller.runtime.ports import Disk
from pytest_kcontroller.seams import seam
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.records import HEADER_SIZE, BatchHeader, InvalidBatchError, read_header, validate_batch

DISK_FULL = (errno.ENOSPC, errno.EDQUOT)
RECOVERY_READ_BYTES = 1 << 20


def storage_error(path: str, error: OSError) -> LogError:
    return LogError(ErrorCode.KAFKA_STORAGE_ERROR, f"cannot access {path}: {error.strerror or error}")


class Segment:
    """An I/O error raises LogError. Unless it is an append to a full disk, it is reported to `fail` first."""

    def __init__(self, disk: Disk, path: str, fail: Callable[[str, OSError], None]) -> None:
        self._disk = disk
        self._path = path
        self._fail = fail
        self.batches: list[BatchHeader] = []
        self._offsets = [0]
        """The first offset of each batch, and then the end offset."""
        self._positions = [0]
        """The file position of each batch, and then that of the end."""
        self.closed = False

    @property
    def end_offset(self) -> int:
        return self._offsets[-1]

    @property
    def size(self) -> int:
        return self._positions[-1]

    @seam("broker.recover-log")
    def recover(self) -> None:
        """Indexes the file, and cuts it before the first batch that is incomplete, corrupt or out of sequence."""
        data, at = b"", 0

        def peek(count: int) -> bytes:
            nonlocal data, at
            if len(data) - at < count:
                data = self._read(self.size, max(count, RECOVERY_READ_BYTES))
                at = 0
            return data[at : at + count]

        while start := peek(HEADER_SIZE):
            try:
                size = read_header(start).size
                # A corrupt length must not allocate a buffer of that size.
                is_torn = size > RECOVERY_READ_BYTES and not self._read(self.size + size - 1, 1)
                header = None if is_torn else validate_batch(peek(size))
            except InvalidBatchError:
                header = None
            if header is None or not continues(header, self.end_offset):
                self._io(lambda: self._disk.truncate(self._path, self.size))
                return
            self._index(header)
            at += header.size

    def append(self, data: bytes, headers: Sequence[BatchHeader]) -> None:
        self._io(lambda: self._disk.append(self._path, data), tolerated=DISK_FULL)
        for header in headers:
            self._index(header)

    def _index(self, header: BatchHeader) -> None:
        self.batches.append(header)
        self._offsets.append(header.next_offset)
        self._positions.append(self.size + header.size)

    def _batch_at(self, offset: int) -> int:
        """Returns the index of the batch that holds `offset`, or the number of batches if it is past the end."""
        return max(bisect_right(self._offsets, offset) - 1, 0)

    def bytes_between(self, offset: int, until: int) -> int:
        return max(self._positions[self._batch_at(until)] - self._positions[self._batch_at(offset)], 0)

    def read(self, offset: int, until: int, max_bytes: int, *, min_one: bool) -> bytes:
        first = self._batch_at(offset)
        start = self._positions[first]
        fitting = bisect_right(self._positions, start + max_bytes) - 1
        end = min(self._batch_at(until), max(fitting, first + 1) if min_one else fitting)
        if end <= first:
            return b""
        count = self._positions[end] - start

        def read_all() -> bytes:
            if len(data := self._disk.read_range(self._path, start, count)) < count:
                raise OSError(errno.EIO, "the file has been shortened or deleted", self._path)
            return data

        return self._io(read_all)

    def _read(self, start: int, count: int) -> bytes:
        return self._io(lambda: self._disk.read_range(self._path, start, count))

    def truncate_to(self, offset: int) -> None:
        """Removes the batch that holds `offset`, and all later ones."""
        kept = self._batch_at(offset)
        self._io(lambda: self._disk.truncate(self._path, self._positions[kept]))
        del self.batches[kept:], self._offsets[kept + 1 :], self._positions[kept + 1 :]

    def flush(self) -> None:
        self._io(lambda: self._disk.flush(self._path))

    def _io[T](self, operation: Callable[[], T], tolerated: Sequence[int] = ()) -> T:
        if self.closed:
            raise LogError(ErrorCode.KAFKA_STORAGE_ERROR, f"{self._path} is deleted or offline")
        try:
            return operation()
        except OSError as error:
            if error.errno not in tolerated:
                self._fail(self._path, error)
            raise storage_error(self._path, error) from None


def continues(header: BatchHeader, end_offset: int) -> bool:
    """Whether a batch can follow a log that ends at `end_offset`. The checksum does not cover the base offset."""
    return header.base_offset == end_offset and header.last_offset_delta >= 0
