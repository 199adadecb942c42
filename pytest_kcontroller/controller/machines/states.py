"""Fenced creates and conditional updates of partition state znodes.

Writes use the versions cached in the context, without reading first. A version conflict returns the current data. When
a call returns, the context has what was written, or what was found instead.

`compare_and_set` is Kafka's updateLeaderAndIsr, in KafkaZkClient and formerly in ReplicationUtils.
"""

from collections.abc import AsyncIterator, Iterable, Mapping, Sequence
from dataclasses import dataclass, field

from pytest_kcontroller.controller.context import Context
from pytest_kcontroller.controller.fences import fence_of_states
from pytest_kcontroller.controller.skipped import Skipped
from pytest_kcontroller.controller.transitions import FailureReason
from pytest_kcontroller.model.cluster import LeaderAndIsr, TopicPartition
from pytest_kcontroller.model.history import ControllerFenced, Record
from pytest_kcontroller.runtime.holds import BEFORE_STATE_WRITE, Holds
from pytest_kcontroller.utils.turns import Chunks
from pytest_kcontroller.zookeeper.session import Create, Node, SetData
from pytest_kcontroller.zookeeper.store import FencedError, Stale, Store, WriteResult, Written
from pytest_kcontroller.zookeeper.znodes import (
    CorruptZnodeError,
    decode_state,
    encode_state,
    state_parents,
    state_path,
)

MAX_PATHS_RECORDED = 10
READ_BATCH_SIZE = 5_000
"""The number of state reads that are awaited together. The store splits them into smaller requests."""

States = dict[TopicPartition, LeaderAndIsr]
Failures = dict[TopicPartition, FailureReason]


@dataclass(slots=True)
class WriteOutcome:
    """The outcome of writing partition states. Partitions that needed no write are not listed."""

    written: States = field(default_factory=dict)
    """The written states, with their new versions."""
    stale: list[TopicPartition] = field(default_factory=list)
    """The partitions with a version conflict. The context now has their current states."""
    failed: Failures = field(default_factory=dict)


class StateZnodes:
    """Reads and writes the partition state znodes for the active controller, until it resigns."""

    def __init__(self, context: Context, store: Store, holds: Holds, record: Record, skipped: Skipped) -> None:
        self._context = context
        self._store = store
        self._holds = holds
        self._record = record
        self._skipped = skipped

    async def load(self, tps: Iterable[TopicPartition]) -> None:
        """Loads the states that exist, are readable and were not written by a newer controller."""
        async for found in self._read(tps):
            self._context.set_leadership(found)

    async def load_changed(self, decided: Mapping[TopicPartition, LeaderAndIsr]) -> list[TopicPartition]:
        """Reloads the states whose version differs from `decided`, and returns their partitions."""
        changed: list[TopicPartition] = []
        async for found in self._read(decided):
            newer = {tp: now for tp, now in found.items() if now.partition_epoch != decided[tp].partition_epoch}
            self._context.set_leadership(newer)
            changed += newer
        return changed

    async def _read(self, tps: Iterable[TopicPartition]) -> AsyncIterator[States]:
        async for batch in Chunks(tps, READ_BATCH_SIZE):
            nodes = await self._store.get_many([state_path(tp) for tp in batch])
            async for chunk in Chunks(zip(batch, nodes, strict=True)):
                found = ((tp, self._decode(tp, node)) for tp, node in chunk if node is not None)
                yield {tp: state for tp, state in found if isinstance(state, LeaderAndIsr)}

    async def create(self, states: Mapping[TopicPartition, LeaderAndIsr]) -> WriteOutcome:
        """Creates the state znodes of new partitions, and their parents. Raises FencedError."""
        if not states:
            return WriteOutcome()
        await self._holds.reach(BEFORE_STATE_WRITE)
        parents = {tp.topic: state_parents(tp)[0] async for chunk in Chunks(states) for tp in chunk}
        await self._write([Create(path) for topic, path in parents.items() if not self._context.has_leadership(topic)])
        await self._write([Create(state_parents(tp)[1]) async for chunk in Chunks(states) for tp in chunk])
        ops = [
            Create(state_path(tp), encode_state(state)) async for chunk in Chunks(states.items()) for tp, state in chunk
        ]
        changed = await self._collect_results(states, await self._write(ops))
        changed.failed.update(dict.fromkeys(changed.stale, FailureReason.EXISTS))
        return changed

    def rewrite(self, tps: Iterable[TopicPartition]) -> Rewrite:
        """Starts a read-modify-write loop over existing states; see `Rewrite`."""
        return Rewrite(self, tps)

    def known(self, tp: TopicPartition) -> LeaderAndIsr | None:
        return self._context.leadership.get(tp)

    async def compare_and_set(self, states: Mapping[TopicPartition, LeaderAndIsr]) -> WriteOutcome:
        """Makes one conditional write, with each state's partition epoch as the version. Raises FencedError."""
        if not states:
            return WriteOutcome()
        await self._holds.reach(BEFORE_STATE_WRITE)
        ops = [
            SetData(state_path(tp), encode_state(state), state.partition_epoch)
            async for chunk in Chunks(states.items())
            for tp, state in chunk
        ]
        return await self._collect_results(states, await self._write(ops))

    async def _collect_results(
        self, states: Mapping[TopicPartition, LeaderAndIsr], results: Sequence[WriteResult]
    ) -> WriteOutcome:
        changed = WriteOutcome()
        async for chunk in Chunks(zip(states.items(), results, strict=True)):
            self._apply_results(chunk, changed)
        return changed

    def _apply_results(
        self, results: Iterable[tuple[tuple[TopicPartition, LeaderAndIsr], WriteResult]], changed: WriteOutcome
    ) -> None:
        """Adds write results to `changed` and to the context."""
        current: States = {}
        for (tp, state), result in results:
            if isinstance(result, Written):
                current[tp] = changed.written[tp] = state.at(result.version)
            elif not isinstance(result, Stale):
                changed.failed[tp] = FailureReason.TOO_BIG
            elif result.now is None:
                changed.failed[tp] = FailureReason.VANISHED
            elif isinstance(found := self._decode(tp, result.now), LeaderAndIsr):
                current[tp] = found
                changed.stale.append(tp)
            else:
                changed.failed[tp] = found
        self._context.set_leadership(current)

    def _decode(self, tp: TopicPartition, node: Node) -> LeaderAndIsr | FailureReason:
        """Decodes a state znode. Returns a failure reason if it is corrupt or a newer controller wrote it."""
        try:
            state = decode_state(tp, node.data, node.stat.version)
        except CorruptZnodeError as error:
            self._skipped.unreadable(error, node, event="read state")
            return FailureReason.NO_STATE
        return state if state.controller_epoch <= self._context.epoch else FailureReason.SUPERSEDED

    async def _write(self, ops: Sequence[Create | SetData]) -> list[WriteResult]:
        """Writes with the fence. If fenced, records the rejected paths and raises FencedError."""
        try:
            return await self._store.write_each(ops, fence=await fence_of_states(self._context, self._store))
        except FencedError:
            paths = [op.path for op in ops[:MAX_PATHS_RECORDED]]
            self._record(ControllerFenced(epoch=self._context.epoch, paths=paths, count=len(ops)))
            raise


class Rewrite:
    """A read-modify-write loop over cached partition states, which retries version conflicts.

    while states := await rewrite.states():
        await rewrite.write(decide(states))
    """

    def __init__(self, znodes: StateZnodes, tps: Iterable[TopicPartition]) -> None:
        self.changed = WriteOutcome()
        """The accumulated outcome, complete when the loop ends."""
        self._znodes = znodes
        self._pending = tps

    async def states(self) -> States:
        """Returns the cached states that still need a decision. The loop ends when there are none."""
        states: States = {}
        async for chunk in Chunks(self._pending):
            for tp in chunk:
                if (state := self._znodes.known(tp)) is None:
                    self.changed.failed[tp] = FailureReason.NO_STATE
                else:
                    states[tp] = state
        self._pending = ()
        return states

    async def write(self, decided: Mapping[TopicPartition, LeaderAndIsr]) -> None:
        """Writes the changed states and queues version conflicts for the next round. Raises FencedError."""
        written = await self._znodes.compare_and_set(decided)
        self.changed.written.update(written.written)
        self.changed.failed.update(written.failed)
        self._pending = written.stale

    async def read_again(self, decided: Mapping[TopicPartition, LeaderAndIsr]) -> None:
        """Rereads states that needed no write, and queues those that changed in ZooKeeper for the next round."""
        self._pending = [*self._pending, *await self._znodes.load_changed(decided)]
