"""Lists the exits after which `respawn = true` restarted a node or a client, and the faults that can explain them."""

import json
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, TypedDict

from kcontroller_chaos.analysis.faults import FaultPeriod, all_fault_periods, applied_faults
from kcontroller_chaos.analysis.health.programs import session_timeout_us
from kcontroller_chaos.analysis.health.servers import exposure
from kcontroller_chaos.analysis.tolerances import CLIENT_EXIT_US
from kcontroller_chaos.effects import ZooKeeperDown
from kcontroller_chaos.evaluation.documents import Respawn
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.history import NodeRespawned, ProcessExited, WorkloadRespawned


class ClientRespawn(TypedDict):
    """Like `Respawn`, for a copy of a `command` workload. `exited_us` is the time of its restart."""

    client: str
    status: int
    exited_us: int
    fault: str | None


def respawns(history: History, system: Mapping[str, Any]) -> list[Respawn]:
    """Returns an entry for each respawn, in order. `system` is that of run.json.

    A fault on the node or on ZooKeeper explains an exit. So does one on another node if the nodes have ports, because a
    service may exit when it loses a peer. The entry names the latest such fault, and prefers one that targeted the node.
    """
    peers = bool(system.get("templates")) or any(name in json.dumps(system) for name in ("{port", "{peer", "{advert"))
    faults = applied_faults(history)
    result: list[Respawn] = []
    exits = {}
    for event in history.of(ProcessExited, NodeRespawned):
        node = event["node"]
        if event["kind"] == ProcessExited.kind:
            exits[node] = event
        elif node in exits:
            exited = exits.pop(node)
            timeout_us = session_timeout_us(history, node)
            active = [fault for fault in faults if fault.reaches(exited["t_us"], timeout_us)]
            active = [fault for fault in active if _affects(history, fault, node, peers=peers)]
            causes = [fault for fault in active if node in fault.nodes] or active
            fault = causes[-1].fault if causes else None
            result.append(Respawn(node=node, status=exited["status"], exited_us=exited["t_us"], fault=fault))
    return result


def _affects(history: History, fault: FaultPeriod, node: int, *, peers: bool) -> bool:
    if not peers:
        exposed = exposure(history, fault)
        if exposed:
            return bool(exposed.get(node))
    if not fault.declared or fault.has(ZooKeeperDown):
        return True
    return bool(fault.effects) and (peers or node in fault.nodes)


def client_respawns(history: History) -> list[ClientRespawn]:
    """Any recent fault explains an exit, because a client may depend on every node and on the other workloads."""
    result: list[ClientRespawn] = []
    for event in history.of(WorkloadRespawned):
        at_us = event["t_us"]
        recent = [
            fault for fault in all_fault_periods(history) if fault.asked_us <= at_us <= fault.end_us + CLIENT_EXIT_US
        ]
        client = f"copy {event['copy']} of the workload {event['workload']}"
        fault = (recent[-1].fault or recent[-1].name) if recent else None
        result.append(ClientRespawn(client=client, status=event["status"], exited_us=at_us, fault=fault))
    return result


def respawn_notes(entries: Sequence[Respawn], of_clients: Sequence[ClientRespawn] = ()) -> Iterator[str]:
    """Yields a line for each node and each client that was respawned."""
    for node in sorted({respawn["node"] for respawn in entries}):
        yield _note(f"node {node}", [respawn for respawn in entries if respawn["node"] == node])
    for client in sorted({respawn["client"] for respawn in of_clients}):
        yield _note(client, [respawn for respawn in of_clients if respawn["client"] == client])


def _note(who: str, own: Sequence[Respawn | ClientRespawn]) -> str:
    counts = Counter(respawn["status"] for respawn in own)
    if len(counts) > 1:
        statuses = ", ".join(f"{_times(count)} with status {status}" for status, count in counts.items())
    else:
        statuses = f"exit status {own[0]['status']}"

    line = f"{who} exited by itself and was restarted {_times(len(own))} ({statuses}); "
    if unexplained := [respawn for respawn in own if respawn["fault"] is None]:
        which = "the exit" if len(unexplained) == 1 else f"{len(unexplained)} of the exits, the first"
        return f"{line}no fault explains {which} at {unexplained[0]['exited_us'] / 1e6:.3f} s"
    return f"{line}explained by {', '.join(dict.fromkeys(str(respawn['fault']) for respawn in own))}"


def _times(count: int) -> str:
    return "once" if count == 1 else f"{count} times"
