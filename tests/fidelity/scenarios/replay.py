"""Replays a recorded scenario on built-in nodes with stub brokers, and logs the results in the recording's format."""

from __future__ import annotations

import json
from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Any

from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.runtime.ports import ConnectionClosedError
from pytest_kcontroller.stubs.requests import ReceivedRequest, State
from pytest_kcontroller.wire.messages import (
    LeaderAndIsrPartitionState,
    StopReplicaPartitionState,
    UpdateMetadataPartitionState,
)
from pytest_kcontroller.zookeeper.session import (
    NodeExistsError,
    NoNodeError,
)
from pytest_kcontroller.zookeeper.txn import Txn
from pytest_kcontroller.zookeeper.znodes import (
    BROKER_IDS,
    TOPICS,
    parse_state_path,
    state_path,
    topic_path,
)
from tests.fidelity.scenarios.records import Entry, Record, Step
from tests.fidelity.scenarios.scene import Backend, Scene


class Replay:
    def __init__(self, backend: Backend, record: Record) -> None:
        self._scene, self._record = scene, record = Scene(backend, record.stubs), record
        self._log: list[Entry] = []
        self._steps: Mapping[str, Callable[..., Awaitable[Any]]] = {
            "create": scene.create,
            "extend": scene.extend,
            "delete": scene.delete,
            "stop": scene.stop_stub,
            "start": scene.start_stub,
            "bounce": scene.bounce,
            "depose": scene.depose,
            "kill": scene.kill,
            "elect": scene.elect,
            "reassign": scene.reassign,
            "unclean": scene.unclean,
            "isr": scene.isr,
            "alter": scene.alter,
            "logdir": scene.logdir,
            "shutdown": scene.shutdown,
            "nothing": _nothing,
        }

    async def run(self) -> list[Entry]:
        try:
            await self._run_steps()
        finally:
            await self._scene.stop()
        return json.loads(json.dumps(self._log))  # type: ignore[no-any-return]

    async def _run_steps(self) -> None:
        await self._scene.start()
        for step in self._record.steps:
            await self._run_step(step)
            if self._log[-1].get("restless"):
                break
        self._add_znodes(await self._scene.backend.txns())

    async def _run_step(self, step: Step) -> None:
        before = {number: len(stub.requests) for number, stub in self._scene.stubs.items()}
        step = await self._resolve(step)
        response: Any = None
        try:
            response = await self._steps[step[0]](*step[1:])
        except (NodeExistsError, NoNodeError, ConnectionClosedError) as error:
            response = type(error).__name__
        settled = await self._scene.settle()
        self._log.append(
            {
                **({} if settled else {"restless": True}),
                "step": step,
                "ans": response,
                "upto": self._scene.backend.cluster.admin.last_zxid,
                "got": {
                    number: [
                        entry for request in stub.requests[before[number] :] for entry in partition_entries(request)
                    ]
                    for number, stub in self._scene.stubs.items()
                },
                "cache": {
                    number: {str(tp): _as_dict(state) for tp, state in stub.metadata.items()}
                    for number, stub in self._scene.stubs.items()
                },
                "nodes": await self._scene.children(),
            }
        )

    def _add_znodes(self, txns: Sequence[Txn]) -> None:
        """Adds to each log entry the znode writes made during its step, by any client."""
        after = 0
        for entry in self._log:
            entry["znodes"] = written([txn for txn in txns if after < txn.zxid <= entry["upto"]])
            after = entry["upto"]

    async def _resolve(self, step: Step) -> Step:
        """Resolves an ISR step to all replicas that are live now. The step becomes a no-op if the partition has no
        leader.
        """
        if step[0] not in ("isr", "alter"):
            return step
        kind, topic, partition = step[:3]
        try:
            state = await self._scene.json(state_path(TopicPartition(topic, partition)))
            replicas = (await self._scene.json(topic_path(topic)))["partitions"][str(partition)]
        except (NoNodeError, KeyError):
            return ("nothing",)
        live = [int(name) for name in await self._scene.names(BROKER_IDS)]
        joining = sorted(broker for broker in replicas if broker in live and broker not in state["isr"])
        return (kind, topic, partition, state["isr"] + joining) if state["leader"] != -1 else ("nothing",)


async def _nothing() -> None:
    return


def partition_entries(request: ReceivedRequest) -> list[list[Any]]:
    """Returns the per-partition entries of a LeaderAndIsr or StopReplica request."""
    return [
        [_KIND[type(state)], tp.topic, tp.partition, _as_dict(state)]
        for tp, state in request.states
        if type(state) in _KIND
    ]


_KIND = {LeaderAndIsrPartitionState: "LeaderAndIsr", StopReplicaPartitionState: "StopReplica"}


def _as_dict(state: State) -> dict[str, Any]:
    """Converts a partition state to the field names of the recordings."""
    if isinstance(state, StopReplicaPartitionState):
        return {"le": state.leader_epoch, "delete": state.delete_partition}
    common = {
        "ce": state.controller_epoch,
        "leader": state.leader,
        "le": state.leader_epoch,
        "isr": list(state.isr),
        "replicas": list(state.replicas),
    }
    if isinstance(state, UpdateMetadataPartitionState):
        return common | {"pe": state.zk_version, "offline": list(state.offline_replicas)}
    return common | {
        "pe": state.partition_epoch,
        "adding": list(state.adding_replicas),
        "removing": list(state.removing_replicas),
        "new": state.is_new,
        "rec": state.leader_recovery_state,
    }


def written(txns: Sequence[Txn]) -> dict[str, list[Any]]:
    """Returns, by path and in order, every write to a partition state and every update of a topic znode."""
    found: dict[str, list[Any]] = {}
    for op in (op for txn in txns if not txn.rejected for op in txn.ops):
        path = op.path or ""
        if parse_state_path(path) is not None:
            if op.type == "delete":
                found.setdefault(path, []).append("deleted")
            elif op.data:
                found.setdefault(path, []).append(json.loads(op.data))
        elif op.type == "set" and path.startswith(f"{TOPICS}/") and path.count("/") == 3 and op.data:
            value = json.loads(op.data)
            found.setdefault(path, []).append({k: v for k, v in value.items() if k not in ("topic_id", "version")})
    return found
