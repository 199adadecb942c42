"""The inputs of the strategy contract: requests that pass Kafka's checks, as only those reach a strategy."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import product
from typing import TYPE_CHECKING

from pytest_kcontroller.testing.rules import Case, compact

if TYPE_CHECKING:
    from hypothesis.strategies import DrawFn, SearchStrategy

MANY = 20
"""With this many partitions per broker, even a random placement uses every broker."""


def small_cases() -> Iterator[Case]:
    """Yields new topics and added partitions for 1 to 4 brokers, with every replication factor and rack layout."""
    for size in range(1, 5):
        brokers = list(range(size))
        starts = [(None, None), *((first, index) for first in (1, size + 1) for index in brokers)]
        counts = sorted({*range(1, size + 2), 2 * size})
        for racks, factor in product(["", *_rack_layouts(size)], range(1, size + 1)):
            for count, (first, index) in [*product(counts, starts), (MANY * size, starts[0])]:
                yield compact(
                    brokers=brokers,
                    partitions=count,
                    replication_factor=factor,
                    racks=dict(enumerate(racks)),
                    first_partition=first,
                    start_index=index,
                )


def _rack_layouts(size: int) -> list[str]:
    """Returns every way to group `size` brokers into racks, with one letter per broker."""
    if size == 1:
        return ["a"]
    return [layout + rack for layout in _rack_layouts(size - 1) for rack in "abcd"[: len(set(layout)) + 1]]


def large_cases() -> SearchStrategy[Case]:
    """Generates clusters of up to 12 brokers, with sparse ids, uneven racks and load."""
    from hypothesis import strategies as st

    @st.composite
    def cases(draw: DrawFn) -> Case:
        ids = st.integers(0, 12) | st.integers(0, 2**31 - 1)
        broker = st.tuples(ids, st.sampled_from("abcdef"), st.integers(0, 500), st.integers(0, 1000))
        rows = sorted(draw(st.lists(broker, min_size=1, max_size=12, unique_by=lambda row: row[0])))
        loaded, first = draw(st.booleans()), draw(st.just(0) | st.integers(0, 100))
        return compact(
            brokers=[row[0] for row in rows],
            partitions=draw(st.integers(1, 50)),
            replication_factor=draw(st.integers(1, min(len(rows), 5))),
            racks={row[0]: row[1] for row in rows} if draw(st.booleans()) else {},
            leaders={row[0]: row[2] for row in rows if loaded and row[2]},
            replicas={row[0]: row[2] + row[3] for row in rows if loaded and row[2] + row[3]},
            first_partition=first or None,
            start_index=draw(st.integers(0, len(rows) - 1)) if first else None,
            topic=draw(st.sampled_from((None, "payments", "__consumer_offsets", "a.b-c"))),
            seed=draw(st.integers(0, 1000)) or None,
        )

    return cases()
