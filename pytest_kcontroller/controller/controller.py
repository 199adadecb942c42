"""One node's controller, active or not: its ZooKeeper session, its term and its event loop.

The event handlers are in `events`. Source: kafka.controller.KafkaController (3.9).
kcontroller_chaos/conformance/deliberate.py lists the deliberate differences from it.

`resign` is Kafka's onControllerResignation, which older releases call as onResigningAsLeader.
"""

import asyncio
from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping
from functools import partial
from typing import Any, Literal

from pytest_kcontroller.controller.candidacy import register_controller, step_down
from pytest_kcontroller.controller.channels import ChannelFactory, Channels, ResponseCallback
from pytest_kcontroller.controller.decide.leader import NO_JUDGES, Elections, Judges, Selectors
from pytest_kcontroller.controller.event_queue import EventQueue
from pytest_kcontroller.controller.events.allocate_producer_ids import AllocateProducerIds
from pytest_kcontroller.controller.events.alter_partition import AlterPartition
from pytest_kcontroller.controller.events.controlled_shutdown import ControlledShutdown
from pytest_kcontroller.controller.events.event import Event, RequestEvent, TermEvent
from pytest_kcontroller.controller.events.expire import Expire
from pytest_kcontroller.controller.events.register_broker_and_reelect import announce_session
from pytest_kcontroller.controller.events.responses import event_of_response
from pytest_kcontroller.controller.events.watches import event_of
from pytest_kcontroller.controller.failover import fail_over
from pytest_kcontroller.controller.failures import consequence, log_failure
from pytest_kcontroller.controller.log_ends import LogEndReader
from pytest_kcontroller.controller.metrics import Metrics
from pytest_kcontroller.controller.probe import trace_event
from pytest_kcontroller.controller.reassignment import complete_elected
from pytest_kcontroller.controller.requests import handlers_of
from pytest_kcontroller.controller.responses import record_response
from pytest_kcontroller.controller.term import Term
from pytest_kcontroller.hookspecs import AssignmentStrategy
from pytest_kcontroller.model.cluster import Address, Broker
from pytest_kcontroller.model.history import ControllerElected, ControllerEventFailed
from pytest_kcontroller.model.internal_errors import record_if_bug
from pytest_kcontroller.model.kafka_config import CONTROLLER_SOCKET_TIMEOUT_MS
from pytest_kcontroller.runtime.holds import CONTROLLER_EVENTS
from pytest_kcontroller.runtime.nursery import Nursery
from pytest_kcontroller.runtime.plugin_guard import LIMIT_S
from pytest_kcontroller.runtime.ports import Runtime
from pytest_kcontroller.seams import seam
from pytest_kcontroller.utils.text import safe_repr
from pytest_kcontroller.utils.turns import Yielder
from pytest_kcontroller.wire.messages import ApiKey
from pytest_kcontroller.zookeeper.session import SessionEvent, WatchEvent
from pytest_kcontroller.zookeeper.store import Store
from pytest_kcontroller.zookeeper.znodes import CONTROLLER

Owner = Literal["self", "other", "none", "unknown"]
"""The session that owns /controller; "unknown" while this node has no session."""


class Controller:
    """Handles controller events one at a time in `run`. Watches, requests and responses only enqueue events."""

    def __init__(
        self,
        runtime: Runtime,
        node: int,
        config: Mapping[str, Any],
        selectors: Selectors,
        defaults: Selectors,
        link: Callable[[int], Address | None],
        *,
        channels: ChannelFactory | None = None,
        plugin_limit_s: float = LIMIT_S,
        judges: Judges = NO_JUDGES,
        seen_brokers: Callable[[], Iterable[Broker]] = tuple,
        controllers: Collection[int] = (),
        default_strategy: AssignmentStrategy | None = None,
    ) -> None:
        """`config` uses Kafka's setting names. `link(broker)` returns the broker's proxy address, if it has one.

        `channels` creates the channels to the brokers; by default they use the runtime's transport. `seen_brokers()`
        returns the brokers that this node has ever seen, from which a new term learns the racks of dead brokers.
        `controllers` lists the controller-only nodes. They need `default_strategy`, for the topics that Kafka creates.
        """
        self._runtime = runtime
        self._node = node
        self._link = link
        self._make_channels: ChannelFactory = channels or self._connect
        self._timeout_us = CONTROLLER_SOCKET_TIMEOUT_MS.of(config) * 1000
        self._config = config
        self._seen_brokers = seen_brokers
        self._controllers = controllers
        self._default_strategy = default_strategy
        self._elections = Elections(selectors, defaults, runtime.record, limit_s=plugin_limit_s, judges=judges)
        self._metrics = Metrics()
        self._events = EventQueue(runtime.clock, self._metrics.waited)
        self._store: Store | None = None
        self._term: Term | None = None
        self._failover_failed = False
        self._tasks: Nursery | None = None
        self._phase = "starting"
        self._busy = False

    def run_preflight(self, selectors: Selectors) -> None:
        """Checks the selectors for hangs; see `Elections.run_preflight`. Call it before `run`."""
        self._elections.run_preflight(selectors)

    # --- interface for the node

    @property
    def active(self) -> bool:
        return self._term is not None

    @property
    def epoch(self) -> int:
        """The epoch with which this node was elected controller, or 0 if it is not active."""
        return 0 if self._term is None else self._term.context.epoch

    @property
    def phase(self) -> str:
        """One of: starting, follower, loading, active, expired."""
        return self._phase

    @property
    def pending(self) -> int:
        """The number of queued or running events, plus requests to brokers that have no response yet."""
        unanswered = 0 if self._term is None else self._term.channels.unanswered
        return len(self._events) + self._busy + unanswered

    def metrics(self) -> dict[str, object]:
        """Returns metrics by Kafka's names: integers, or {"count", "total_ms", "longest_ms"}. Scans all partitions."""
        return self._metrics.to_json(None if self._term is None else self._term.context, len(self._events))

    def handlers(self) -> Mapping[int, Callable[[Any], Awaitable[Any]]]:
        """Returns the handlers for wire.server.serve. Each one enqueues an event and waits for its response."""
        return {
            int(ApiKey.ALTER_PARTITION): partial(self.submit, AlterPartition),
            int(ApiKey.CONTROLLED_SHUTDOWN): partial(self.submit, ControlledShutdown),
            int(ApiKey.ALLOCATE_PRODUCER_IDS): partial(self.submit, AllocateProducerIds),
            **handlers_of(self.submit),
        }

    async def submit(self, kind: Callable[[Any, asyncio.Future[Any]], RequestEvent], request: Any) -> Any:
        """Enqueues `request` as an event of class `kind` and waits for the response."""
        response: asyncio.Future[Any] = asyncio.get_running_loop().create_future()
        self.put(kind(request, response))
        return await response

    async def run(self) -> None:
        """Handles events until cancelled."""
        yielder = Yielder()
        async with Nursery() as self._tasks:
            while True:
                event = await self._events.take()
                await self._consume(event)
                await yielder.after(event.size)  # take() does not yield while events are queued

    async def on_new_session(self, store: Store, broker_epoch: int) -> None:
        """Enqueues RegisterBrokerAndReelect. Call it after the broker has registered in the new session."""
        self._store = store
        announce_session(self)

    async def on_session_expired(self) -> None:
        """Preempts the queued events, then waits for the running event and for Expire to be handled."""
        expire = Expire()
        self._events.clear_and_put(expire)
        await expire.processed.wait()

    def on_zookeeper_event(self, event: SessionEvent) -> None:
        if isinstance(event, WatchEvent) and (queued := event_of(event)) is not None:
            self.put(queued)

    def _on_response(self, broker: int, request: Any, response: Any) -> None:
        """Records a broker's response and enqueues its event, if it has one."""
        record_response(self._runtime.record, broker, request, response)
        term = self._term
        if term is not None and (queued := event_of_response(term.context, broker, request, response)) is not None:
            self.put(queued)

    async def _consume(self, event: Event) -> None:
        """Handles one event. An exception fails the event but not the loop; see failures.TABLE."""
        self._busy = True
        await self._runtime.holds.reach(CONTROLLER_EVENTS)
        if self.active or not isinstance(event, TermEvent | RequestEvent):
            trace_event(event.name)
        start_us = self._runtime.clock.now_us()
        try:
            await event.handle(self)
            if self._term is not None:
                await complete_elected(self._term)
        except Exception as error:  # noqa: BLE001 - as in Kafka: log it and go on to the next event
            self._record_failure(event, error)
            if consequence(error).recheck:
                await self._recheck(event)
            if not consequence(error).ends_term:
                await resign_with_unsent_requests(self)
        finally:
            self._busy = False
            self._metrics.handled(event, self._runtime.clock.now_us() - start_us)

    async def _recheck(self, event: Event) -> None:
        """Rereads /controller after a fenced write.

        If this session still owns it during failover, the epoch was changed by hand, and the controller steps down too.
        """
        try:
            if await self.resign_if_moved() == "self" and self._phase == "loading" and self._store is not None:
                self.resign("its failover was fenced")
                await step_down(self._store)
        except Exception as error:  # noqa: BLE001 - as above
            self._record_failure(event, error)

    async def resign_and_step_down(self, reason: str) -> None:
        """Resigns and deletes /controller, which leaves the unfinished work to the next controller."""
        store = self._store
        self.resign(reason)
        if store is not None:
            try:
                await step_down(store)
            except Exception as error:  # noqa: BLE001 - as in _consume; a later event recovers
                if consequence(error).recorded:
                    log_failure("resignation", error)

    def _record_failure(self, event: Event, error: Exception) -> None:
        if consequence(error).recorded:
            record = self._runtime.record
            record(ControllerEventFailed(event=event.name, error=safe_repr(error), exception=type(error).__name__))
            record_if_bug(record, f"the controller event {event.name}", error, code=event.name)
            log_failure(event.name, error)

    # --- interface for events

    @property
    def term(self) -> Term | None:
        """The current term, or None if this node is not the active controller."""
        return self._term

    def put(self, event: Event) -> None:
        self._events.put(event)

    def leave_session(self) -> None:
        """Drops the expired session. Nothing is read or written until the next one."""
        self._store = None
        self._phase = "expired"

    async def elect(self) -> None:
        """Runs for election if this node has a session and is not the controller. Starts the failover if it wins."""
        if self._store is None or self.active:
            return
        if (elected := await register_controller(self._store, self._node, self._runtime.clock)) is None:
            self._phase = "follower"
            return
        store = self._store
        self._phase = "loading"
        self._failover_failed = False
        session = hex(store.session.session_id)
        self._runtime.record(
            ControllerElected(epoch=elected.epoch, epoch_version=elected.epoch_version, session=session)
        )
        channels = self._make_channels(self._on_response)
        log_ends = LogEndReader(self._runtime.transport, self._address_of, on_kafka=bool(self._controllers))
        self._term = Term(
            self._runtime,
            self._node,
            elected,
            store,
            self._elections,
            channels,
            self.put,
            self._config,
            log_ends,
            self._metrics.count_unclean_election,
            self._controllers,
            self._default_strategy,
        )
        for broker in self._seen_brokers():
            self._term.context.remember_rack(broker)
        try:
            await fail_over(self._term)
        except Exception as error:
            if consequence(error).ends_failover:
                self._failover_failed = True
                self.resign(f"its failover failed: {safe_repr(error)}", failover_error=safe_repr(error))
                await step_down(store)
            raise
        self._phase = "active"

    async def elect_again(self) -> None:
        """Runs for election, unless this node's last failover failed: another node may do better."""
        if not self._failover_failed:
            await self.elect()

    async def resign_if_moved(self) -> Owner:
        """Reads and watches /controller, resigns unless this session owns it, and returns its owner."""
        if self._store is None:
            return "unknown"
        znode = await self._store.get(CONTROLLER, watch=True)
        if znode is not None and znode.stat.ephemeral_owner == self._store.session.session_id:
            return "self"
        resign_when_moved(self)
        return "none" if znode is None else "other"

    def resign(self, reason: str, *, failover_error: str = "") -> None:
        if self._term is None:
            return
        term, self._term = self._term, None
        self._phase = "follower"
        term.end(reason, failover_error)

    # --- channels to brokers

    def _connect(self, on_response: ResponseCallback) -> Channels:
        assert self._tasks is not None
        return Channels(
            self._tasks,
            self._runtime.transport,
            self._runtime.clock,
            self._address_of,
            on_response,
            timeout_us=self._timeout_us,
            holds=self._runtime.holds,
        )

    def _address_of(self, broker: Broker) -> Address:
        return self._link(broker.id) or broker.address


@seam("controller.resign-when-moved")
def resign_when_moved(controller: Controller) -> None:
    """Resigns because this session no longer owns /controller (KAFKA-2437)."""
    controller.resign("this session no longer owns /controller")


@seam("controller.resign-with-unsent-requests")
async def resign_with_unsent_requests(controller: Controller) -> None:
    """Resigns if an event failed between writing and sending, so that a new term updates the brokers (KAFKA-2300)."""
    if controller.term is not None and controller.term.requests.unsent:
        await controller.resign_and_step_down("requests to brokers were prepared and could not be sent")
