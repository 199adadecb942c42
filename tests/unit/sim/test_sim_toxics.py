"""The byte-level toxics of a simulated connection behave like toxiproxy's."""

from hypothesis import given
from hypothesis import strategies as st

from pytest_kcontroller.model.toxics import BANDWIDTH, LIMIT_DATA, SLICER, SLOW_CLOSE, TIMEOUT, Toxic
from pytest_kcontroller.runtime.rng import NamedRng
from pytest_kcontroller.sim.toxics import Shaping


def shaping(kind: str, **attributes: int) -> Shaping:
    result = Shaping.of([Toxic(kind, "upstream", attributes)], NamedRng(1).stream("cuts"))
    assert result is not None
    return result


def test_latency_and_cut_need_no_shaping() -> None:
    cut, latency = Toxic(TIMEOUT, "upstream", {"timeout": 0}), Toxic("latency", "upstream", {"latency": 5})
    assert Shaping.of([cut, latency], NamedRng(1).stream("cuts")) is None
    assert shaping(TIMEOUT, timeout=30).silence_us == 30_000
    assert shaping(SLOW_CLOSE, delay=7).close_delay_us == 7_000


@given(st.integers(1, 50), st.integers(0, 49), st.binary(max_size=2000))
def test_slices_cover_the_data_and_respect_the_size_limit(average: int, variation: int, data: bytes) -> None:
    variation = min(variation, average - 1)
    slices = list(shaping(SLICER, average_size=average, size_variation=variation, delay=1000).slices(data))
    assert b"".join(slices) == data
    assert all(0 < len(part) <= average + variation for part in slices)


def test_limit_counts_earlier_bytes() -> None:
    limit = shaping(LIMIT_DATA, bytes=10)
    assert limit.limited(b"x" * 6, 0) == (b"x" * 6, False)
    assert limit.limited(b"x" * 6, 6) == (b"x" * 4, True)
    assert limit.limited(b"x", 10) == (b"", True)


def test_bandwidth_rate_is_in_kilobytes_per_second() -> None:
    assert shaping(BANDWIDTH, rate=5).transfer_us(b"x" * 1000) == 200_000
