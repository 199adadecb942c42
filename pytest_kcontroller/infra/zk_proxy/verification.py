"""Verifies the faults of `zk_proxy` by comparing probes through the proxy with probes that skip it."""

import asyncio
import contextlib
import statistics
from collections.abc import AsyncIterator, Collection, Sequence
from dataclasses import dataclass

from kazoo.protocol.serialization import Create, GetData
from kazoo.security import OPEN_ACL_UNSAFE

from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.link_faults import (
    MAX_PAYLOAD_BYTES,
    MIN_FRACTION,
    is_throttled,
    transfer_size,
    transfer_us,
)
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.infra.zk_proxy.probe import Probe, ProbeSession, send_probe
from pytest_kcontroller.infra.zk_proxy.traffic import Traffic
from pytest_kcontroller.infra.zookeeper.access import Identity
from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.model.toxics import Stream
from pytest_kcontroller.runtime.timeouts import within

RESPONSE_TIMEOUT_S = 10.0
"""The timeout for anything that is immediate on an idle machine."""
SILENCE_S = 0.2
"""A probe counts as blocked if it gets no response for this long while direct probes succeed."""
DIRECT_PROBES = 3
FEW_SAMPLES = 5
"""Round trips needed to prove a delay. A busy machine delays some by milliseconds."""
MANY_SAMPLES = 20
"""Round trips needed for a short delay, or with jitter, which shortens half of them."""
SHORT_DELAY_S = 0.02
"""A delay shorter than this needs MANY_SAMPLES round trips to be proved."""
NOISE_S = 0.25
"""The most that a busy machine is assumed to add to a round trip. A longer delay needs only one sample."""
TRANSFER_ROUND_TRIPS = 5
"""The round trips of a bandwidth measurement: connect, two for SASL, read and close."""
MAX_KB_PER_S = 10_000
"""At a higher rate, the measured transfer would be shorter than the noise of a busy machine."""
EPHEMERAL = 1


@dataclass(frozen=True, slots=True)
class LatencyBaseline:
    """Round-trip times before any delay was added."""

    min_s: float = 0.0
    median_s: float = 0.0


def observed_delay_s(samples: Sequence[float], baseline: LatencyBaseline, expected_s: float, *, jitter: bool) -> float:
    """Returns the delay that these round-trip times prove.

    If `expected_s` is above the noise, the slowest sample counts. Otherwise the fastest does, or the median with jitter.
    """
    if expected_s >= NOISE_S:
        return max(samples) - baseline.min_s
    return statistics.median(samples) - baseline.median_s if jitter else min(samples) - baseline.min_s


@dataclass(frozen=True, slots=True)
class Route:
    """The path to one ZooKeeper server: proxy, relay, server.

    Methods raise EnvironmentFailure with what they observed. `delay_s` is the most that toxics may add to a round trip.
    """

    server: Address
    relay: Address
    proxy: Address
    traffic: Traffic

    def _failure(self, message: str) -> EnvironmentFailure:
        return EnvironmentFailure(message, where=str(self.proxy))

    @contextlib.asynccontextmanager
    async def connect_probe(self) -> AsyncIterator[Probe]:
        try:
            async with Probe.connect(self.proxy, self.traffic) as probe:
                yield probe
        except OSError as error:
            raise self._failure(f"cannot connect to the proxy: {error}") from None

    async def round_trip_s(self, delay_s: float = 0.0) -> float:
        """Returns the round-trip time of a probe through the proxy."""
        timeout_s = delay_s + scaled(RESPONSE_TIMEOUT_S)
        result = await send_probe(self.proxy, self.traffic, timeout_s)
        if result.round_trip_s is None:
            raise self._failure(f"no response through the proxy within {timeout_s:g} s: {result}")
        return result.round_trip_s

    async def direct_round_trip_s(self) -> float:
        """Returns the round-trip time of a probe that skips the proxy."""
        result = await send_probe(self.relay, self.traffic, scaled(RESPONSE_TIMEOUT_S))
        if result.round_trip_s is None:
            raise EnvironmentFailure("ZooKeeper does not respond, even without the proxy", where=str(self.server))
        return result.round_trip_s

    async def measure_baseline(self) -> LatencyBaseline:
        proxied = [await self.round_trip_s() for _ in range(MANY_SAMPLES)]
        direct = [await self.direct_round_trip_s() for _ in range(MANY_SAMPLES)]  # a lower bound for proxied ones
        return LatencyBaseline(min(*proxied, *direct), statistics.median(proxied))

    async def verify_cut(
        self, old: Probe, cut: Collection[str], *, normal_s: float, delay_s: float, connects: bool = True
    ) -> None:
        """Verifies that `cut` is blocked on a new connection and on `old`. `normal_s` is the round trip before the cut.

        `connects` is False if the cut keeps new connections from ZooKeeper in either direction.
        """
        async with self.connect_probe() as new:
            sending = [asyncio.create_task(probe.send()) for probe in (old, new)]
            try:
                if connects and "upstream" not in cut:
                    await self._wait_responded([old, new], scaled(RESPONSE_TIMEOUT_S) + delay_s)
                await self._wait_silence(SILENCE_S + 3 * normal_s)
            finally:
                for task in sending:
                    task.cancel()
                await asyncio.gather(*sending, return_exceptions=True)
            for result, connection in ((old.result, "an existing connection"), (new.result, "a new connection")):
                if result.round_trip_s is not None or (result.forwarded and "upstream" in cut):
                    raise self._failure(f"the cut had no effect: on {connection}, {result}")

    async def _wait_responded(self, probes: Sequence[Probe], timeout_s: float) -> None:
        try:
            async with within(timeout_s):
                for probe in probes:
                    await probe.trace.responded.wait()
        except TimeoutError:
            results = "; ".join(str(probe.result) for probe in probes)
            raise self._failure(f"only downstream is cut, but after {timeout_s:g} s {results}") from None

    async def _wait_silence(self, silence_s: float) -> None:
        """Waits for `silence_s` while sending direct probes, which prove that the machine is not merely stalled."""
        loop = asyncio.get_running_loop()
        deadline = loop.time() + silence_s
        for _ in range(DIRECT_PROBES):
            await self.direct_round_trip_s()
            await asyncio.tasks.sleep(max(0.0, deadline - loop.time()) / 2)
        await asyncio.tasks.sleep(max(0.0, deadline - loop.time()))

    async def verify_delay(self, baseline: LatencyBaseline, *, expected_s: float, delay_s: float, jitter: bool) -> None:
        """Verifies that round trips take at least `expected_s` longer than the baseline."""
        needed = 1 if expected_s >= NOISE_S else FEW_SAMPLES if expected_s >= SHORT_DELAY_S else MANY_SAMPLES
        samples: list[float] = []
        observed_s = 0.0
        for _ in range(MANY_SAMPLES if jitter or needed == 1 else needed):
            samples.append(await self.round_trip_s(delay_s))
            observed_s = observed_delay_s(samples, baseline, expected_s, jitter=jitter)
            if len(samples) >= needed and observed_s >= expected_s * MIN_FRACTION:
                return
        if not jitter:  # the machine may have been busier while the baseline was measured
            direct_s = min([await self.direct_round_trip_s() for _ in range(MANY_SAMPLES)])
            if min(samples) - direct_s >= expected_s * MIN_FRACTION:
                return
        which = "longest" if needed == 1 else "median" if jitter else "shortest"
        raise self._failure(
            f"the delay had no effect: expected {expected_s * 1000:g} ms per round trip, but the {which} delay of "
            f"{len(samples)} probes was {observed_s * 1000:.1f} ms"
        )

    async def verify_healed(self, former_delay_s: float) -> None:
        """Verifies that probes get responses, and no longer with the former delay."""
        threshold_s = max(former_delay_s * MIN_FRACTION, NOISE_S)
        extra_s = float("inf")
        for _ in range(MANY_SAMPLES):  # a busy machine may delay any single one
            proxied_s = await self.round_trip_s(former_delay_s)
            extra_s = min(extra_s, proxied_s - min([await self.direct_round_trip_s() for _ in range(DIRECT_PROBES)]))
            if extra_s < threshold_s:
                return
        raise self._failure(f"the proxy was healed, but responses are still delayed by {extra_s:.2f} s")

    async def verify_bandwidth(
        self, kb_per_s: int, stream: Stream, *, path: str, identity: Identity | None, delay_s: float
    ) -> None:
        """Verifies that a transfer is throttled. Downstream, it reads a temporary znode at `path` as `identity`."""
        size = min(MAX_PAYLOAD_BYTES, max(100, transfer_size(kb_per_s)))
        expected_s = transfer_us(size, kb_per_s) / 1e6
        timeout_s = 2 * expected_s + scaled(RESPONSE_TIMEOUT_S) + TRANSFER_ROUND_TRIPS * delay_s
        try:
            async with within(timeout_s):
                took_s = await (
                    self._upload_s(size) if stream == "upstream" else self._download_s(size, path, identity)
                )
        except TimeoutError:
            raise self._failure(f"{size} bytes {stream} did not pass the proxy within {timeout_s:g} s") from None
        if not is_throttled(size, took_s * 1e6, kb_per_s):
            raise self._failure(
                f"the bandwidth limit had no effect: {size} bytes {stream} took {took_s:.2f} s, but should take "
                f"{expected_s:.2f} s at {kb_per_s} KB/s"
            )

    async def _upload_s(self, size: int) -> float:
        """Times a probe whose password has `size` bytes."""
        async with Probe.connect(self.proxy, self.traffic) as probe:
            if (took_s := await probe.send(b"\0" * size)) is None:
                raise self._failure("the connection closed during a bandwidth measurement")
            return took_s

    async def _download_s(self, size: int, path: str, identity: Identity | None) -> float:
        """Times reading a znode of `size` bytes."""
        async with (
            ProbeSession.open(self.proxy, self.traffic, identity) as proxied,
            # Opened last and closed first, so that it idles for only one delayed round trip and does not expire.
            ProbeSession.open(self.relay, self.traffic, identity) as direct,
        ):
            await direct.request(Create.type, Create(path, b"\0" * size, OPEN_ACL_UNSAFE, EPHEMERAL).serialize())
            start_s = asyncio.get_running_loop().time()
            await proxied.request(GetData.type, GetData(path, None).serialize())
            return asyncio.get_running_loop().time() - start_s
