"""After a controller failover, a broker that was dead throughout leads no partition and is in no ISR.

The last member of an ISR stays in it, but not as the leader. A broker is dead if ZooKeeper's log shows it as
unregistered from the election up to the latest transaction that the controller had seen when the failover completed.

A broker that dies while there is no controller triggers no event, so the next controller must detect it.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

from kcontroller_chaos.analysis.liveness.violations import Violation, first_of
from kcontroller_chaos.checking import SAFETY, WRITES, Verdict, accepted, assigned_replicas, is_topic, partition_state
from kcontroller_chaos.history.read import Event, History
from kcontroller_chaos.invariants import Invariant
from pytest_kcontroller.model.history import ControllerFailover
from pytest_kcontroller.model.text import json_or_none
from pytest_kcontroller.zookeeper.znodes import BROKER_IDS, CONTROLLER_EPOCH, broker_of, parse_state_path


class DeadBrokersLeaveIsr(Invariant):
    name = "dead-leave-isr-at-failover"
    kind = SAFETY
    expected = "after a failover, no dead broker is a leader or is in an ISR with more than one member"
    source = "KAFKA-3143, KAFKA-8152 (fixed in Kafka 2.3)"

    def check(self, history: History) -> Verdict:
        failovers = {int(event["epoch"]): event for event in history.of(ControllerFailover)}
        checks = 0
        found: list[Verdict] = []
        for epoch, tree in _at_failovers(history, failovers):
            checks += len(tree.dead)
            for path, state in sorted(tree.states.items()):
                isr = [broker for broker in state["isr"] if broker in tree.dead]
                if state["leader"] not in tree.dead and (not isr or len(state["isr"]) == 1):
                    continue
                tp = parse_state_path(path)
                seen = f"{tp}: leader {state['leader']}, ISR {state['isr']}, dead brokers {sorted(tree.dead)}"
                where = f"{path}, at the end of the failover of epoch {epoch}"
                witness = {"zxid": hex(tree.zxid), "path": path, "epoch": epoch, "dead": sorted(tree.dead), **state}
                witness |= {"t_us": int(failovers[epoch]["t_us"])}
                found.append(
                    Violation(checks=checks, seen=seen, where=where, witness=witness, nodes=tuple(sorted(tree.dead)))
                )
        return first_of(found, checks)


@dataclass(slots=True)
class _Tree:
    """The state of ZooKeeper after transaction `zxid`."""

    zxid: int = 0
    live: dict[int, str] = field(default_factory=dict)
    """Maps each broker to the session that owns its registration."""
    assigned: dict[int, None] = field(default_factory=dict)
    """Every broker that appears in a topic's assignment."""
    states: dict[str, dict[str, Any]] = field(default_factory=dict)
    elected: int | None = None
    """The epoch of the latest election, until its failover has been checked."""
    dead: set[int] = field(default_factory=set)
    """The brokers that have not been registered at any time since the latest controller election."""

    def apply(self, txn: Event) -> None:
        self.zxid = int(txn["zxid"])
        if txn["type"] == "close-session":
            self.live = {broker: owner for broker, owner in self.live.items() if owner != txn["session"]}
        epoch = None
        for op in accepted(txn):
            path = op["path"]
            parent, _, name = path.rpartition("/")
            if parent == BROKER_IDS and (broker := broker_of(name)) is not None:
                self._registration(broker, op, str(txn["session"]))
            elif parse_state_path(path) is not None:
                self.states.pop(path, None)
                if op["type"] in WRITES and (state := partition_state(op["data"])) is not None:
                    self.states[path] = state
            elif is_topic(path) and op["type"] in WRITES:
                self.assigned |= dict.fromkeys(
                    r for replicas in assigned_replicas(op["data"]).values() for r in replicas
                )
            elif path == CONTROLLER_EPOCH and op["type"] in WRITES:
                written = json_or_none(op["data"])
                epoch = written if isinstance(written, int) else None
        if epoch:
            self.elected = epoch
            self.dead = {broker for broker in self.assigned if broker not in self.live}

    def _registration(self, broker: int, op: Event, session: str) -> None:
        if op["type"] == "delete":
            self.live.pop(broker, None)
        elif op["type"] != "set":
            self.live[broker] = session
            self.dead.discard(broker)


def _at_failovers(history: History, failovers: dict[int, Event]) -> Iterator[tuple[int, _Tree]]:
    """Yields the tree at the end of each failover that no other election interrupted."""
    tree, txns = _Tree(), history.txns
    for number, txn in enumerate(txns):
        tree.apply(txn)
        if tree.elected not in failovers:
            continue
        if number + 1 == len(txns) or int(txns[number + 1]["zxid"]) > int(failovers[tree.elected]["zxid"]):
            yield tree.elected, tree
            tree.elected = None
