"""Which round-trip times prove a delay."""

import asyncio
from contextlib import nullcontext

import pytest

from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.link_faults import MIN_FRACTION
from pytest_kcontroller.infra.zk_proxy.verification import NOISE_S, LatencyBaseline, Route, observed_delay_s

BASELINE = LatencyBaseline(min_s=0.001, median_s=0.002)
NOISE_MS = 1000 * NOISE_S


@pytest.mark.parametrize(
    ("took_ms", "expected_ms", "jitter", "proven"),
    [
        ([9, 8, 30, 1.2, 9], 4, False, False),  # one is fast, so the others were delayed by a busy machine
        ([5, 4.9, 30, 5.5, 9], 4, False, True),
        ([1, 2, 9, 2.5, 3], 3, True, False),
        ([1, 2, 9, 5.5, 6], 3, True, True),  # with jitter, some are fast
        ([1, 1, 1 + NOISE_MS], NOISE_MS, True, True),  # more than a busy machine adds
        ([1, 1, 1], NOISE_MS, True, False),
    ],
)
def test_short_delay_needs_more_than_one_slow_sample(
    took_ms: list[float], expected_ms: float, jitter: bool, proven: bool
) -> None:
    delay_s = observed_delay_s([each / 1000 for each in took_ms], BASELINE, expected_ms / 1000, jitter=jitter)
    assert (delay_s >= MIN_FRACTION * expected_ms / 1000) is proven


@pytest.mark.parametrize(("proxied_s", "is_delayed"), [(0.0025, True), (0.0006, False)])
def test_a_baseline_from_a_busy_moment_does_not_hide_a_short_delay(proxied_s, is_delayed):
    class QuietRoute(Route):
        async def round_trip_s(self, delay_s=0.0):
            return proxied_s

        async def direct_round_trip_s(self):
            return 0.0005

    busy = LatencyBaseline(min_s=0.004, median_s=0.005)
    verifying = QuietRoute(None, None, None, None).verify_delay(busy, expected_s=0.002, delay_s=0.002, jitter=False)
    with nullcontext() if is_delayed else pytest.raises(EnvironmentFailure, match="the delay had no effect"):
        asyncio.run(verifying)
