"""deletion: which topics are held back, which replicas are retried, and how broker responses are handled."""

import re
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Any

from pytest_kcontroller.controller import topic_deletion
from pytest_kcontroller.controller.events.topic_deletion_stop_replica_response import (
    TopicDeletionStopReplicaResponseReceived,
    deletion_response_event,
)
from pytest_kcontroller.controller.transitions import PartitionState, ReplicaState
from pytest_kcontroller.model.cluster import Address, Broker, TopicPartition
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import (
    StopReplicaPartitionError,
    StopReplicaPartitionState,
    StopReplicaRequest,
    StopReplicaResponse,
    StopReplicaTopicState,
)
from tests.fidelity.stage import TOPIC, TP, Stage, stage, state_of
from tests.fidelity.vectors import Vector
from tests.tools.controller_box import ControllerBox, partition

BROKERS = (1, 2, 3)


def observe(vector: Vector) -> dict[str, Any]:
    inputs = vector.inputs
    if "steps" in inputs:
        return _run_steps(inputs)
    if "partitions" in inputs:
        return _on_response(inputs)
    if "any_started" in inputs:
        return _resumed(inputs)
    if "delete_topic_enable" in inputs:
        return _disabled(inputs)
    if "reassigning_topics" in inputs:
        return _reassigning(inputs)
    return _ineligible(inputs)


def _ineligible(inputs: Mapping[str, Any]) -> dict[str, Any]:
    """Only topics that are queued for deletion can be marked ineligible."""
    with stage(brokers=BROKERS) as on:
        on.context.deletions.queue(inputs.get("to_delete", inputs.get("queued", ())))
        on.context.deletions.mark_ineligible(inputs.get("ineligible", inputs.get("mark_ineligible", ())))
        return {
            "to_be_deleted": list(on.context.deletions.queued),
            "ineligible": list(on.context.deletions.ineligible),
        }


def _resumed(inputs: Mapping[str, Any]) -> dict[str, Any]:
    """Resumes deletion of a topic with three replicas. Reports whether it started and whether failed replicas are
    retried.
    """
    with stage(brokers=BROKERS) as on:
        on.place([list(BROKERS)], states={0: state_of({"leader": 1, "isr": BROKERS})})
        on.context.set_partition_state([TP], PartitionState.ONLINE)
        started, failed = inputs.get("any_started"), inputs.get("any_ineligible")
        states = {
            1: ReplicaState.DELETION_STARTED if started else ReplicaState.ONLINE,
            2: ReplicaState.DELETION_INELIGIBLE if failed else ReplicaState.ONLINE,
            3: ReplicaState.DELETION_SUCCESSFUL if started or failed else ReplicaState.ONLINE,
        }
        for broker, state in states.items():
            done = ReplicaState.DELETION_SUCCESSFUL if inputs.get("all_successful") else state
            on.context.set_replica_state(broker, [TP], done)
        if inputs.get("queued", True):
            on.context.deletions.queue([TOPIC])
        if inputs.get("ineligible") or failed:
            on.context.deletions.mark_ineligible([TOPIC])
        on.box.run(topic_deletion.resume(on.term))
        retried = failed and on.context.replica_state(TP, 2) is ReplicaState.OFFLINE
        return {
            "eligible": TOPIC in on.context.deletions.started,
            "retry": "Ineligible replicas -> OfflineReplica" if retried else None,
        }


def _on_response(inputs: Mapping[str, Any]) -> dict[str, Any]:
    """Processes a broker's response to a deleting StopReplica request."""
    names = list(inputs["partitions"])
    topics: dict[str, list[int]] = {}
    for tp in map(partition, names):
        topics.setdefault(tp.topic, []).append(tp.partition)
    with stage(brokers=BROKERS) as on:
        for topic, numbers in topics.items():
            on.place([[1]] * (max(numbers) + 1), topic=topic)
            on.context.deletions.queue([topic])
            on.context.deletions.start([topic])
        request, response = _stop_request(topics, on.context.brokers[1].epoch), _stop_response(inputs)
        event = deletion_response_event(on.context, 1, request, response)
        assert event is not None
        order: list[tuple[str, list[TopicPartition]]] = []
        on.term.replicas.transition = _recorder(order)  # type: ignore[method-assign]
        on.box.run(TopicDeletionStopReplicaResponseReceived.process(event, on.term))
        moved = {target: sorted(map(str, tps)) for target, tps in reversed(order)}
        targets = [target for target, _ in order]
        failed, done = ReplicaState.DELETION_INELIGIBLE.value, ReplicaState.DELETION_SUCCESSFUL.value
        return {
            "failed": moved.get(failed, []),
            "completed": moved.get(done, []),
            "order": "fail first, then complete" if targets[:2] == [failed, done] else ", ".join(targets),
        }


def _recorder(order: list[tuple[str, list[TopicPartition]]]) -> Any:
    async def record(replicas: Any, to: Any) -> dict[Any, Any]:
        order.append((to.target.value, [tp for tps in replicas.values() for tp in tps]))
        return {}

    return record


def _stop_request(topics: Mapping[str, Sequence[int]], broker_epoch: int) -> StopReplicaRequest:
    return StopReplicaRequest(
        controller_id=1,
        controller_epoch=1,
        broker_epoch=broker_epoch,
        topic_states=[
            StopReplicaTopicState(
                topic_name=topic,
                partition_states=[StopReplicaPartitionState(partition_index=n, delete_partition=True) for n in numbers],
            )
            for topic, numbers in topics.items()
        ],
    )


def _stop_response(inputs: Mapping[str, Any]) -> StopReplicaResponse:
    errors = [
        StopReplicaPartitionError(
            topic_name=partition(name).topic, partition_index=partition(name).partition, error_code=ErrorCode[error]
        )
        for name, error in inputs["partitions"].items()
    ]
    request_error = ErrorCode[inputs["request_error"] or "NONE"]
    return StopReplicaResponse(error_code=request_error, partition_errors=errors)


def _disabled(inputs: Mapping[str, Any]) -> dict[str, Any]:
    with ControllerBox(brokers=BROKERS, config={"delete.topic.enable": inputs["delete_topic_enable"]}) as box:
        box.create_topic(TOPIC, [list(BROKERS)])
        box.start()
        box.delete_topic(TOPIC)
        kept = box.children("/admin/delete_topics") == [] and box.find_state(str(TP)) is not None
        return {"result": "marker is removed, topic is kept" if kept else "the topic is gone, or its marker is not"}


def _reassigning(inputs: Mapping[str, Any]) -> dict[str, Any]:
    """Deletes topics that are being reassigned to an unregistered broker."""
    offline = 9
    with ControllerBox(brokers=BROKERS) as box:
        for topic in inputs["reassigning_topics"]:
            box.create_topic(topic, [[*BROKERS[:1], offline]], adding={0: [offline]}, removing={0: BROKERS[:1]})
        box.start()
        assert box.controller.term is not None
        context = box.controller.term.context
        box.delete_topic(*inputs["enqueue"])
        waiting = list(context.deletions.ineligible)
        return {"ineligible": waiting, "resume_on": "reassignment completes" if waiting else "nothing"}


def _run_steps(inputs: Mapping[str, Any]) -> dict[str, Any]:
    """Runs deletion steps given in prose: `enqueue`, `complete ...`, `broker 2 dies ...`, `broker 2 back ...`."""
    topics, dead = inputs.get("topics") or [inputs["topic"]], inputs.get("dead_before", [])
    with stage(brokers=[broker for broker in inputs["brokers"] if broker not in dead]) as on:
        for topic in topics:
            replicas = [list(inputs["brokers"])] * inputs.get("partitions", 1)
            led = state_of({"leader": inputs["brokers"][0], "isr": inputs["brokers"]})
            tps = on.place(replicas, topic=topic, states=dict.fromkeys(range(len(replicas)), led))
            on.context.set_partition_state(tps, PartitionState.ONLINE)
            for broker in inputs["brokers"]:
                on.context.set_replica_state(
                    broker, tps, ReplicaState.OFFLINE if broker in dead else ReplicaState.ONLINE
                )
        return _Deletion(on, topics, inputs["brokers"], dead).run(inputs["steps"])


class _Deletion:
    """Calls the deletion manager directly and counts its state machine calls, as Kafka's unit tests do."""

    def __init__(self, on: Stage, topics: Sequence[str], brokers: Sequence[int], dead: Sequence[int]) -> None:
        self._on, self._topics, self._brokers, self._dead = on, topics, brokers, list(dead)
        self._calls: Counter[str] = Counter()
        self._updates = 0

    def run(self, steps: Sequence[str]) -> dict[str, Any]:
        found: dict[str, Any] = {}
        with self._counting_calls():
            for step in steps:
                self._updates = 0
                self._on.box.run(self._run_step(step))
                found |= dict.fromkeys(_names(step), self._snapshot())
        return found | {"end": self._snapshot(), "state_machine_calls": dict(self._calls)}

    async def _run_step(self, step: str) -> None:
        on, numbers = self._on, [int(number) for number in re.findall(r"\d+", step)]
        if step.startswith("enqueue"):
            await topic_deletion.enqueue(on.term, self._topics)
        elif "dies" in step:
            self._dead += numbers
            for broker in numbers:
                on.context.unregister(broker)
            await topic_deletion.fail_replica_deletion(on.term, on.context.replicas_on(numbers))
        elif "back" in step:
            for broker in numbers:
                on.context.register(Broker(id=broker, address=Address("127.0.0.1", 9000 + broker), epoch=99))
            await topic_deletion.resume_for_topics(on.term, self._topics)
        else:
            offline = [broker for broker in self._dead if broker not in on.context.brokers]
            brokers = numbers or [broker for broker in self._brokers if broker not in offline]
            await topic_deletion.complete_replica_deletion(on.term, on.context.replicas_on(brokers))

    @contextmanager
    def _counting_calls(self) -> Iterator[None]:
        on = self._on
        move, transition, update = (
            topic_deletion._transition,
            on.term.partitions.transition,
            on.term.requests.update_metadata,
        )

        async def counting_move(term: Any, replicas: Any, target: ReplicaState) -> None:
            self._calls[target.value] += 1
            await move(term, replicas, target)

        async def counting_transition(tps: Any, to: Any) -> Any:
            self._calls[to.target.value] += 1
            return await transition(tps, to)

        async def counting_update(brokers: Any, tps: Any = ()) -> None:
            self._updates += 1
            await update(brokers, tps)

        on.term.partitions.transition = counting_transition  # type: ignore[method-assign]
        on.term.requests.update_metadata = counting_update  # type: ignore[method-assign]
        topic_deletion._transition = counting_move
        try:
            yield
        finally:
            topic_deletion._transition = move

    def _snapshot(self) -> dict[str, Any]:
        context = self._on.context
        tps = [tp for topic in self._topics for tp in context.partitions_of(topic)]
        by_broker = {broker: [context.replica_state(tp, broker).value for tp in tps] for broker in self._brokers}
        online = [state for broker, states in by_broker.items() if broker not in self._dead for state in states]
        return {
            "partitions": _common_state([context.partition_state(tp).value for tp in tps]),
            "replicas": _common_state([state for states in by_broker.values() for state in states]),
            "replica_states": [state for states in by_broker.values() for state in states],
            "online": _common_state(online),
            "dead": _common_state([state for broker in self._dead for state in by_broker[broker]]),
            "to_be_deleted": [topic for topic in self._topics if topic in context.deletions.queued],
            "deletion_started": [topic for topic in self._topics if topic in context.deletions.started],
            "ineligible": [topic for topic in self._topics if topic in context.deletions.ineligible],
            "metadata_updates": self._updates,
            "topic": "there" if any(map(context.has_topic, self._topics)) else "gone",
        }


def _names(step: str) -> list[str]:
    """Returns the keys under which a vector expects the state after this step."""
    for word, name in (("enqueue", "after_enqueue"), ("dies", "after_fail"), ("back", "after_resume")):
        if word in step:
            return [name]
    return ["after_complete", *(["after_complete_online"] if "online" in step else [])]


def _common_state(states: Sequence[str]) -> Any:
    """Returns the common state if all are equal, otherwise the whole list."""
    return states[0] if len(dict.fromkeys(states)) == 1 else list(states)
