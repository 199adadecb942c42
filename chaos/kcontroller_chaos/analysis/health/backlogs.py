"""Finds the bursts in ZooKeeper's log during which work had to queue behind other work."""

from collections.abc import Iterator, Sequence

from kcontroller_chaos.analysis.intervals import FOREVER, Slowdown
from kcontroller_chaos.analysis.tolerances import BURST_GAP, PAUSE_PER_BURST, PAUSE_PER_PARTITION, SHORTEST_BURST


def backlogs(times_us: Sequence[int], bound_us: int, partitions: int) -> Iterator[Slowdown]:
    """Yields a pause of the clock for each burst. Its length is limited, so writing in a loop is no excuse."""
    first = 0
    for index, t_us in enumerate(times_us):
        if index + 1 < len(times_us) and times_us[index + 1] - t_us <= BURST_GAP * bound_us:
            continue  # the burst goes on
        start_us = times_us[first]
        first = index + 1
        if t_us - start_us > SHORTEST_BURST * bound_us:
            pause_us = min(PAUSE_PER_BURST * (t_us - start_us), round(PAUSE_PER_PARTITION * bound_us * partitions))
            yield Slowdown(start_us, start_us + pause_us, FOREVER, "a burst of transactions")
