"""The leaders that a broker has after it takes over from a failed one."""

from collections import Counter
from collections.abc import Mapping, Sequence
from itertools import chain


def most_leaders_after_failure(topics: Mapping[str, Sequence[Sequence[int]]]) -> int:
    """Returns the worst case for one broker, if first replicas lead and second replicas take over."""
    partitions = list(chain.from_iterable(topics.values()))
    leaders = Counter(replicas[0] for replicas in partitions)
    takeovers = Counter((replicas[0], replicas[1]) for replicas in partitions if len(replicas) > 1)
    after_failure = [leaders[successor] + count for (_, successor), count in takeovers.items()]
    return max([*leaders.values(), *after_failure], default=0)
