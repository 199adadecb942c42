"""When the controller, a node or a link was able to work, according to the faults and ZooKeeper's log.

Nothing here depends on what a controller reports about its own progress, so a stuck controller cannot excuse itself.
The one exception is its wait for log ends, which counts only for a limited time.

A node is *connected* while it runs and reaches ZooKeeper, and no fault holds up its events. The controller is *healthy*
while a connected node owns /controller. A registered broker is *reachable* while a healthy controller's requests get
through to it. docs/4-internals/deadlines.md lists what each fault excuses.
"""

from collections.abc import Callable, Hashable, Iterator, Mapping
from dataclasses import replace
from functools import cached_property, lru_cache, wraps
from itertools import chain
from typing import Any, NamedTuple, cast

from kcontroller_chaos.analysis.facts.periods import Tenure
from kcontroller_chaos.analysis.facts.replay import facts_of
from kcontroller_chaos.analysis.faults import attempts
from kcontroller_chaos.analysis.health.backlogs import backlogs
from kcontroller_chaos.analysis.health.impairments import Part
from kcontroller_chaos.analysis.health.model import Health
from kcontroller_chaos.analysis.health.selectors import Selectors
from kcontroller_chaos.analysis.intervals import ALWAYS, FOREVER, Block, Span, Stretches, merged
from kcontroller_chaos.analysis.tolerances import CONTROLLER_WORK, REGISTRATIONS_PER_BOUND
from kcontroller_chaos.checking import node_of
from kcontroller_chaos.effects import Exit
from kcontroller_chaos.history.read import Event, History
from pytest_kcontroller.controller.log_ends import TIMEOUT_US as LOG_ENDS_TIMEOUT_US
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.model.election import ElectionReason
from pytest_kcontroller.model.history import (
    BrokerBecomeFollower,
    BrokerBecomeLeader,
    BrokerLogDirOffline,
    BrokerStopReplica,
    ControllerControlledShutdown,
    MutantCounts,
    NodeStarted,
    NodeStopping,
    ProcessExited,
    RunFailed,
    RunTiming,
)
from pytest_kcontroller.model.kafka_config import CONTROLLER_SOCKET_TIMEOUT_MS

_LOSES_SESSION = (Part.PROCESS, Part.LIFE, Part.ZOOKEEPER, Part.EVENTS, Part.TASKS)


def _cached[Method: Callable[..., Stretches]](method: Method) -> Method:
    @wraps(method)
    def cached(self: ClusterHealth, *arguments: Hashable) -> Stretches:
        key = (method.__name__, *arguments)
        if key not in self.cache:
            self.cache[key] = method(self, *arguments)
        return self.cache[key]

    return cast(Method, cached)


class Process(NamedTuple):
    """One process of a node, from its start until it exited or was told to stop."""

    writer: str
    start_us: int
    end_us: int


class ClusterHealth(Health):
    """The stretches of one history. It must have a `run.timing` event."""

    def __init__(self, history: History) -> None:
        timing = history.of(RunTiming)[-1]
        facts = facts_of(history)
        super().__init__(history, timing["session_timeout_ms"])
        self._opened = facts.opened
        self.cache: dict[tuple[object, ...], Stretches] = {}
        self.bound_us: int = timing["bound_us"]
        """The time that a healthy cluster gets for one step, such as an election."""
        self.scale: float = timing["scale"]
        self.config: Mapping[str, Any] = timing["config"]
        self.tampered_us = facts.tampered_us
        self.end_us = min(_end_us(history), facts.tampered_us)
        self.nodes = sorted({int(event["node"]) for event in history.of(NodeStarted)})
        self.controllers = facts.controllers
        """Every tenure of /controller, whoever owned it."""
        self.brokers = facts.brokers
        """Every tenure of each broker id, whoever owned it."""
        self.terms = [term for term in facts.controllers if term.node is not None]
        self.registrations: dict[int, list[Tenure]] = {}
        for node in self.nodes:
            self.registrations[node] = [tenure for tenure in facts.brokers.get(node, ()) if tenure.node == node]
        self.processes = {node: list(_processes(history, node)) for node in self.nodes}
        self.selectors = Selectors(history)

    # --- nodes

    @_cached
    def running(self, node: int) -> Stretches:
        """Returns when the node has a process that is not stopping, paused or frozen."""
        lives = [(process.start_us, min(process.end_us, self.end_us)) for process in self.processes.get(node, ())]
        return self._working(Part.PROCESS, node).within(lives) & self.suspects(node, Part.LIFE)

    @_cached
    def connected(self, node: int) -> Stretches:
        """Returns when the node runs, can reach ZooKeeper, and its event thread is not held."""
        working = self._working(Part.ZOOKEEPER, node) & self._working(Part.EVENTS, node)
        return self.running(node) & working & self._backlogs

    @_cached
    def registered(self, node: int) -> Stretches:
        """Returns when the node's current session owns its registration."""
        return self._session_suspects(node).within(map(self.held, self.registrations.get(node, ())))

    @_cached
    def _session_suspects(self, node: int) -> Stretches:
        return self.suspects(node, *_LOSES_SESSION)

    @_cached
    def eligible(self, node: int) -> Stretches:
        """Returns when the controller may make the node a leader.

        The node is then registered, not shutting down, and has all log directories.
        """
        return self._not_shutting_down(node).without(self._without_a_log_dir(node).spans)

    def loses_log_dir(self, node: int) -> bool:
        """Whether one of the node's log directories may have failed during the run."""
        return node in self.processes and bool(self._without_a_log_dir(node).spans)

    def eligible_for(self, node: int, tp: TopicPartition) -> Stretches:
        """Like `eligible`, but a failed log directory does not count if the replica is known to be in another one."""
        failed = self._without_a_log_dir(node)
        if not failed.spans:
            return self.eligible(node)
        spared = [span for process in self.processes[node] for span in self._outside_failed_log_dirs(process, tp)]
        return self._not_shutting_down(node).without(failed.without(spared).spans)

    def _outside_failed_log_dirs(self, process: Process, tp: TopicPartition) -> list[Span]:
        """Returns when the process's replica is known to be outside the failed log directories.

        That is so if the process had the replica when a directory first failed, and no failure has taken it offline.
        """
        failures = [event for event in self.history.of(BrokerLogDirOffline) if event["writer"] == process.writer]
        if not failures or any(str(tp) in failure["partitions"] for failure in failures):
            return []

        roles = self._role_changes.get((process.writer, tp), [])
        if not roles or roles[0]["seq"] >= failures[0]["seq"]:
            return []
        stopped_us = min((row["t_us"] for row in roles if row["kind"] == BrokerStopReplica.kind), default=FOREVER)
        if stopped_us <= failures[0]["t_us"]:
            return []
        return [(roles[0]["t_us"], min(stopped_us, process.end_us))]

    @cached_property
    def _role_changes(self) -> dict[tuple[str, TopicPartition], list[Event]]:
        changes: dict[tuple[str, TopicPartition], list[Event]] = {}
        for row in self.history.rows(BrokerBecomeLeader, BrokerBecomeFollower, BrokerStopReplica):
            tp = TopicPartition(row["topic"], row["partition"])
            changes.setdefault((row["writer"], tp), []).append(row)
        return changes

    @_cached
    def _not_shutting_down(self, node: int) -> Stretches:
        stopping = []
        for event in self.history.of(ControllerControlledShutdown):
            if event["broker"] == node:
                stopping.append((event["t_us"], self._next_registration_us(node, event["t_us"])))
        return self.registered(node).without(stopping) & self.suspects(node, Part.LOG_DIR)

    @_cached
    def _without_a_log_dir(self, node: int) -> Stretches:
        failures: list[Span] = []
        for event in self.history.of(BrokerLogDirOffline):
            if node_of(event) == node:
                failures.append((event["t_us"], event["t_us"]))
        for impairment in self.impairments(Part.LOG_DIR):
            if impairment.node == node:
                failures.append((impairment.start_us, impairment.end_us))

        # A failed directory stays offline until the node restarts, and the controller learns that from the registration.
        unusable: list[Span] = []
        for start_us, end_us in failures:
            restarts_us = (process.start_us for process in self.processes[node] if process.start_us > start_us)
            restart_us = next(restarts_us, FOREVER)
            unusable.append((start_us, max(end_us, self._next_registration_us(node, restart_us))))
        return Stretches(tuple(merged(unusable)))

    @_cached
    def absent(self, broker: int) -> Stretches:
        """Returns when the broker id has no registration, from a node or from any other client."""
        return ALWAYS.without((tenure.start_us, tenure.end_us) for tenure in self.brokers.get(broker, ()))

    def held(self, tenure: Tenure) -> Span:
        """Returns the part of a tenure in which the process that created the znode still used that session."""
        node = -1 if tenure.node is None else tenure.node
        opened = self._opened.get(node, [])
        opened_us = next((t_us for t_us, session in opened if session == tenure.session), tenure.start_us)
        later_sessions_us = [t_us for t_us, _ in opened if t_us > opened_us]
        end_us = min(tenure.end_us, tenure.edited_us, *later_sessions_us)

        started = [process for process in self.processes.get(node, ()) if process.start_us <= opened_us]
        if started:
            end_us = min(end_us, started[-1].end_us)
        return tenure.start_us, end_us

    def _next_registration_us(self, node: int, after_us: int) -> int:
        return next((tenure.start_us for tenure in self.registrations[node] if tenure.start_us > after_us), FOREVER)

    # --- the controller

    @cached_property
    def controller(self) -> Stretches:
        """The time in which a connected node owns /controller. Each term has its own stretches."""
        return self._per_term(lambda _: ALWAYS)

    def in_term(self, term: Tenure) -> Stretches:
        assert term.node is not None
        able = self.responsive(term.node).within([self.held(term)]) & self._session_suspects(term.node)
        during = (block for block in able.blocks if block.reaches(term.start_us, term.end_us))
        return replace(able, blocks=tuple(during))

    @_cached
    def responsive(self, controller: int) -> Stretches:
        """Returns when the node is connected, and its event thread does not wait for log ends."""
        if self.selectors.is_unrecorded(*ElectionReason):
            return self._without_possible_waits(controller)
        return self.connected(controller).blocked(self.waits(controller))

    def waits(self, controller: int) -> Iterator[Block]:
        """Yields the node's recorded waits for log ends."""
        for process in self.processes.get(controller, ()):
            yield from self.selectors.waits(process.writer, process.end_us, self.bound_us)

    def declines(self, tp: TopicPartition, candidate: int) -> list[Block]:
        """Returns when the `offline` selector kept this replica from leading. A failover or its restart ends that."""
        tenures = chain(self.terms, self.registrations.get(candidate, ()))
        return self.selectors.declines(tp, (tenure.start_us for tenure in tenures))

    def _without_possible_waits(self, controller: int) -> Stretches:
        """Returns when the node is connected, and every registered broker can respond.

        This is for a run that recorded no waits.
        """
        stretches = self.connected(controller)
        for broker, registrations in self.brokers.items():
            answers = self._answering(broker) & self._working(Part.CONTROL, controller, broker)
            registered = ALWAYS.within((tenure.start_us, tenure.end_us) for tenure in registrations)
            silent = registered.without(answers.spans)
            waits = [(start_us, end_us + LOG_ENDS_TIMEOUT_US) for start_us, end_us in silent.spans]
            stretches = (stretches & replace(answers, spans=ALWAYS.spans)).without(waits)
        return stretches

    def _per_term(self, also: Callable[[int], Stretches]) -> Stretches:
        by_node = {node: also(node) for node in dict.fromkeys(node for node, _ in self._in_terms)}
        return Stretches.joined(able & by_node[node] for node, able in self._in_terms)

    @cached_property
    def _in_terms(self) -> list[tuple[int, Stretches]]:
        return [(term.node, self.in_term(term)) for term in self.terms if term.node is not None]

    # --- links

    @_cached
    def to_broker(self, node: int) -> Stretches:
        """Returns when the controller is healthy, and the registered node receives and answers its requests."""

        def link(controller: int) -> Stretches:
            return self._working(Part.CONTROL, controller, node) & self._working(Part.TO_BROKER, controller, node)

        return self._per_term(link) & self._answering(node)

    @_cached
    def from_broker(self, node: int) -> Stretches:
        """Returns when the controller is healthy, and receives and answers the requests of the registered node."""

        def link(controller: int) -> Stretches:
            return self._working(Part.CONTROL, node, controller) & self._working(Part.TO_CONTROLLER, node, controller)

        return self._per_term(link) & self._answering(node)

    @_cached
    def electable(self, node: int) -> Stretches:
        """Returns when the controller is healthy, and may elect the node."""
        return self.controller & self.eligible(node) if node in self.nodes else Stretches()

    def electable_for(self, node: int, tp: TopicPartition) -> Stretches:
        """Like `electable`, with `eligible_for`."""
        if not self.loses_log_dir(node):
            return self.electable(node)
        return self.controller & self.eligible_for(node, tp)

    def serving_for(self, tp: TopicPartition, *nodes: int) -> Stretches:
        """Like `serving`, with `eligible_for`."""
        stretches = self.controller
        for node in nodes:
            stretches &= self.electable_for(node, tp) & self.to_broker(node) & self.from_broker(node)
        return stretches

    @_cached
    def serving(self, *nodes: int) -> Stretches:
        """Returns when the controller is healthy, and these nodes are eligible and in touch with it."""
        stretches = self.controller
        for node in nodes:
            stretches &= self.electable(node) & self.to_broker(node) & self.from_broker(node)
        return stretches

    @_cached
    def replication(self, follower: int, leader: int) -> Stretches:
        """Returns when both nodes run, and the follower's fetches reach the leader."""
        return self.running(follower) & self.running(leader) & self._working(Part.DATA, follower, leader)

    @_cached
    def _answering(self, node: int) -> Stretches:
        """Returns when the node runs and is registered.

        It needs ZooKeeper only until it has the response to its registration.
        """
        zookeeper = self.running(node) & self._working(Part.ZOOKEEPER, node)
        parts = [self.registered(node).within([])]  # only for the causes of its gaps
        for start_us, end_us in self.registered(node).spans:
            answered = zookeeper.overdue(start_us, end_us, self.bound_us // REGISTRATIONS_PER_BOUND)
            if answered is not None:
                parts.append(self.running(node).within([(answered.deadline_us, end_us)]))
        return Stretches.joined(parts)

    @_cached
    def catching_up(self, follower: int, leader: int) -> Stretches:
        """Returns when the follower can store records, and no rate limit keeps it from outpacing their arrival."""
        throttles = []
        for impairment in self.impairments(Part.DATA, node=follower, peer=leader):
            if impairment.delay and impairment.delay.rate_kb_s:
                throttles.append(Block(impairment.start_us, impairment.end_us, impairment.cause))
        return self._working(Part.APPENDS, follower).blocked(throttles)

    @_cached
    def _working(self, part: Part, node: int, peer: int | None = None) -> Stretches:
        if node == peer and part in (Part.CONTROL, Part.DATA):
            return ALWAYS
        return self.working(self.impairments(part, node=node, peer=peer), CONTROLLER_WORK, self._timeout_us(part))

    def _timeout_us(self, part: Part) -> int:
        """Returns the round trip time at which a client may drop its connection: a ping, or a connect and a request."""
        if part is Part.ZOOKEEPER:
            return self.session_timeout_ms * 1000 // 3
        return CONTROLLER_SOCKET_TIMEOUT_MS.of(self.config) * 1000 // 2

    @cached_property
    def _backlogs(self) -> Stretches:
        return Stretches(ALWAYS.spans, tuple(backlogs(self.txn_times, self.bound_us, self.partitions)))


@lru_cache(maxsize=1)  # every timed invariant reads the same history
def health(history: History) -> ClusterHealth:
    return ClusterHealth(history)


def _end_us(history: History) -> int:
    """Returns when the harness last observed the cluster. The teardown follows."""
    if history.tree is not None:
        return int(history.tree["t_us"])
    teardown = (ProcessExited.kind, RunFailed.kind, MutantCounts.kind)
    for event in reversed(history.events):
        if event["writer"] == "engine" and event["kind"] not in teardown:
            return int(event["t_us"])
    return 0


def _processes(history: History, node: int) -> Iterator[Process]:
    starts = [event for event in history.of(NodeStarted) if event["node"] == node]
    stops_us = [event["t_us"] for event in starts]  # a start shows that the previous process has ended
    for kind in (ProcessExited, NodeStopping):
        stops_us += [event["t_us"] for event in history.of(kind) if event["node"] == node]
    for period in attempts(history):
        for effect in period.effects_of(Exit):
            if node in period.nodes and (effect.graceful or period.fault is None):
                stops_us.append(period.asked_us)

    for start in starts:
        end_us = min((t_us for t_us in stops_us if t_us > start["t_us"]), default=FOREVER)
        yield Process(start["writer"], start["t_us"], end_us)
