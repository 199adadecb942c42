"""What a tool writes to ZooKeeper is not the controller's violation, but the controller's reaction to it can be."""

from typing import Any

import pytest

from kcontroller_chaos.history.read import build_history
from kcontroller_chaos.invariants._hosting import with_replaced_ids
from kcontroller_chaos.invariants.reassignments_complete import ReassignmentsComplete
from kcontroller_chaos.invariants.topic_ids_stable import TopicIdsStable
from tests.tools.histories.cluster_zxids import elect, write

TOOL, FIRST, SECOND = "0xf", "0xa", "0xb"
PATH, PLAN = "/brokers/topics/t", "/admin/reassign_partitions"
Event = dict[str, Any]


def topic(zxid: int, session: str, letter: str | None) -> Event:
    return write(zxid, session, ops={PATH: {"partitions": {"0": [1, 2]}, "topic_id": letter and letter * 22}})


def at(events: list[Event]) -> Any:
    return build_history({**event, "t_us": 1000 * event["zxid"]} if "zxid" in event else event for event in events)


def failover(t_us: int) -> Event:
    return {"writer": "node-1", "seq": 0, "t_us": t_us, "kind": "controller.failover", "epoch": 1}


DROPPED = [topic(1, TOOL, "A"), elect(2, FIRST, 1), topic(3, TOOL, None)]


@pytest.mark.parametrize(
    ("events", "verdict", "replaced"),
    [
        ([failover(2500), topic(4, FIRST, "A")], "held", []),
        ([failover(2500), topic(4, FIRST, "B")], "violated", ["t"]),
        ([failover(10**9), topic(4, FIRST, "B")], "held", ["t"]),
        ([failover(2500), elect(4, SECOND, 2), topic(5, SECOND, "B")], "held", ["t"]),
        ([failover(2500), topic(4, FIRST, "A"), topic(5, FIRST, None)], "violated", []),
    ],
    ids=[
        "restored",
        "replaced-although-known",
        "dropped-during-failover",
        "replaced-by-successor",
        "dropped-by-controller",
    ],
)
def test_only_a_controller_that_knew_a_dropped_id_must_restore_it(
    events: list[Event], verdict: str, replaced: list[str]
) -> None:
    history = at([*DROPPED, *events])
    assert TopicIdsStable().check(history).verdict == verdict
    assert with_replaced_ids(history) == set(replaced)


@pytest.mark.parametrize(("remover", "violated"), [(TOOL, False), (FIRST, True)])
def test_only_a_tool_can_withdraw_a_reassignment(remover: str, violated: bool) -> None:
    entry = {"topic": "t", "partition": 0, "replicas": [2, 1]}
    partition = {**entry, "replicas": [1, 2], "leader": 1, "isr": [1, 2], "adding": [], "removing": []}
    tree = {
        "writer": "engine",
        "seq": 0,
        "t_us": 10**6,
        "kind": "zk.tree",
        "brokers": [1, 2],
        "partitions": [partition],
    }
    asked, removed = (
        write(3, TOOL, ops={PLAN: {"partitions": [entry]}}),
        write(4, remover, ops={PLAN: {"partitions": []}}),
    )
    history = at([*DROPPED[:2], asked, removed, tree])
    assert (ReassignmentsComplete().check(history).verdict == "violated") == violated
