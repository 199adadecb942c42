"""Selects the events within two seconds of a failure's witness, and renders each as one line.

If there are too many, the nearest events of the affected partition come first. The others follow by the rank of their kind,
then by whether they concern an affected node, then by their distance in time.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import Any

from kcontroller_chaos.analysis.facts.replay import facts_of
from kcontroller_chaos.checking import InvariantEntry, Outcome, node_of
from kcontroller_chaos.evaluation.documents import FailureWindow, Findings, Window
from kcontroller_chaos.evaluation.recovery import fault_failed
from kcontroller_chaos.history.read import Event, History
from pytest_kcontroller.model.history import (
    FaultNotApplied,
    FaultNotHealed,
    FaultNotLasting,
    FaultNotObserved,
    ProgramSaid,
    RunEnded,
    ZkTree,
)
from pytest_kcontroller.model.history.event import Focus, HistoryEvent, Rank, parsed
from pytest_kcontroller.model.text import format_value
from pytest_kcontroller.zookeeper.znodes import parse_state_path

RADIUS_US = 2_000_000
MAX_EVENTS = 40
MAX_PARTITION_EVENTS = 16
MAX_ROUTINE_EVENTS = 10
MAX_NODES = 4
#: A witness with one of these keys has the time of a deadline or of a client's operation.
_NO_EVENT = {"due_us", "from_us", "operation", "offset", "writes"}

Witness = Mapping[str, Any]


def failure_windows(history: History, findings: Findings, nodes: Mapping[str, int]) -> list[FailureWindow]:
    """Returns one window per violated invariant, then one per failed fault. `nodes` maps sessions to nodes."""
    result: list[FailureWindow] = []
    for entry in findings["invariants"]:
        if entry["verdict"] == Outcome.VIOLATED:
            witness = entry.get("witness") or {}
            path = None if witness.get("path") is None else str(witness["path"])
            partition = _partition(witness)
            affected = _nodes(witness, nodes)
            located, at_us = _locate(history, witness)
            focus = Focus(nodes, partition, path=path)
            named = _named(history, witness)
            window = _window(history, focus, named, at_us, affected, context=located)
            name = entry["name"]
            result.append({"about": "invariant", "name": name, "partition": partition, "nodes": affected, **window})
    for fault in filter(fault_failed, findings["faults"]):
        failures = history.of(FaultNotApplied, FaultNotObserved, FaultNotLasting, FaultNotHealed)
        first = [e for e in failures if e["fault"] == fault["id"] and e.get("node") == fault["node"]][:1]
        affected = _nodes(fault, nodes)
        window = _window(history, Focus(nodes), first, int(first[0]["t_us"]) if first else _end_us(history), affected)
        result.append({"about": "fault", "name": fault["id"], "partition": None, "nodes": affected, **window})
    return result


def violation_start_us(history: History, entry: InvariantEntry) -> int | None:
    """Returns the run time at which the violation began, or None if the invariant is not violated."""
    return _locate(history, entry.get("witness") or {})[1] if entry["verdict"] == Outcome.VIOLATED else None


def final_window(history: History, nodes: Mapping[str, int]) -> Window:
    """Returns the window at the end of a history, for a test that has just failed."""
    last_us = max((int(event["t_us"]) for event in history.events), default=0)
    return _window(history, Focus(nodes), [], last_us, [])


def _locate(history: History, witness: Witness) -> tuple[list[Event], int]:
    """Returns the events that date a violation, and the time of the violation: its `t_us`, or else that of its zxid.

    A witness of the final state has neither. It dates from its partition's last write or, if it names a leader, from the
    last leader change. Without a partition, it dates from the end of the run.
    """
    zxid = witness.get("zxid")
    t_us = witness.get("t_us")
    partition = _partition(witness)
    result = [*_claim_events(history, witness), *_transaction(history, zxid)]
    if t_us is not None:
        return result, int(t_us)
    if not result and partition is not None:
        result += _last_change(history, partition, of_leader="leader" in witness)
    return result, int(result[0]["t_us"]) if result else _end_us(history)


def _transaction(history: History, zxid: str | int | None) -> list[Event]:
    number = int(zxid, 16) if isinstance(zxid, str) else zxid
    txns = facts_of(history).txns
    return [txns[number]] if number is not None and number in txns else []


def _named(history: History, witness: Witness) -> list[Event]:
    """Returns the events that a witness names. Its zxid or time may only date a state, a deadline or an operation."""
    result = _claim_events(history, witness)
    result += [txn for txn in _transaction(history, witness.get("zxid")) if _concerns(txn, witness)]
    if witness.get("t_us") is None or witness.keys() & _NO_EVENT:
        return result
    matches: dict[int, list[Event]] = {}  # by the number of fields that agree with the witness
    for event in (event for event in history.events if event["t_us"] == witness["t_us"]):
        shared = [key for key in witness if key in event and not isinstance(witness[key], (list, tuple, Mapping))]
        same = all(event[key] == witness[key] for key in shared) and ("node" in event or witness.get("node") is None)
        if same and ("zxid" not in event or _concerns(event, witness)):
            matches.setdefault(len(shared), []).append(event)
    best = matches[max(matches)] if matches else []
    return result + [event for event in best if len(best) == 1 and event not in result]


def _concerns(txn: Event, witness: Witness) -> bool:
    """Returns whether a transaction changes the znode or partition of a witness, if the witness has one."""
    paths = [op["path"] for op in txn.get("ops", ()) if op["type"] != "check" and "path" in op]
    if (partition := _partition(witness)) is not None:
        topic = f"/brokers/topics/{partition.rpartition('-')[0]}"
        return any(path in (topic, witness.get("path")) or str(parse_state_path(path)) == partition for path in paths)
    names = [f"{witness[key]}/" for key in ("path", "owner_znode") if witness.get(key) is not None]
    return not (names and paths) or any(f"{path}/".startswith(name) for path in paths for name in names)


def _claim_events(history: History, witness: Witness) -> list[Event]:
    """Returns the lines that began the leadership claims in a witness. They may lie long before the window."""
    claims = witness.get("believed")
    starts = [(claim.get("node"), claim.get("from_us")) for claim in (claims if isinstance(claims, list) else ())]
    return [
        event
        for event in history.of(ProgramSaid)
        if (event["node"], event["t_us"] if event.get("at_us") is None else event["at_us"]) in starts
        and "leads" in event["said"]
    ]


def _last_change(history: History, partition: str, *, of_leader: bool) -> list[Event]:
    """Returns the last write of a partition's state or, with `of_leader`, the last write that changed its leader."""
    facts = facts_of(history)
    result = list[Event]()
    previous: Any = None
    for write in (change.write for change in facts.states if str(change.tp) == partition):
        state = write.json
        current = (state.get("leader") if isinstance(state, dict) else None) if of_leader else write.zxid
        if not result or current != previous:
            result = [facts.txns[write.zxid]]
            previous = current
    return result


def _nodes(witness: Witness, nodes: Mapping[str, int]) -> list[int]:
    """Returns the nodes that a witness names, the most relevant first."""
    values = [witness.get("node"), witness.get("broker"), nodes.get(str(witness.get("session"))), witness.get("leader")]
    for key in ("nodes", "missing", "active", "dead", "isr"):
        values += several if isinstance(several := witness.get(key), list) else []
    ids = [node for node in values if isinstance(node, int) and not isinstance(node, bool) and node >= 0]
    return list(dict.fromkeys(ids))[:MAX_NODES]


def _end_us(history: History) -> int:
    return max((int(event["t_us"]) for event in history.of(ZkTree) or history.events), default=0)


def _partition(witness: Witness) -> str | None:
    """Returns the partition that a witness names, as TOPIC-NUMBER."""
    if (tp := parse_state_path(str(witness.get("path")))) is not None:
        return str(tp)
    if {"topic", "partition"} <= witness.keys():
        return f"{witness['topic']}-{witness['partition']}"
    subject = str(witness.get("what", ""))  # in a metadata witness: `controller`, `brokers` or a partition
    return subject if re.search(r"-\d+$", subject) else None


def _window(
    history: History, focus: Focus, witnesses: list[Event], at_us: int, nodes: list[int], context: Sequence[Event] = ()
) -> Window:
    """Marks `witnesses`. They and the events of `context` are always included."""

    def distance(event: Event) -> int:
        return abs(int(event["t_us"]) - at_us)

    marked = {id(event) for event in witnesses}
    proof = marked | {id(event) for event in context}
    ended_us = min((int(event["t_us"]) for event in history.of(RunEnded)), default=at_us + RADIUS_US)
    last_us = max(at_us, min(at_us + RADIUS_US, ended_us))  # leave out the teardown
    near = [(e, parsed(e)) for e in history.events if at_us - RADIUS_US <= int(e["t_us"]) <= last_us or id(e) in proof]
    relevant = [(e, value) for e, value in near if id(e) in proof or _rank(value) < Rank.HIDDEN]
    of_partition = [e for e, value in relevant if focus.partition and value and value.concerns(focus.partition)]
    preferred = {id(event) for event in sorted(of_partition, key=distance)[:MAX_PARTITION_EVENTS]}

    def priority(pair: tuple[Event, HistoryEvent | None]) -> tuple[bool, Rank, bool, int]:
        event, value = pair
        return id(event) not in preferred, _rank(value), bool(nodes) and _node(event) not in nodes, distance(event)

    ordered = [(event, value) for event, value in sorted(relevant, key=priority) if id(event) not in proof]
    # Routine events, such as a request that is rejected ten times a second, must not crowd out the others.
    excess = set([id(event) for event, value in ordered if _rank(value) >= Rank.ROUTINE][MAX_ROUTINE_EVENTS:])
    kept = proof | set(
        [id(event) for event, _ in ordered if id(event) not in excess][: max(0, MAX_EVENTS - len(proof))]
    )
    return {
        "at_us": at_us,
        "from_us": max(0, at_us - RADIUS_US),
        "to_us": last_us,
        "left_out": len(relevant) - len(kept),
        "events": [
            {"t_us": e["t_us"], "writer": e["writer"], "text": _describe(e, value, focus), "witness": id(e) in marked}
            for e, value in relevant
            if id(e) in kept
        ],
    }


def _node(event: Event) -> int | None:
    """Returns the node that an event names, or else the node that wrote it."""
    return node if isinstance(node := event.get("node"), int) else node_of(event)


def _rank(value: HistoryEvent | None) -> Rank:
    return Rank.DECISIVE if value is None else value.weight()


def _describe(event: Event, value: HistoryEvent | None, focus: Focus) -> str:
    """Describes an event. Names from the system under test are left for the displaying code to escape."""
    if value is not None:
        return value.describe(focus)
    fields = {name: item for name, item in event.items() if name not in ("writer", "seq", "t_us", "kind")}
    return f"{event['kind']} {format_value(fields)}"
