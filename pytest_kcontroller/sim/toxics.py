"""The toxics that operate on the bytes of a simulated connection: they drop, limit, slice and throttle data.

They imitate toxiproxy (model/toxics.py), in the fixed order timeout, limit_data, slicer, bandwidth. Latency and cuts
are handled by LinkDirection (sim/link.py).
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from random import Random  # noqa: TID251 - the type only; streams come from the runtime
from typing import Self

from pytest_kcontroller.model.toxics import BANDWIDTH, LIMIT_DATA, SLICER, SLOW_CLOSE, TIMEOUT, Toxic


@dataclass(frozen=True, slots=True, kw_only=True)
class Shaping:
    """The combined byte-level toxics of one direction. Per-connection counters are in Channel."""

    cuts: Random
    silence_us: int | None = None
    """If set, data is dropped, and the connection is closed after this much silence."""
    limit: int | None = None
    rate: int | None = None
    """The bandwidth limit in thousands of bytes per second."""
    average: int | None = None
    variation: int = 0
    pause_us: int = 0
    """The pause after each slice."""
    close_delay_us: int = 0

    @classmethod
    def of(cls, toxics: Iterable[Toxic], cuts: Random) -> Self | None:
        """Combines the toxics, or returns None if none operates on bytes. `cuts` randomises the slice boundaries."""
        attributes = {toxic.type: toxic.attributes for toxic in toxics if not toxic.is_cut}
        if not attributes.keys() & {BANDWIDTH, LIMIT_DATA, SLICER, SLOW_CLOSE, TIMEOUT}:
            return None
        slicer = attributes.get(SLICER, {})
        slow_close = attributes.get(SLOW_CLOSE, {})
        return cls(
            cuts=cuts,
            silence_us=attributes[TIMEOUT]["timeout"] * 1000 if TIMEOUT in attributes else None,
            limit=attributes[LIMIT_DATA]["bytes"] if LIMIT_DATA in attributes else None,
            rate=attributes[BANDWIDTH]["rate"] if BANDWIDTH in attributes else None,
            average=slicer.get("average_size"),
            variation=slicer.get("size_variation", 0),
            pause_us=slicer.get("delay", 0),
            close_delay_us=slow_close.get("delay", 0) * 1000,
        )

    def limited(self, data: bytes, passed: int) -> tuple[bytes, bool]:
        """Returns the part of `data` that fits after `passed` bytes, and whether the limit is then reached."""
        if self.limit is None:
            return data, False
        remaining = max(0, self.limit - passed)
        return data[:remaining], len(data) >= remaining

    def slices(self, data: bytes) -> Iterator[bytes]:
        """Splits `data` into slices of at most `average + variation` bytes. Without a slicer, yields it whole."""
        if self.average is None:
            if data:
                yield data
            return
        begin = 0
        ends = [len(data)]
        while ends:
            length = ends[-1] - begin
            if length > self.average + self.variation:
                middle = begin + length // 2
                ends.append(middle + (self.cuts.randrange(-self.variation, self.variation) if self.variation else 0))
            else:
                if length > 0:
                    yield data[begin : begin + length]
                begin = max(begin, ends.pop())

    def transfer_us(self, data: bytes) -> int:
        return 0 if self.rate is None else len(data) * 1000 // self.rate
