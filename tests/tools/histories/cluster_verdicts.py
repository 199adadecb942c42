"""Builds a cluster's run and other inputs of its verdict. Times are in seconds, and a zxid is the run time in milliseconds.

Node N has the session `0xN`. The default partition is t-0.
"""

import json

from kcontroller_chaos.checking import LIVENESS
from kcontroller_chaos.invariants import Invariant
from tests.tools.histories.events import at, history


def txn(t_s, *ops, node=9, **fields):
    event = at(t_s, "zk.txn", writer="zookeeper", zxid=round(t_s * 1000), session=f"0x{node}")
    return event | {"type": "multi", "cxid": 1, "ops": list(ops)} | fields


def put(path, value=""):
    return {"type": "set", "path": path, "data": json.dumps(value)}


def ephemeral(path, value=""):
    return put(path, value) | {"type": "create", "ephemeral": True}


def delete(path):
    return {"type": "delete", "path": path, "data": None}


def granted(node):
    return at(0, "session.granted", node=node, session=f"0x{node}", timeout_ms=1000)


def registers(t_s, node, **registration):
    return txn(t_s, ephemeral(f"/brokers/ids/{node}", registration), node=node)


def expires(t_s, node):
    return txn(t_s, node=node, type="close-session", cxid=0)


def controls(t_s, node, epoch):
    return txn(t_s, ephemeral("/controller", {"brokerid": node}), put("/controller_epoch", epoch), node=node)


def fails_over(t_s, node, epoch):
    return at(t_s, "controller.failover", writer=f"node-{node}", epoch=epoch)


def assigns(t_s, *replicas, topic="t"):
    return txn(t_s, put(f"/brokers/topics/{topic}", {"partitions": dict(enumerate(replicas))}))


def state_path(partition=0):
    return f"/brokers/topics/t/partitions/{partition}/state"


def leads(t_s, leader, leader_epoch=0, *, isr=(1, 2), partition=0, op="set"):
    state = {"controller_epoch": 1, "leader": leader, "leader_epoch": leader_epoch, "isr": isr}
    return txn(t_s, put(state_path(partition), state) | {"type": op}, node=0)


def cluster(*events, log_error=None):
    """A run from 5 s to 60 s with four brokers. Node 0 is the controller, and node 1 leads t-0, which node 2 follows."""
    start = []
    for node in range(4):
        start += [granted(node), registers(1 + node / 10, node)]
    start += [controls(2, 0, 1), fails_over(2.5, 0, 1), assigns(3, [1, 2]), leads(4, 1, op="create")]
    return history(*start, at(5, "run.started"), *events, at(60, "run.ended"), log_error=log_error)


def entry(name="rule", verdict="violated", **fields):
    """An invariant's entry in verdicts.json."""
    return {"name": name, "verdict": verdict, "kind": LIVENESS, "seen": "", "where": "", "witness": None, **fields}


def rule(name, verdict, **members):
    """An invariant with a given verdict. It counts as a built-in one."""
    defaults = {
        "__module__": "kcontroller_chaos.invariants.example",
        "name": name,
        "kind": LIVENESS,
        "expected": "it holds",
        "check": lambda *_: verdict,
    }
    return type("Rule", (Invariant,), defaults | members)()
