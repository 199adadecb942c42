"""Parses seed lists from campaign files and the command line."""

import re
from bisect import bisect_right
from collections.abc import Iterable, Iterator, Sequence

from kcontroller_chaos.campaign.sequences import Chain
from pytest_kcontroller.runtime.rng import MAX_SEED
from pytest_kcontroller.utils.text import clean_pasted, short_repr

MAX_SEEDS = 1_000_000
_MAX_LISTED = 1000
"""Up to this many seeds are returned as a tuple."""


def parse_seeds(value: object) -> Sequence[int]:
    """Parses `"1..50"`, `"3"`, `"1,4,7"` or a list of integers, without repeats. Raises ValueError.

    Time and memory do not depend on the length of a range.
    """
    if isinstance(value, range) and value and all(0 <= seed <= MAX_SEED for seed in (value[0], value[-1])):
        return value
    if isinstance(value, range):
        value = [*value[:1], *value[-1:]]
    if isinstance(value, list):
        if not value or not all(isinstance(seed, int) and not isinstance(seed, bool) for seed in value):
            raise ValueError("expected a non-empty list of integers")
        if invalid := [seed for seed in value if not 0 <= seed <= MAX_SEED]:
            raise ValueError(f"{short_repr(invalid[0])} is not a valid seed: use 0 to {MAX_SEED}")
        return tuple(dict.fromkeys(value))
    ranges: list[range] = []
    count = 0
    for part in clean_pasted(str(value)).split(","):
        match = re.fullmatch(r"\s*([0-9]{1,19})(?:\.\.([0-9]{1,19}))?\s*", part)
        if match is None or int(match[2] or match[1]) < int(match[1]):
            raise ValueError(f'{short_repr(value)} is not a seed list: write "1..20", "3" or "1,4,7"')
        first, last = int(match[1]), int(match[2] or match[1])
        if last > MAX_SEED:
            raise ValueError(f"{last} is not a valid seed: use 0 to {MAX_SEED}")
        if (count := count + last - first + 1) > MAX_SEEDS:
            raise ValueError(f"{value!r} is more than {MAX_SEEDS:,} seeds")
        ranges.append(range(first, last + 1))
    seeds = Chain(_without_repeats(ranges))
    return seeds if len(seeds) > _MAX_LISTED else tuple(seeds)


def format_seeds(seeds: Iterable[int]) -> str:
    """Returns the text that `parse_seeds` reads as the same seeds in the same order, such as `1..50,7000`."""
    parts = seeds.parts if isinstance(seeds, Chain) else (seeds,)
    spans: list[list[int]] = []
    for part in filter(None, parts):
        ends = [(part[0], part[-1])] if isinstance(part, range) and part.step == 1 else [(seed, seed) for seed in part]
        for first, last in ends:
            if spans and spans[-1][1] + 1 == first:
                spans[-1][1] = last
            else:
                spans.append([first, last])
    return ",".join(str(first) if first == last else f"{first}..{last}" for first, last in spans)


def _without_repeats(ranges: Iterable[range]) -> Iterator[range]:
    """Yields the parts of each range that no earlier one covers."""
    covered: list[range] = []  # sorted and disjoint
    for seeds in ranges:
        first = last = bisect_right(covered, seeds.start, key=lambda earlier: earlier.stop)
        start = seeds.start
        while last < len(covered) and covered[last].start < seeds.stop:
            yield range(start, covered[last].start)
            start = covered[last].stop
            last += 1
        yield range(start, seeds.stop)
        merged = [seeds, *covered[first:last]]
        covered[first:last] = [range(min(span.start for span in merged), max(span.stop for span in merged))]


def ascending(seeds: Iterable[int]) -> Sequence[int]:
    """Returns the seeds sorted and without repeats. A range, or a result of `parse_seeds`, is not expanded."""
    if isinstance(seeds, range):
        return seeds if seeds.step > 0 else seeds[::-1]
    if isinstance(seeds, Chain):
        return Chain(sorted(filter(None, seeds.parts), key=lambda part: part[0]))
    return sorted(set(seeds))
