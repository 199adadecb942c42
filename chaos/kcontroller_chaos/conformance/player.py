"""Plays a scenario on a cluster with stub brokers, and logs each step's results in the format of a recording."""

import contextlib
import json
from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Any

from kcontroller_chaos.conformance.audit import Audit, decoded
from kcontroller_chaos.conformance.recordings import MISMATCHES, Entry, Scenario, Step
from kcontroller_chaos.conformance.scene import QUIET_S, Scene, Testbed
from pytest_kcontroller.errors import WaitTimeoutError
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.runtime.ports import ConnectionClosedError
from pytest_kcontroller.stubs.broker import StubBroker
from pytest_kcontroller.stubs.requests import ReceivedRequest, State
from pytest_kcontroller.wire.messages import (
    LeaderAndIsrPartitionState,
    StopReplicaPartitionState,
    UpdateMetadataPartitionState,
    UpdateMetadataRequest,
)
from pytest_kcontroller.zookeeper.config_znodes import TOPIC_CONFIGS, config_path
from pytest_kcontroller.zookeeper.session import Create, NodeExistsError, NoNodeError
from pytest_kcontroller.zookeeper.txn import Txn
from pytest_kcontroller.zookeeper.znodes import (
    BROKER_IDS,
    REASSIGN_PARTITIONS,
    TOPICS,
    CorruptZnodeError,
    decode_reassignments,
    parse_state_path,
    state_path,
    topic_path,
)

PATIENCE = 8
"""Results that differ from the expected ones count only after a quiet period that is this many times as long."""

Expectation = Callable[[Sequence[Entry]], bool]
"""Whether a log is as expected so far."""


class Player:
    """Plays until the scenario ends, the controller does not settle, or the log is no longer `expected`."""

    def __init__(
        self, testbed: Testbed, scenario: Scenario, expected: Expectation | None = None, quiet_s: float = QUIET_S
    ) -> None:
        self._scene = scene = Scene(testbed, scenario.stubs, scenario.racks, quiet_s)
        self._scenario = scenario
        self._expected = expected or (lambda log: True)
        self._quiet_s = quiet_s
        self._log: list[Entry] = []
        self._received = dict.fromkeys(scene.stubs, 0)
        """The number of each stub's requests that the log has."""
        self._steps: Mapping[str, Callable[..., Awaitable[Any]]] = {
            "create": scene.create,
            "extend": scene.extend,
            "delete": self._delete,
            "stop": scene.stop_stub,
            "start": scene.start_stub,
            "bounce": scene.bounce,
            "rack": scene.bounce,
            "depose": scene.depose,
            "kill": scene.kill,
            "elect": scene.elect,
            "reassign": scene.reassign,
            "move": scene.move,
            "cancel": scene.move,
            "unclean": scene.unclean,
            "isr": scene.isr,
            "alter": scene.alter,
            "logdir": scene.logdir,
            "shutdown": scene.shutdown,
            "nothing": _nothing,
        }

    async def run(self) -> list[Entry]:
        try:
            await self._scene.start()
            for step in self._scenario.steps:
                self._log.append(await self._play(step))
                if self._log[-1].get("restless") or not self._expected(self._log):
                    break
        finally:
            await self._scene.stop()
        return self._log

    async def _play(self, step: Step) -> Entry:
        step = await self._resolve(step)
        response = None
        settled = True
        try:
            response = await self._steps[step[0]](*step[1:])
        except (NodeExistsError, NoNodeError, ConnectionClosedError) as error:
            response = type(error).__name__
        except WaitTimeoutError:  # no node became the controller
            settled = False
        settled = settled and await self._scene.settle()
        entry, received = await self._observe(step, response, settled=settled)
        differs = not self._expected([*self._log, entry])
        is_last = len(self._log) + 1 == len(self._scenario.steps)  # no later step would show what comes late
        if settled and (differs or is_last):
            settled = await self._scene.settle(self._quiet_s * (PATIENCE if differs else 2))
            entry, received = await self._observe(step, response, settled=settled)
        self._received = received
        return entry if settled else entry | {"restless": True}

    async def _observe(self, step: Step, response: Any, *, settled: bool) -> tuple[Entry, dict[int, int]]:
        """Returns the results since the previous step, and the number of each stub's requests so far."""
        scene = self._scene
        after = self._log[-1]["upto"] if self._log else 0
        entry = {"step": step, "ans": response, "nodes": await scene.children(), "plan": await self._plan()}
        cluster = scene.testbed.cluster
        upto = entry["upto"] = cluster.admin.last_zxid
        txns = [txn for txn in await scene.testbed.txns() if txn.zxid <= upto]
        entry["znodes"] = written([txn for txn in txns if txn.zxid > after])
        stubs = scene.stubs.items()
        received = {number: stub.requests[self._received[number] :] for number, stub in stubs}
        entry["got"] = {
            number: [entry for request in requests for entry in partition_entries(request)]
            for number, requests in received.items()
        }
        entry["cache"] = {
            number: {str(tp): _as_dict(state) for tp, state in stub.metadata.items()} for number, stub in stubs
        }
        entry["brokers"] = {number: _racks(stub) for number, stub in stubs}
        if settled and (mismatches := Audit(txns, after).mismatches(received)):  # else there is no final state
            entry[MISMATCHES] = mismatches
        if exited := sorted({*cluster.nodes} - {*cluster.running}):
            entry["exited"] = exited
        return json.loads(json.dumps(entry)), {number: len(stub.requests) for number, stub in stubs}

    async def _delete(self, topic: str) -> None:
        """Gives the topic a config znode first, which Kafka's tools create for every topic and a deletion removes."""
        with contextlib.suppress(NodeExistsError, NoNodeError):
            await self._scene.zk(Create(config_path(TOPIC_CONFIGS, topic), b'{"version":1,"config":{}}'))
        await self._scene.delete(topic)

    async def _plan(self) -> dict[str, Any]:
        try:
            data = (await self._scene.node(REASSIGN_PARTITIONS)).data
            return {str(tp): replicas for tp, replicas in decode_reassignments(data).items()}
        except NoNodeError:
            return {}
        except CorruptZnodeError as error:
            return {"invalid": str(error)}

    async def _resolve(self, step: Step) -> Step:
        """Resolves an ISR step to all replicas that are live now, or to `nothing` if the partition has no leader."""
        if step[0] not in ("isr", "alter"):
            return step
        kind, topic, partition = step[:3]
        try:
            state = await self._scene.json(state_path(TopicPartition(topic, partition)))
            replicas = (await self._scene.json(topic_path(topic)))["partitions"][str(partition)]
            isr = list(state["isr"])
            leader = state["leader"]
        except NoNodeError, KeyError, ValueError, TypeError:  # the log has shown an invalid znode already
            return ("nothing",)
        live = [int(name) for name in await self._scene.names(BROKER_IDS)]
        joining = sorted(broker for broker in replicas if broker in live and broker not in isr)
        return (kind, topic, partition, isr + joining) if leader != -1 else ("nothing",)


async def _nothing() -> None:
    return


def _racks(stub: StubBroker) -> dict[int, str | None]:
    """Returns the live brokers of the stub's latest UpdateMetadata, with their racks."""
    messages = (request.message for request in reversed(stub.requests))
    latest = next((message for message in messages if isinstance(message, UpdateMetadataRequest)), None)
    return {} if latest is None else {broker.id: broker.rack for broker in latest.live_brokers}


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
            elif op.data or op.type in ("create", "set"):
                found.setdefault(path, []).append(decoded(op.data or b""))
        elif op.type == "set" and path.startswith(f"{TOPICS}/") and path.count("/") == 3:
            value = decoded(op.data or b"")
            found.setdefault(path, []).append({k: v for k, v in value.items() if k not in ("topic_id", "version")})
    return found
