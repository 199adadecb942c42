"""Builds record batches as other producers do: compressed, with any timestamps, or malformed."""

import gzip
import struct
from collections.abc import Callable, Sequence

import cramjam
import google_crc32c

from pytest_kcontroller.wire.primitives import varint


def xerial(data: bytes) -> bytes:
    """Compresses with snappy in Java's framing, in two blocks."""
    blocks = [bytes(cramjam.snappy.compress_raw(part)) for part in (data[:9], data[9:])]
    return b"\x82SNAPPY\0" + struct.pack(">ii", 1, 1) + b"".join(struct.pack(">i", len(b)) + b for b in blocks)


def lz4_frame(data: bytes) -> bytes:
    """Compresses with independent blocks, which Kafka requires."""
    compressor = cramjam.lz4.Compressor(block_linked=False)
    compressor.compress(data)
    return bytes(compressor.finish())


CODECS: dict[str, tuple[int, Callable[[bytes], bytes]]] = {
    "none": (0, bytes),
    "gzip": (1, gzip.compress),
    "snappy": (2, lambda data: bytes(cramjam.snappy.compress_raw(data))),
    "xerial": (2, xerial),
    "lz4": (3, lz4_frame),
    "zstd": (4, lambda data: bytes(cramjam.zstd.compress(data))),
}


def zigzag(number: int) -> bytes:
    return varint(number << 1 if number >= 0 else ~(number << 1))


def sized(value: bytes | None) -> bytes:
    return zigzag(-1) if value is None else zigzag(len(value)) + value


def record(index: int, delta_ms: int = 0, key: bytes | None = None, value: bytes = b"v", tail: bytes = b"\0") -> bytes:
    """`tail` is the encoded headers."""
    return sized(b"\0" + zigzag(delta_ms) + zigzag(index) + sized(key) + sized(value) + tail)


def batch(
    records: Sequence[bytes],
    *,
    codec: str = "none",
    base_ms: int = 0,
    max_ms: int = -1,
    flags: int = 0,
    base_offset: int = 0,
    producer: int = -1,
) -> bytes:
    number, compress = CODECS[codec]
    epoch = sequence = min(producer, 0)
    header = (number | flags, len(records) - 1, base_ms, max_ms, producer, epoch, sequence, len(records))
    checked = struct.pack(">hiqqqhii", *header) + compress(b"".join(records))
    return struct.pack(">qiibI", base_offset, len(checked) + 9, -1, 2, google_crc32c.value(checked)) + checked
