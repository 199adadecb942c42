"""Groups rows on the driver."""

from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable


def grouped[V, K: Hashable](items: Iterable[V], key: Callable[[V], K]) -> dict[K, list[V]]:
    groups = defaultdict[K, list[V]](list)
    for item in items:
        groups[key(item)].append(item)
    return dict(groups)
