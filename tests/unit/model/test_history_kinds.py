"""Every history event kind has a matching class name and documented fields."""

import json
from typing import Annotated, get_origin, get_type_hints

import pytest

from pytest_kcontroller.model import history
from pytest_kcontroller.model.cluster import LeaderAndIsr, TopicPartition
from pytest_kcontroller.model.history.event import About, Batch, HistoryEvent, event, field_names, kinds, parsed, rows
from pytest_kcontroller.model.history.fields import COLUMNS, Node

KINDS = [pytest.param(kind, id=kind.kind) for kind in kinds()]


@pytest.mark.parametrize("kind", KINDS)
def test_class_is_named_after_kind_and_documents_fields(kind: type[HistoryEvent]) -> None:
    words = kind.kind.replace("-", ".").split(".")
    assert kind.__name__ == "".join(word.capitalize() for word in words)
    assert kind.__doc__
    hints = get_type_hints(kind, include_extras=True)
    for name in field_names(kind):
        assert get_origin(hints[name]) is Annotated, name
        assert any(isinstance(about, About) and about.meaning for about in hints[name].__metadata__), name


def test_unknown_kind_parses_to_none() -> None:
    assert parsed({"kind": "node.dreamt"}) is None


def test_rejects_duplicate_kind() -> None:
    with pytest.raises(ValueError, match=r"'node.started' is declared twice: NodeStarted, Again"):

        @event
        class Again(HistoryEvent):
            kind = "node.started"
            node: Node


def test_event_survives_a_json_round_trip() -> None:
    for value in (
        history.FaultAsked(
            fault="f",
            fault_kind="kill",
            mode=None,
            target="any",
            node=1,
            session="0xa",
            nodes=[1],
            sessions=["0xa"],
            zxid=7,
            ends_process=True,
            statuses=[-9],
            parameters={},
        ),
        history.AdminInfo(op="a", action="create_topic", arguments={"topic": "t", "partitions": 3}, error="no"),
        history.NodeStatus(node=1, active=True, epoch=2, session=None, phase="active", stray_logs=["t-0"]),
    ):
        assert parsed(json.loads(json.dumps(history.line_of(value, "engine", 0, 7)))) == value
    assert list(history.AdminInfo(op="a", action="b", arguments={"topic": "t"}, error="no").fields()) == [
        "op",
        "action",
        "topic",
        "error",
    ]


STATES = {
    TopicPartition("u", 0): LeaderAndIsr(leader=2, leader_epoch=1, isr=(2,), controller_epoch=3),
    TopicPartition("t", 0): LeaderAndIsr(leader=1, leader_epoch=4, isr=(1, 2), controller_epoch=3),
    TopicPartition("t", 1): LeaderAndIsr(leader=2, leader_epoch=5, isr=(2, 1), controller_epoch=3),
}


def test_batch_yields_one_row_per_partition() -> None:
    value = history.LeaderElected.of_states(STATES, epoch=3, reason="offline")
    line = json.loads(json.dumps(history.line_of(value, "node-0", 5, 9)))
    shared = {"writer": "node-0", "seq": 5, "t_us": 9, "kind": "leader.elected", "epoch": 3, "reason": "offline"}
    assert list(rows(line)) == [
        {**shared, "topic": "u", "partition": 0, "leader": 2, "leader_epoch": 1, "isr": [2]},
        {**shared, "topic": "t", "partition": 0, "leader": 1, "leader_epoch": 4, "isr": [1, 2]},
        {**shared, "topic": "t", "partition": 1, "leader": 2, "leader_epoch": 5, "isr": [2, 1]},
    ]
    for kind in kinds():
        if issubclass(kind, Batch):
            assert set(field_names(kind)) >= {"topics"}, kind
            assert COLUMNS.keys() >= set(kind.columns), kind


def test_descriptions() -> None:
    elected = history.LeaderElected.of_states(STATES, epoch=3, reason="offline")
    assert elected.describe() == (
        "elected leaders for 3 partitions (controller epoch 3, offline): 2 for u-0, 1 for t-0, 2 for t-1"
    )
    changed = history.BrokerIsrChanged(topics={"t": {"partition": [0], "isr": [[1, 2]], "partition_epoch": [4]}})
    assert changed.describe() == "the ISR of t-0 became [1, 2]"
    stopping = history.ControllerControlledShutdown(
        broker=1, broker_epoch=9, epoch=2, relieved={}, remaining=[], zxid=1
    )
    assert stopping.describe() == "broker 1 is shutting down and still leads nothing"
    skipped = history.FaultSkipped(
        fault="f", fault_kind="session_expiry", mode="natural", target="any", node=1, session=None, why="nobody"
    )
    assert skipped.describe() == "fault f (session_expiry:natural on node 1): skipped, nobody"
