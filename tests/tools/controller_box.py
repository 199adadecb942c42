"""Runs a real Controller and Store on a simulated ZooKeeper, without brokers or sockets.

    with ControllerBox(brokers=(1, 2, 3)) as box:
        box.create_topic("t", [[1, 2]])
        box.start()  # election and failover
        box.forget()  # clear the recorded reads, writes and requests
        box.remove_broker(1)
        assert box.state("t-0").leader == 2
        assert box.recipients("LeaderAndIsr") == {2: ["t-0"]}

Brokers are only znodes that the box writes. Controller requests go through the codec and are recorded. Each action
returns when the controller is idle; inside `with box.paused():` events pile up instead. Partitions are named like `t-0`.
"""

import asyncio
import base64
import hashlib
from collections.abc import Callable, Coroutine, Iterator, Mapping, Sequence
from contextlib import contextmanager
from types import TracebackType
from typing import Any, Self, TypeVar

from kcontroller_plugins.assignments.rack_aware import RackAwareStrategy
from pytest_kcontroller.controller.channels import ResponseCallback
from pytest_kcontroller.controller.controller import Controller
from pytest_kcontroller.controller.events.event import RequestEvent
from pytest_kcontroller.hookspecs import LeaderSelector
from pytest_kcontroller.model.cluster import Address, Assignment, Broker, LeaderAndIsr, TopicPartition, TopicState
from pytest_kcontroller.model.election import ElectionReason
from pytest_kcontroller.plugin.manager import load_plugins
from pytest_kcontroller.runtime.nursery import Nursery
from pytest_kcontroller.runtime.plugin_guard import LIMIT_S
from pytest_kcontroller.runtime.ports import Stream
from pytest_kcontroller.runtime.scheduler import Scheduler
from pytest_kcontroller.sim.world import World
from pytest_kcontroller.sim.zookeeper.session import SimSession
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import (
    AlterPartitionBrokerState,
    AlterPartitionPartition,
    AlterPartitionRequest,
    AlterPartitionTopic,
    ControlledShutdownRequest,
)
from pytest_kcontroller.wire.server import Handler, Service, serve
from pytest_kcontroller.wire.topic_ids import topic_uuid
from pytest_kcontroller.zookeeper.session import (
    Create,
    Delete,
    MultiRead,
    Request,
    SessionEvent,
    SessionState,
    SetData,
    StateEvent,
    WriteOp,
)
from pytest_kcontroller.zookeeper.store import CHUNK_OPS, Store
from pytest_kcontroller.zookeeper.txn import Op, Txn
from pytest_kcontroller.zookeeper.znodes import (
    CONTROLLER,
    CONTROLLER_EPOCH,
    PERSISTENT_PATHS,
    broker_path,
    decode_state,
    decode_topic,
    delete_topic_path,
    encode_broker,
    encode_controller,
    encode_controller_epoch,
    encode_state,
    encode_topic,
    parse_state_path,
    state_parents,
    state_path,
    topic_path,
)
from tests.tools.broker_responses import response_to
from tests.tools.recording_channels import RecordingChannels, Sent

T = TypeVar("T")
Replicas = Sequence[Sequence[int]]
"""The replicas of partition 0, 1, ..."""

NODE = 1
"""The controller's broker id."""
CONTROLLER_HOST, OUTSIDE = "controller", "outside"
"""The two simulated processes: the controller, and the one that writes to ZooKeeper for the test."""
SESSION_MS = 60_000
QUIET_US = 300_000
"""The simulation counts as idle after this long without activity. It exceeds the ZooKeeper client's reconnect delay."""

_DEFAULT_SELECTORS = load_plugins(installed=False).selectors_for({})


def partition(name: str) -> TopicPartition:
    """Parses a name like `t-0`."""
    topic, _, number = name.rpartition("-")
    return TopicPartition(topic, int(number))


class ControllerBox:
    """One controller under test, with methods to drive it and inspect what it did."""

    def __init__(
        self,
        *,
        brokers: Sequence[int] = (1, 2, 3),
        config: Mapping[str, Any] | None = None,
        selectors: Mapping[ElectionReason, LeaderSelector] = _DEFAULT_SELECTORS,
        chunk_ops: int = CHUNK_OPS,
        plugin_limit_s: float = LIMIT_S,
        controllers: Sequence[int] = (),
    ) -> None:
        """`config` uses Kafka's setting names. `chunk_ops` goes to Store and the rest to Controller."""
        self._scheduler = Scheduler()
        self._world = World(self._scheduler, seed=1)
        self._loop = self._scheduler.process(CONTROLLER_HOST)
        self._outside = self._scheduler.process(OUTSIDE)
        self._chunk_ops = chunk_ops
        self._runtime = self._world.runtime(self._loop, CONTROLLER_HOST, session_timeout_ms=SESSION_MS)
        self.controller = Controller(
            self._runtime,
            NODE,
            config or {},
            selectors,
            _DEFAULT_SELECTORS,
            _link,
            channels=self.make_channels,
            plugin_limit_s=plugin_limit_s,
            controllers=controllers,
            default_strategy=RackAwareStrategy(),
        )
        self.terms: list[RecordingChannels] = []
        """The channels of each term, the newest last."""
        self.sessions: list[SimSession] = []
        """The controller's sessions, the newest last."""
        self.connections = 0
        """The number of open connections to the listeners of `serve`."""
        self._sent: list[Sent] = []
        self._requests: list[Request] = []
        self._events_from = self._txns_from = self._bugs_from = 0
        self._pause_after: str | None = None
        self._world.zookeeper.on_request = self._note_request
        self._others = self._run_outside(self._open_outside)
        self._run_outside(lambda: self._others.ensure_paths(PERSISTENT_PATHS))
        for broker in (*brokers, *controllers):
            self.register_broker(broker)

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, raised: BaseException | None, trace: TracebackType | None
    ) -> None:
        self._scheduler.close()
        if raised is None:
            bugs = self.take_bugs()
            assert not bugs, f"the controller survived exceptions that the test did not take: {bugs}"
            assert not self._loop.errors, f"callbacks of the controller raised: {self._loop.errors}"

    # --- controller lifecycle

    def start(self) -> None:
        """Opens the first session and runs for election."""
        self._loop.create_task(self._run_sessions(), name="sessions")
        self.settle()

    def settle(self) -> None:
        """Runs the simulation until it is idle."""
        ran = -1
        while ran != self._scheduler.ran:
            ran = self._scheduler.ran
            self._scheduler.run(self._scheduler.now_us + QUIET_US)

    def pass_time(self, seconds: float) -> None:
        """Advances simulated time, then settles."""
        self._scheduler.run(self._scheduler.now_us + round(seconds * 1_000_000))
        self.settle()

    @contextmanager
    def paused(self) -> Iterator[None]:
        """Pauses the controller's process, so that it sees the block's changes all at once afterwards."""
        self._scheduler.pause(self._loop)
        yield
        self.resume()

    def pause_after_reading(self, path: str) -> None:
        """The controller's next read of `path` pauses it until `resume`, so the test can outdate the result."""
        self._pause_after = path

    def resume(self) -> None:
        assert self._pause_after is None, f"the controller has not read {self._pause_after}"
        self._scheduler.resume(self._loop)
        self.settle()

    def hold(self, point: str) -> None:
        """The controller's next task that reaches the hold point waits there."""
        self._runtime.holds.arm(point)

    def release(self, point: str) -> None:
        self._runtime.holds.release(point)
        self.settle()

    def expire_session(self) -> None:
        """Expires the controller's session. It opens a new one after handling the expiry."""
        self._world.zookeeper.expire(self.sessions[-1].session_id)
        self.settle()

    def end(self) -> None:
        """Kills the controller's process and expires its session."""
        self._scheduler.kill(self._loop)
        self._world.zookeeper.expire(self.sessions[-1].session_id)
        self.settle()

    def depose(self, by: int = 2) -> None:
        """Makes broker `by` the controller, with the next epoch."""
        node = self._run_outside(lambda: self._others.get(CONTROLLER_EPOCH))
        assert node is not None
        self.write(
            Delete(CONTROLLER),
            Create(CONTROLLER, encode_controller(by, 0), ephemeral=True),
            SetData(CONTROLLER_EPOCH, encode_controller_epoch(int(node.data) + 1)),
        )

    def run(self, work: Coroutine[Any, Any, T]) -> T:
        """Runs `work` in the controller's process, next to its event loop, until it completes."""
        return self._scheduler.run_until_complete(self._loop.create_task(work, name="test"))

    # --- external changes in ZooKeeper

    def write(self, *ops: WriteOp) -> None:
        """Commits one transaction from another session."""
        self._run_outside(lambda: self._others.write_all(ops))
        self.settle()

    def register_broker(self, broker: int, *, rack: str | None = None) -> None:
        self.write(Create(broker_path(broker), _registration(broker, rack), ephemeral=True))

    def remove_broker(self, *brokers: int) -> None:
        self.write(*[Delete(broker_path(broker)) for broker in brokers])

    def bounce_broker(self, broker: int) -> None:
        """Re-registers a broker in one transaction, so that the controller never sees it missing."""
        self.write(
            Delete(broker_path(broker)), Create(broker_path(broker), _registration(broker, None), ephemeral=True)
        )

    def move_broker(self, broker: int, port: int, *, rack: str | None = None) -> None:
        """Changes a broker's port without changing its broker epoch."""
        self.write(SetData(broker_path(broker), _registration(broker, rack, port)))

    def create_topic(
        self,
        name: str,
        replicas: Replicas,
        *,
        states: Mapping[int, LeaderAndIsr] | None = None,
        topic_id: str | None = "",
        adding: Mapping[int, Sequence[int]] | None = None,
        removing: Mapping[int, Sequence[int]] | None = None,
    ) -> None:
        """Creates a topic as an admin tool does, with a generated id by default. None omits the id, as before Kafka
        2.8.

        `states` maps partition numbers to states left by an earlier controller.
        """
        data = _topic_data(name, replicas, _id_of(name) if topic_id == "" else topic_id, adding, removing)
        ops: list[WriteOp] = [Create(topic_path(name), data)]
        for depth in (0, 1):
            parents = {state_parents(TopicPartition(name, number))[depth]: None for number in states or {}}
            ops += [Create(path) for path in parents]
        for number, state in (states or {}).items():
            ops.append(Create(state_path(TopicPartition(name, number)), encode_state(state)))
        self.write(*ops)

    def change_topic(
        self,
        name: str,
        replicas: Replicas,
        *,
        topic_id: str | None = "",
        adding: Mapping[int, Sequence[int]] | None = None,
        removing: Mapping[int, Sequence[int]] | None = None,
    ) -> None:
        """Overwrites a topic's assignment. Keeps its id by default; None omits it."""
        topic_id = self.topic_id(name) if topic_id == "" else topic_id
        self.write(SetData(topic_path(name), _topic_data(name, replicas, topic_id, adding, removing)))

    def set_state(self, name: str, state: LeaderAndIsr) -> None:
        """Overwrites a partition's state from another session."""
        self.write(SetData(state_path(partition(name)), encode_state(state)))

    def act(self, work: Coroutine[Any, Any, T]) -> T:
        """Runs `work` in the controller's process, settles, and returns its result."""
        return self.begin(work).result()

    def begin(self, work: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
        """Like `act`, but returns the task, which may be waiting at a hold point."""
        task = self._loop.create_task(work, name="act")
        self.settle()
        return task

    # --- requests to the controller

    def ask(self, request: Any) -> asyncio.Task[Any]:
        """Sends a wire request. The returned task may still be waiting for the response."""
        handler = self.controller.handlers()[request.API_KEY]
        return self._await_response(handler(request), type(request).__name__)

    def put(self, kind: Callable[[Any, asyncio.Future[Any]], RequestEvent], request: Any) -> asyncio.Task[Any]:
        """Like `ask`, but enqueues an event of class `kind` directly."""
        return self._await_response(self.controller.submit(kind, request), kind.__name__)

    def _await_response(self, response: Any, name: str) -> asyncio.Task[Any]:
        task = self._loop.create_task(_await(response), name=name)
        self.settle()
        return task

    def alter_partition(
        self,
        name: str,
        isr: Sequence[int],
        *,
        leader: int | None = None,
        leader_epoch: int | None = None,
        partition_epoch: int | None = None,
        broker_epoch: int | None = None,
        topic_id: str | None = None,
        recovering: bool = False,
    ) -> asyncio.Task[Any]:
        """Sends an AlterPartition from the leader. Omitted values are taken from ZooKeeper."""
        tp = partition(name)
        state = self.find_state(name) or LeaderAndIsr(leader=NODE, leader_epoch=0, isr=(), controller_epoch=1)
        leader = state.leader if leader is None else leader
        entry = AlterPartitionPartition(
            partition_index=tp.partition,
            leader_epoch=state.leader_epoch if leader_epoch is None else leader_epoch,
            new_isr_with_epochs=[AlterPartitionBrokerState(broker_id=member, broker_epoch=-1) for member in isr],
            leader_recovery_state=int(recovering),
            partition_epoch=state.partition_epoch if partition_epoch is None else partition_epoch,
        )
        topic = AlterPartitionTopic(topic_id=topic_uuid(topic_id or self.topic_id(tp.topic)), partitions=[entry])
        epoch = self.broker_epoch(leader) if broker_epoch is None else broker_epoch
        return self.ask(AlterPartitionRequest(broker_id=leader, broker_epoch=epoch, topics=[topic]))

    def shut_down(self, broker: int, *, broker_epoch: int | None = None) -> asyncio.Task[Any]:
        """Sends a ControlledShutdown from `broker`."""
        epoch = self.broker_epoch(broker) if broker_epoch is None else broker_epoch
        return self.ask(ControlledShutdownRequest(broker_id=broker, broker_epoch=epoch))

    def respond(
        self,
        *sent: Sent,
        failed: Mapping[str, ErrorCode] | None = None,
        error: ErrorCode = ErrorCode.NONE,
        unnamed: Sequence[str] = (),
    ) -> None:
        """Delivers responses to LeaderAndIsr or StopReplica requests; see `response_to` for the options."""
        for one in sent:
            response = response_to(one.request, failed or {}, error, unnamed)
            self._loop.call_soon(self.terms[-1].on_response, one.broker, one.request, response)
        self.settle()

    def serve(self, broker: int, handlers: Mapping[int, Handler]) -> None:
        """Listens on the controller's link to the broker, for requests that bypass the channels."""

        async def accept(stream: Stream) -> None:
            self.connections += 1
            await serve(stream, Service(handlers=handlers))
            self.connections -= 1

        self.run(self._runtime.transport.listen(_link(broker), accept))

    def delete_topic(self, *names: str) -> None:
        """Marks topics for deletion."""
        self.write(*[Create(delete_topic_path(name)) for name in names])

    # --- ZooKeeper's content

    def data(self, path: str) -> bytes | None:
        znode = self._world.zookeeper.tree.znodes.get(path)
        return None if znode is None else znode.data

    def version(self, path: str) -> int:
        """Returns a znode's version, or -1 if it does not exist."""
        znode = self._world.zookeeper.tree.znodes.get(path)
        return -1 if znode is None else znode.version

    def children(self, path: str) -> list[str]:
        prefix = f"{path}/"
        names = (znode.removeprefix(prefix) for znode in self._world.zookeeper.tree.znodes if znode.startswith(prefix))
        return sorted(name for name in names if "/" not in name)

    def find_state(self, name: str) -> LeaderAndIsr | None:
        znode = self._world.zookeeper.tree.znodes.get(state_path(partition(name)))
        return None if znode is None else decode_state(partition(name), znode.data, znode.version)

    def state(self, name: str) -> LeaderAndIsr:
        """Returns a partition's state, which must exist."""
        state = self.find_state(name)
        assert state is not None, f"{name} has no state znode"
        return state

    def broker_epoch(self, broker: int) -> int:
        """Returns -1 if the broker is not registered."""
        znode = self._world.zookeeper.tree.znodes.get(broker_path(broker))
        return -1 if znode is None else znode.czxid

    def topic_id(self, name: str) -> str | None:
        znode = self._world.zookeeper.tree.znodes.get(topic_path(name))
        return None if znode is None else decode_topic(name, znode.data).topic_id

    # --- the controller's activity since the last `forget`

    def forget(self) -> None:
        self._sent.clear()
        self._requests.clear()
        self._events_from, self._txns_from = len(self._world.events), len(self._world.zookeeper.txns)

    def sent(self, kind: str | None = None, *, to: int | None = None) -> list[Sent]:
        """Returns the requests to brokers in order, optionally filtered by API name and recipient."""
        return [
            sent for sent in self._sent if (kind is None or sent.kind == kind) and (to is None or sent.broker == to)
        ]

    def recipients(self, kind: str) -> dict[int, list[str]]:
        """Broker -> the partitions of all its requests of `kind`, in order."""
        partitions: dict[int, list[str]] = {}
        for sent in self.sent(kind):
            partitions.setdefault(sent.broker, []).extend(sent.entries)
        return dict(sorted(partitions.items()))

    def entry(self, kind: str, name: str, *, to: int) -> Any:
        """Returns the partition's latest entry in the requests of `kind` to broker `to`."""
        return next(sent.entries[name] for sent in reversed(self.sent(kind, to=to)) if name in sent.entries)

    def requests(self, kind: type[T]) -> list[T]:
        """Returns the ZooKeeper requests of one class (`Multi`, `GetData`, ...)."""
        return [request for request in self._requests if isinstance(request, kind)]

    def reads(self) -> list[str]:
        """The path of each znode that was read, in order, also inside MultiReads; GetChildren and Exists too."""
        return [path for request in self._requests for path in _paths_read(request)]

    def txns(self) -> list[Txn]:
        """The transactions of the controller's sessions, as ZooKeeper's log has them."""
        own_sessions = [session.session_id for session in self.sessions]
        return [
            txn for _, txn in self._world.zookeeper.txns[self._txns_from :] if txn.session in own_sessions and txn.ops
        ]

    def written(self) -> list[Op]:
        """Returns the successful creates, sets and deletes, in order."""
        return [op for txn in self.txns() if not txn.rejected for op in txn.ops if op.type != "check"]

    def states_written(self) -> list[tuple[str, LeaderAndIsr]]:
        """(partition, state), in order."""
        states = []
        for op in self.written():
            if (tp := parse_state_path(op.path or "")) is not None and op.data is not None and op.version is not None:
                states.append((str(tp), decode_state(tp, op.data, op.version)))
        return states

    def events(self, kind: str) -> list[dict[str, Any]]:
        """Returns the fields of each history event of `kind`."""
        own = ("writer", "seq", "t_us", "kind")
        return [
            {name: value for name, value in event.items() if name not in own}
            for event in self._world.events[self._events_from :]
            if event["kind"] == kind
        ]

    def take_bugs(self) -> list[str]:
        """Returns the new internal errors. The controller survives them, so one that is not taken fails the test."""
        events = self._world.events[self._bugs_from :]
        self._bugs_from += len(events)
        return [f"{event['doing']}: {event['error']}" for event in events if event["kind"] == "node.internal-error"]

    # --- internals

    def make_channels(self, answered: ResponseCallback) -> RecordingChannels:
        self.terms.append(RecordingChannels(answered, self._sent))
        return self.terms[-1]

    def _note_request(self, link: str, request: Request, done: bool) -> None:
        if link == CONTROLLER_HOST and not done:
            self._requests.append(request)
            if self._pause_after in _paths_read(request):
                self._pause_after = None
                self._scheduler.pause(self._loop)

    async def _run_sessions(self) -> None:
        """Runs the controller through successive sessions, as node/main.py does."""
        async with Nursery() as tasks:
            tasks.start(self.controller.run(), name="controller")
            while True:
                store, ended = await self._open_session()
                await self.controller.on_new_session(store, -1)
                await ended.wait()
                await self.controller.on_session_expired()

    async def _open_session(self) -> tuple[Store, asyncio.Event]:
        ended = asyncio.Event()
        stores: list[Store] = []

        def on_event(event: SessionEvent) -> None:
            if isinstance(event, StateEvent) and event.state in (SessionState.EXPIRED, SessionState.CLOSED):
                ended.set()
            self.controller.on_zookeeper_event(event)

        session = await self._runtime.zookeeper.open(lambda event: stores[0].handle(event))
        assert isinstance(session, SimSession)
        self.sessions.append(session)
        stores.append(Store(session, on_event=on_event, chunk_ops=self._chunk_ops))
        return stores[0], ended

    async def _open_outside(self) -> Store:
        runtime = self._world.runtime(self._outside, OUTSIDE, session_timeout_ms=SESSION_MS)
        stores: list[Store] = []
        session = await runtime.zookeeper.open(lambda event: stores[0].handle(event))
        stores.append(Store(session))
        return stores[0]

    def _run_outside(self, work: Callable[[], Coroutine[Any, Any, T]]) -> T:
        return self._scheduler.run_until_complete(self._outside.create_task(work(), name="outside"))


async def _await(response: Any) -> Any:
    return await response


def _paths_read(request: Request) -> list[str]:
    if isinstance(request, MultiRead):
        return [read.path for read in request.reads]
    if not isinstance(request, Create | SetData | Delete) and hasattr(request, "path"):
        return [request.path]
    return []


def _link(broker: int) -> Address:
    return Address("link", 9000 + broker)


def _registration(broker: int, rack: str | None, port: int | None = None) -> bytes:
    address = Address("127.0.0.1", 9000 + broker if port is None else port)
    return encode_broker(Broker(id=broker, address=address, rack=rack), 0)


def _id_of(topic: str) -> str:
    """Derives a topic id from the name."""
    return base64.urlsafe_b64encode(hashlib.sha256(topic.encode()).digest()[:16]).rstrip(b"=").decode()


def _topic_data(
    name: str,
    replicas: Replicas,
    topic_id: str | None,
    adding: Mapping[int, Sequence[int]] | None,
    removing: Mapping[int, Sequence[int]] | None,
) -> bytes:
    partitions = {
        number: Assignment(
            tuple(brokers), tuple((adding or {}).get(number, ())), tuple((removing or {}).get(number, ()))
        )
        for number, brokers in enumerate(replicas)
    }
    return encode_topic(TopicState(name=name, topic_id=topic_id, partitions=partitions))
