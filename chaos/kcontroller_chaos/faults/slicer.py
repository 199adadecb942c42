"""The `slicer` fault, which delivers a node's traffic in small chunks.

Evidence: a probe takes as long as its pauses. The pauses in 10,000 bytes must total at least 100 ms, or the fault is
rejected. For example, 1000-byte pieces have nine pauses and need `delay_us = 11112`.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from math import ceil
from random import Random  # noqa: TID251 - the type only; streams come from the runtime
from typing import Self

from kcontroller_chaos import effects
from kcontroller_chaos.faults import parameter
from kcontroller_chaos.faults._links import link_of
from kcontroller_chaos.faults._probes import MIN_LONG_RESPONSE, LinkProbe
from kcontroller_chaos.faults._toxics import OnControl, OnZooKeeper, ToxicFault
from kcontroller_chaos.injection import Evidence, Injection, KeyProblem, Placement
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.toxics import SLICER, Stream, Toxic

PROBE_PAUSE_US = 300_000
"""Probes are sized so that their pauses add up to at least this in each direction. Scaled, as a busy host is slow anyway."""
MIN_PAUSE_US = 100_000
"""The shortest total pause that proves the effect of the toxic."""
REQUEST_BYTES = 50
"""The maximum size of an empty request."""
RESPONSE_BYTES = 100
"""The minimum size of a node's response."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Slicer(ToxicFault):
    """Splits a node's traffic into small chunks with pauses in between, so that messages arrive in parts."""

    kind = "slicer"
    example = """\
[[faults]]
kind = "slicer"
target = "controller"
average_size = 16
delay_us = 5000
at_s = 2
duration_s = 3
"""

    average_size: int = parameter(64, "average chunk size", unit="B", least=1, most=10_000)
    size_variation: int = parameter(
        0, "random size variation; must be below average_size", unit="B", least=0, most=10_000
    )
    delay_us: int = parameter(10_000, "pause after each chunk", unit="us", least=1000, most=1_000_000)

    def declared_effects(self) -> Sequence[effects.Effect]:
        rate_kb_s = 1000 * max(1, self.average_size - self.size_variation) / self.delay_us if self.delay_us else 0
        return (effects.LinkDelay(**link_of(self), delay_ms=self.delay_us / 1000, rate_kb_s=rate_kb_s),)

    def __post_init__(self) -> None:
        if self.size_variation >= self.average_size:
            raise ValueError(
                f"size_variation = {self.size_variation} is not less than average_size = {self.average_size}"
            )

    @property
    def max_chunk(self) -> int:
        return self.average_size + self.size_variation

    def toxic(self, stream: Stream) -> Toxic:
        attributes = {"average_size": self.average_size, "size_variation": self.size_variation, "delay": self.delay_us}
        return Toxic(SLICER, stream, attributes)

    async def probe(self, link: LinkProbe) -> Evidence | None:
        """Checks that a transfer takes about as long as the pauses between the fewest possible chunks."""
        transfers = await link.transfers(
            self._size(scaled(PROBE_PAUSE_US)), limit_us=round(scaled(self._probe_s) * 1e6)
        )
        if transfers is None:
            return None
        for length, took_us in transfers:
            pauses_us = self._pauses_us(length)
            if pauses_us < MIN_PAUSE_US or took_us < 0.8 * pauses_us:
                return None
        length, took_us = transfers[0]
        return {"bytes": length, "took_us": took_us}

    def _size(self, pauses_us: float) -> int:
        """Returns the transfer size that causes this total pause, capped at what a probe can receive."""
        return min(MIN_LONG_RESPONSE, self.max_chunk * ceil(pauses_us / self.delay_us) + 1)

    def _pauses_us(self, size: int) -> int:
        """Returns the minimum total pause before the last of `size` bytes arrives."""
        return (size - 1) // self.max_chunk * self.delay_us

    @property
    def _probe_s(self) -> float:
        """The maximum duration of a probe in one direction.

        On average a chunk is slightly under half the maximum size. Requests are sliced too, and each response of a
        simulated node adds a pause.
        """
        size = self._size(PROBE_PAUSE_US)
        chunks = 5 * (size + REQUEST_BYTES) // self.max_chunk + size // RESPONSE_BYTES + 3
        return chunks * self.delay_us / 1e6 + 1

    def check_placement(self, at: Placement) -> KeyProblem | None:
        if (pauses_us := self._pauses_us(MIN_LONG_RESPONSE)) < MIN_PAUSE_US:
            total = (
                f"{MIN_LONG_RESPONSE} bytes in chunks of up to {self.max_chunk} pause for only {pauses_us / 1000:g} ms"
            )
            what = f"{total}; observing the fault needs {MIN_PAUSE_US // 1000} ms"
            return "average_size", what, "use smaller chunks, or a longer `delay_us`"
        return super().check_placement(at)

    @classmethod
    def generate_random(cls, draw: Random) -> Self:
        return cls(average_size=draw.randint(8, 200), delay_us=draw.randint(2500, 50_000))

    def within_s(self, on: Injection) -> float:
        return 2 * self.rounds * self._probe_s


@dataclass(frozen=True, slots=True, kw_only=True)
class SlicerControl(Slicer, OnControl):
    """Affects the control plane between the node and other nodes."""


@dataclass(frozen=True, slots=True, kw_only=True)
class SlicerZooKeeper(Slicer, OnZooKeeper):
    """Affects the node's ZooKeeper connection."""
