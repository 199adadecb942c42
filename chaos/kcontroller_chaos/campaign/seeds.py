"""Parses seed lists from campaign files and the command line."""

from __future__ import annotations

import re

from kcontroller_chaos.catalogue.key import short_repr
from pytest_kcontroller.runtime.rng import MAX_SEED

MAX_SEEDS = 1_000_000


def parse_seeds(value: object) -> tuple[int, ...]:
    """Parses `"1..50"`, `"3"`, `"1,4,7"` or a list of integers. Raises ValueError."""
    if isinstance(value, list):
        if not value or not all(isinstance(seed, int) and not isinstance(seed, bool) for seed in value):
            raise ValueError("expected a non-empty list of integers")
        if invalid := [seed for seed in value if not 0 <= seed <= MAX_SEED]:
            raise ValueError(f"{short_repr(invalid[0])} is not a valid seed: use 0 to {MAX_SEED}")
        return tuple(dict.fromkeys(value))
    seeds: list[int] = []
    for part in str(value).split(","):
        match = re.fullmatch(r"\s*([0-9]{1,19})(?:\.\.([0-9]{1,19}))?\s*", part)
        if match is None or int(match[2] or match[1]) < int(match[1]):
            raise ValueError(f'{short_repr(value)} is not a seed list: write "1..20", "3" or "1,4,7"')
        first, last = int(match[1]), int(match[2] or match[1])
        if last > MAX_SEED:
            raise ValueError(f"{last} is not a valid seed: use 0 to {MAX_SEED}")
        if len(seeds) + last - first >= MAX_SEEDS:
            raise ValueError(f"{value!r} is more than {MAX_SEEDS:,} seeds")
        seeds += range(first, last + 1)
    return tuple(dict.fromkeys(seeds))
