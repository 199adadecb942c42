"""The `execute_plan` admin action, which executes a reassignment plan in batches (docs/3-reference/campaigns.md)."""

import asyncio
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from random import Random  # noqa: TID251 - the type only
from typing import Any, Self

from kcontroller_chaos.admin.action import AdminAction
from kcontroller_chaos.admin.situation import Situation
from kcontroller_chaos.faults import parameter
from pytest_kcontroller.cluster.admin.legacy import create_znode
from pytest_kcontroller.cluster.admin.reassignments import Targets
from pytest_kcontroller.cluster.capabilities import BROKERS, ZNODES
from pytest_kcontroller.cluster.contract import Cluster
from pytest_kcontroller.errors import EnvironmentFailure, KControllerError, UsageError
from pytest_kcontroller.model.cluster import Assignment, TopicPartition
from pytest_kcontroller.model.history import HistoryEvent
from pytest_kcontroller.zookeeper.session import Exists, GetData, Node, NoNodeError, Stat, ZkSession
from pytest_kcontroller.zookeeper.znodes import (
    REASSIGN_PARTITIONS,
    CorruptZnodeError,
    decode_topic,
    encode_reassignments,
    topic_path,
)

POLL_S = 0.02
STALL_S = 30.0
"""How long a plan may make no progress in an undisturbed cluster."""
START_S = 0.1
"""Further time for each partition of the batch. The controller starts them all before it completes one."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ExecutePlan(AdminAction):
    """Executes a reassignment plan in batches, and succeeds when all of it has completed.

    Each batch is written to /admin/reassign_partitions once that znode is gone, because Kafka reads it only when it is
    created (KAFKA-9478). The znode survives a controller failover, and its entries wait for brokers that are down.
    """

    kind = "execute_plan"
    needs = (BROKERS, ZNODES)

    plan: str | Mapping[str, Any] = field(
        hash=False, metadata={"help": "file with reassignment JSON, relative to the campaign file"}
    )
    """Loading a campaign replaces the name with a table: `file`, `replicas` by TOPIC-PARTITION, and `notes`."""
    batch_size: int = parameter(10, "partitions per batch", least=1)

    @property
    def table(self) -> Mapping[str, Any]:
        """The expanded plan. Raises UsageError if its file was never read."""
        if isinstance(self.plan, str) or not self.plan.get("replicas"):
            hint = "load the campaign with RunSpec.from_file()"
            raise UsageError("a campaign that is given as text cannot read a plan", hint=hint)
        return self.plan

    @property
    def batches(self) -> list[Targets]:
        """The target replicas of each batch, in the order of the file."""
        named = ((name.rpartition("-"), replicas) for name, replicas in self.table["replicas"].items())
        moves = [(TopicPartition(topic, int(number)), tuple(replicas)) for (topic, _, number), replicas in named]
        return [dict(moves[at : at + self.batch_size]) for at in range(0, len(moves), self.batch_size)]

    @property
    def arguments(self) -> dict[str, Any]:
        if isinstance(self.plan, str):
            return self.parameters
        return {
            "plan": self.plan["file"],
            "partitions": len(self.plan.get("replicas", ())),
            "batch_size": self.batch_size,
        }

    async def execute(
        self, cluster: Cluster, disturbed: Callable[[], bool] = lambda: False, stall_s: float = STALL_S
    ) -> Sequence[HistoryEvent]:
        """Returns when the plan has completed. Waiting counts towards `stall_s` only while `disturbed()` is false."""
        batches = self.batches
        execution = _Execution(cluster, disturbed, stall_s)
        for index, batch in enumerate(batches):
            if (why := await execution.run(batch)) is not None:
                raise KControllerError(f"{self.table['file']} stopped at batch {index + 1} of {len(batches)}: {why}")
        return ()

    @classmethod
    def generate_random(cls, at: Situation, draw: Random) -> Self:
        raise UsageError(f"{cls.kind} needs a plan file, so it cannot be generated")


@dataclass(frozen=True, slots=True)
class _Execution:
    cluster: Cluster
    disturbed: Callable[[], bool]
    stall_s: float

    async def run(self, batch: Targets) -> str | None:
        """Requests a batch and waits for it. Returns the reason if it does not complete."""
        now = asyncio.get_running_loop().time
        requested = False
        last = None
        progress_at = now()
        error = ""
        while True:
            try:
                state = await self.cluster.write("the progress of the plan was read", partial(_progress, batch=batch))
                if state != last:
                    last = state
                    progress_at = now()
                if isinstance(state, dict) and not (
                    requested and any(assignment.reassigning for assignment in state.values())
                ):
                    if requested:
                        return _difference(batch, state)
                    write = partial(create_znode, path=REASSIGN_PARTITIONS, data=encode_reassignments(batch))
                    await self.cluster.write("a batch of the plan was requested", write)
                    requested = True
                error = ""
            except (UsageError, EnvironmentFailure, CorruptZnodeError) as failure:  # repeating a request is harmless
                error = str(failure).partition("\n")[0]
            if self.disturbed():
                progress_at = now()
            elif now() - progress_at > (limit_s := self.stall_s + START_S * len(batch)):
                why = error or await self._waits_for(batch, requested=requested)
                return f"no progress for {limit_s:g} s without faults: {why}"
            await asyncio.tasks.sleep(POLL_S)

    async def _waits_for(self, batch: Targets, *, requested: bool) -> str:
        tree = await self.cluster.tree()
        reasons = (
            tree.being_reassigned(tp) for tp in (batch if requested else tree.requested) if tp in tree.partitions
        )
        return next(filter(None, reasons), f"{REASSIGN_PARTITIONS} still exists")


async def _progress(session: ZkSession, batch: Targets) -> int | dict[TopicPartition, Assignment]:
    """Returns the zxid of the pending request or, without one, the assignments of the batch's existing partitions."""
    if isinstance(stat := await session.submit(Exists(REASSIGN_PARTITIONS)), Stat):
        return stat.mzxid
    topics: dict[str, Mapping[int, Assignment]] = {}
    for name in dict.fromkeys(tp.topic for tp in batch):
        try:
            node = await session.submit(GetData(topic_path(name)))
        except NoNodeError:
            continue
        assert isinstance(node, Node)
        topics[name] = decode_topic(name, node.data).partitions
    return {tp: topics[tp.topic][tp.partition] for tp in batch if tp.partition in topics.get(tp.topic, ())}


def _difference(batch: Targets, found: Mapping[TopicPartition, Assignment]) -> str | None:
    for tp, target in batch.items():
        if tp not in found:
            return f"{tp} does not exist"
        if (replicas := found[tp].replicas) != target:
            return f"the move of {tp} to {list(target)} was rejected, cancelled or replaced: it has {list(replicas)}"
    return None
