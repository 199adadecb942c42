"""Selects the events within two seconds of a failure's witness, and renders each as one line.

If there are too many, the nearest events of the affected partition come first. The others follow by the rank of their kind,
then by whether they concern an affected node, then by their distance in time.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

from kcontroller_chaos.checking import InvariantEntry, Outcome, accepted, node_of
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
from pytest_kcontroller.model.text import format_value, json_or_none
from pytest_kcontroller.zookeeper.znodes import parse_state_path

RADIUS_US = 2_000_000
MAX_EVENTS, MAX_PARTITION_EVENTS, MAX_ROUTINE_EVENTS, MAX_NODES = 40, 16, 10, 4

Witness = Mapping[str, Any]


def failure_windows(history: History, findings: Findings, nodes: Mapping[str, int]) -> list[FailureWindow]:
    """Returns one window per violated invariant, then one per failed fault. `nodes` maps sessions to nodes."""
    result: list[FailureWindow] = []
    for entry in findings["invariants"]:
        if entry["verdict"] == Outcome.VIOLATED:
            witness = entry.get("witness") or {}
            path = None if witness.get("path") is None else str(witness["path"])
            partition, affected = _partition(witness), _nodes(witness, nodes)
            window = _window(history, Focus(nodes, partition, path=path), *_locate(history, witness), affected)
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
    """Returns the events that a witness names and the time of the violation: its `t_us`, or else that of its zxid.

    A witness of the final state has neither. It dates from its partition's last write or, if it names a leader, from the
    last leader change. Without a partition, it dates from the end of the run.
    """
    zxid, t_us, partition = witness.get("zxid"), witness.get("t_us"), _partition(witness)
    result = _claim_events(history, witness)
    if zxid is not None:
        number = int(zxid, 16) if isinstance(zxid, str) else int(zxid)
        result += [txn for txn in history.txns if txn["zxid"] == number][:1]
    if t_us is not None:
        node, writer = witness.get("node"), witness.get("writer")
        candidates = (e for e in (*result, *history.events) if e["t_us"] == t_us and e.get("node") == node)
        if (named := next((e for e in candidates if writer in (None, e["writer"])), None)) and named not in result:
            result.append(named)
        return result, int(t_us)
    if not result and partition is not None:
        result += _last_change(history, partition, of_leader="leader" in witness)
    return result, int(result[0]["t_us"]) if result else _end_us(history)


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
    result: list[Event] = []
    previous: Any = None
    for txn in history.txns:
        for op in accepted(txn):
            if (tp := parse_state_path(op["path"])) is None or str(tp) != partition:
                continue
            state = json_or_none(op.get("data"))
            current = (state.get("leader") if isinstance(state, dict) else None) if of_leader else txn["zxid"]
            if not result or current != previous:
                result, previous = [txn], current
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


def _window(history: History, focus: Focus, witnesses: list[Event], at_us: int, nodes: list[int]) -> Window:
    def distance(event: Event) -> int:
        return abs(int(event["t_us"]) - at_us)

    proof = {id(event) for event in witnesses}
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
            {"t_us": e["t_us"], "writer": e["writer"], "text": _describe(e, value, focus), "witness": id(e) in proof}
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
