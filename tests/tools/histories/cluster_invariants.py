"""Builds short runs of three brokers for the built-in invariants.

Times are in seconds, and a transaction's zxid is its time in milliseconds. The bound is 1 s, and a run ends at 60 s.
Node N has the session 0xN. Node 1 is the controller, and leads t-0, whose replicas are 1 and 2.
"""

import json
from dataclasses import replace

from kcontroller_chaos.history.read import build_history
from kcontroller_chaos.invariants import kcontroller_invariants
from tests.tools.histories.events import VIOLATED, S, at

TOOL = 15
"""Stands for a client that is not a node."""
TOPIC = "/brokers/topics/t"
STATE = f"{TOPIC}/partitions/0/state"
MARKER = "/admin/delete_topics/t"
INVARIANTS = {cls.name: cls() for cls in kcontroller_invariants()}


def of_node(t_s, number, kind, **fields):
    """`number` is 2 for the first process of node 2, and "2.1" for its next one."""
    return at(t_s, kind, writer=f"node-{number}", **fields)


def batch(t_s, node, kind, row, **fields):
    """A batch event with one row, for t-0."""
    columns = {name: [value] for name, value in row.items()}
    return of_node(t_s, node, kind, topics={"t": {"partition": [0], **columns}}, **fields)


def operation(kind, path, value=None, **fields):
    return {"type": kind, "path": path, "data": None if value is None else json.dumps(value), **fields}


def txn(t_s, by, *ops, kind="multi"):
    return at(t_s, "zk.txn", writer="zookeeper", zxid=round(t_s * 1000), session=hex(by), type=kind, cxid=1, ops=ops)


def create(t_s, path, value=None, by=TOOL):
    return txn(t_s, by, operation("create", path, value))


def put(t_s, path, value, by=TOOL):
    return txn(t_s, by, operation("set", path, value))


def delete(t_s, path, by=1):
    return txn(t_s, by, operation("delete", path))


def register(t_s, node, by=None):
    return txn(t_s, by or node, operation("create", f"/brokers/ids/{node}", {}, ephemeral=True))


def expire(t_s, node):
    return txn(t_s, node, kind="close-session")


def elect(t_s, node, epoch):
    claim = operation("create", "/controller", {"brokerid": node}, ephemeral=True)
    return txn(t_s, node, claim, operation("set", "/controller_epoch", epoch))


def elected(t_s, node, epoch):
    return of_node(t_s, node, "controller.elected", epoch=epoch, session=hex(node))


def failover(t_s, node, epoch, zxid=None):
    return of_node(t_s, node, "controller.failover", epoch=epoch, zxid=zxid or round(t_s * 1000))


def resign(t_s, node, epoch, error=""):
    return of_node(t_s, node, "controller.resigned", epoch=epoch, reason=error, failover_error=error)


def take_over(t_s, node, epoch=2):
    """A tool deletes /controller, and the node is elected at `t_s`."""
    return [delete(t_s - 0.1, "/controller", TOOL), elect(t_s, node, epoch)]


def assign(t_s, replicas, by=1, kind="set", **fields):
    return txn(t_s, by, operation(kind, TOPIC, {"partitions": {"0": replicas}, **fields}))


def state(t_s, leader, isr, leader_epoch=0, *, epoch=1, by=1, version=0, kind="set"):
    value = {"controller_epoch": epoch, "leader": leader, "isr": isr, "leader_epoch": leader_epoch}
    return txn(t_s, by, operation(kind, STATE, value, version=version))


def role(t_s, node, leader=1, leader_epoch=0, broker_epoch=-1):
    kind = "broker.become-leader" if node == leader else "broker.become-follower"
    return batch(t_s, node, kind, {"leader": leader, "leader_epoch": leader_epoch}, epoch=1, broker_epoch=broker_epoch)


def stop_replica(t_s, node, *, deletes=True, error=0, leader_epoch=0):
    row = {"leader_epoch": leader_epoch, "delete": deletes, "refused": error}
    return batch(t_s, node, "broker.stop-replica", row, epoch=1, broker_epoch=-1)


def log_dir_offline(t_s, node, partition="t-0"):
    return of_node(t_s, node, "broker.log-dir-offline", partitions=[partition])


def restart(t_s, node):
    return of_node(t_s, f"{node}.1", "node.started", node=node)


def declines(t_s, partitions="t-0"):
    first = {"topic": "t", "partition": 0, "candidate": 2}
    return of_node(t_s, 1, "selector.no-leader", plugin="mine", affected=1, partitions=partitions.split(), **first)


def elects(t_s):
    return batch(t_s, 1, "leader.elected", {"leader": 2}, reason="offline", epoch=1)


def timing(config):
    return at(0, "run.timing", bound_us=S, scale=1, session_timeout_ms=3000, config=config)


def status(node, *, active=False, **fields):
    return at(59, "node.status", node=node, active=active, session=hex(node), **fields)


def partition(**changed):
    """The entry of t-0 in the final tree."""
    assignment = {"topic": "t", "partition": 0, "replicas": [1, 2], "adding": [], "removing": []}
    return {**assignment, "leader": 1, "isr": [1, 2], "leader_epoch": 0, "version": 0, **changed}


def tree(*partitions, **changed):
    final = at(60, "zk.tree", controller=1, controller_owner="0x1", brokers=[1, 2, 3], electing=[], deleting=[])
    return {**final, "partitions": list(partitions or [partition()]), **changed}


def metadata(node, controller=1, **changed):
    """What a node reports at the end."""
    known = {"leader": 1, "leader_epoch": 0, "isr": [1, 2], "partition_epoch": 0, "replicas": [1, 2]}
    known |= {"offline_replicas": [], **changed}
    cache = {"controller": controller, "brokers": ["1", "2", "3"], "partitions": {"t-0": known}}
    return at(59, "node.metadata", node=node, metadata=cache)


def _start(node):
    connected = of_node(0, node, "zk.state", state="connected", session=hex(node))
    return [of_node(0, node, "node.started", node=node), connected, register(node / 10, node)]


CLUSTER = [timing({}), *_start(1), *_start(2), *_start(3), elect(0.5, 1, 1), elected(0.5, 1, 1), failover(0.6, 1, 1)]
WITH_TOPIC = [*CLUSTER, assign(1, [1, 2], TOOL, "create"), state(1.1, 1, [1, 2], kind="create")]
REPLACED_ID = [assign(2, [1, 2], topic_id="A" * 22), assign(3, [1, 2], TOOL), assign(4, [1, 2], topic_id="B" * 22)]
ORPHAN_ON_2 = [assign(3, [1], TOOL), delete(4, STATE), delete(5, TOPIC), assign(6, [1, 2], TOOL, "create")]
"""The topic is recreated after a tool had removed node 2, which was therefore sent no deletion."""


def history_of(events, **attributes):
    ordered = sorted(events, key=lambda event: event["t_us"])
    history = build_history({"seq": seq, **event} for seq, event in enumerate(ordered))
    return replace(history, **attributes)


def check_only(name, events, **attributes):
    """Returns the verdict of the invariant with this name on exactly these events."""
    return INVARIANTS[name].check(history_of(events, **attributes))


def check(name, events, start=WITH_TOPIC, **attributes):
    """Like `check_only`, but adds the start of the run, and the final tree unless `events` has one."""
    has_tree = any(event["kind"] == "zk.tree" for event in events)
    end = [] if has_tree else [tree()]
    return check_only(name, [*start, *events, *end], **attributes)


def violations(verdict):
    if verdict.verdict != VIOLATED:
        return []
    return [verdict, *getattr(verdict, "others", ())]


def missed(verdict, key="node"):
    """Returns the subject and the time of each missed deadline."""
    return [(violation.witness[key], violation.witness["t_us"] / S) for violation in violations(verdict)]
