"""Shows the auditors a scripted sequence of events, requests and disk writes, without a simulation.

The nodes 1 and 2 host the partitions `t-0` and `t-1`. Node 3 is the controller, in epoch 1. The script starts at 1 s.
"""

from __future__ import annotations

import itertools
import json
from collections.abc import Sequence
from dataclasses import asdict
from types import SimpleNamespace
from typing import Any, NamedTuple

from kcontroller_chaos.audit.exchanges import Connection
from kcontroller_chaos.audit.session import Audit
from kcontroller_chaos.effects import Effect, encode_effect
from kcontroller_chaos.history.read import History, build_history
from kcontroller_chaos.invariants import named
from pytest_kcontroller.broker.log.layout import METADATA, SEGMENT, encode_metadata
from pytest_kcontroller.cluster.base import ClusterSettings
from pytest_kcontroller.sim.tap import DiskChange
from pytest_kcontroller.wire import messages as m
from pytest_kcontroller.wire.codec import encode
from pytest_kcontroller.wire.headers import framed_request, framed_response
from pytest_kcontroller.wire.records import build_batch, with_offset_and_epoch
from pytest_kcontroller.wire.topic_ids import topic_id_text

TOPIC_ID = bytes(range(16))


class Call(NamedTuple):
    """A request that the server has read."""

    connection: Connection
    api: Any
    version: int
    correlation_id: int

    def respond(self, response: Any, *, closes: bool = False) -> None:
        """With `closes`, the server closes the connection before the client has read the response."""
        body = encode(response, self.version)
        frame = framed_response(self.correlation_id, body, tagged=self.version >= self.api.flexible_from)
        self.connection.written(frame, by_client=False)
        if closes:
            self.connection.ended("closed by the peer", by_client=True)
        self.connection.read(len(frame), by_client=True)


def batch(offset: int = 0, epoch: int = 0, value: bytes = b"a", **fields: Any) -> bytes:
    return with_offset_and_epoch(build_batch([value], **fields), offset, epoch)


class Script:
    def __init__(self, *, timed: bool = True, log_dirs: int = 1, config: dict[str, Any] | None = None) -> None:
        self.now_us, self._timed, self._config = 0, timed, config or {}
        self._events: list[dict[str, Any]] = []
        self._txns: list[dict[str, Any]] = []
        self._connections: dict[tuple[int | None, int], Connection] = {}
        self._correlation_ids = itertools.count()
        self._history: History | None = None
        world: Any = SimpleNamespace(
            clock=SimpleNamespace(now_us=lambda: self.now_us),
            events=self._events,
            zookeeper=SimpleNamespace(txns=self._txns),
            observe=lambda _: None,
        )
        settings = ClusterSettings(ids=(1, 2, 3), log_dirs=log_dirs, session_timeout_ms=1000, config=self._config)
        self._audit = Audit(world, settings, lambda: self._txns)
        for node in (1, 2, 3):
            self.start(node)
        self.txn(("create", "/controller", {"brokerid": 3}), ("set", "/controller_epoch", "1"), session="0x3")
        self.event("controller.elected", 3, epoch=1)
        self.assign([1, 2])
        self.at(1)

    def at(self, seconds: float) -> None:
        self.now_us = round(seconds * 1e6)

    # --- the history

    @property
    def last_zxid(self) -> int:
        return len(self._txns)

    def event(self, kind: str, by: int | None = None, **fields: Any) -> None:
        writer = "engine" if by is None else f"node-{by}"
        self._events.append({"writer": writer, "seq": len(self._events), "t_us": self.now_us, "kind": kind, **fields})

    def txn(self, *ops: tuple[str, str, Any], session: str = "0x9", kind: str = "multi") -> None:
        """Each operation has a type, a path and data, which is a string or a value to encode as JSON."""
        zxid = len(self._txns) + 1
        encoded = [
            {"type": op, "path": path, "data": data if isinstance(data, str) else json.dumps(data), "ephemeral": True}
            for op, path, data in ops
        ]
        line = {"writer": "zookeeper", "seq": zxid, "t_us": self.now_us, "kind": "zk.txn", "zxid": zxid}
        self._txns.append(line | {"session": session, "type": kind, "ops": encoded})

    def start(self, node: int) -> None:
        """The first broker epoch of a node is its id."""
        self.event("node.started", node, node=node)
        self.event("zk.state", node, state="connected", session=f"0x{node}")
        self.txn(("create", f"/brokers/ids/{node}", {}), session=f"0x{node}")
        self.catch_up()

    def exit(self, node: int) -> None:
        self.event("process.exited", node=node, status=-9)

    def assign(self, replicas: Sequence[int]) -> None:
        topic = {"topic_id": topic_id_text(TOPIC_ID), "partitions": {"0": list(replicas), "1": [1, 2]}}
        self.txn(("set", "/brokers/topics/t", topic))

    def configure(self, values: dict[str, str] | str) -> None:
        """A string is the content of a corrupt znode."""
        self.txn(("set", "/config/topics/t", values if isinstance(values, str) else {"version": 1, "config": values}))

    def fault(self, *effects: Effect, node: int, kind: str = "fault") -> None:
        fields = {"fault": "f", "fault_kind": kind, "node": node}
        self.event("fault.asked", **fields, effects=[encode_effect(one) for one in effects])
        self.event("fault.applied", **fields)

    def heal(self, node: int) -> None:
        self.event("fault.healed", fault="f", node=node)

    def catch_up(self) -> None:
        """The auditors receive events only with the next step."""
        self._audit.disk(DiskChange("client", "flush", "other"))

    # --- requests

    def connect(self, client: int | None, server: int, plane: str = "") -> None:
        source = "client" if client is None else f"node-{client}"
        self._connections[client, server] = self._audit.connection(source, f"node-{server}", plane)

    def send(self, client: int | None, server: int, request: Any, version: int | None = None) -> Call:
        if (client, server) not in self._connections:
            self.connect(client, server)
        connection, api = self._connections[client, server], m.APIS[request.API_KEY]
        version = api.max_version if version is None else version
        body, number = encode(request, version), next(self._correlation_ids)
        frame = framed_request(request.API_KEY, version, number, b"", body, tagged=version >= api.flexible_from)
        connection.written(frame, by_client=True)
        connection.read(len(frame), by_client=False)
        return Call(connection, api, version, number)

    def reconnect(self, client: int, server: int) -> None:
        self._connections.pop((client, server)).ended("closed locally", by_client=True)

    def leader_and_isr(self, node: int, leader: int = 1, epoch: int = 0, partitions: Sequence[int] = (0,)) -> Call:
        states = [
            m.LeaderAndIsrPartitionState(
                partition_index=number,
                controller_epoch=1,
                leader=leader,
                leader_epoch=epoch,
                isr=(1, 2),
                partition_epoch=0,
                replicas=(1, 2),
            )
            for number in partitions
        ]
        topics = [m.LeaderAndIsrTopicState(topic_name="t", topic_id=TOPIC_ID, partition_states=states)]
        request = m.LeaderAndIsrRequest(
            controller_id=3, controller_epoch=1, broker_epoch=node, topic_states=topics, live_leaders=[]
        )
        return self.send(3, node, request)

    def role(self, node: int, leader: int = 1, epoch: int = 0, partitions: Sequence[int] = (0,)) -> None:
        """The node accepts a LeaderAndIsr with the ISR [1, 2]."""
        self.leader_and_isr(node, leader, epoch, partitions)
        count = len(partitions)
        columns = {"partition": list(partitions), "leader": [leader] * count, "leader_epoch": [epoch] * count}
        self.event(f"broker.become-{'leader' if node == leader else 'follower'}", node, topics={"t": columns})
        self.catch_up()

    def fetch(
        self, client: int | None, offset: int = 0, epoch: int = -1, count: int = 1, version: int | None = None
    ) -> Call:
        """Fetches the first `count` partitions from node 1."""
        entries = [
            m.FetchPartition(partition=number, current_leader_epoch=epoch, fetch_offset=offset, partition_max_bytes=999)
            for number in range(count)
        ]
        topics = [m.FetchTopic(topic="t", partitions=entries)]
        return self.send(
            client, 1, m.FetchRequest(replica_id=client or -1, max_wait_ms=500, min_bytes=1, topics=topics), version
        )

    # --- disks

    def disk(self, node: int, operation: Any, name: str = "", data: bytes = b"") -> None:
        self._audit.disk(DiskChange(f"node-{node}", operation, name, data))

    def create_log(self, node: int, directory: str = "t-0", topic_id: bytes = TOPIC_ID) -> None:
        self.disk(node, "write", f"{directory}/{METADATA}", encode_metadata(topic_id_text(topic_id)))

    def append(self, node: int, data: bytes, directory: str = "t-0") -> None:
        self.disk(node, "append", f"{directory}/{SEGMENT}", data)

    # --- results

    def history(self) -> History:
        """Ends the run."""
        if self._history is None:
            self.event("run.ended")
            self._audit.finish()
            for result in self._audit.results():
                assert not result.error, result.error
                self.event(result.kind, **asdict(result))
            timing = {"bound_us": 500_000, "scale": 1, "session_timeout_ms": 1000, "config": self._config}
            if self._timed:
                self.event("run.timing", **timing)
            self._history = build_history([*self._events, *self._txns])
        return self._history

    def breaks(self, invariant: str, rule: str) -> bool:
        """Whether the invariant reports a violation of this rule."""
        first = named(invariant).check(self.history())
        return any((one.witness or {}).get("rule") == rule for one in (first, *getattr(first, "others", ())))

    def unchecked(self, invariant: str) -> str:
        return "; ".join(named(invariant).evaluate(self.history()).get("unchecked", ()))


def fetched(*errors: int, records: bytes = b"", high_watermark: int = 0) -> m.FetchResponse:
    """A response with one partition for each error code."""
    results = [
        m.FetchedPartition(partition_index=number, error_code=error, high_watermark=high_watermark, records=records)
        for number, error in enumerate(errors)
    ]
    return m.FetchResponse(responses=[m.FetchableTopicResponse(topic="t", partitions=results)])
