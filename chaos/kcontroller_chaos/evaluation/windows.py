"""Selects the events within two seconds of a failure's witness, and renders each as one line.

The window of lost records begins earlier if that includes the fault that led to the loss.
That of an application begins at its last progress, or at the fault before that.
That of an outage lasts until its end, and has the expiries and the changes of the leader in it.

If there are too many, the nearest events of the affected partition come first. The others follow by the rank of their kind,
then by whether they concern an affected node, then by their distance in time.
"""

import re
from collections.abc import Mapping, Sequence
from typing import Any, Literal, cast

from kcontroller_chaos.analysis.facts.replay import facts_of
from kcontroller_chaos.analysis.faults import faults_behind
from kcontroller_chaos.analysis.intervals import FOREVER
from kcontroller_chaos.checking import InvariantEntry, Outcome, node_of
from kcontroller_chaos.evaluation.documents import Cause, FailureWindow, FaultEntry, Findings, Window
from kcontroller_chaos.evaluation.recovery import fault_failed
from kcontroller_chaos.history.read import Event, History
from pytest_kcontroller.model.history import (
    FaultApplied,
    FaultNotApplied,
    FaultNotHealed,
    FaultNotLasting,
    FaultNotObserved,
    ProgramSaid,
    RunEnded,
    ZkTree,
)
from pytest_kcontroller.model.history.event import Focus, HistoryEvent, Rank, parsed
from pytest_kcontroller.utils.text import format_value
from pytest_kcontroller.zookeeper.znodes import parse_state_path

RADIUS_US = 2_000_000
#: How much of the time before the fault that led to a loss is plotted.
_LEAD_US = 500_000
MAX_EVENTS = 40
MAX_PARTITION_EVENTS = 16
MAX_ROUTINE_EVENTS = 10
MAX_NODES = 4
_OUTAGE_LIMIT = "max_longest_outage_s"
#: A witness with one of these keys has the time of a deadline or of a client's operation.
_NO_EVENT = {"due_us", "from_us", "operation", "offset", "writes"}
#: A witness with one of these keys blames a user's application.
_APPLICATION = {"consumer", "workload", "workloads"}

Witness = Mapping[str, Any]
_ParsedEvent = tuple[Event, HistoryEvent | None]


def failure_windows(history: History, findings: Findings, nodes: Mapping[str, int]) -> list[FailureWindow]:
    """Returns one window per violated invariant, then one per failed fault. `nodes` maps sessions to nodes."""
    violated = [entry for entry in findings["invariants"] if entry["verdict"] == Outcome.VIOLATED]
    windows = [_invariant_window(history, entry, nodes) for entry in violated]
    windows += [_fault_window(history, fault, nodes) for fault in findings["faults"] if fault_failed(fault)]
    return windows


def _invariant_window(history: History, entry: InvariantEntry, nodes: Mapping[str, int]) -> FailureWindow:
    witness = entry.get("witness") or {}
    if witness.keys() & _APPLICATION and witness.get("t_us") is not None:
        return _application_window(history, entry["name"], witness, nodes)
    path = None if witness.get("path") is None else str(witness["path"])
    partition = _partition(witness)
    focus = Focus(nodes, partition, path=path)

    affected = _nodes(witness, nodes)
    located, at_us = _locate(history, witness)
    faults = _fault_events(history, witness)
    named = [*faults, *_named(history, witness)]
    until_us = at_us
    if entry["name"] == _OUTAGE_LIMIT and partition is not None:
        until_us += round(witness["value"] * 1e6)
        named = _outage_events(history, witness, partition, at_us, until_us)
        affected = [node for event in named if (node := _node(event)) is not None][:MAX_NODES]
    window = _window(history, focus, named, at_us, affected, context=located, until_us=until_us)
    for fault in faults:
        window["from_us"] = max(0, min(window["from_us"], int(fault["t_us"]) - _LEAD_US))
    return _named_window(window, "invariant", entry["name"], partition, affected)


def _application_window(history: History, name: str, witness: Witness, nodes: Mapping[str, int]) -> FailureWindow:
    at_us = witness["t_us"]
    progress_us = witness.get("progress_us", witness.get("last_ack_us"))
    faults = faults_behind(history, progress_us or at_us, at_us)
    since_us = min([progress_us or at_us, *(fault.asked_us for fault in faults)])
    injections = {(fault.fault, fault.applied_us) for fault in faults}
    named: list[Event] = [event for event in history.of(FaultApplied) if (event["fault"], event["t_us"]) in injections]
    partition = _partition(witness)
    window = _window(history, Focus(nodes, partition), named[:MAX_NODES], at_us, [], since_us=since_us)
    cause = Cause(progress_us=progress_us, faults=list(dict.fromkeys(event["fault"] for event in named)))
    return _named_window(window, "invariant", name, partition, []) | {"application": cause}


def _outage_events(history: History, witness: Witness, partition: str, from_us: int, to_us: int) -> list[Event]:
    """Returns the outage's faults, and the first expiries and writes of the partition's state during it."""
    facts = facts_of(history)
    faults: list[Event] = [event for event in history.of(FaultApplied) if event["fault"] in witness["faults"]]
    expiries: list[Event] = [txn for txn in history.txns if txn["type"] == "close-session" and not txn.get("cxid")]
    changes: list[Event] = [facts.txns[change.write.zxid] for change in facts.states if str(change.tp) == partition]
    during = [[txn for txn in txns if from_us <= txn["t_us"] <= to_us] for txns in (expiries, changes)]
    return [event for events in (faults, *during) for event in events[:MAX_NODES]]


def _fault_window(history: History, fault: FaultEntry, nodes: Mapping[str, int]) -> FailureWindow:
    failures = history.of(FaultNotApplied, FaultNotObserved, FaultNotLasting, FaultNotHealed)
    own = [event for event in failures if event["fault"] == fault["id"] and event.get("node") == fault["node"]]
    at_us = int(own[0]["t_us"]) if own else _end_us(history)

    affected = _nodes(fault, nodes)
    window = _window(history, Focus(nodes), own[:1], at_us, affected)
    return _named_window(window, "fault", fault["id"], None, affected)


def _named_window(
    window: Window, about: Literal["invariant", "fault"], name: str, partition: str | None, nodes: list[int]
) -> FailureWindow:
    return cast(FailureWindow, {"about": about, "name": name, "partition": partition, "nodes": nodes, **window})


def violation_start_us(history: History, entry: InvariantEntry) -> int | None:
    """Returns the run time at which the violation began, or None if the invariant is not violated."""
    if entry["verdict"] != Outcome.VIOLATED:
        return None
    _, at_us = _locate(history, entry.get("witness") or {})
    return at_us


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

    best = _best_matches(history, witness)
    if len(best) == 1 and best[0] not in result:
        result += best
    return result


def _best_matches(history: History, witness: Witness) -> list[Event]:
    """Returns the events at a witness's time that contradict none of its fields, and share the most with it."""
    by_shared_fields: dict[int, list[Event]] = {}
    for event in history.events:
        if event["t_us"] != witness["t_us"]:
            continue
        shared = [key for key in witness if key in event and not isinstance(witness[key], (list, tuple, Mapping))]
        if any(event[key] != witness[key] for key in shared):
            continue
        if witness.get("node") is not None and "node" not in event:
            continue
        if "zxid" not in event or _concerns(event, witness):
            by_shared_fields.setdefault(len(shared), []).append(event)
    return by_shared_fields[max(by_shared_fields)] if by_shared_fields else []


def _concerns(txn: Event, witness: Witness) -> bool:
    """Returns whether a transaction changes the znode or partition of a witness, if the witness has one."""
    paths = [op["path"] for op in txn.get("ops", ()) if op["type"] != "check" and "path" in op]
    partition = _partition(witness)
    if partition is not None:
        topic = f"/brokers/topics/{partition.rpartition('-')[0]}"
        return any(path in (topic, witness.get("path")) or str(parse_state_path(path)) == partition for path in paths)
    names = [f"{witness[key]}/" for key in ("path", "owner_znode") if witness.get(key) is not None]
    return not (names and paths) or any(f"{path}/".startswith(name) for path in paths for name in names)


def _claim_events(history: History, witness: Witness) -> list[Event]:
    """Returns the lines that began the leadership claims in a witness. They may lie long before the window."""
    claims = witness.get("believed")
    if not isinstance(claims, list):
        return []

    starts = [(claim.get("node"), claim.get("from_us")) for claim in claims]
    events: list[Event] = []
    for event in history.of(ProgramSaid):
        said_us = event["t_us"] if event.get("at_us") is None else event["at_us"]
        if (event["node"], said_us) in starts and "leads" in event["said"]:
            events.append(event)
    return events


def _fault_events(history: History, witness: Witness) -> list[Event]:
    """Returns the injection of the fault that a witness of lost records names."""
    if "fault_us" not in witness:
        return []
    events: list[Event] = [event for event in history.of(FaultApplied) if event["fault"] == witness.get("fault")]
    return sorted(events, key=lambda event: abs(event["t_us"] - witness["fault_us"]))[:1]


def _last_change(history: History, partition: str, *, of_leader: bool) -> list[Event]:
    """Returns the last write of a partition's state or, with `of_leader`, the last write that changed its leader."""
    facts = facts_of(history)
    result: list[Event] = []
    previous_leader = None
    for change in facts.states:
        if str(change.tp) != partition:
            continue
        state = change.write.json
        leader = state.get("leader") if isinstance(state, dict) else None
        if not of_leader or not result or leader != previous_leader:
            result = [facts.txns[change.write.zxid]]
            previous_leader = leader
    return result


def _nodes(witness: Witness, nodes: Mapping[str, int]) -> list[int]:
    """Returns the nodes that a witness names, the most relevant first."""
    values = [witness.get("node"), witness.get("broker"), nodes.get(str(witness.get("session"))), witness.get("leader")]
    for key in ("nodes", "missing", "active", "dead", "isr"):
        if isinstance(witness.get(key), list):
            values += witness[key]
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
    # In a metadata witness, `what` is `controller`, `brokers` or a partition.
    subject = str(witness.get("what") or witness.get("partition", ""))
    return subject if re.search(r"-\d+$", subject) else None


def _window(
    history: History,
    focus: Focus,
    witnesses: list[Event],
    at_us: int,
    nodes: list[int],
    context: Sequence[Event] = (),
    since_us: int = FOREVER,
    until_us: int = 0,
) -> Window:
    """Marks `witnesses`. They and the events of `context` are always included."""
    marked = {id(event) for event in witnesses}
    proof = marked | {id(event) for event in context}
    first_us = min(since_us, at_us) - RADIUS_US
    until_us = max(at_us, until_us)
    ended_us = min((int(event["t_us"]) for event in history.of(RunEnded)), default=until_us + RADIUS_US)
    last_us = max(until_us, min(until_us + RADIUS_US, ended_us))  # leave out the teardown

    relevant: list[_ParsedEvent] = []
    for event in history.events:
        if id(event) in proof:
            relevant.append((event, parsed(event)))
        elif first_us <= int(event["t_us"]) <= last_us:
            value = parsed(event)
            if _rank(value) < Rank.HIDDEN:
                relevant.append((event, value))

    kept = _fill(proof, _by_priority(relevant, focus.partition, at_us, nodes))
    return {
        "at_us": at_us,
        "from_us": max(0, first_us),
        "to_us": last_us,
        "left_out": len(relevant) - len(kept),
        "events": [
            {
                "t_us": event["t_us"],
                "writer": event["writer"],
                "text": _describe(event, value, focus),
                "witness": id(event) in marked,
            }
            for event, value in relevant
            if id(event) in kept
        ],
    }


def _by_priority(
    events: Sequence[_ParsedEvent], partition: str | None, at_us: int, nodes: list[int]
) -> list[_ParsedEvent]:
    def distance(event: Event) -> int:
        return abs(int(event["t_us"]) - at_us)

    of_partition = [event for event, value in events if partition and value and value.concerns(partition)]
    preferred = {id(event) for event in sorted(of_partition, key=distance)[:MAX_PARTITION_EVENTS]}

    def priority(pair: _ParsedEvent) -> tuple[bool, Rank, bool, int]:
        event, value = pair
        of_other_node = bool(nodes) and _node(event) not in nodes
        return id(event) not in preferred, _rank(value), of_other_node, distance(event)

    return sorted(events, key=priority)


def _fill(proof: set[int], candidates: Sequence[_ParsedEvent]) -> set[int]:
    """Returns the ids of the events to show: those in `proof`, and the first candidates that fit."""
    kept = set(proof)
    routine = 0
    for event, value in candidates:
        if len(kept) >= MAX_EVENTS:
            break
        if id(event) in proof:
            continue
        # Routine events, such as a request that is rejected ten times a second, must not crowd out the others.
        if _rank(value) >= Rank.ROUTINE:
            routine += 1
            if routine > MAX_ROUTINE_EVENTS:
                continue
        kept.add(id(event))
    return kept


def _node(event: Event) -> int | None:
    """Returns the node that an event names, or else the node that wrote it."""
    node = event.get("node")
    return node if isinstance(node, int) else node_of(event)


def _rank(value: HistoryEvent | None) -> Rank:
    return Rank.DECISIVE if value is None else value.weight()


def _describe(event: Event, value: HistoryEvent | None, focus: Focus) -> str:
    """Describes an event. Names from the system under test are left for the displaying code to escape."""
    if value is not None:
        return value.describe(focus)
    fields = {name: event[name] for name in event if name not in ("writer", "seq", "t_us", "kind")}
    return f"{event['kind']} {format_value(fields)}"
