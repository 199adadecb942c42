"""A container's limits on CPU time and memory. Inside it, the counts of cores and of free memory are the whole host's."""

import math
from pathlib import Path

CGROUP = Path("/sys/fs/cgroup")


def cpu_quota() -> float:
    """Returns how many cores the container may keep busy, or infinity."""
    limits = _limits("cpu.max") or _limits("cpu/cpu.cfs_quota_us", "cpu/cpu.cfs_period_us")
    if not limits:
        return math.inf
    quota_us, period_us = limits
    return math.ceil(quota_us / period_us)


def memory_quota() -> float:
    """Returns how many bytes the container may use, or infinity."""
    return min(_limits("memory.max") or _limits("memory/memory.limit_in_bytes"), default=math.inf)


def _limits(*names: str) -> list[int]:
    """Returns the numbers in files of cgroup v2 or v1. There are none if a file is missing, or says `max` or -1."""
    try:
        words = [word for name in names for word in (CGROUP / name).read_text(encoding="ascii").split()]
    except OSError:
        return []
    return [int(word) for word in words] if all(word.isdecimal() for word in words) else []
