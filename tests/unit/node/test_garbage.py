"""A node collects garbage between event loop iterations, and freezes long-lived objects."""

import asyncio
import gc
import weakref
from collections.abc import Callable

import pytest

from pytest_kcontroller.node import process


class Cycle:
    """A reference cycle, which only the garbage collector frees."""

    def __init__(self) -> None:
        self.self = self


@pytest.fixture(autouse=True)
def _fast_gc(monkeypatch: pytest.MonkeyPatch) -> None:
    """Objects stay frozen afterwards, because `gc.unfreeze` would also undo tests/tools/garbage.py."""
    monkeypatch.setattr(process, "GC_INTERVAL_S", 0.0)


def collect_until(done: Callable[[], bool], make: Callable[[], object]) -> object:
    """Runs the collector, calls `make`, and returns its result once `done` is true."""

    async def main() -> object:
        collecting = asyncio.create_task(process.collect_garbage())
        await asyncio.sleep(0)
        assert not gc.isenabled()
        result = make()
        while not done():  # noqa: ASYNC110  # the collector has no event to wait for
            await asyncio.sleep(0)
        collecting.cancel()
        await asyncio.gather(collecting, return_exceptions=True)
        return result

    return asyncio.run(main())


@pytest.mark.slow
def test_collects_cycles() -> None:
    cycles = list[weakref.ref[Cycle]]()
    collect_until(lambda: bool(cycles) and cycles[0]() is None, lambda: cycles.append(weakref.ref(Cycle())))
    assert gc.isenabled()


@pytest.mark.slow
def test_freezes_after_many_allocations() -> None:
    gc.collect()
    before = gc.get_freeze_count()
    kept = collect_until(
        lambda: gc.get_freeze_count() > before + process.GC_FREEZE_OBJECTS,
        lambda: [[number] for number in range(2 * process.GC_FREEZE_OBJECTS)],
    )
    assert kept
