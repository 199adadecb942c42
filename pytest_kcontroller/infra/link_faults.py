"""Toxics, limits and verification thresholds that `zk_proxy` and the link faults of campaigns share."""

from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.toxics import BANDWIDTH, Stream, Toxic

MAX_PAYLOAD_BYTES = 900_000
"""The most that a probe sends to ZooKeeper in one request. ZooKeeper's limit (jute.maxbuffer) is slightly higher."""
MAX_HANDSHAKE_DELAY_MS = 9_000
"""The longest that a new connection may stay silent. ZooKeeper closes one that has no session after 10 to 20 s."""
TRANSFER_S = 0.3
"""How long the transfer that verifies a bandwidth limit should take, before scaling."""
MIN_FRACTION = 0.8
"""The fraction of an expected duration that counts as proof. Proxies throttle in steps and catch up after a stall."""


def bandwidth_toxic(stream: Stream, kb_per_s: int) -> Toxic:
    return Toxic(BANDWIDTH, stream, {"rate": kb_per_s})


def min_delay_us(streams: int, delay_ms: int, jitter_ms: int) -> int:
    """Returns the round-trip delay that proves a latency toxic: the delay minus half the jitter, per direction."""
    return streams * (delay_ms * 1000 - jitter_ms * 500)


def transfer_size(kb_per_s: int) -> int:
    """Returns how many bytes to transfer to verify a bandwidth limit."""
    return round(kb_per_s * 1000 * scaled(TRANSFER_S))


def transfer_us(size: int, kb_per_s: int) -> float:
    """Returns how long `size` bytes take at this rate."""
    return size * 1000 / kb_per_s


def is_throttled(size: int, took_us: float, kb_per_s: int) -> bool:
    """Returns whether a transfer was slow enough to prove the bandwidth limit."""
    return took_us >= MIN_FRACTION * transfer_us(size, kb_per_s)
