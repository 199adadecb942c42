"""partition_state_transitions: what the partition state machine allows, writes and sends."""

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from pytest_kcontroller.controller import topic_deletion
from pytest_kcontroller.controller.transitions import FailureReason, PartitionState, PartitionTransition
from pytest_kcontroller.model.cluster import LeaderAndIsr, TopicPartition
from pytest_kcontroller.runtime.holds import BEFORE_STATE_WRITE
from pytest_kcontroller.zookeeper.session import Delete, SessionExpiredError
from pytest_kcontroller.zookeeper.znodes import state_path
from tests.fidelity.operations.leader_election import REASONS
from tests.fidelity.stage import TOPIC, TP, Stage, stage, state_dict, state_of
from tests.fidelity.vectors import Vector
from tests.tools.recording_channels import Sent

DEFAULT = 5
"""The broker of the only replica, if the vector names none."""


def observe(vector: Vector) -> dict[str, Any]:
    inputs = vector.inputs
    if "zk_leader" in inputs:
        return _at_failover(inputs)
    if "partitions" in inputs:
        return _offline_counts(inputs)
    if "zk_state_controller_epoch" in inputs or "zk_write" in inputs:
        return _rewritten(inputs)
    return _transition(inputs)


def _transition(inputs: Mapping[str, Any]) -> dict[str, Any]:
    if "strategy" in inputs and inputs["strategy"] is None:
        return _without_strategy(inputs)
    origin, target = PartitionState(inputs["from"]), PartitionState(inputs["to"])
    assignment, live = inputs.get("assignment", [DEFAULT]), inputs.get("live", [DEFAULT])
    initial = LeaderAndIsr(leader=assignment[0], leader_epoch=3, isr=tuple(assignment), controller_epoch=1)
    led = origin in (PartitionState.ONLINE, PartitionState.OFFLINE)
    with stage(brokers=live, controller_epoch=inputs.get("controller_epoch")) as on:
        on.place([assignment], states={0: initial} if led or inputs.get("zk") == "NODEEXISTS" else {}, known=led)
        on.context.set_partition_state([TP], origin)
        if inputs.get("zk_read") == "NONODE":
            on.box.write(Delete(state_path(TP)))
            on.forget()
        raised, rejected = _try(on, _to(target, inputs.get("strategy")), expired=inputs.get("zk") == "exception")
        sent_request = on.sent_requests()["leader_and_isr"]
        written = [state for name, state in on.box.states_written() if name == str(TP)]
        return {
            "valid": rejected.get(TP) is not FailureReason.ILLEGAL,
            "state_after": on.context.partition_state(TP).value,
            "error_raised_to_caller": raised,
            "create_state": state_dict(written[0]) if written else None,
            "leader_and_isr": sent_request,
            "requests": len(_requests(on)),
            "batch_still_flushed": list(on.term.requests.batch().build()) == [],
        }


def _without_strategy(inputs: Mapping[str, Any]) -> dict[str, Any]:
    try:
        PartitionTransition(target=PartitionState(inputs["to"]), cause="test")
    except ValueError:
        return {"error": "IllegalArgument"}
    return {"error": None}


def _to(target: PartitionState, strategy: str | None = None) -> PartitionTransition:
    election = REASONS[strategy or "offline"] if target is PartitionState.ONLINE else None
    return PartitionTransition(target=target, cause="test", election=election)


def _requests(on: Stage) -> list[Sent]:
    """Returns the requests about the partition that were sent in this controller epoch."""
    return [
        sent for sent in on.box.sent() if sent.request.controller_epoch == on.context.epoch and str(TP) in sent.entries
    ]


def _try(on: Stage, move: PartitionTransition, *, expired: bool) -> tuple[bool, dict[TopicPartition, FailureReason]]:
    """Returns whether the transition raised, and the rejected partitions. With `expired`, the session expires before
    the write.
    """
    if not expired:
        return False, on.box.run(on.term.partitions.transition([TP], move))
    on.box.hold(BEFORE_STATE_WRITE)
    raised: list[bool] = []

    async def attempt() -> None:
        try:
            await on.term.partitions.transition([TP], move)
        except SessionExpiredError:
            raised.append(True)

    on.box.begin(attempt())
    on.box.expire_session()
    on.box.release(BEFORE_STATE_WRITE)
    return bool(raised), {}


def _at_failover(inputs: Mapping[str, Any]) -> dict[str, Any]:
    """Returns a partition's state after controller failover, before any leader election."""
    leader = inputs["zk_leader"]
    with stage(brokers=inputs["live"]) as on:
        on.place([[max(leader, 1)]], states={0: state_of({"leader": leader, "isr": [max(leader, 1)]})})
        states: list[PartitionState] = []

        async def record(cause: str) -> None:
            states.append(on.context.partition_state(TP))

        on.term.partitions.trigger_online = record  # type: ignore[method-assign]
        on.box.run(on.term.partitions.start())
        return {"state": states[0].value}


def _offline_counts(inputs: Mapping[str, Any]) -> dict[str, Any]:
    """Returns the offline partition count after each step."""
    count = inputs["partitions"]
    initial = LeaderAndIsr(leader=DEFAULT, leader_epoch=0, isr=(DEFAULT,), controller_epoch=1)
    with stage(brokers=[DEFAULT]) as on:
        tps = on.place([[DEFAULT]] * count, states=dict.fromkeys(range(count), initial))
        if inputs.get("deletion_started"):
            on.context.deletions.queue([TOPIC])
            on.context.deletions.start([TOPIC])
        counts = []
        if "event" in inputs:  # delete the topic while all its partitions are offline
            on.context.set_partition_state(tps, PartitionState.OFFLINE)
            assert on.context.offline_partition_count == count
            on.box.run(topic_deletion.enqueue(on.term, [TOPIC]))
            return {"offline_count": on.context.offline_partition_count}
        for state in map(PartitionState, inputs["sequence"]):
            on.box.run(on.term.partitions.transition(tps, _to(state)))
            counts.append(on.context.offline_partition_count)
        return {"offline_count": counts}


def _rewritten(inputs: Mapping[str, Any]) -> dict[str, Any]:
    """Another writer changed the partition state after the controller read it."""
    own = inputs.get("own_controller_epoch", 1)
    other_epoch = inputs.get("zk_state_controller_epoch", own)
    before = LeaderAndIsr(leader=1, leader_epoch=0, isr=(1, 2, 3), controller_epoch=own)
    with stage(brokers=[2, 3], controller_epoch=own) as on:
        on.place([[1, 2, 3]], states={0: before})
        on.context.set_partition_state([TP], PartitionState.OFFLINE)
        on.box.set_state(str(TP), replace(before, leader_epoch=7, isr=(1, 3), controller_epoch=other_epoch))
        on.forget()
        rejected = on.box.run(on.term.partitions.transition([TP], _to(PartitionState.ONLINE)))
        written = [state_dict(state) for _, state in on.box.states_written()]
        expected = [
            {"leader": 3, "leader_epoch": 8, "isr": [3], "controller_epoch": own, "leader_recovery_state": "RECOVERED"}
        ]
        return {
            "error": "StateChangeFailed" if TP in rejected else None,
            "write": bool(written),
            "retry": bool(written),
            "action": "re-read the state, re-run the strategy, write again, loop until none is left"
            if written == expected
            else f"wrote {written}",
        }
