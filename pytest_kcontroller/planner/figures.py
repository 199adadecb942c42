"""Describes the difference between two placements, as a reassignment plan and as figures."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from pytest_kcontroller.model.takeover import most_leaders_after_failure
from pytest_kcontroller.plugin.rebalancing import BrokerLoads, Sizes, Topics


class Change(NamedTuple):
    topic: str
    number: int
    old: tuple[int, ...]
    new: tuple[int, ...]


def plan_of(before: Topics, after: Topics) -> dict[str, Any]:
    """Returns the input of `kafka-reassign-partitions --execute`, with only the changed partitions."""
    changes = changes_of(before, after)
    entries = [{"topic": topic, "partition": number, "replicas": list(new)} for topic, number, _, new in changes]
    return {"version": 1, "partitions": entries}


def figures_of(
    before: Topics,
    after: Topics,
    brokers: Sequence[int],
    racks: Mapping[int, str],
    sizes: Sizes,
    fixed_bytes: Mapping[int, int],
) -> dict[str, Any]:
    """Returns what moves, and the balance before and after. `brokers` are the brokers of the new placement."""
    changes = list(changes_of(before, after))
    copies = [(len(set(new) - set(old)), sizes.get(topic, {}).get(number, 0)) for topic, number, old, new in changes]
    used = sorted({broker for partitions in before.values() for replicas in partitions for broker in replicas})
    return {
        "partitions": sum(map(len, before.values())),
        "partitions_changed": len(changes),
        "replicas_moved": sum(count for count, _ in copies),
        "bytes_moved": sum(count * size for count, size in copies) if sizes else None,
        "preferred_leaders_changed": sum(old[0] != new[0] for _, _, old, new in changes),
        "drained": [broker for broker in used if broker not in brokers],
        "added": [broker for broker in brokers if broker not in used],
        "before": _balance(before, sorted({*used, *brokers}), racks, sizes, fixed_bytes),
        "after": _balance(after, brokers, racks, sizes, fixed_bytes),
    }


def moves(before: Topics, after: Topics) -> int:
    """Returns the number of replicas that a broker must copy."""
    return sum(len(set(new) - set(old)) for _, _, old, new in changes_of(before, after))


def fewest_moves(before: Topics, after: Topics) -> int:
    """Returns the fewest moves after which each broker has as many replicas as in `after`."""
    gains = BrokerLoads(after, {}).replicas - BrokerLoads(before, {}).replicas
    return gains.total()


def changes_of(before: Topics, after: Topics) -> Iterator[Change]:
    """Yields the partitions of the plan, in its order."""
    for topic in sorted(before):
        for number, (old, new) in enumerate(zip(before[topic], after[topic], strict=True)):
            if old != new:
                yield Change(topic, number, old, new)


def _balance(
    topics: Topics, brokers: Sequence[int], racks: Mapping[int, str], sizes: Sizes, fixed_bytes: Mapping[int, int]
) -> dict[str, Any]:
    """A partition shares a rack if it uses fewer racks than it could. A broker without a rack shares none."""
    loads = BrokerLoads(topics, sizes, fixed_bytes)
    available = len({racks[broker] for broker in brokers if broker in racks})
    sharing = sum(
        len({racks.get(broker, broker) for broker in replicas}) < min(len(replicas), available)
        for partitions in topics.values()
        for replicas in partitions
    )
    rows = [
        {
            "id": broker,
            "rack": racks.get(broker),
            "replicas": loads.replicas[broker],
            "leaders": loads.leaders[broker],
            "bytes": loads.bytes[broker] if sizes else None,
            "fixed_bytes": fixed_bytes.get(broker, 0) if sizes else None,
        }
        for broker in brokers
    ]
    return {
        "brokers": rows,
        "partitions_sharing_a_rack": sharing if racks else None,
        "most_leaders_after_failure": most_leaders_after_failure(topics),
    }
