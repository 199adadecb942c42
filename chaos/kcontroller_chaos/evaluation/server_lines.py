"""Describes which nodes the faults on ZooKeeper's servers reached."""

from collections.abc import Sequence

from kcontroller_chaos.analysis.server_faults import ServerReach
from pytest_kcontroller.utils.wording import abridge, inflect

_NO_NODE = "no node was connected to the ZooKeeper server; to follow a node, use a target such as `server-of:node:0`"
_ALL_LAG = (
    "all nodes used the lagging ZooKeeper server, and nodes on one server see the same data; "
    "clients choose their server at random, so run more seeds"
)
_ALL_NODES = "all nodes used that ZooKeeper server; clients choose their server at random, so run more seeds"
_LAG_EXPIRED = "the lag expired ZooKeeper sessions; to keep them, use a shorter `lag_ms` or a longer session timeout"


def server_line(entry: ServerReach) -> str:
    """Returns a line such as `fault-0 (zookeeper_pause) on ZooKeeper server 2 reached nodes 0, 1`."""
    role = ", the leader," if entry["leader"] else ""
    parts = [
        f"{entry['fault']} ({entry['kind']}) on ZooKeeper server {entry['server']}{role} reached {_nodes(entry['reached'])}"
    ]
    if entry["disconnected"]:
        parts.append(f"it first disconnected {_nodes(entry['disconnected'])} from the leader, which cannot lag")
    if entry["moved"]:
        parts.append(f"{_nodes(entry['moved'])} moved to another server")
    if entry["expired"]:
        parts.append(f"the {inflect(len(entry['expired']), 'session')} of {_nodes(entry['expired'])} expired")
    return "; ".join(parts)


def server_notes(entries: Sequence[ServerReach]) -> list[str]:
    """Returns each note once, with the faults that it concerns."""
    faults_by_note: dict[str, list[str]] = {}
    for entry in entries:
        for note in _notes_on(entry):
            faults_by_note.setdefault(note, []).append(entry["fault"])
    return [f"{inflect(len(faults), 'fault')} {abridge(faults)}: {note}" for note, faults in faults_by_note.items()]


def _notes_on(entry: ServerReach) -> list[str]:
    """A fault on the leader is meant to reach all nodes, and a single node cannot be on two servers."""
    if entry["leader"]:
        return []
    notes = []
    if not entry["reached"]:
        notes.append(_NO_NODE)
    elif len(entry["reached"]) > 1 and not entry["spared"]:
        notes.append(_ALL_LAG if entry["lags"] else _ALL_NODES)
    if entry["lags"] and entry["expired"]:
        notes.append(_LAG_EXPIRED)
    return notes


def _nodes(ids: Sequence[int]) -> str:
    return f"{inflect(len(ids), 'node')} {', '.join(map(str, ids))}" if ids else "no node"
