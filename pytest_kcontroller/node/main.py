"""Assembles a node from a broker, a controller and one listener, and renews its ZooKeeper session.

After a session ends, the order is Kafka's (kafka.controller.KafkaController, Expire and RegisterBrokerAndReelect): the
controller handles the expiry, the node opens a new session, the broker registers with a new epoch, and the controller
runs for election.
"""

import asyncio
import contextlib
from collections.abc import Callable, Mapping
from dataclasses import replace
from functools import partial
from typing import Any

from pytest_kcontroller.broker.broker import BrokerHalf
from pytest_kcontroller.broker.clients.context import ClientContext
from pytest_kcontroller.broker.clients.znodes import notify
from pytest_kcontroller.broker.handlers import MIN_VERSIONS
from pytest_kcontroller.broker.log_dir import LogDirFailedError, LogDirs
from pytest_kcontroller.broker.registration import prepare_cluster, register
from pytest_kcontroller.broker.replication.manager import ReplicaManager
from pytest_kcontroller.broker.replication.settings import ReplicationSettings
from pytest_kcontroller.broker.shutdown import ShutdownLimits
from pytest_kcontroller.broker.topic_configs import TopicConfigs
from pytest_kcontroller.controller.controller import Controller
from pytest_kcontroller.controller.decide.judge import ChoiceJudge
from pytest_kcontroller.errors import EnvironmentFailure, KControllerError, UsageError
from pytest_kcontroller.model.assignment import AssignmentRequest
from pytest_kcontroller.model.cluster import Address, Broker, Endpoint
from pytest_kcontroller.model.history import (
    BrokerControlledShutdown,
    NodeRefusedRequest,
    NodeStarted,
    NodeStopping,
    ZkState,
)
from pytest_kcontroller.model.history.codes import Activity
from pytest_kcontroller.model.internal_errors import record_if_bug
from pytest_kcontroller.model.kafka_config import (
    CONTROLLER_SOCKET_TIMEOUT_MS,
    REPLICA_CHECKPOINT_INTERVAL_MS,
    ZOOKEEPER_CONNECTION_TIMEOUT_MS,
)
from pytest_kcontroller.node.cluster_configs import ClusterConfigs
from pytest_kcontroller.node.control import NodeReport
from pytest_kcontroller.node.first_fetches import FirstFetches
from pytest_kcontroller.node.relay import Relay, with_propagation
from pytest_kcontroller.node.requests import with_faults
from pytest_kcontroller.node.settings import NodeSettings
from pytest_kcontroller.plugin.default_strategy import RacksIfComplete, assigner_for
from pytest_kcontroller.plugin.manager import Plugins
from pytest_kcontroller.runtime.nursery import Nursery
from pytest_kcontroller.runtime.ports import Runtime, ServerSocket, Stream
from pytest_kcontroller.runtime.timeouts import Timeout, within
from pytest_kcontroller.utils.text import safe_repr
from pytest_kcontroller.wire.server import Service, serve
from pytest_kcontroller.zookeeper.session import (
    Exists,
    SessionEvent,
    SessionExpiredError,
    SessionState,
    StateEvent,
    ZkError,
    ZkSession,
)
from pytest_kcontroller.zookeeper.store import Store
from pytest_kcontroller.zookeeper.znodes import CONTROLLER, LOG_DIR_EVENT, encode_log_dir_event

CONTROL_PLANE = "control"
DATA_PLANE = "data"
CLIENT_PLANE = "client"


class Node:
    """One built-in node. The other methods may be called at any time while `run` is running."""

    def __init__(self, runtime: Runtime, settings: NodeSettings, plugins: Plugins) -> None:
        self._runtime = runtime
        self._settings = settings
        self._links = dict(settings.links)
        self._listen_at = _address(settings.listen, "listen")
        self._advertised = None if settings.advertise is None else _address(settings.advertise, "advertise")
        self._log_dirs = LogDirs(runtime.disk, runtime.record, settings.log_dirs)
        self._broker = BrokerHalf(
            settings.node_id,
            transport=runtime.transport,
            record=runtime.record,
            address_of=lambda broker: self._link(broker, CONTROL_PLANE),
            request_timeout_us=CONTROLLER_SOCKET_TIMEOUT_MS.of(settings.config) * 1000,
            log_dirs=self._log_dirs,
        )
        self._broker.state.records_metadata = settings.record_metadata
        self.set_held(settings.held)
        self._topic_configs = TopicConfigs(settings.node_id, settings.config)
        self._broker.replica_manager = ReplicaManager(
            runtime,
            self._broker.state,
            self._log_dirs,
            self._topic_configs,
            ReplicationSettings.of(settings.config),
            lambda broker: self._link(broker, DATA_PLANE),
        )
        self._preflight_selectors = plugins.selectors_for(settings.selectors)
        judges = {
            reason: ChoiceJudge(
                self._preflight_selectors[reason], plugins.builtin_selector(reason), reason, runtime.record
            )
            for reason in plugins.chosen_reasons(settings.selectors)
        }
        self._controller = Controller(
            runtime,
            settings.node_id,
            settings.config,
            plugins.selectors_for(settings.selectors),
            plugins.selectors_for({}),
            lambda broker: self._link(broker, CONTROL_PLANE),
            plugin_limit_s=settings.plugin_limit_s,
            judges=judges,
            seen_brokers=self._broker.state.metadata.seen_brokers.values,
            controllers=settings.controllers,
            default_strategy=RacksIfComplete(plugins),
        )
        self._clients = self._broker.clients = self._client_context(plugins)
        self._limits = None if settings.controller_only else ShutdownLimits.of(settings.config)
        """None if the node stops without a controlled shutdown. A controller-only node has no leaders to move."""
        self._stopping = self._halted = False
        self._shutdown_timeout: Timeout | None = None
        """The timeout of the controlled shutdown in progress, if any."""
        self._start_limit_s = ZOOKEEPER_CONNECTION_TIMEOUT_MS.of(settings.config) / 1000
        self._session: ZkSession | None = None
        self._watch_count = 0
        """The number of watch events received."""
        self._session_ended = asyncio.Event()
        self._registered = asyncio.Event()
        self._address = self._listen_at
        self._phase = "connecting"

    def _client_context(self, plugins: Plugins) -> ClientContext:
        settings = self._settings
        rng = self._runtime.rng
        draw = rng.stream("assignment").randrange
        limit_s = settings.plugin_limit_s
        racks = settings.rack is not None or settings.controller_only
        where = "setting `assignment`"
        assigner = assigner_for(plugins, settings.assignment, draw, racks=racks, limit_s=limit_s, where=where)
        assigner.record = self._runtime.record

        def assign(topic: str, request: AssignmentRequest) -> Mapping[int, tuple[int, ...]]:
            return assigner.assign(request).replicas

        return ClientContext(
            state=self._broker.state,
            config=settings.config,
            address_of=lambda broker: self._link(broker, CLIENT_PLANE),
            active=lambda: self._controller.active,
            assign=assign,
            strategy_needs_config=assigner.needs_config,
            controllers=settings.controllers,
            draw=rng.stream("topic-ids").randrange,
        )

    async def run_recorded(self, pid: int, ready: Callable[[Address], None]) -> None:
        """Calls `run`, and records the node's start and stop in the history."""
        self._runtime.record(NodeStarted(node=self._settings.node_id, pid=pid))
        reason = ""
        try:
            await self.run(ready)
        except Exception as error:
            reason = exit_reason(error)
            record_if_bug(self._runtime.record, "a task", error, code=Activity.TASK.value)
            raise
        finally:
            self._runtime.record(NodeStopping(node=self._settings.node_id, pid=pid, error=reason))

    async def run(self, ready: Callable[[Address], None]) -> None:
        """Runs the node until cancelled, then closes its session. Use `stop` for a controlled shutdown.

        Calls `ready` once, when the broker is registered. Raises UsageError or EnvironmentFailure at start-up. May
        raise LogDirFailedError at any time, which leaves the session open, as a killed process would.
        """
        self._controller.run_preflight(self._preflight_selectors)
        try:
            async with within(self._start_limit_s):
                store = await self._open()
        except TimeoutError:
            raise EnvironmentFailure(
                f"no ZooKeeper session within {self._start_limit_s:g} s",
                where=self._settings.zookeeper,
                hint="start ZooKeeper, or correct the setting `zookeeper`",
            ) from None
        try:
            self._log_dirs.load()
            listening = await self._listen()
            try:
                async with Nursery() as tasks:
                    tasks.start(self._broker.run(), name="broker")
                    tasks.start(self._controller.run(), name="controller")
                    tasks.start(self._write_checkpoints(), name="log dir")
                    tasks.start(self._log_dirs.until_all_failed(), name="last log dir")
                    if self._log_dirs.several:
                        tasks.start(
                            self._log_dirs.notify_failures(self._notify_log_dir_failure), name="failed log dirs"
                        )
                    try:
                        await self._run_sessions(store, ready)
                    except asyncio.CancelledError:
                        await self._shut_down()  # the node's other tasks are still running
                        raise
            finally:
                for server in listening:
                    await server.close()
        except LogDirFailedError:
            self._halted = True
            raise
        finally:
            self._topic_configs.set_store(None)
            if not self._halted:
                self._log_dirs.close()
                await self._close()

    def stop(self, task: asyncio.Task[Any], *, controlled: bool = True) -> None:
        """Stops `task`, which runs this node. If `controlled`, requests a controlled shutdown first.

        The controlled shutdown takes a few seconds at most. A second call, or the end of the session, aborts it.
        """
        if self._stopping:
            self._limits = None
            self._abort_shutdown()
            return
        self._stopping = True
        if not controlled:
            self._limits = None
        task.cancel()

    async def _shut_down(self) -> None:
        limits = self._limits
        timeout = within(None)
        if not self._stopping or limits is None or self._phase != "running" or self._session_ended.is_set():
            return
        try:
            async with timeout:
                self._shutdown_timeout = timeout
                result = await self._broker.controlled_shutdown(self._runtime.clock, limits)
        except TimeoutError:
            why = "the session ended" if self._session_ended.is_set() else "an immediate stop was requested"
            self._runtime.record(BrokerControlledShutdown(done=False, tries=0, remaining=[], why=why))
        else:
            self._runtime.record(
                BrokerControlledShutdown(
                    done=result.why is None,
                    tries=result.tries,
                    remaining=list(result.remaining),
                    why=result.why,
                )
            )
        finally:
            self._shutdown_timeout = None

    def _abort_shutdown(self) -> None:
        if self._shutdown_timeout is not None:
            self._shutdown_timeout.reschedule(asyncio.get_running_loop().time())

    async def _run_sessions(self, store: Store, ready: Callable[[Address], None] | None) -> None:
        """Registers the broker in each session, and opens a new session whenever one ends."""
        previous = 0
        while True:
            try:
                self._phase = "registering"
                rng = self._runtime.rng
                node = self._settings.node_id
                self._clients.cluster_id = await prepare_cluster(store, self._log_dirs.live, rng, node)
                epoch = await self._register(store, previous)
                self._clients.store = store
                self._topic_configs.set_store(store)
                self._log_dirs.retry_notification()
                self._broker.on_registered(epoch)
                self._registered.set()
                self._phase = "running"
                if ready is not None:
                    ready(self._address)
                    ready = None
                await self._controller.on_new_session(store, epoch)
                await self._session_ended.wait()
            except SessionExpiredError:
                await self._session_ended.wait()
            self._phase = "expired"
            self._clients.store = None
            self._topic_configs.set_store(None)
            await self._controller.on_session_expired()
            previous = store.session.session_id
            self._phase = "connecting"
            store = await self._open()

    async def _write_checkpoints(self) -> None:
        """Writes the log directory checkpoints, starting after the first registration."""
        await self._registered.wait()
        every_us = REPLICA_CHECKPOINT_INTERVAL_MS.of(self._settings.config) * 1000
        await self._log_dirs.checkpoint_periodically(self._runtime.clock, every_us)

    async def _notify_log_dir_failure(self) -> bool:
        """Notifies the controller of a failed log directory. Returns False if there is no session."""
        if (store := self._clients.store) is None:
            return False
        try:
            await notify(store, LOG_DIR_EVENT, encode_log_dir_event(self._settings.node_id))
        except SessionExpiredError:
            return False
        return True

    async def _open(self) -> Store:
        """Opens a session and returns its store. The controller gets no further events from earlier sessions."""
        self._session_ended = ended = asyncio.Event()

        def on_event(store: Store, event: SessionEvent) -> None:
            if isinstance(event, StateEvent):
                self._record_state(event.state, store.session)
                if event.state in (SessionState.EXPIRED, SessionState.CLOSED):
                    ended.set()
                    self._abort_shutdown()
            else:
                self._watch_count += 1
            if ended is self._session_ended:
                self._controller.on_zookeeper_event(event)
                self._topic_configs.on_zookeeper_event(event)

        store = await Store.open(self._runtime.zookeeper, on_event)
        self._session = session = store.session
        self._record_state(session.state, session)
        if session.state == SessionState.EXPIRED:
            ended.set()
        return store

    def _record_state(self, state: SessionState, session: ZkSession) -> None:
        self._runtime.record(ZkState(state=state.value, session=hex(session.session_id)))

    async def _listen(self) -> list[ServerSocket]:
        """Listens for broker and controller requests, which every address serves except `client_listen`.

        As in Kafka (kafka.server.KafkaServer.startup), requests wait until the broker has registered, so that those for
        an earlier broker epoch can be recognised.
        """
        service = Service(
            handlers=with_faults({**self._broker.handlers(), **self._controller.handlers()}, self._runtime.holds),
            min_versions=MIN_VERSIONS,
            on_rejected=lambda why: self._runtime.record(NodeRefusedRequest(why=why)),
            on_unsupported=self._broker.state.refusals.add_unsupported,
        )

        async def serve_one(service: Service, stream: Stream) -> None:
            await self._registered.wait()
            if self._settings.history is not None and not self._settings.controller_only:  # a simulated node has none
                service = replace(service, intercept=FirstFetches(self._runtime.record).intercept)
            try:
                with contextlib.suppress(LogDirFailedError):  # until_all_failed raises it too
                    await serve(stream, service)
            except Exception as error:
                record_if_bug(self._runtime.record, "a request handler", error, code=Activity.REQUEST_HANDLER.value)
                raise

        settings = self._settings
        listeners = [("listen", self._listen_at, service)]
        listeners += [("also_listen", Address.parse(text), service) for text in settings.also_listen]
        if settings.client_listen is not None:
            listeners.append(("client_listen", Address.parse(settings.client_listen), self._with_relay(service)))
        listening: list[ServerSocket] = []
        for key, address, served in listeners:
            try:
                listening.append(await self._runtime.transport.listen(address, partial(serve_one, served)))
            except OSError as error:
                for server in listening:
                    await server.close()
                raise EnvironmentFailure(
                    f"cannot listen on {address}: {error.strerror or error}",
                    where=f"setting `{key}`",
                    hint="stop the process that uses this port, or choose another port (0 picks a free one)",
                ) from None
        self._address = self._advertised or listening[0].address
        if settings.controller_only:  # only the brokers may be able to resolve its registered host names
            self._links.setdefault(f"{settings.node_id}/{CONTROL_PLANE}", str(listening[0].address))
        return listening

    def _with_relay(self, service: Service) -> Service:
        relay = Relay(
            self._settings.node_id,
            self._settings.controllers,
            self._broker.state.metadata,
            self._runtime.transport,
            lambda broker: self._link(broker, CLIENT_PLANE),
        )
        handlers = with_propagation(service.handlers, lambda: self._controller.pending)
        configs = ClusterConfigs(self._settings.node_id, handlers, relay.find_broker)
        return replace(service, handlers=configs.handlers(), intercept=relay.intercept)

    async def _register(self, store: Store, previous: int) -> int:
        settings = self._settings
        endpoints = tuple(Endpoint(name, Address.parse(text)) for name, text in settings.listeners.items())
        address = endpoints[0].address if endpoints else self._address
        broker = Broker(id=settings.node_id, address=address, rack=settings.rack, endpoints=endpoints)
        return await register(
            store,
            store.session,
            broker,
            self._runtime.clock,
            previous_session=previous,
            wait_us=2 * store.session.timeout_ms * 1000,
        )

    async def _close(self) -> None:
        if self._session is not None:
            await self._session.close()

    def close_session(self) -> None:
        """Closes the ZooKeeper session in the background. The node then opens a new one."""
        if self._session is not None:
            self._session.abandon()

    def report(self) -> NodeReport:
        """Returns the node's status. An ended session is reported as no session."""
        session = self._session
        if session is not None and session.state in (SessionState.EXPIRED, SessionState.CLOSED):
            session = None
        return NodeReport(
            node=self._settings.node_id,
            active=self._controller.active,
            epoch=self._controller.epoch,
            phase=self._controller.phase if self._phase == "running" else self._phase,
            pending=self._controller.pending,
            session=hex(session.session_id) if session is not None else "0x0",
            password=session.password.hex() if session is not None else "",
            session_state=session.state.value if session is not None else "none",
            session_timeout_ms=session.timeout_ms if session is not None else 0,
            address=str(self._address),
            broker_epoch=self._broker.state.broker_epoch,
            waiting=self._runtime.holds.waiting,
            armed=self._runtime.holds.armed,
            leads=self._broker.state.replicas.led,
            wall_ms=self._runtime.clock.wall_ms(),
            stray_logs=tuple(str(tp) for tp in self._log_dirs.logs if self._broker.state.replicas.get(tp) is None),
        )

    async def caught_up(self) -> NodeReport:
        """Returns the status after a ZooKeeper round trip, which delivers all watches that have already fired.

        Watches received meanwhile count as pending, even if their events have been handled.
        """
        before = self._watch_count
        session = self._session
        if session is not None:
            with contextlib.suppress(ZkError):
                await session.submit(Exists(CONTROLLER))
        report = self.report()
        return replace(report, pending=report.pending + self._watch_count - before)

    def _link(self, broker: int, plane: str) -> Address | None:
        """Returns the address of a broker's proxy, or None to connect directly."""
        text = self._links.get(f"{broker}/{plane}")
        return None if text is None else Address.parse(text)

    def add_link(self, broker: int, plane: str, address: Address) -> None:
        """Sets the address at which a joining node is reached."""
        self._links[f"{broker}/{plane}"] = str(address)

    def set_held(self, nodes: tuple[int, ...]) -> None:
        """Sets the nodes that a test keeps from fetching."""
        self._broker.state.set_held(nodes)

    def metrics(self) -> dict[str, object]:
        return self._controller.metrics()

    def jump(self, by_ms: int) -> None:
        self._runtime.clock.jump(by_ms)

    def metadata(self) -> dict[str, object]:
        """Returns the metadata cache, for comparisons between nodes."""
        return self._broker.state.metadata.to_json()


def exit_reason(error: BaseException) -> str:
    """Describes the error that ended a node, on one line and without its hint."""
    known = isinstance(error, KControllerError)
    return str(error).partition("\n")[0] if known else safe_repr(error)


def _address(text: str, key: str) -> Address:
    try:
        return Address.parse(text)
    except ValueError as error:
        raise UsageError(str(error), where=f"setting `{key}`") from None
