"""Builds timeline.json: spans of controllers, leaders, sessions and faults, and the failure windows.

documents.py has its types.

The timeline is only displayed; invariants read the history itself. It keeps both ZooKeeper's view and each node's own view,
because they disagree about a zombie controller. An incomplete history gives a partial timeline.
"""

from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from kcontroller_chaos.analysis.clients.analysis import analyse, has_records
from kcontroller_chaos.analysis.clients.programs.write_availability import write_availability
from kcontroller_chaos.analysis.clients.records.commands import applications
from kcontroller_chaos.analysis.facts.changes import ControllerChange, StateChange, TopicChange
from kcontroller_chaos.analysis.facts.replay import facts_of
from kcontroller_chaos.analysis.ownership.leadership_claims import claims
from kcontroller_chaos.analysis.ownership.owners import ownerships
from kcontroller_chaos.analysis.ownership.znodes import Pattern
from kcontroller_chaos.checking import controller_id, node_of
from kcontroller_chaos.evaluation.documents import (
    ControllerSpan,
    FaultEntry,
    Findings,
    LeaderSpan,
    OwnerSpan,
    SessionSpan,
    Timeline,
    TimelineFault,
)
from kcontroller_chaos.evaluation.windows import failure_windows
from kcontroller_chaos.history.read import Event, History
from kcontroller_chaos.history.transactions import WIPE
from kcontroller_chaos.history.upgrade import SCHEMA
from kcontroller_chaos.znode_invariants.ownership import owned_paths
from pytest_kcontroller.model.history import (
    ControllerElected,
    ControllerResigned,
    NodeStarted,
    NodeStopping,
    ProcessExited,
    RunEnded,
    RunStarted,
    ZkState,
)
from pytest_kcontroller.model.workload_target import is_workload_target


def timeline(history: History, findings: Findings) -> Timeline:
    nodes = facts_of(history).nodes
    result: Timeline = {
        "schema": SCHEMA,
        "started_us": min((int(event["t_us"]) for event in history.of(RunStarted)), default=None),
        "ended_us": max((int(event["t_us"]) for event in history.of(RunEnded)), default=None),
        "last_us": max((int(event["t_us"]) for event in history.events), default=0),
        "controllers": []
        if history.is_kraft
        else [*_controllers_by_zookeeper(history), *_controllers_by_node(history)],
        "owners": list(_owners(history, _leader_znodes(findings))),
        "leaders": _leaders(history),
        "sessions": [*_sessions_by_zookeeper(history, nodes), *_sessions_by_client(history)],
        "faults": [_fault_span(fault) for fault in findings["faults"]],
        "windows": failure_windows(history, findings, nodes),
    }
    if has_records(history):
        result["clients"] = analyse(history).clients
    elif (writes := write_availability(history)) is not None:
        result["clients"] = writes.clients
    if applications(history) and "failovers" not in findings:  # the clients of a service are not under test
        # Most campaigns have no application.
        from kcontroller_chaos.evaluation.application_timeline import application_entries

        result["applications"] = application_entries(history)
    return result


def _controllers_by_zookeeper(history: History) -> list[ControllerSpan]:
    """Returns one span per value of /controller. It ends when the znode changes or its owner's session closes."""
    facts = facts_of(history)
    spans: list[ControllerSpan] = []
    for change in facts.changes:
        if not isinstance(change, ControllerChange):
            continue
        write = change.write
        if spans and spans[-1]["to_us"] is None:
            spans[-1]["to_us"] = write.t_us
        if not change.deleted:
            spans.append({
                "view": "zookeeper", "node": controller_id(write.data), "epoch": facts.epochs.get(write.zxid),
                "session": write.session, "from_us": write.t_us, "to_us": None,
            })  # fmt: skip
    return spans


def _controllers_by_node(history: History) -> Iterator[ControllerSpan]:
    """Yields one span per `controller.elected`. It ends when the node resigns or its process exits."""
    for event in history.of(ControllerElected):
        resignations = (other for other in history.of(ControllerResigned) if other.get("epoch") == event["epoch"])
        yield ControllerSpan(
            view="node", node=node_of(event), epoch=event["epoch"], session=event.get("session"),
            from_us=event["t_us"], to_us=_end_us(history, event, resignations),
        )  # fmt: skip


def _leader_znodes(findings: Findings) -> list[Pattern]:
    """Returns the paths of the `one_owner` invariants, and those of the failovers that they do not cover."""
    patterns = [Pattern(path) for path in owned_paths(findings["invariants"])]
    paths = dict.fromkeys(failover["path"] for failover in findings.get("failovers", ()))
    return patterns + [Pattern(path) for path in paths if not any(pattern.matches(path) for pattern in patterns)]


def _owners(history: History, patterns: list[Pattern]) -> Iterator[OwnerSpan]:
    """Yields the owners of these znodes according to ZooKeeper's log, then according to the programs' own claims."""
    for pattern in patterns:
        for owner in ownerships(history, pattern):
            yield OwnerSpan(
                view="zookeeper", path=owner.lock, node=owner.node, epoch=None, session=owner.session,
                from_us=owner.from_us, to_us=owner.to_us,
            )  # fmt: skip
    for pattern in patterns:
        for claim in claims(history, pattern):
            yield OwnerSpan(
                view="program", path=claim.lock, node=claim.node, epoch=claim.epoch, session=None,
                from_us=claim.from_us, to_us=claim.to_us,
            )  # fmt: skip


def _leaders(history: History) -> list[LeaderSpan]:
    """Returns each partition's leaders according to its state znode, from the creation of its topic."""
    spans: dict[tuple[str, int], list[LeaderSpan]] = {}

    def begin(topic: str, partition: int, t_us: int, state: Mapping[str, Any]) -> None:
        leader = _integer(state.get("leader"))
        span = LeaderSpan(
            topic=topic,
            partition=partition,
            leader=None if leader is None or leader < 0 else leader,
            leader_epoch=_integer(state.get("leader_epoch")),
            controller_epoch=_integer(state.get("controller_epoch")),
            from_us=t_us,
            to_us=None,
        )
        earlier = spans.setdefault((topic, partition), [])
        if earlier:
            if {**earlier[-1], "from_us": t_us} == span:
                return  # the write changed neither the leader nor an epoch
            earlier[-1]["to_us"] = t_us
        earlier.append(span)

    for change in facts_of(history).changes:
        if isinstance(change, TopicChange):
            for number in change.partitions:
                if (change.name, number) not in spans:
                    begin(change.name, number, change.write.t_us, {})
        elif isinstance(change, StateChange):
            state = change.write.json
            if isinstance(state, dict):  # shows as much of an unreadable state as it can
                begin(*change.tp, change.write.t_us, state)
    return [span for key in sorted(spans) for span in spans[key]]


def _integer(value: object) -> int | None:
    return value if type(value) is int else None


def _sessions_by_zookeeper(history: History, nodes: Mapping[str, int]) -> list[SessionSpan]:
    spans: dict[str, SessionSpan] = {}
    for txn in history.txns:
        session = str(txn["session"])
        if txn["type"] == "create-session" and session not in spans:
            spans[session] = SessionSpan(
                view="kraft" if history.is_kraft else "zookeeper", node=nodes.get(session), session=session, state="alive",
                from_us=txn["t_us"], to_us=None, ended=None,
            )  # fmt: skip
        elif txn["type"] == "close-session" and session in spans:
            spans[session].update({"to_us": txn["t_us"], "ended": "closed" if txn.get("cxid") else "expired"})
        elif txn["type"] == WIPE:
            for span in spans.values():
                if span["to_us"] is None:
                    span["to_us"] = txn["t_us"]
    return list(spans.values())


def _sessions_by_client(history: History) -> Iterator[SessionSpan]:
    """Yields one span per `zk.state`. It ends at the node's next `zk.state`, or when its process exits."""
    for event in history.of(ZkState):
        if event["state"] != "closed":
            yield SessionSpan(
                view="client", node=node_of(event), session=event.get("session"), state=event["state"],
                from_us=event["t_us"], to_us=_end_us(history, event, history.of(ZkState)), ended=None,
            )  # fmt: skip


def _end_us(history: History, event: Event, enders: Iterable[Event]) -> int | None:
    """Returns the time of the first of `enders` that the same process wrote after `event`, or of that process's end.

    The end of a process is recorded by itself, by its supervisor, or by the start of its successor.
    """
    node = node_of(event)
    ends = [other for other in enders if other["writer"] == event["writer"] and other["seq"] > event["seq"]]
    for other in history.of(NodeStopping, ProcessExited, NodeStarted):
        if other.get("node") == node and other["t_us"] > event["t_us"]:
            own_start = other["kind"] == NodeStarted.kind and other["writer"] == event["writer"]
            if not own_start:
                ends.append(other)
    return min((int(other["t_us"]) for other in ends), default=None)


def _fault_span(fault: FaultEntry) -> TimelineFault:
    """Returns a fault's entry without its evidence."""
    span = TimelineFault(
        id=fault["id"], kind=fault["kind"], mode=fault["mode"], node=fault["node"], status=fault["status"],
        why=fault["why"], asked_us=fault["asked_us"], applied_us=fault["applied_us"],
        observed_us=fault["observed_us"], healed_us=fault["healed_us"],
    )  # fmt: skip
    target = fault.get("target") or ""
    if is_workload_target(target):
        span["workload"] = target
    return span
