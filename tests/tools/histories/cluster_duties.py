"""Builds the history of a cluster with due work. Node 0 of three is the controller, and the bound is 1 s."""

import json
from dataclasses import replace

from kcontroller_chaos.effects import LinkCut, Pause
from kcontroller_chaos.invariants import named
from tests.tools.histories.events import S, at, fault, history
from tests.tools.histories.service_events import create, expired, has_session, of_node, put, txn

CONTROLLER = "0xa0"
TOOL = "0xf"
TOPIC = "/brokers/topics/t"
STATE = f"{TOPIC}/partitions/0/state"
MARKER = "/admin/delete_topics/t"
PLAN = "/admin/reassign_partitions"
ELECTION = "/admin/preferred_replica_election"
WORKLOAD = at(5, "workload.started", workload="w")


def cluster(*events, config=(), operations=()):
    """Returns a run of 60 s that has started by 5 s. Node N has the session 0xaN, with a timeout of 3 s."""
    start = [at(0, "run.timing", bound_us=S, scale=1, session_timeout_ms=3000, config=dict(config))]
    for node in range(3):
        start.append(of_node(node, 0, "node.started", node=node))
        start.append(has_session(node, 0.5, f"0xa{node}"))
        start.append(create(1 + node, f"0xa{node}", f"/brokers/ids/{node}"))
    run = history(*start, elected(4, node=0, epoch=1), *events, at(60, "run.ended"))
    return replace(run, operation_source=sorted(operations, key=lambda step: step["t_us"]))


def violations(duty, *events, **settings):
    """Returns what `due-work-is-done` reports for one duty, earliest first."""
    verdict = named("due-work-is-done").check(cluster(*events, **settings))
    if verdict.verdict != "violated":
        return []
    return [violation for violation in (verdict, *verdict.others) if violation.aspect == duty]


def missed_s(duty, *events, **settings):
    """Returns the missed deadlines of one duty."""
    return [round(violation.witness["t_us"] / S, 3) for violation in violations(duty, *events, **settings)]


def delete(t_s, session, path):
    return txn(t_s, session, "delete", {"type": "delete", "path": path, "data": None})


def elected(t_s, node, epoch):
    election = create(t_s, f"0xa{node}", "/controller")
    election["ops"].append({"type": "set", "path": "/controller_epoch", "data": str(epoch)})
    return election


def failover(t_s, node=2):
    """Node 0 resigns, and `node` is elected 0.1 s later."""
    return [delete(t_s, CONTROLLER, "/controller"), elected(t_s + 0.1, node, epoch=2)]


def topic(t_s, *assignments, name="t", adding=(), removing=(), by=CONTROLLER, **fields):
    """Writes a topic with the replicas of each partition. `adding` and `removing` are those of partition 0."""
    value = {
        "partitions": dict(enumerate(assignments)),
        "adding_replicas": {0: adding},
        "removing_replicas": {0: removing},
        **fields,
    }
    return put(t_s, by, f"/brokers/topics/{name}", json.dumps(value))


def state(t_s, leader, isr, *, name="t", partition=0, by=CONTROLLER):
    value = {"controller_epoch": 1, "leader": leader, "leader_epoch": 0, "isr": isr}
    return put(t_s, by, f"/brokers/topics/{name}/partitions/{partition}/state", json.dumps(value))


def led(leader, isr, replicas=(1, 2), **reassignment):
    """Partition t-0 has this state from 10 s on."""
    return [topic(9.5, replicas, **reassignment), state(10, leader, isr)]


def orphan_on(node):
    """A tool deletes the znode of an earlier topic t at 7 s, so its replica stays on `node`."""
    return [topic(6, [node]), delete(7, TOOL, TOPIC)]


def request(t_s, path, data=""):
    return create(t_s, TOOL, path, data, ephemeral=False)


def listing(name="t", **fields):
    """Returns the data of a request for partition 0 of a topic."""
    return json.dumps({"version": 1, "partitions": [{"topic": name, "partition": 0, **fields}]})


def dies(t_s, node):
    return expired(t_s, f"0xa{node}")


def restarts(t_s, node):
    """A new process starts, and registers 0.2 s later."""
    return [
        dies(t_s, node),
        at(t_s, "node.started", node=node, writer=f"node-{node}.2"),
        has_session(node, t_s + 0.1, f"0xb{node}"),
        create(t_s + 0.2, f"0xb{node}", f"/brokers/ids/{node}"),
    ]


def paused(node, from_s=8, to_s=30):
    return fault(from_s, to_s, Pause(), node=node)


def cut(node, link, from_s=8, to_s=30, **options):
    return fault(from_s, to_s, LinkCut(link=link, **options), node=node)


def selector(reason):
    return of_node(0, 0, "plugin.chosen", plugin="mine", reason=reason)
