"""One scenario with every election reason, and a record of the selector's inputs, to compare backends.

It is copied into a project. It needs brokers 0 to 2 without topics, and a selector that demotes 0 and calls `record`.
Broker 0 keeps its session, because it is the controller on `sim`.
"""

import json
from collections.abc import Mapping
from dataclasses import fields, is_dataclass
from pathlib import Path

from pytest_kcontroller.model.cluster_view import ClusterView

TOPIC = "recorded"
CALLS = Path(__file__).with_name("calls.jsonl")


def _plain(value):
    if isinstance(value, ClusterView):  # the controller's id differs by design
        return {"topics": value.topics, "out_of_sync": [value.out_of_sync(broker) for broker in range(3)]}
    if is_dataclass(value):
        return {field.name: getattr(value, field.name) for field in fields(value)}
    assert isinstance(value, Mapping), value
    return dict(value)


def record(partition, reason):
    if partition.topic == TOPIC:
        call = {"reason": reason, **_plain(partition)}
        with CALLS.open("a") as file:
            print(json.dumps(call, default=_plain, sort_keys=True), file=file)


def run_scenario(cluster, name):
    """Leaves the selector's calls in NAME.jsonl, and the cluster as it was."""

    def state():
        return cluster.describe()["partitions"][0]

    def settle():
        cluster.wait_until(lambda: sorted(state()["isr"]) == sorted(state()["replicas"]))
        cluster.wait_until_converged()

    def depose(leader, successor):
        cluster.expire_session(leader)
        cluster.wait_until(lambda: state()["leader"] == successor and leader in cluster.describe()["brokers"])

    cluster.create_topic(TOPIC, assignment={0: [1, 0, 2]}, config={"unclean.leader.election.enable": True})
    cluster.produce(TOPIC, ["first"])
    cluster.stop(1)
    cluster.wait_until_converged()
    cluster.produce(TOPIC, ["second"])
    cluster.restart(1)
    settle()
    cluster.elect_preferred(TOPIC)
    settle()
    for replicas in ([2, 0], [2, 1]):
        cluster.reassign(TOPIC, 0, replicas)
        settle()

    for link in ((0, 1), (0, 2), (1, 2)):
        cluster.net.cut(*link, plane="data")
    cluster.produce(TOPIC, ["above the high watermark"] * 3, acks=1)
    depose(2, successor=1)
    cluster.reassign(TOPIC, 0, [2, 1, 0], wait=False)
    cluster.wait_until(lambda: 0 in state()["replicas"])
    depose(1, successor=2)  # an unclean election between a stale log and an empty one
    CALLS.rename(CALLS.with_stem(name))

    cluster.net.heal()
    settle()
    cluster.delete_topic(TOPIC)
    cluster.wait_until_converged()
