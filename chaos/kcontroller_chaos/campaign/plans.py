"""Reads the plan file of `execute_plan` into a table, and checks plans against their campaign."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from kcontroller_chaos.admin import ExecutePlan
from kcontroller_chaos.layouts.listing import read_pasted
from kcontroller_chaos.layouts.reassignment_json import PROPOSED, parse_reassignment
from pytest_kcontroller.cluster.admin.reassignments import replica_list_error
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.utils import file_kinds
from pytest_kcontroller.utils.suggestions import nearest
from pytest_kcontroller.zookeeper.znodes import encode_reassignments

MAX_BATCH_BYTES = 1_000_000
"""A batch is one znode, and ZooKeeper's requests are limited to 1 MiB (jute.maxbuffer)."""
MOVES_NOTHING = "every partition of the plan starts with its target replicas; was the layout saved after the move?"


def is_plan_entry(table: object) -> bool:
    """Returns whether a `[[workload]]` entry, which need not be valid, executes a plan."""
    return isinstance(table, dict) and table.get("kind") == "admin" and table.get("action") == ExecutePlan.kind


def read_plan(path: Path, name: str) -> dict[str, Any]:
    """Returns the value of `ExecutePlan.plan` for a file, which messages call `name`. Raises UsageError."""
    with file_kinds.expecting(path, "a plan file"):
        listing = parse_reassignment(read_pasted(path), path, PROPOSED)
    replicas: dict[str, list[int]] = {}
    for partition in listing.partitions:
        if partition.name in replicas:
            raise UsageError(
                f"{partition.name} is listed twice, so Kafka rejects the plan", where=partition.where, hint="remove one"
            )
        replicas[partition.name] = list(partition.target())
    if not replicas:
        raise UsageError("lists no partitions", where=str(path), hint="a plan must move at least one")
    return {"file": name, "notes": list(listing.notes), "replicas": replicas}


def equals_placement(action: ExecutePlan, topics: Mapping[str, Sequence[Sequence[int]]]) -> bool:
    """Returns whether every partition of the plan has its target replicas in `topics`."""
    placed = {f"{topic}-{number}": list(ids) for topic in topics for number, ids in enumerate(topics[topic])}
    return all(placed.get(name) == list(target) for name, target in action.table["replicas"].items())


def check_plan(action: ExecutePlan, partitions: Mapping[str, int], nodes: Sequence[int], added: Sequence[int]) -> None:
    """Raises UsageError, with the file and entry, unless the plan fits these partition counts and node ids."""
    batches = action.batches
    file = action.table["file"]
    known = (*nodes, *added)
    moves = [move for batch in batches for move in batch.items()]
    for index, (tp, replicas) in enumerate(moves):
        where = f"{file}: `partitions[{index}]`"
        if tp.topic not in partitions:
            hint = nearest(tp.topic, partitions) if partitions else "set `layout` in [cluster], or add [[topics]]"
            raise UsageError(f"the campaign has no topic {tp.topic!r}", where=where, hint=hint)
        if tp.partition >= (count := partitions[tp.topic]):
            what = f"the topic {tp.topic!r} has no partition {tp.partition}"
            raise UsageError(what, where=where, hint=f"it has {count}, numbered from 0")
        if (why := replica_list_error(replicas, known)) is not None:
            needed = sorted({*nodes, *(broker for _, target in moves for broker in target if broker not in added)})
            raise UsageError(f"replicas of {tp}: {why}", where=where, hint=f"set `nodes = {needed}` in [cluster]")
    if any(len(encode_reassignments(batch)) > MAX_BATCH_BYTES for batch in batches):
        raise UsageError("a batch exceeds the size limit of a znode", where=file, hint="lower `batch_size`")
