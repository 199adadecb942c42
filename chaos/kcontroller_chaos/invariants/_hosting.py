"""The replicas that nodes host at the end of a run, according to their recorded roles and deletions."""

from collections.abc import Iterable, Mapping
from functools import lru_cache
from itertools import chain

from kcontroller_chaos.analysis.facts.replay import facts_of
from kcontroller_chaos.checking import ended_by_test
from kcontroller_chaos.history.memo import memo_of
from kcontroller_chaos.history.read import Event, History
from pytest_kcontroller.model.history import (
    BrokerBecomeFollower,
    BrokerBecomeLeader,
    BrokerLogDirOffline,
    BrokerStopReplica,
    NodeStarted,
    ProcessExited,
)
from pytest_kcontroller.model.history.event import rows
from pytest_kcontroller.wire.errors import ErrorCode


def last_processes(history: History) -> dict[int, str]:
    """Maps each node to the writer of its last process. Of two that start at once, `node-1.10` follows `node-1.9`."""
    starts = sorted(history.of(NodeStarted), key=lambda event: (event["t_us"], len(event["writer"])))
    return {int(event["node"]): str(event["writer"]) for event in starts}


@lru_cache(maxsize=1)  # several invariants need it
def hosted(history: History) -> Mapping[tuple[int, str], Event]:
    """Maps (node, partition) to the last role that the node's last process took, unless it has deleted the replica
    since.

    Events after the final `zk.tree` are ignored: nodes stop one by one at teardown, and the remaining ones keep
    reacting.
    """
    end_us = None if history.tree is None else int(history.tree["t_us"])
    processes = {str(event["writer"]): int(event["node"]) for event in history.of(NodeStarted)}
    last = last_processes(history)
    batches = batches_by_writer(history)
    roles: dict[tuple[int, str], Event] = {}
    for writer in last.values():
        current = [batch for batch in batches.get(writer, ()) if end_us is None or batch["t_us"] <= end_us]
        own = memo_of(history).fold((_take_roles, writer), current, dict[str, Event], _take_roles)
        for name, role in own.items():
            roles[processes[writer], name] = role
    return roles


def _take_roles(roles: dict[str, Event], batches: Iterable[Event]) -> None:
    for event in chain.from_iterable(map(rows, batches)):
        name = f"{event['topic']}-{event['partition']}"
        if event["kind"] != BrokerStopReplica.kind:
            roles[name] = event
        elif event["delete"] and event["refused"] == ErrorCode.NONE:
            roles.pop(name, None)


def batches_by_writer(history: History) -> dict[str, list[Event]]:
    """Returns the roles and stops that each process recorded, in its own order."""
    batches = history.of(BrokerBecomeLeader, BrokerBecomeFollower, BrokerStopReplica)
    by_writer: dict[str, list[Event]] = {}
    for batch in sorted(batches, key=lambda batch: int(batch["seq"])):
        by_writer.setdefault(str(batch["writer"]), []).append(batch)
    return by_writer


def with_failed_log_dirs(history: History) -> dict[int, list[str]]:
    """Maps each node whose last process reported a failed log directory to the partitions that were in it."""
    failed: dict[int, list[str]] = {}
    nodes = {writer: node for node, writer in last_processes(history).items()}
    for event in history.of(BrokerLogDirOffline):
        if event["writer"] in nodes:
            failed.setdefault(nodes[event["writer"]], []).extend(event["partitions"])
    return failed


def silent_nodes(history: History) -> list[str]:
    """Describes the built-in nodes that were running and registered at the end, but did not report their state."""
    tree = history.tree
    if tree is None:
        return []
    changes = (event for event in history.of(NodeStarted, ProcessExited) if event["t_us"] <= tree["t_us"])
    running = {event["node"]: event["kind"] == NodeStarted.kind for event in changes}
    silent = (node for node in tree["brokers"] if running.get(node) and node not in history.statuses)
    return [f"node {node}, which did not report its state" for node in silent]


def has_lost_all_controllers(history: History) -> bool:
    """Whether the cluster has `controllers`, and each had exited or been ended by the test before the final state."""
    tree = history.tree
    if tree is None or not history.controllers:
        return False
    for node in history.controllers:
        starts_us = [event["t_us"] for event in history.of(NodeStarted) if event["node"] == node]
        started_us = max((t_us for t_us in starts_us if t_us <= tree["t_us"]), default=0)
        ends_us = [event["t_us"] for event in history.of(ProcessExited) if event["node"] == node]
        ends_us += ended_by_test(history, node)
        if node in history.statuses or not any(started_us <= t_us <= tree["t_us"] for t_us in ends_us):
            return False
    return True


def with_replaced_ids(history: History) -> set[str]:
    """Returns the topics that got a new id after a tool had dropped theirs. `topic-ids-stable` checks who may do that.

    A node that has such a topic rejects it with INCONSISTENT_TOPIC_ID, as Kafka's brokers do (KAFKA-14190).
    """
    ids: dict[str, list[object]] = {}
    for change in facts_of(history).topics:
        if change.write.type != "set":
            ids[change.name] = []
        if isinstance(topic := change.write.json, dict):  # even if the rest of it is unreadable
            ids.setdefault(change.name, []).append(topic.get("topic_id"))

    replaced: set[str] = set()
    for name, written in ids.items():
        was_dropped = None in written
        if was_dropped and len({topic_id for topic_id in written if topic_id}) > 1:
            replaced.add(name)
    return replaced
