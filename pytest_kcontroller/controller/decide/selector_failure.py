"""A failed call of a selector, and its input in the form that `kcontroller run-selector` reads."""

import json
from dataclasses import asdict
from typing import NamedTuple

from pytest_kcontroller.model.cluster_view import MAX_RECORDED_PARTITIONS, recorded_cluster
from pytest_kcontroller.model.config_input import Unavailable, recorded_config
from pytest_kcontroller.model.election import ElectionReason, PartitionView


class SelectorFailure(NamedTuple):
    why: str
    reason: ElectionReason
    traceback: str = ""
    trial_view: PartitionView | None = None
    """The input, if the call was the check at node start."""
    timeout_s: float = 0.0


def encode_view(view: PartitionView) -> str:
    """Returns the JSON of a view file (docs/3-reference/cli.md)."""
    table = view.brokers
    brokers = sorted({*table.brokers, *table.racks, *table.leader_counts})
    document: dict[str, object] = {
        "topic": view.topic,
        "partition": view.partition,
        "assignment": {key: replicas for key, replicas in asdict(view.assignment).items() if replicas},
        "leader": view.leader,
        "previous_leader": view.previous_leader,
        "isr": view.isr,
        "leader_epoch": view.leader_epoch,
        "partition_epoch": view.partition_epoch,
        "controller_epoch": view.controller_epoch,
        "unclean_allowed": view.unclean_allowed,
        "brokers": [_broker_entry(view, broker) for broker in brokers if broker >= 0],
    }
    if 0 < len(view.existing) <= MAX_RECORDED_PARTITIONS:
        document["existing"] = dict(view.existing)
    optional = recorded_config(view.config) | recorded_cluster(view.cluster)
    document |= {key: value for key, value in optional.items() if value is not None}
    if omitted := [key for key, value in optional.items() if value is None]:
        document["omitted"] = omitted
    return json.dumps(document, separators=(",", ":"))


def _broker_entry(view: PartitionView, broker: int) -> dict[str, object]:
    table = view.brokers
    entry: dict[str, object] = {"id": broker}
    if table.rack(broker) is not None:
        entry["rack"] = table.rack(broker)
    if not table.registered(broker):
        entry["dead"] = True
    if table.shutting_down(broker):
        entry["shutting_down"] = True
    if table.leaders(broker) > 0:
        entry["leaders"] = table.leaders(broker)
    if not isinstance(view.log_ends, Unavailable) and broker in view.log_ends:
        entry.update(view.log_ends[broker]._asdict())
    return entry
