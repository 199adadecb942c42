"""A passive stub broker: it hosts no replicas, checks no epochs and does not renew an expired session.

Like a node, it runs on real sockets or in a simulation.
"""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, replace
from typing import Any, Protocol

from pytest_kcontroller.broker.registration import register
from pytest_kcontroller.errors import EnvironmentFailure, UsageError
from pytest_kcontroller.model.cluster import UNKNOWN_EPOCH, Address, Broker, TopicPartition
from pytest_kcontroller.runtime.ports import Clock, ConnectionClosedError, ServerSocket, Stream, Transport
from pytest_kcontroller.runtime.timeouts import within
from pytest_kcontroller.stubs.requests import ReceivedRequest
from pytest_kcontroller.stubs.responses import SERVED, Rule, Rules, build_response
from pytest_kcontroller.wire.client import RequestClient
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.message import Request, Response
from pytest_kcontroller.wire.messages import (
    AlterPartitionBrokerState,
    AlterPartitionPartition,
    AlterPartitionRequest,
    AlterPartitionResponse,
    AlterPartitionTopic,
    ApiKey,
    ControlledShutdownRequest,
    ControlledShutdownResponse,
    LeaderAndIsrPartitionState,
    UpdateMetadataPartitionState,
    UpdateMetadataRequest,
)
from pytest_kcontroller.wire.server import Service, serve
from pytest_kcontroller.wire.topic_ids import ZERO_TOPIC_ID
from pytest_kcontroller.zookeeper.session import SessionEvent, SessionExpiredError, SessionState, ZkConnector, ZkError
from pytest_kcontroller.zookeeper.store import Store
from pytest_kcontroller.zookeeper.znodes import (
    BROKER_IDS,
    CONTROLLER,
    broker_path,
    decode_broker,
    decode_controller,
)

ANY_PORT = Address("127.0.0.1", 0)
RESPONSE_TIMEOUT_S = 30.0
"""How long a stub waits for the controller's response (Kafka's controller.socket.timeout.ms)."""


class StubRuntime(Protocol):
    """The parts of a runtime that a stub broker uses."""

    @property
    def clock(self) -> Clock: ...
    @property
    def zookeeper(self) -> ZkConnector: ...
    @property
    def transport(self) -> Transport: ...


@dataclass(frozen=True, slots=True)
class StubHost:
    """The `StubRuntime` of one stub broker. `where` describes its ZooKeeper in error messages."""

    where: str
    clock: Clock
    zookeeper: ZkConnector
    transport: Transport


class StubBroker:
    """A stub broker. It listens on a free port at the first start, and on the same port after that.

    `KStub` documents the recorded state and the response rules. It registers its address under each name in
    `listeners`. `where` names ZooKeeper in error messages.
    `start_limit_s` is the timeout for opening a session, and again for registering; None waits forever.
    """

    def __init__(
        self,
        id: int,
        runtime: StubRuntime,
        *,
        address: Address = ANY_PORT,
        rack: str | None = None,
        listeners: Sequence[str] = ("PLAINTEXT",),
        where: str = "",
        start_limit_s: float | None = None,
    ) -> None:
        self.id = id
        self.address = address
        self.rack = rack
        self._listeners = listeners
        self._where = where
        self._start_limit_s = start_limit_s
        self.epoch = UNKNOWN_EPOCH
        """The czxid of the latest registration."""
        self.session_timeout_ms = 0
        """The timeout that ZooKeeper granted to the latest session."""
        self.requests: list[ReceivedRequest] = []
        self.rejected: list[str] = []
        self.metadata: dict[TopicPartition, UpdateMetadataPartitionState] = {}
        self.live_brokers: dict[int, Address] = {}
        self.replicas: dict[TopicPartition, LeaderAndIsrPartitionState] = {}
        self.topic_ids: dict[str, bytes] = {}
        self._runtime = runtime
        self._rules = Rules()
        self._released = asyncio.Event()
        self._received = asyncio.Event()
        self._listening: ServerSocket | None = None
        self._store: Store | None = None

    # --- Lifecycle

    @property
    def registered(self) -> bool:
        """Whether the stub has a live session, and therefore a registration."""
        return self._store is not None and self._store.session.state in (SessionState.CONNECTED, SessionState.SUSPENDED)

    async def start(self) -> None:
        """Listens and registers. Raises EnvironmentFailure if the port or id is taken or ZooKeeper is unresponsive."""
        if self._listening is None:
            try:
                self._listening = await self._runtime.transport.listen(self.address, self._serve)
            except OSError as error:
                raise EnvironmentFailure(f"stub broker {self.id} cannot listen on {self.address}: {error}") from None
            self.address = self._listening.address
        if not self.registered:
            await self._register(await self._new_session())

    @property
    def session_id(self) -> int | None:
        """The id of the stub's session, even if it has expired. None if the stub is stopped."""
        return None if self._store is None else self._store.session.session_id

    async def stop(self) -> None:
        """Closes the session and all connections immediately, as an exiting broker does. Idempotent."""
        store, self._store = self._store, None
        if store is not None:
            await store.session.close()
        listening, self._listening = self._listening, None
        if listening is not None:
            await listening.close()
        self._release()

    async def bounce(self) -> None:
        """Re-registers in a new session, so quickly that the controller may miss the gap. Raises like `start`."""
        new = await self._new_session()
        old = self._store
        if old is not None:
            await old.session.close()
        await self._register(new)

    async def _new_session(self) -> Store:
        return await self._await_zookeeper(self._open(), self._start_limit_s)

    async def _open(self) -> Store:
        store = await Store.open(self._runtime.zookeeper, _ignore)
        try:
            await store.ensure_paths([BROKER_IDS])
        except BaseException:
            store.session.abandon()
            raise
        return store

    async def _register(self, store: Store) -> None:
        self._store = store
        self.session_timeout_ms = store.session.timeout_ms
        broker = Broker(id=self.id, address=self.address, rack=self.rack)
        wait_s = 2 * store.session.timeout_ms / 1000
        limit_s = None if self._start_limit_s is None else wait_s + self._start_limit_s
        registering = register(
            store, store.session, broker, self._runtime.clock, wait_us=round(wait_s * 1e6), listeners=self._listeners
        )
        try:
            self.epoch = await self._await_zookeeper(registering, limit_s)
        except BaseException:
            self._store = None  # do not keep a session without a registration
            store.session.abandon()
            raise

    async def _await_zookeeper[T](self, work: Awaitable[T], limit_s: float | None) -> T:
        """Awaits a ZooKeeper operation. Raises EnvironmentFailure if it fails or times out."""
        try:
            async with within(limit_s):
                return await work
        except TimeoutError:
            what = f"ZooKeeper did not respond to stub broker {self.id} within {limit_s:g} s"
            hint = "check that ZooKeeper is running at that address, and is neither paused nor cut off"
            raise EnvironmentFailure(what, where=self._where, hint=hint) from None
        except SessionExpiredError:
            what = f"the session of stub broker {self.id} has ended"
            raise EnvironmentFailure(what, where=self._where, hint="call start() to open a new one") from None
        except ZkError as error:
            what = f"ZooKeeper rejected a request of stub broker {self.id}: {error}"
            raise EnvironmentFailure(what, where=self._where) from None

    # --- Received requests

    async def _serve(self, stream: Stream) -> None:
        connection = _Connection(self)
        await serve(stream, connection.service())

    def record(self, message: Request[Response], version: int) -> ReceivedRequest:
        """Records a request and the partition states in it."""
        request = ReceivedRequest(
            api=ApiKey(message.API_KEY), version=version, at_us=self._runtime.clock.now_us(), message=message
        )
        self.requests.append(request)
        self.topic_ids |= request.topic_ids if request.api == ApiKey.LEADER_AND_ISR else {}
        for tp, state in request.states:
            if isinstance(state, UpdateMetadataPartitionState):
                self.metadata[tp] = state
            elif isinstance(state, LeaderAndIsrPartitionState):
                self.replicas[tp] = state
        if isinstance(message, UpdateMetadataRequest):
            brokers = message.live_brokers
            self.live_brokers = {
                b.id: Address(b.endpoints[0].host, b.endpoints[0].port) for b in brokers if b.endpoints
            }
        self._received.set()
        return request

    async def wait_for(self, wanted: Callable[[ReceivedRequest], bool], *, after: int = 0) -> ReceivedRequest:
        """Returns the first request that matches `wanted`, skipping the first `after`. Waits without a timeout."""
        while True:
            for request in self.requests[after:]:
                if wanted(request):
                    return request
            after = len(self.requests)
            self._received.clear()
            await self._received.wait()

    # --- Response rules

    def add_rule(self, rule: Rule) -> None:
        self._rules.add(rule)

    def respond_normally(self) -> None:
        """Clears all rules and sends the withheld responses."""
        self._rules.clear()
        self._release()

    def _release(self) -> None:
        self._released.set()
        self._released = asyncio.Event()

    async def respond(self, request: ReceivedRequest) -> Response:
        """Applies the matching rules and returns the response. Raises ConnectionClosedError to close the connection."""
        rules = self._rules.consume(request)
        if any(rule.hang_up for rule in rules):
            raise ConnectionClosedError(f"stub broker {self.id} hangs up")
        if delay_us := sum(rule.delay_us for rule in rules):
            await self._runtime.clock.sleep_us(delay_us)
        if any(rule.hold for rule in rules):
            await self._released.wait()
        return build_response(request, rules)

    # --- Requests to the controller

    async def controlled_shutdown(
        self, *, broker_epoch: int | None = None, version: int | None = None, timeout_s: float = RESPONSE_TIMEOUT_S
    ) -> ControlledShutdownResponse:
        """Sends a ControlledShutdown request of `version` (1 to 3; None: the newest) and returns the response.

        Raises EnvironmentFailure if there is no controller or it does not respond.
        """
        epoch = self.epoch if broker_epoch is None else broker_epoch
        return await self.send_to_controller(
            ControlledShutdownRequest(broker_id=self.id, broker_epoch=epoch), version, timeout_s
        )

    async def alter_partition(
        self,
        topic: str,
        partition: int,
        isr: tuple[int, ...],
        *,
        leader_epoch: int | None = None,
        partition_epoch: int | None = None,
        broker_epoch: int | None = None,
        version: int | None = None,
        timeout_s: float = RESPONSE_TIMEOUT_S,
    ) -> AlterPartitionResponse:
        """Sends an AlterPartition request for this ISR and returns the response.

        The epochs default to those of the partition's latest LeaderAndIsr request or AlterPartition response. Raises
        UsageError if there was no such request, and EnvironmentFailure like `controlled_shutdown`.
        """
        tp = TopicPartition(topic, partition)
        if (known := self.replicas.get(tp)) is None:
            raise UsageError(
                f"stub broker {self.id} has received no LeaderAndIsr for {tp}",
                hint="only the partition's leader can change the ISR",
            )
        entry = AlterPartitionPartition(
            partition_index=partition,
            leader_epoch=known.leader_epoch if leader_epoch is None else leader_epoch,
            partition_epoch=known.partition_epoch if partition_epoch is None else partition_epoch,
            new_isr=isr,  # up to version 2; later versions add epochs, which only KRaft uses (KIP-903)
            new_isr_with_epochs=[AlterPartitionBrokerState(broker_id=broker) for broker in isr],
        )
        topic_id = self.topic_ids.get(topic, ZERO_TOPIC_ID)
        request = AlterPartitionRequest(
            broker_id=self.id,
            broker_epoch=self.epoch if broker_epoch is None else broker_epoch,
            topics=[AlterPartitionTopic(topic_name=topic, topic_id=topic_id, partitions=[entry])],
        )
        response = await self.send_to_controller(request, version, timeout_s)
        self._update_isr(tp, response)
        return response

    def _update_isr(self, tp: TopicPartition, response: AlterPartitionResponse) -> None:
        for result in (partition for topic in response.topics for partition in topic.partitions):
            if result.error_code == ErrorCode.NONE:
                epoch = result.partition_epoch
                self.replicas[tp] = replace(self.replicas[tp], isr=result.isr, partition_epoch=epoch)

    async def send_to_controller[R: Response](
        self, request: Request[R], version: int | None = None, timeout_s: float = RESPONSE_TIMEOUT_S
    ) -> R:
        """Sends a request to the controller that ZooKeeper names.

        Raises EnvironmentFailure if there is none, or if ZooKeeper or the controller does not respond within
        `timeout_s`.
        """
        clock = self._runtime.clock
        deadline_us = clock.now_us() + round(timeout_s * 1e6)
        address = await self._await_zookeeper(self._controller_address(), timeout_s)
        client = RequestClient(self._runtime.transport, address, client_id=f"stub-broker-{self.id}")
        try:
            return await client.request(request, version=version, timeout_us=max(0, deadline_us - clock.now_us()))
        except ConnectionClosedError as error:
            raise EnvironmentFailure(f"stub broker {self.id} got no response from the controller: {error}") from None
        finally:
            client.close()

    async def _controller_address(self) -> Address:
        if self._store is None:
            raise UsageError(f"stub broker {self.id} is stopped", hint="start() it first")
        if (znode := await self._store.get(CONTROLLER)) is None:
            raise EnvironmentFailure("there is no controller to send the request to", where=CONTROLLER)
        controller = decode_controller(znode.data)
        if (node := await self._store.get(broker_path(controller))) is None:
            raise EnvironmentFailure(f"the controller {controller} is not registered", where=broker_path(controller))
        return decode_broker(controller, node.data, node.stat.czxid).address


class _Connection:
    """One connection. Its requests are sequential, so each response is for the latest received request."""

    def __init__(self, stub: StubBroker) -> None:
        self._stub = stub
        self._last: ReceivedRequest | None = None

    def service(self) -> Service:
        handlers: dict[int, Any] = {int(api): self._respond for api in SERVED}
        return Service(handlers=handlers, on_request=self._receive, on_rejected=self._stub.rejected.append)

    def _receive(self, message: Request[Response], version: int) -> None:
        if message.API_KEY in SERVED:
            self._last = self._stub.record(message, version)

    async def _respond(self, message: Request[Response]) -> Response:
        assert self._last is not None
        return await self._stub.respond(self._last)


def _ignore(store: Store, event: SessionEvent) -> None:
    """Discards session events: a stub sets no watches."""
