"""Replays ZooKeeper's log to find who owned /controller and the broker registrations, and when."""

from __future__ import annotations

from dataclasses import dataclass, field

from kcontroller_chaos.analysis.intervals import FOREVER
from kcontroller_chaos.checking import accepted, nodes_of_sessions
from kcontroller_chaos.history.read import Event, History
from pytest_kcontroller.model.text import int_or_none
from pytest_kcontroller.zookeeper.znodes import BROKER_IDS, CONTROLLER, CONTROLLER_EPOCH, PERSISTENT_PATHS, broker_of


@dataclass(slots=True)
class Tenure:
    """The life of an ephemeral znode. `node` is None if its session is not a node's, as with a stub broker."""

    node: int | None
    session: str
    zxid: int
    start_us: int
    end_us: int = FOREVER
    end_zxid: int = FOREVER
    edited_us: int = FOREVER
    """When another client first wrote or deleted the znode."""
    epoch: int | None = None
    """For /controller: the controller epoch that the same transaction wrote."""


@dataclass(slots=True)
class Tenures:
    controllers: list[Tenure] = field(default_factory=list)
    brokers: dict[int, list[Tenure]] = field(default_factory=dict)
    opened: dict[int, list[tuple[int, str]]] = field(default_factory=dict)
    """Node -> the time and id of each session that it opened."""
    tampered_us: int = FOREVER
    """When another client first changed /controller_epoch or deleted a parent znode. Nothing is due after that."""


def tenures(history: History) -> Tenures:
    result, nodes = Tenures(), nodes_of_sessions(history)
    current: dict[str, Tenure] = {}
    for txn in history.txns:
        session, node = txn["session"], nodes.get(txn["session"])
        if txn["type"] == "create-session" and node is not None:
            result.opened.setdefault(node, []).append((txn["t_us"], session))
        elif txn["type"] == "close-session":
            for path in [path for path, tenure in current.items() if tenure.session == session]:
                _end(current.pop(path), txn)
        for op in accepted(txn):
            path = op["path"]
            if path == CONTROLLER or path.startswith(f"{BROKER_IDS}/"):
                _apply(result, current, txn, op, node)
            elif node is None and (path == CONTROLLER_EPOCH or (op["type"] == "delete" and path in PERSISTENT_PATHS)):
                result.tampered_us = min(result.tampered_us, txn["t_us"])
            elif path == CONTROLLER_EPOCH and CONTROLLER in current and current[CONTROLLER].zxid == txn["zxid"]:
                current[CONTROLLER].epoch = int_or_none(op["data"])
    return result


def _apply(result: Tenures, current: dict[str, Tenure], txn: Event, op: Event, node: int | None) -> None:
    path = op["path"]
    if (tenure := current.get(path)) is not None:
        if node is None:
            tenure.edited_us = min(tenure.edited_us, txn["t_us"])
        if op["type"] == "delete":
            _end(current.pop(path), txn)
    elif op["type"].startswith("create"):
        # A persistent znode outlives the session that created it.
        tenure = current[path] = Tenure(node, txn["session"] if op.get("ephemeral") else "", txn["zxid"], txn["t_us"])
        if path == CONTROLLER:
            result.controllers.append(tenure)
        elif (broker := broker_of(path.removeprefix(f"{BROKER_IDS}/"))) is not None:
            result.brokers.setdefault(broker, []).append(tenure)


def _end(tenure: Tenure, txn: Event) -> None:
    tenure.end_us, tenure.end_zxid = txn["t_us"], txn["zxid"]
