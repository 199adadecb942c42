"""Sets up a ControllerBox in the state that a vector specifies, so that a single transition can be tested."""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Any

from pytest_kcontroller.controller.batch import Batch
from pytest_kcontroller.controller.transitions import PartitionState, ReplicaState
from pytest_kcontroller.model.cluster import Assignment, LeaderAndIsr, TopicPartition
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.zookeeper.session import Create
from pytest_kcontroller.zookeeper.znodes import CONTROLLER_EPOCH, encode_controller_epoch
from tests.tools.controller_box import ControllerBox

TOPIC = "t"
TP = TopicPartition(TOPIC, 0)


class Stage:
    """An active controller, with direct access to its term and context."""

    def __init__(self, box: ControllerBox) -> None:
        assert box.controller.term is not None
        self.box, self.term = box, box.controller.term
        self.context = self.term.context
        self._metadata_partitions: list[TopicPartition] = []
        """Partitions that were added for UpdateMetadata. The request itself omits those without a leader and ISR."""
        self._send, self.term.requests.send = self.term.requests.send, self._record_and_send  # type: ignore[method-assign]

    async def _record_and_send(self, batch: Batch) -> None:
        self._metadata_partitions += [tp for tps in batch._metadata.values() for tp in tps]
        await self._send(batch)

    def place(
        self,
        replicas: Sequence[Sequence[int]],
        *,
        topic: str = TOPIC,
        states: Mapping[int, LeaderAndIsr] | None = None,
        known: bool = True,
    ) -> list[TopicPartition]:
        """Creates a topic with these states in ZooKeeper and, if `known`, in the context. Returns its partitions.

        The partitions and replicas are NonExistent in the state machines; the vector drives them from there.
        """
        tps = [TopicPartition(topic, number) for number in range(len(replicas))]
        self.box.create_topic(topic, [[] for _ in replicas], states=states)  # without replicas, no leader is elected
        self.context.assign(topic, {number: Assignment(tuple(ids)) for number, ids in enumerate(replicas)})
        self.box.change_topic(topic, replicas)
        self.context.set_partition_state(tps, PartitionState.NON_EXISTENT)
        if known:
            self.context.set_leadership({TopicPartition(topic, number): s for number, s in (states or {}).items()})
        self.forget()
        return tps

    def forget(self) -> None:
        self.box.forget()
        self._metadata_partitions.clear()

    def set_replicas(self, state: ReplicaState, *, topic: str = TOPIC) -> None:
        """Sets the state of every replica of a topic."""
        for tp in self.context.partitions_of(topic):
            for broker in self.context.assignments[tp].replicas:
                self.context.set_replica_state(broker, [tp], state)

    def sent_requests(self, tp: TopicPartition = TP) -> dict[str, Any]:
        """Returns the requests sent for a partition since `place`, by type: sorted brokers, or None if none was sent."""
        name, box = str(tp), self.box
        leader_and_isr = [sent for sent in box.sent("LeaderAndIsr") if name in sent.entries]
        stopped = [sent for sent in box.sent("StopReplica") if name in sent.entries]
        updated = box.sent("UpdateMetadata")
        return {
            "leader_and_isr": (
                leader_and_isr
                and {
                    "brokers": sorted(s.broker for s in leader_and_isr),
                    "is_new": leader_and_isr[0].entries[name].is_new,
                }
            )
            or None,
            "stop_replica": (
                stopped
                and {
                    "broker": stopped[0].broker,
                    "delete": stopped[0].entries[name].delete_partition,
                    "leader_epoch": stopped[0].entries[name].leader_epoch,
                }
            )
            or None,
            "update_metadata": (
                updated
                and {
                    "brokers": sorted(s.broker for s in updated),
                    "partitions": sorted({str(tp) for tp in self._metadata_partitions}),
                }
            )
            or None,
        }


@contextmanager
def stage(
    *, brokers: Collection[int], shutting_down: Iterable[int] = (), controller_epoch: int | None = None, **box: Any
) -> Iterator[Stage]:
    """Starts a controller with `brokers` registered, in epoch `controller_epoch`. `box` holds ControllerBox arguments."""
    with ControllerBox(brokers=sorted(brokers), **box) as controller_box:
        if controller_epoch is not None:
            controller_box.write(Create(CONTROLLER_EPOCH, encode_controller_epoch(controller_epoch - 1)))
        controller_box.start()
        opened = Stage(controller_box)
        for broker in shutting_down:
            opened.context.begin_shutdown(broker)
        yield opened


def state_of(values: Mapping[str, Any]) -> LeaderAndIsr:
    """Builds a partition state from a vector's values. Missing values take their initial values."""
    return LeaderAndIsr(
        leader=values.get("leader", -1),
        leader_epoch=values.get("leader_epoch", 0),
        isr=tuple(values.get("isr", ())),
        controller_epoch=values.get("controller_epoch", 1),
        partition_epoch=0,
    )


def state_dict(state: LeaderAndIsr | None) -> dict[str, Any] | None:
    """Converts a partition state to the format of the vectors."""
    if state is None:
        return None
    return {
        "leader": state.leader,
        "leader_epoch": state.leader_epoch,
        "isr": list(state.isr),
        "controller_epoch": state.controller_epoch,
        "leader_recovery_state": "RECOVERING" if state.recovering else "RECOVERED",
    }


def error_name(code: int, *, exception: bool = False) -> str | None:
    """Returns Kafka's name for an error code (`STALE_BROKER_EPOCH`) or for its exception, or None for no error."""
    error = ErrorCode(code)
    if error == ErrorCode.NONE:
        return None
    return error.name.title().replace("_", "") if exception else error.name
