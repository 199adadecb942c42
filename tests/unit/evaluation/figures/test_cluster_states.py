"""The cluster states at a fault's injection, in small histories."""

import pytest

from kcontroller_chaos.evaluation.cluster_states import fault_states
from kcontroller_chaos.evaluation.recovery import elections, fault_records
from kcontroller_chaos.history.read import build_history
from tests.tools.histories.cluster_zxids import elect, engine, node, register, state, write

TOPIC = "/brokers/topics/t"
EXPIRY = {**write(0, "0x1", ops={}), "type": "close-session"}
LOST = ["no controller", "broker down", "offline partitions", "under-replicated"]


def step(kind, name="other", **fields):
    return engine(f"fault.{kind}", fault=name, fault_kind="kill", node=2, **fields)


def states(*steps, program=False):
    """Broker 1 is the controller and leads the only partition. The fault's own effect follows its injection."""
    created = elect(0, "0x1", 1)
    created["ops"][0] |= {"type": "create", "ephemeral": True}
    events = [register(0, "0x1", 1), register(0, "0x2", 2), created, node(0, "controller.failover", epoch=1)]
    events += [write(0, "0x1", ops={TOPIC: {"partitions": {0: [1, 2]}}}), state(0, "0x1", 1), *steps]
    events += [step("asked", "f"), step("applied", "f"), {**EXPIRY, "session": "0x2"}]
    history = build_history(event | {"t_us": n, "seq": n, "zxid": n} for n, event in enumerate(events))
    return fault_states(history, fault_records(history), elections(history), program=program).get(("f", 2))


@pytest.mark.parametrize(
    ("steps", "expected"),
    [
        ([], ["steady"]),
        ([EXPIRY], LOST),
        ([engine("process.exited", node=1, status=-9)], LOST),
        ([elect(0, "0x1", 2)], ["controller failover"]),
        ([state(0, "0x1", 1, isr=[1])], ["under-replicated"]),
        ([state(0, "0x1", 1, leader=-1)], ["offline partitions"]),
        ([write(0, "0x1", ops={TOPIC: {"partitions": {0: [1, 2]}, "removing_replicas": {0: [2]}}})], ["reassigning"]),
        ([write(0, "0x1", ops={"/admin/delete_topics/t": ""}), state(0, "0x1", 1, -1, [1])], ["deleting a topic"]),
        ([step("applied")], ["another fault"]),
        ([step("applied"), step("healed")], ["steady"]),
        ([step("applied"), step("skipped")], ["steady"]),
    ],
)
def test_states(steps, expected):
    assert states(*steps) == expected


def test_only_another_fault_is_known_for_a_users_program():
    assert (states(EXPIRY, program=True), states(step("applied"), program=True)) == (None, ["another fault"])
