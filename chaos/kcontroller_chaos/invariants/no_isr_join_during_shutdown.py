"""A broker in controlled shutdown does not rejoin an ISR while it is still registered.

The controller records the affected partitions and their partition epochs. The rest comes from ZooKeeper's log, so no
clocks are compared.

A broker in controlled shutdown still looks alive to partition leaders. Back in an ISR, it could be elected just before
it exits.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field

from kcontroller_chaos.analysis.liveness.violations import first_of
from kcontroller_chaos.checking import SAFETY, WRITES, Verdict, accepted, partition_state
from kcontroller_chaos.history.read import Event, History
from kcontroller_chaos.invariants import Invariant
from pytest_kcontroller.model.history import ControllerControlledShutdown
from pytest_kcontroller.zookeeper.znodes import BROKER_IDS, broker_of, parse_state_path


class NoIsrJoinDuringShutdown(Invariant):
    name = "relieved-stay-out-of-isr"
    kind = SAFETY
    expected = "no broker joins an ISR between its controlled shutdown and the end of its registration"
    source = "KAFKA-14140 (fixed in Kafka 3.4)"

    def check(self, history: History) -> Verdict:
        shutdowns = history.of(ControllerControlledShutdown)
        checks = sum(len(shutdown["relieved"]) for shutdown in shutdowns)
        found: list[Verdict] = []
        for joined in _changes(history):
            for shutdown in shutdowns:
                removed_at = shutdown["relieved"].get(joined.partition)
                broker = int(shutdown["broker"])
                if (
                    removed_at is None
                    or joined.zxid <= shutdown.get("zxid", 0)  # may be an earlier topic with the same name
                    or joined.version <= removed_at
                    or joined.controller_epoch != shutdown["epoch"]
                    or joined.registered.get(broker) != shutdown["broker_epoch"]
                    or broker not in joined.brokers
                ):
                    continue
                seen = f"{joined.partition}: broker {broker} rejoined the ISR after controlled shutdown "
                seen += f"had removed it at partition epoch {removed_at}"
                witness = {"zxid": hex(joined.zxid), "path": joined.path, "isr": joined.isr, "broker": broker}
                witness |= {"version": joined.version, "relieved_at": removed_at, "epoch": shutdown["epoch"]}
                where = f"zxid {joined.zxid:#x}, {joined.path}"
                found.append(Verdict.violated(checks, seen=seen, where=where, witness=witness))
        return first_of(found, checks)


@dataclass(slots=True, kw_only=True)
class _Change:
    """One write of a partition's state. `brokers` are those that it adds to the ISR."""

    zxid: int
    path: str
    partition: str
    version: int
    controller_epoch: int
    isr: list[int]
    brokers: list[int]
    registered: dict[int, int] = field(default_factory=dict)
    """The broker epoch of each broker that was registered at the time of the write."""


def _changes(history: History) -> Iterator[_Change]:
    states: dict[str, tuple[int, list[int]]] = {}
    owners: dict[int, tuple[int, str]] = {}
    for txn in history.txns:
        if txn["type"] == "close-session":
            owners = {broker: owner for broker, owner in owners.items() if owner[1] != txn["session"]}
        for op in accepted(txn):
            _register(owners, txn, op)
            if (tp := parse_state_path(op["path"])) is None:
                continue
            version, before = states.pop(op["path"], (-1, []))
            if op["type"] not in WRITES:
                continue
            if (state := partition_state(op["data"])) is None:
                continue
            states[op["path"]] = version + 1, state["isr"]
            yield _Change(
                zxid=int(txn["zxid"]),
                path=op["path"],
                partition=str(tp),
                version=version + 1,
                controller_epoch=state["controller_epoch"],
                isr=state["isr"],
                brokers=[broker for broker in state["isr"] if broker not in before],
                registered={broker: epoch for broker, (epoch, _) in owners.items()},
            )


def _register(owners: dict[int, tuple[int, str]], txn: Event, op: Event) -> None:
    parent, _, name = op["path"].rpartition("/")
    if parent != BROKER_IDS or (broker := broker_of(name)) is None:
        return
    if op["type"].startswith("create"):
        owners[broker] = int(txn["zxid"]), str(txn["session"])
    elif op["type"] == "delete":
        owners.pop(broker, None)
