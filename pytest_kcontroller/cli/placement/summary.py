"""Formats a plan and its summary."""

import json
from collections.abc import Mapping
from typing import Any

from pytest_kcontroller.cli.output.text import columns
from pytest_kcontroller.cli.placement.cluster_input import ClusterInput
from pytest_kcontroller.planner.live_brokers import LiveBrokers
from pytest_kcontroller.planner.order_comparison import SITUATIONS
from pytest_kcontroller.planner.proposal import Proposal
from pytest_kcontroller.utils.text import printable
from pytest_kcontroller.utils.wording import pluralize

_MEASURES = {"replicas": "replicas", "leaders": "preferred leaders", "bytes": "bytes"}


def plan_text(plan: Mapping[str, Any]) -> str:
    """Formats a plan as JSON with one partition per line."""
    entries = ",".join(f"\n  {json.dumps(entry)}" for entry in plan["partitions"])
    return f'{{"version": {plan["version"]}, "partitions": [{entries}\n]}}\n'


def summary_lines(plugin: str, figures: Mapping[str, Any], live: LiveBrokers) -> list[str]:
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
        states = [state for state in ("drained", "added") if broker in figures[state]]
        if live.down([broker]):
            states.append("down")
        rows.append([str(broker), old["rack"] or "-", *cells, ", ".join(states)])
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


def proposal_lines(proposal: Proposal, cluster: ClusterInput) -> list[str]:
    """Formats the figures that only this kind of plugin has."""
    if proposal.kind == "assignment":
        return [f"fewest moves that give each broker this number of replicas: {proposal.fields['fewest_moves']}"]
    rows = proposal.fields["elections"]
    table = [["situation", "elections", "same leader", "other leader"]]
    for row in rows:
        counts = (row["elections"], row["same"], row["elections"] - row["same"])
        table.append([SITUATIONS[row["situation"]], *map(str, counts)])
    named = cluster.layout.controller
    label = "controller" if named == cluster.controller else "assumed controller"
    if named not in (None, cluster.controller):
        label += f" (kcat names broker {named}, which has no replica; to use it, list it in --racks)"
    return [
        f"Kafka's elections with this order, compared with {proposal.name}'s, where two or more replicas could lead:",
        *columns(table, indent="  "),
        *(printable(f"  for example, {row['example']}") for row in rows if row["example"]),
        f"{label}: broker {cluster.controller}, and after its crash the live broker with the lowest id",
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
