"""Extracts faults, controller elections and recovery times from a finished history."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Generic, TypeVar

from kcontroller_chaos.checking import WRITES, accepted, controller_id, writes
from kcontroller_chaos.evaluation.documents import Election, FaultEntry, FaultSpan, Recovery
from kcontroller_chaos.history.read import Event, History
from pytest_kcontroller.model.history import ControllerFailover, FaultAsked, LeaderAnswered, LeaderElected
from pytest_kcontroller.model.text import int_or_none
from pytest_kcontroller.zookeeper.znodes import CONTROLLER, CONTROLLER_EPOCH, parse_state_path

NEW_TOPIC = "new"
"""The election reason of a partition's first leader."""
SKIPPED = "skipped"
"""The status of an optional fault that found no target or never triggered. It counts as neither applied nor failed."""

T = TypeVar("T")
FaultKey = tuple[str, int | None]
"""Identifies a fault on one node: fault id and node id."""
LeaderTerm = tuple[str, int, int]
"""Identifies one leadership of a partition: topic, partition and leader epoch."""
LeaderChange = tuple[str, int, int, int]
"""A LeaderTerm and the run time at which the controller published it."""


@dataclass(slots=True)
class FaultRecord:
    """The progress of one fault on one node. `status` is the last step that was recorded."""

    id: str
    kind: str
    mode: str | None
    target: str | None
    node: int | None
    asked_us: int | None = None
    applied_us: int | None = None
    observed_us: int | None = None
    healed_us: int | None = None
    evidence: dict[str, Any] | None = None
    status: str = ""
    begun_us: int | None = None
    """Like `applied_us`, but kept if the armed fault is skipped later: `late_ephemerals` has ended a session by then."""
    problems: list[str] = field(default_factory=list)

    def entry(self, state: list[str] | None) -> FaultEntry:
        return FaultEntry(
            id=self.id, kind=self.kind, mode=self.mode, target=self.target, node=self.node,
            asked_us=self.asked_us, applied_us=self.applied_us, observed_us=self.observed_us, healed_us=self.healed_us,
            evidence=self.evidence, status=self.status, why="; ".join(self.problems), state=state,
        )  # fmt: skip


def fault_records(history: History) -> list[FaultRecord]:
    """Returns one record per fault and node, in the order in which the faults were requested."""
    records: dict[FaultKey, FaultRecord] = {}
    for event in history.events:
        if not event["kind"].startswith("fault."):
            continue
        name, node = event["fault"], event.get("node")
        new = FaultRecord(name, event["fault_kind"], event.get("mode"), event.get("target"), node)
        record = records.setdefault((name, node), new)
        record.status = step = event["kind"].removeprefix("fault.")
        if step in ("asked", "applied", "observed", "healed"):
            setattr(record, f"{step}_us", event["t_us"])
        if step == "applied":
            record.begun_us = event["t_us"]
        if step == SKIPPED:
            record.applied_us = None  # at most it was armed
        if step == SKIPPED or step.startswith("not-"):
            record.problems.append(f"{step}: {event.get('why', '')}")
        record.evidence = event.get("evidence", record.evidence)
    return list(records.values())


def fault_failed(fault: FaultSpan) -> bool:
    """Whether any step of the fault failed. `status` cannot show this: a fault that was not observed is still healed."""
    return bool(fault["why"]) and fault["status"] != SKIPPED


def elections(history: History) -> list[Election]:
    """Returns the controller elections in ZooKeeper's log, each with the failover time that its winner recorded."""
    failovers = {(e["epoch"], e["writer"].partition(".")[0]): e["t_us"] for e in history.of(ControllerFailover)}
    result: list[Election] = []
    for txn in history.txns:
        written = {op["path"]: op["data"] for op in accepted(txn) if op["type"] != "delete"}
        if CONTROLLER_EPOCH not in written or CONTROLLER not in written:
            continue
        epoch, node = int_or_none(written[CONTROLLER_EPOCH]), controller_id(written[CONTROLLER])
        if epoch is None or node is None:
            continue  # a user's program wrote these znodes in another format
        result.append({
            "epoch": epoch, "node": node, "session": txn["session"], "zxid": txn["zxid"],
            "elected_us": txn["t_us"], "failover_us": failovers.get((epoch, f"node-{node}")),
        })  # fmt: skip
    return result


def recoveries(
    history: History, faults: Sequence[FaultRecord], elected: Sequence[Election], *, converged: bool
) -> list[Recovery]:
    """Returns one entry per observed fault, ordered by the time of its effect.

    A new controller or partition leader is attributed to the latest fault effect before it, in zxid order. Recovery time
    counts from that effect. If the cluster `converged`, a fault that caused no election had nothing to recover from.
    """
    requests = {(event["fault"], event.get("node")): event for event in history.of(FaultAsked) if "zxid" in event}
    begun = [fault for fault in faults if fault.begun_us is not None]
    known = [(fault, requests[key]) for fault in begun if (key := (fault.id, fault.node)) in requests]
    effects = sorted(effect for fault, request in known for effect in _effects(history, fault, request))
    controllers = _by_fault([(election["zxid"], election) for election in elected], effects)
    leaders = _by_fault(_leader_changes(history), effects)
    acks_us: dict[LeaderTerm, int] = {}
    for row in history.rows(LeaderAnswered):
        acks_us.setdefault(_term(row), int(row["t_us"]))
    entries: list[Recovery] = []
    for fault in sorted((fault for fault in begun if fault.observed_us is not None), key=_effect_us):
        key = fault.id, fault.node
        new_controllers, new_leaders = controllers.get(key, []), leaders.get(key, [])
        changes: list[_Change[Any]] = [*new_controllers, *new_leaders]
        first = min(changes, key=lambda change: change.zxid, default=None)
        effect_us = _effect_us(fault) if first is None else first.effect.t_us
        election = new_controllers[-1].value if new_controllers else None
        latest = {change.value[:2]: change.value for change in new_leaders}  # the last change of each partition
        entries.append(_recovery(fault, effect_us, election, latest.values(), acks_us, converged=converged))
    return entries


def _recovery(
    fault: FaultRecord,
    effect_us: int,
    election: Election | None,
    changes: Collection[LeaderChange],
    acks_us: Mapping[LeaderTerm, int],
    *,
    converged: bool,
) -> Recovery:
    controller_us = election["failover_us"] if election else None
    acks = [acks_us.get(change[:3]) for change in changes]
    answered_us = max((t_us for t_us in acks if t_us is not None), default=None)
    entry = Recovery(
        fault=fault.id, kind=fault.kind, mode=fault.mode, start_us=fault.observed_us, effect_us=effect_us,
        controller_us=controller_us, published_us=max((change[3] for change in changes), default=None),
        answered_us=answered_us, recovered="no", recovery_us=None,
    )  # fmt: skip
    if not changes and not election:
        entry["recovered"] = "nothing to recover" if converged else "no"
    elif None not in acks and (not election or controller_us is not None):
        end_us = max(t_us for t_us in (controller_us, answered_us) if t_us is not None)
        entry["recovered"], entry["recovery_us"] = "yes", max(0, end_us - effect_us)
    return entry


@dataclass(frozen=True, slots=True, order=True)
class _Effect:
    """One effect of a fault, after transaction `zxid`. Effects with the same zxid sort in the order of their requests."""

    zxid: int
    request_seq: int
    t_us: int
    fault: FaultKey = field(compare=False)


@dataclass(frozen=True)
class _Change(Generic[T]):
    zxid: int
    effect: _Effect
    value: T


def _effects(history: History, fault: FaultRecord, request: Event) -> Iterator[_Effect]:
    """Yields a fault's effects: its injection, the transaction in its evidence, and the end of each targeted session."""
    key, seq, evidence = (fault.id, fault.node), int(request["seq"]), fault.evidence or {}
    yield _Effect(int(request["zxid"]), seq, (fault.begun_us or 0) if "zxid" in evidence else _effect_us(fault), key)
    for txn in history.txns:
        closes = txn["type"] == "close-session" and txn["session"] in request["sessions"]
        if int(txn["zxid"]) > request["zxid"] and (closes or txn["zxid"] == evidence.get("zxid")):
            yield _Effect(int(txn["zxid"]), seq, int(txn["t_us"]), key)


def _by_fault(changes: Iterable[tuple[int, T]], effects: Sequence[_Effect]) -> dict[FaultKey, list[_Change[T]]]:
    """Attributes each (zxid, leadership change) to the fault that last took effect. Drops changes before any fault."""
    result: dict[FaultKey, list[_Change[T]]] = {}
    zxids = [effect.zxid for effect in effects]
    for zxid, value in changes:
        if index := bisect_left(zxids, zxid):
            result.setdefault(effects[index - 1].fault, []).append(_Change(zxid, effects[index - 1], value))
    return result


def _leader_changes(history: History) -> list[tuple[int, LeaderChange]]:
    """Returns each leader change with the zxid of its state write. A new topic's first leader is not a change."""
    written: dict[LeaderTerm, int] = {}
    for write in writes(history):
        if (tp := parse_state_path(write.path)) is None or write.type not in WRITES:
            continue
        state = write.json  # another client may have written anything
        if isinstance(state, dict) and isinstance(epoch := state.get("leader_epoch"), int):
            written.setdefault((tp.topic, tp.partition, epoch), write.zxid)
    changes = ((_term(row), row) for row in history.rows(LeaderElected) if row["reason"] != NEW_TOPIC)
    return sorted((written[term], (*term, int(row["t_us"]))) for term, row in changes if term in written)


def _effect_us(fault: FaultRecord) -> int:
    """Returns the time in the fault's evidence or, if there is none, the time at which the fault was applied."""
    t_us = (fault.evidence or {}).get("t_us")
    return int(t_us) if isinstance(t_us, int) else fault.begun_us or 0


def _term(row: Event) -> LeaderTerm:
    return str(row["topic"]), int(row["partition"]), int(row["leader_epoch"])
