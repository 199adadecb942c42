"""Describes the difference between two placements: as a reassignment plan, as figures and as text."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from pytest_kcontroller.cli.output.text import columns
from pytest_kcontroller.model.takeover import most_leaders_after_failure
from pytest_kcontroller.model.wording import pluralize
from pytest_kcontroller.plugin.rebalancing import BrokerLoads, Sizes, Topics

_MEASURES = {"replicas": "replicas", "leaders": "preferred leaders", "bytes": "bytes"}


def plan_of(before: Topics, after: Topics) -> dict[str, Any]:
    """Returns the input of `kafka-reassign-partitions --execute`, with only the changed partitions."""
    changes = _changes(before, after)
    entries = [{"topic": topic, "partition": number, "replicas": list(new)} for topic, number, _, new in changes]
    return {"version": 1, "partitions": entries}


def plan_text(plan: Mapping[str, Any]) -> str:
    """Formats a plan as JSON with one partition per line."""
    entries = ",".join(f"\n  {json.dumps(entry)}" for entry in plan["partitions"])
    return f'{{"version": {plan["version"]}, "partitions": [{entries}\n]}}\n'


def figures_of(
    before: Topics,
    after: Topics,
    brokers: Sequence[int],
    racks: Mapping[int, str],
    sizes: Sizes,
    fixed_bytes: Mapping[int, int],
) -> dict[str, Any]:
    """Returns what moves, and the balance before and after. `brokers` are the brokers of the new placement."""
    changes = list(_changes(before, after))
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
    return sum(len(set(new) - set(old)) for _, _, old, new in _changes(before, after))


def fewest_moves(before: Topics, after: Topics) -> int:
    """Returns the fewest moves after which each broker has as many replicas as in `after`."""
    gains = BrokerLoads(after, {}).replicas - BrokerLoads(before, {}).replicas
    return gains.total()


def _changes(before: Topics, after: Topics) -> Iterator[tuple[str, int, tuple[int, ...], tuple[int, ...]]]:
    for topic in sorted(before):
        for number, (old, new) in enumerate(zip(before[topic], after[topic], strict=True)):
            if old != new:
                yield topic, number, old, new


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


def summary_lines(plugin: str, figures: Mapping[str, Any]) -> list[str]:
    """Formats the result of `figures_of`."""
    moved = figures["replicas_moved"]
    sized = figures["bytes_moved"] is not None
    volume = f" ({_size(figures['bytes_moved'])})" if sized else ""
    lines = [
        f"{plugin} moves {pluralize(moved, 'replica')}{volume} and changes"
        f" {figures['partitions_changed']} of {figures['partitions']} partitions"
        f" ({figures['preferred_leaders_changed']} with a new preferred leader)"
    ]
    measures = [measure for measure in _MEASURES if sized or measure != "bytes"]
    before, after = ({row["id"]: row for row in figures[side]["brokers"]} for side in ("before", "after"))
    sharing = [figures[side]["partitions_sharing_a_rack"] for side in ("before", "after")]
    rows = [["broker", "rack", *(_MEASURES[measure] for measure in measures), ""]]
    for broker, old in before.items():
        new = after.get(broker, {"bytes": old["fixed_bytes"]})
        cells = [f"{_amount(measure, old[measure])} -> {_amount(measure, new.get(measure, 0))}" for measure in measures]
        state = next((state for state in ("drained", "added") if broker in figures[state]), "")
        rows.append([str(broker), old["rack"] or "-", *cells, state])
    rows.append(
        ["max - min", "", *(f"{_spread(measure, before)} -> {_spread(measure, after)}" for measure in measures), ""]
    )
    most = [figures[side]["most_leaders_after_failure"] for side in ("before", "after")]
    failure = f"most leaders on one broker after any one broker fails: {most[0]} -> {most[1]}"
    if sharing[0] is None:
        return [*lines, *columns([[row[0], *row[2:]] for row in rows], indent="  "), failure]
    return [
        *lines,
        *columns(rows, indent="  "),
        failure,
        f"partitions in fewer racks than possible: {sharing[0]} -> {sharing[1]}",
    ]


def _spread(measure: str, brokers: Mapping[int, Mapping[str, Any]]) -> str:
    values = [row[measure] for row in brokers.values()]
    return _amount(measure, max(values) - min(values))


def _amount(measure: str, value: int) -> str:
    return _size(value) if measure == "bytes" else str(value)


def _size(count: int) -> str:
    for power, unit in ((4, "TiB"), (3, "GiB"), (2, "MiB"), (1, "KiB")):
        if count >= 1024**power:
            return f"{count / 1024**power:.1f} {unit}"
    return f"{count} B"
