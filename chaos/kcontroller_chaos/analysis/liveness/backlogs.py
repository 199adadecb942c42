"""Finds the bursts in ZooKeeper's log during which work had to queue behind other work."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from kcontroller_chaos.analysis.intervals import FOREVER, Slowdown

GAP, SHORTEST, PER_PARTITION = 0.01, 0.1, 0.04
"""In bounds: the longest gap within a burst, the shortest burst that counts, and the longest pause per partition."""
DRAIN = 3
"""The length of the pause, in lengths of the burst. The requests that a burst queues take longer than its writes."""


def backlogs(times_us: Sequence[int], bound_us: int, partitions: int) -> Iterator[Slowdown]:
    """Yields a pause of the clock for each burst. Its length is limited, so writing in a loop is no excuse."""
    first = 0
    for at, t_us in enumerate(times_us):
        if at + 1 < len(times_us) and times_us[at + 1] - t_us <= GAP * bound_us:
            continue
        start_us, first = times_us[first], at + 1
        if t_us - start_us > SHORTEST * bound_us:
            pause_us = min(DRAIN * (t_us - start_us), round(PER_PARTITION * bound_us * partitions))
            yield Slowdown(start_us, start_us + pause_us, FOREVER)
