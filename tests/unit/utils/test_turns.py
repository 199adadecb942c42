import asyncio
from collections.abc import Awaitable, Callable, Iterable

import pytest

from pytest_kcontroller.utils.turns import Chunks, Yielder


def turns_of(work: Callable[[], Awaitable[object]]) -> int:
    """Returns how many event loop iterations another task gets before `work` is done."""

    async def main() -> int:
        turns = 0
        done = asyncio.ensure_future(work())
        while not done.done():
            await asyncio.sleep(0)
            turns += 1
        return turns

    return asyncio.run(main())


async def collect_chunks(items: Iterable[int], size: int) -> list[list[int]]:
    return [chunk async for chunk in Chunks(items, size)]


@pytest.mark.parametrize(
    ("count", "chunks"), [(0, []), (1, [[0]]), (3, [[0, 1, 2]]), (4, [[0, 1, 2], [3]]), (6, [[0, 1, 2], [3, 4, 5]])]
)
def test_chunks_keeps_order_and_yields_between_chunks(count: int, chunks: list[list[int]]) -> None:
    assert asyncio.run(collect_chunks(iter(range(count)), 3)) == chunks
    baseline = turns_of(lambda: collect_chunks([], 3))
    assert turns_of(lambda: collect_chunks(range(count), 3)) == baseline + max(0, len(chunks) - 1)


@pytest.mark.parametrize(("items", "yields"), [([], 0), ([4], 0), ([5], 1), ([2, 2, 1, 4], 1), ([99, 99], 2)])
def test_yielder_counts_items(items: list[int], yields: int) -> None:
    async def work() -> None:
        yielder = Yielder(every=5)
        for done in items:
            await yielder.after(done)

    async def nothing() -> None: ...

    assert turns_of(work) == turns_of(nothing) + yields
