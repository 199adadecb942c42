"""The order in which Kafka's replica state machine visits brokers.

The order matters when several replicas leave an ISR at once, as in a topic deletion, because the last one stays in it.
It is the iteration order of the scala.collection.immutable.HashMap (2.13) from `replicas.groupBy(_.replica)` in
kafka.controller.ReplicaStateMachine.handleStateChanges (3.9): a hash trie with five bits per level, in which
single-entry branches come before shared ones.
"""

from collections.abc import Iterable

_BITS = 5
_HASH_BITS = 32
_HASH_MASK = (1 << _HASH_BITS) - 1


def in_order(brokers: Iterable[int]) -> list[int]:
    """Returns the distinct broker ids in Kafka's order."""
    return _ordered(sorted(dict.fromkeys(brokers)), 0)


def _ordered(brokers: list[int], depth: int) -> list[int]:
    if len(brokers) < 2 or depth >= _HASH_BITS:
        return brokers
    branches: dict[int, list[int]] = {}
    for broker in brokers:
        branches.setdefault(_hash(broker) >> depth & ((1 << _BITS) - 1), []).append(broker)
    by_number = [branch for _, branch in sorted(branches.items())]
    alone = [branch[0] for branch in by_number if len(branch) == 1]
    return alone + [b for branch in by_number if len(branch) > 1 for b in _ordered(branch, depth + _BITS)]


def _hash(number: int) -> int:
    """scala.collection.Hashing.improve, in 32 bits."""
    mixed = number + ~(number << 9) & _HASH_MASK
    mixed ^= mixed >> 14
    mixed = mixed + (mixed << 4) & _HASH_MASK
    return mixed ^ mixed >> 10
