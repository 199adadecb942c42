"""Decompresses the records of a batch. Snappy and lz4 need cramjam (the extra `compression`)."""

import importlib
import io
import mmap
import zlib
from functools import cache
from typing import Any

from pytest_kcontroller.errors import install_hint

MAX_BYTES = 128 * 2**20
"""The limit on a batch's decompressed size. A batch of 1 MB can expand to many gigabytes."""

_XERIAL_MAGIC = b"\x82SNAPPY\0"
"""Java's snappy stream: this magic, two version numbers, and raw blocks that each follow their 4-byte length."""
_XERIAL_HEADER_SIZE = 16
"""The size of the magic and the version numbers."""
_BUFFER_FULL = "failed to write whole buffer"
"""cramjam has one exception for all errors, so only this message identifies a full output buffer."""


class CannotDecompressError(Exception):
    """The data may be valid, but the codec is not installed or the result exceeds MAX_BYTES."""


class CorruptDataError(Exception):
    """The data is not valid in its codec."""


def decompress(codec: str, data: bytes) -> bytes:
    """Returns the decompressed data. Raises CannotDecompressError and CorruptDataError."""
    if codec == "none":
        return data
    if codec == "gzip":
        return _gunzip(data)
    if codec == "zstd":
        return _unzstd(data)
    if codec not in ("snappy", "lz4"):
        raise CorruptDataError("unknown compression type")
    if (cramjam := _load_cramjam()) is None:
        raise CannotDecompressError(f"{codec} needs the extra [compression]: {install_hint('compression')}")
    try:
        if codec == "snappy":
            return _unsnappy(cramjam.snappy, data)
        with mmap.mmap(-1, MAX_BYTES, access=mmap.ACCESS_COPY) as buffer:  # only the written pages take memory
            return buffer[: cramjam.lz4.decompress_into(data, buffer)]
    except cramjam.DecompressionError as error:
        raise (_too_large() if _BUFFER_FULL in str(error) else CorruptDataError(str(error))) from None


@cache
def _load_cramjam() -> Any:
    try:
        return importlib.import_module("cramjam")
    except ImportError:
        return None


def _too_large() -> CannotDecompressError:
    return CannotDecompressError(f"the batch expands to more than {MAX_BYTES} bytes: send smaller batches")


def _gunzip(data: bytes) -> bytes:
    """Reads every gzip member, as Java's GZIPInputStream does."""
    parts: list[bytes] = []
    room = MAX_BYTES
    while data:
        member = zlib.decompressobj(wbits=31)
        try:
            parts.append(member.decompress(data, room + 1))
        except zlib.error as error:
            raise CorruptDataError(str(error)) from None
        if (room := room - len(parts[-1])) < 0:
            raise _too_large()
        if not member.eof:
            raise CorruptDataError("the gzip stream is incomplete")
        data = member.unused_data if member.unused_data.startswith(b"\x1f\x8b") else b""
    return b"".join(parts)


def _unzstd(data: bytes) -> bytes:
    from compression import zstd  # Python can be built without it

    try:
        result = zstd.ZstdFile(io.BytesIO(data)).read(MAX_BYTES + 1)
    except (zstd.ZstdError, EOFError) as error:
        raise CorruptDataError(str(error)) from None
    if len(result) > MAX_BYTES:
        raise _too_large()
    return result


def _unsnappy(snappy: Any, data: bytes) -> bytes:
    """Reads Java's framing, or the single raw block that librdkafka sends."""
    blocks = [data]
    if data.startswith(_XERIAL_MAGIC):
        blocks = []
        at = 0
        while at < len(data):
            if data.startswith(_XERIAL_MAGIC, at):  # streams may be concatenated
                at += _XERIAL_HEADER_SIZE
                continue
            start = at + 4
            if (at := start + int.from_bytes(data[at:start], "big")) > len(data):
                raise CorruptDataError("a snappy block is incomplete")
            blocks.append(data[start:at])
    if sum(map(snappy.decompress_raw_len, blocks)) > MAX_BYTES:
        raise _too_large()
    return b"".join(bytes(snappy.decompress_raw(block)) for block in blocks)
