"""The replica state machine, broker by broker (kafka.controller.ZkReplicaStateMachine, 3.9).

`transition` is ReplicaStateMachine.handleStateChanges, and `start` includes initializeReplicaState.
"""

from collections.abc import Callable, Mapping, Sequence
from functools import partial

from pytest_kcontroller.controller.batch import Batch, Requests
from pytest_kcontroller.controller.context import Context, Replicas
from pytest_kcontroller.controller.decide.broker_order import in_order
from pytest_kcontroller.controller.decide.isr import recipients_of_removal, without
from pytest_kcontroller.controller.machines.rejections import StateChangeLog
from pytest_kcontroller.controller.machines.states import StateZnodes
from pytest_kcontroller.controller.probe import trace_transitions
from pytest_kcontroller.controller.transitions import REPLICA_FROM, FailureReason, ReplicaState, ReplicaTransition
from pytest_kcontroller.model.cluster import LeaderAndIsr, TopicPartition
from pytest_kcontroller.seams import seam
from pytest_kcontroller.utils.turns import Chunks

Failures = dict[tuple[TopicPartition, int], FailureReason]
_NO_STATE_ZNODE = (FailureReason.VANISHED, FailureReason.NO_STATE)
"""The failures that mean that the partition has no usable state znode."""


class ReplicaMachine:
    """The replica state machine of the active controller. Each controller election creates a new one."""

    def __init__(
        self, context: Context, states: StateZnodes, requests: Requests, state_change_log: StateChangeLog
    ) -> None:
        self._context = context
        self._states = states
        self._requests = requests
        self._state_change_log = state_change_log
        self._actions: Mapping[
            ReplicaState, Callable[[int, Sequence[TopicPartition], Batch], Mapping[TopicPartition, FailureReason]]
        ] = {
            ReplicaState.NEW: self._new,
            ReplicaState.ONLINE: self._online,
            ReplicaState.DELETION_STARTED: self._start_deletion,
            ReplicaState.DELETION_SUCCESSFUL: partial(self._set_state, ReplicaState.DELETION_SUCCESSFUL),
            ReplicaState.DELETION_INELIGIBLE: partial(self._set_state, ReplicaState.DELETION_INELIGIBLE),
            ReplicaState.NON_EXISTENT: self._remove,
        }

    async def start(self) -> None:
        """At failover, sends live replicas their state and removes dead ones from their ISRs (KAFKA-3143)."""
        online: dict[int, list[TopicPartition]] = {}
        offline: dict[int, list[TopicPartition]] = {}
        for broker in self._context.hosts():
            live = self._context.live(broker)
            tps = self._context.hosted_by(broker)
            (online if live else offline)[broker] = tps
            state = ReplicaState.ONLINE if live else ReplicaState.DELETION_INELIGIBLE
            async for chunk in Chunks(tps):
                self._context.set_replica_state(broker, chunk, state)
        await self.transition(online, ReplicaTransition(target=ReplicaState.ONLINE, cause="Failover"))
        await offline_at_start(self, offline)

    async def transition(self, replicas: Replicas, to: ReplicaTransition) -> Failures:
        """Moves replicas to the target state. Returns those that failed, with the reason. Raises FencedError."""
        failures: Failures = {}
        batch = self._requests.batch()
        for broker in in_order(replicas):
            tps = replicas[broker]
            legal = await self._legal(broker, tps, to.target)
            if len(legal) < len(tps):
                failures |= dict.fromkeys(((tp, broker) for tp in _difference(tps, legal)), FailureReason.ILLEGAL)
            trace_transitions(legal, self._context.replica_states(broker), to.target)
            failed = await self._apply(broker, legal, to.target, batch)
            failures |= {(tp, broker): why for tp, why in failed.items()}
        await self._requests.send(batch)
        self._state_change_log.report("replica", to.target, to.cause, failures)
        return failures

    async def _legal(
        self, broker: int, tps: Sequence[TopicPartition], target: ReplicaState
    ) -> Sequence[TopicPartition]:
        states = self._context.replica_states(broker)
        origins = REPLICA_FROM[target]
        return [
            tp async for chunk in Chunks(tps) for tp in chunk if states.get(tp, ReplicaState.NON_EXISTENT) in origins
        ]

    async def _apply(
        self, broker: int, tps: Sequence[TopicPartition], target: ReplicaState, batch: Batch
    ) -> Mapping[TopicPartition, FailureReason]:
        if target is ReplicaState.OFFLINE:  # the only transition that writes to ZooKeeper
            return await self._offline(broker, tps, batch)
        failures: dict[TopicPartition, FailureReason] = {}
        async for chunk in Chunks(tps):
            failures |= self._actions[target](broker, chunk, batch)
        return failures

    def _new(self, broker: int, tps: Sequence[TopicPartition], batch: Batch) -> dict[TopicPartition, FailureReason]:
        """Sends new replicas their leader. For a new partition, the LeaderAndIsr follows with its first election."""
        leadership = self._context.leadership
        leads = dict.fromkeys(
            (tp for tp in tps if tp in leadership and leadership[tp].leader == broker), FailureReason.LEADS
        )
        followed = [tp for tp in tps if tp not in leads]
        for tp in followed:
            if (state := leadership.get(tp)) is not None:
                batch.leader_and_isr((broker,), tp, state, is_new=True)
        self._context.set_replica_state(broker, followed, ReplicaState.NEW)
        return leads

    def _online(self, broker: int, tps: Sequence[TopicPartition], batch: Batch) -> dict[TopicPartition, FailureReason]:
        """Sends replicas their partition state, if any. New replicas have already received it."""
        leadership = self._context.leadership
        states = self._context.replica_states(broker)
        batch.leader_and_isr_of(
            broker,
            {
                tp: state
                for tp in tps
                if states.get(tp) is not ReplicaState.NEW and (state := leadership.get(tp)) is not None
            },
        )
        self._context.set_replica_state(broker, tps, ReplicaState.ONLINE)
        return {}

    async def _offline(
        self, broker: int, tps: Sequence[TopicPartition], batch: Batch
    ) -> dict[TopicPartition, FailureReason]:
        """Stops replicas and removes them from their ISRs. The last member stays, without a leader (KAFKA-5083).

        A topic that is being deleted may have lost its state znodes already, and gets no LeaderAndIsr.
        """
        context = self._context
        leadership = self._context.leadership
        known: list[TopicPartition] = []
        async for chunk in Chunks(tps):
            batch.stop_replicas(broker, chunk, delete=False)
            if unknown := [tp for tp in chunk if tp not in leadership]:
                batch.update_metadata(context.registered_ids(), unknown)
            known += [tp for tp in chunk if tp in leadership]
        rewrite = self._states.rewrite(known)
        while states := await rewrite.states():
            shrunk: dict[TopicPartition, LeaderAndIsr] = {}
            async for state_chunk in Chunks(states.items()):
                shrunk |= without(context, dict(state_chunk), broker)
            await rewrite.write(shrunk)
        failed = rewrite.changed.failed
        async for chunk in Chunks(known):
            self._send_removal(broker, [tp for tp in chunk if tp not in failed], batch)
        failures = {
            tp: why for tp, why in failed.items() if why not in _NO_STATE_ZNODE or not context.to_be_deleted(tp)
        }
        async for chunk in Chunks(tps):
            context.set_replica_state(broker, [tp for tp in chunk if tp not in failures], ReplicaState.OFFLINE)
        return failures

    def _send_removal(self, broker: int, done: list[TopicPartition], batch: Batch) -> None:
        """Notifies the other replicas, with the current controller epoch even if unwritten (doRemoveReplicasFromIsr)."""
        context = self._context
        leadership = self._context.leadership
        context.set_leadership({tp: leadership[tp].by(context.epoch) for tp in done})
        for tp in context.excluding_deleted(done):
            state = leadership[tp]
            batch.leader_and_isr(
                recipients_of_removal(context.assignments[tp].replicas, broker, state), tp, state, is_new=False
            )

    def _start_deletion(
        self, broker: int, tps: Sequence[TopicPartition], batch: Batch
    ) -> dict[TopicPartition, FailureReason]:
        batch.stop_replicas(broker, [tp for tp in tps if deletes_replica(self._context, tp)], delete=True)
        self._context.set_replica_state(broker, tps, ReplicaState.DELETION_STARTED)
        return {}

    def _set_state(
        self, state: ReplicaState, broker: int, tps: Sequence[TopicPartition], batch: Batch
    ) -> dict[TopicPartition, FailureReason]:
        """Changes the replicas' state without sending a request."""
        self._context.set_replica_state(broker, tps, state)
        return {}

    def _remove(self, broker: int, tps: Sequence[TopicPartition], batch: Batch) -> dict[TopicPartition, FailureReason]:
        """Removes the replicas from their cached assignments."""
        for tp in tps:
            self._context.reassign(tp, self._context.assignments[tp].without(broker))
        self._context.set_replica_state(broker, tps, ReplicaState.NON_EXISTENT)
        return {}


def _difference(tps: Sequence[TopicPartition], chosen: Sequence[TopicPartition]) -> list[TopicPartition]:
    kept = frozenset(chosen)
    return [tp for tp in tps if tp not in kept]


@seam("controller.offline-at-start")
async def offline_at_start(machine: ReplicaMachine, replicas: Replicas) -> None:
    """Removes replicas that died while there was no controller from their ISRs. No later event would (KAFKA-3143)."""
    await machine.transition(replicas, ReplicaTransition(target=ReplicaState.OFFLINE, cause="Failover"))


@seam("controller.deletes-replica")
def deletes_replica(context: Context, tp: TopicPartition) -> bool:
    """Whether a replica whose deletion starts is sent a deleting StopReplica. That holds for a reassignment too."""
    return True
