"""Decides when a scheduled fault may start, and on which nodes.

Observing and healing take longer than the schedule plans for, so a fault can find its target still affected by an earlier
one. A required fault then waits for the faults that the campaign puts before it. An optional one waits for any conflicting
fault, up to a timeout. A fault whose trigger `interrupts` does not wait for a node's recovery (interruption.py).
"""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial

from kcontroller_chaos.campaign.actions import Action
from kcontroller_chaos.campaign.schedule import Schedule
from kcontroller_chaos.catalogue.placement import SAME, SERVER_OF, interrupts, is_crash_point
from kcontroller_chaos.faults import Fault
from kcontroller_chaos.faults._outages import zookeeper_was_down
from kcontroller_chaos.faults._processes import SignalFault
from kcontroller_chaos.faults._reactions import EXPIRY_TIMEOUTS
from kcontroller_chaos.feed import Event, Feed, writer_is
from kcontroller_chaos.injection import EVERYTHING, NETWORK, NO_NODE, NO_SESSION, PROCESS, SESSION, Injection
from kcontroller_chaos.runner.claims import Claims
from kcontroller_chaos.runner.interruption import Interruptible
from kcontroller_chaos.runner.logged_roles import LoggedRoles
from kcontroller_chaos.runner.order import POLL_US, Order
from kcontroller_chaos.runner.targets import (
    TARGET_S,
    explain_missing_target,
    is_role,
    needs_session,
    resolve,
    target_session,
)
from pytest_kcontroller.cluster.capabilities import BROKERS
from pytest_kcontroller.cluster.contract import Cluster, NodeSession, coordinator_of
from pytest_kcontroller.errors import EnvironmentFailure, KControllerError
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.history import FaultAsked, ZkState
from pytest_kcontroller.model.process_states import PAUSED
from pytest_kcontroller.runtime.ports import Clock
from pytest_kcontroller.runtime.timeouts import within

OPTIONAL_TARGET_S = 0.2
"""How long an optional fault waits for its target to exist before it is skipped."""
CONFLICT_TIMEOUT_S = 10.0
"""How long a fault waits for its node to recover from an earlier fault. For an optional fault this includes the conflict."""
RECOVERY_POLL_S = 0.1
RECOVERY_S = 1.0
"""How long an optional fault that is meant to hit a recovery waits for its target, or for a conflict to end."""


@dataclass(slots=True)
class Admission:
    """Resolves the targets of a schedule's faults. Its methods raise KControllerError if a fault cannot be injected."""

    cluster: Cluster
    feed: Feed
    clock: Clock
    schedule: Schedule
    order: Order
    claims: Claims = field(default_factory=Claims)
    interruptible: dict[str, Interruptible] = field(default_factory=dict)
    """The active faults that a later one may interrupt, by id."""
    _successor_due_us: dict[str, int] = field(default_factory=dict)

    async def admit(self, action: Action, fault: Fault) -> list[Injection]:
        """Waits until the fault may start, and returns one Injection per target."""
        if action.if_possible:
            return await self._admit_optional(action, fault)

        retry_until_us = 0
        if not self.cluster.has(BROKERS):  # a user's program may be between two processes or sessions at any time
            retry_until_us = self.clock.now_us() + round(scaled(CONFLICT_TIMEOUT_S) * 1e6)
        members = await self._try_required(action, fault, retry_until_us, waited=self.order.has_waited(action.id))
        while not members:  # every step of the earlier faults has a timeout
            await self.clock.sleep_us(round(RECOVERY_POLL_S * 1e6))
            members = await self._try_required(action, fault, retry_until_us, waited=True)
        return members

    async def _try_required(
        self, action: Action, fault: Fault, retry_until_us: int, *, waited: bool
    ) -> list[Injection]:
        """Returns [] to retry later. Raises only if no earlier fault explains why the target is still unavailable."""
        nodes: tuple[int, ...] = ()
        try:
            nodes = await self._nodes(action, fault)
            members = await self._members(action, fault, nodes)
            if not fault.on_zookeeper and (self.cluster.has(BROKERS) or self._may_retry(action, retry_until_us)):
                await self._check_reconnected([on for on in members if waited or self._awaits_session(action, on)])
        except KControllerError:
            if self._awaits_successor(action, nodes):
                self.order.lateness.postpone(action)
            elif not self._may_retry(action, retry_until_us if nodes else 0) or self._down_by_plan(action, nodes):
                raise
            return []
        return [] if self.order.must_wait_for(action.id, self._holders(fault, members)) else members

    def _may_retry(self, action: Action, until_us: int) -> bool:
        """Whether it is before `until_us`, or a fault that the campaign puts before this one was active only recently."""
        free_us = self.order.since_predecessors_us(action.id)
        return self.clock.now_us() < until_us or (free_us is not None and free_us <= scaled(CONFLICT_TIMEOUT_S) * 1e6)

    def _awaits_successor(self, action: Action, nodes: Sequence[int]) -> bool:
        """Whether the target is a role that a silent broker keeps until its session expires. Only a gate waits for that."""
        timetable = self.schedule.timetable
        if timetable is None or not timetable.gate or not is_role(str(action.target)) or not nodes:
            return False
        if not self._down_by_plan(action, nodes) or not self._will_expire(nodes[0]):
            return False
        expiry_us = round(scaled(EXPIRY_TIMEOUTS * self.cluster.session_timeout_ms / 1000) * 1e6)
        return self.clock.now_us() < self._successor_due_us.setdefault(action.id, self.clock.now_us() + expiry_us)

    def _will_expire(self, node: int) -> bool:
        """Whether a node that is down loses its session. Waiting would turn a shorter pause into a failover."""
        if node not in self.cluster.all_running:
            return True
        holders = self.claims.holders([(PROCESS, node)])
        durations_us = [action.duration_us for action in self.schedule.actions if action.id in holders]
        session_us = self.cluster.session_timeout_ms * 1000
        return any(duration_us is None or duration_us > session_us for duration_us in durations_us)

    def _awaits_session(self, action: Action, on: Injection) -> bool:
        """Whether a node without a session gets time to open one: it does, unless the fault is meant to overlap another."""
        if on.session != NO_SESSION or interrupts(action.when):
            return False
        holders = self.claims.holders([(SESSION, session.session_id) for session in self.cluster.sessions(on.node)])
        return not holders or self.order.must_wait_for(action.id, holders)

    def _down_by_plan(self, action: Action, nodes: Sequence[int]) -> bool:
        """Whether another fault of the campaign has the target dead or paused. Waiting would hide that planning error."""
        down = [
            node for node in nodes if node not in self.cluster.all_running or self.cluster.process_state(node) == PAUSED
        ]
        down = [node for node in down if node not in self.cluster.crashed]
        holders = self.claims.holders([(PROCESS, node) for node in down])
        return bool(down and holders) and all(self.order.is_during(action.id, holder) for holder in holders)

    async def _check_reconnected(self, members: Sequence[Injection]) -> None:
        """Raises if a target has not reconnected since an earlier healing, unless an active fault disconnects it."""
        sessions = map(self.cluster.session, self.cluster.all_running)
        if self.claims.is_taken((EVERYTHING, None)) and not any(session and session.connected for session in sessions):
            return  # a fault has made ZooKeeper unavailable
        for on in members:
            if not self.claims.is_taken((SESSION, on.session)) and on.wiped() is None:
                self._check_connected(on, await target_session(self.cluster, on.target, on.node))

    async def _admit_optional(self, action: Action, fault: Fault) -> list[Injection]:
        """Retries an optional fault until the timeout. One with a trigger gets little time, as its moment passes."""
        timeout_s = scaled(_optional_timeout_s(action))
        deadline_us = self.clock.now_us() + round(timeout_s * 1e6)
        while True:
            nodes = await self._nodes(action, fault)
            wait_s = (deadline_us - self.clock.now_us()) / 1e6
            try:
                members = await self._members(action, fault, nodes)
                why = self.conflict(action, fault, members)
                if why is None:
                    earlier = self.order.would_overtake(action, fault)
                    if earlier is None:
                        return members
                    why = f"{earlier} is scheduled first and has not started"
                    wait_s = min(wait_s, RECOVERY_POLL_S)
                elif self.order.too_close(action):  # that ends with time, not with a claim
                    wait_s = min(wait_s, RECOVERY_POLL_S)
            except KControllerError as error:
                why = str(error)
                wait_s = min(wait_s, RECOVERY_POLL_S)

            if self.clock.now_us() >= deadline_us:
                raise EnvironmentFailure(f"{why} (waited {timeout_s:g} s)" if timeout_s else why)
            with suppress(TimeoutError):
                async with within(wait_s):
                    await self.claims.released.wait()

    def conflict(self, action: Action, fault: Fault, members: Sequence[Injection]) -> str | None:
        """Returns a message naming an active fault that holds one of this fault's claims, or None."""
        holders = self._firm_holders(fault, members) if interrupts(action.when) else self._holders(fault, members)
        if SESSION in fault.claims and action.if_possible:
            for on in members:
                holders += self._session_holders(on.node)
        if not interrupts(action.when):
            holders += self.order.too_close(action)
        if not holders:
            return None
        target = "ZooKeeper" if members[0].node == NO_NODE else f"node {members[0].node}"
        return f"the fault on {target} conflicts with the active fault {holders[0]}"

    def _holders(self, fault: Fault, members: Sequence[Injection]) -> list[str]:
        return self.claims.holders(self.claims.of(fault.claims, members, self.cluster.all_running))

    def _session_holders(self, node: int) -> list[str]:
        """Returns the active faults that claim a node and its session. A `session_flap` hits its later sessions too."""
        return [
            other
            for other in self.claims.holders([(PROCESS, node)])
            if other not in self.interruptible and any(name == SESSION for name, _ in self.claims.taken[other])
        ]

    def _firm_holders(self, fault: Fault, members: Sequence[Injection]) -> list[str]:
        """Returns the conflicting faults that this one cannot interrupt."""
        if fault.on_zookeeper:
            return self._holders(fault, members)
        holders: list[str] = []
        for on in members:
            for claim in self.claims.of(fault.claims, [on], self.cluster.all_running):
                others = self.claims.holders([claim])
                resource, _ = claim
                if resource != NETWORK:
                    others = [other for other in others if other not in self.yielding(fault, on.node)]
                elif NETWORK not in fault.claims:  # two process faults only keep link faults away, not each other
                    others = [other for other in others if other not in self.interruptible]
                holders += others
        return holders

    def yielding(self, fault: Fault, node: int) -> list[str]:
        """Returns the active faults that this one would interrupt on the node."""
        return [other for other, earlier in self.interruptible.items() if earlier.yields_to(fault, node)]

    async def _nodes(self, action: Action, fault: Fault) -> tuple[int, ...]:
        names_nodes = not fault.on_zookeeper or str(action.target).startswith(SERVER_OF)
        return await self.resolve(action) if names_nodes else ()

    async def resolve(self, action: Action) -> tuple[int, ...]:
        """Waits until the action's target names at least one node, and returns the nodes."""
        timeout_s = scaled(OPTIONAL_TARGET_S if action.if_possible else TARGET_S)
        deadline_us = self.clock.now_us() + round(timeout_s * 1e6)
        draw = self.schedule.rng(action).randrange
        if action.target == SAME:
            return self._node_of(str(action.when).partition(":")[2])
        if action.target == "any" and is_crash_point(action.when) and interrupts(action.when):
            return tuple(self.cluster.nodes)  # a node that is down may start and reach the point
        while not (nodes := await resolve(self.cluster, str(action.target), draw, self._logged_roles())):
            if self.clock.now_us() > deadline_us:
                why = await explain_missing_target(self.cluster, str(action.target))
                raise EnvironmentFailure(f"no node matched the target {action.target!r} within {timeout_s:g} s{why}")
            await self.clock.sleep_us(POLL_US)
        return nodes

    def _logged_roles(self) -> LoggedRoles | None:
        """Asking ZooKeeper while it is down would delay the fault until it is back."""
        if self.schedule.timetable is None or not zookeeper_was_down(self.feed, since=self.feed.position):
            return None
        return LoggedRoles(self.feed)

    def _node_of(self, fault: str) -> tuple[int, ...]:
        """Returns the node of an earlier fault. If it has several, returns the first that is running."""
        asked = self.feed.find(lambda event: event["kind"] == FaultAsked.kind and event["fault"] == fault)
        if asked is None or not asked["nodes"]:
            raise EnvironmentFailure(f"the target {SAME!r} needs a node, but the fault {fault} has affected none")
        running = [node for node in asked["nodes"] if node in self.cluster.all_running]
        candidates = running or asked["nodes"]
        return (candidates[0],)

    async def _members(self, action: Action, fault: Fault, nodes: Sequence[int]) -> list[Injection]:
        """Creates the Injections. A required fault needs all its nodes; an optional one needs at least one."""
        if fault.on_zookeeper:
            of = await self.injection(action, nodes[0]) if nodes else None
            begin = partial(Injection.on_zookeeper, self.cluster, self.feed, self.clock)
            return [begin(fault=action.id, duration_s=action.duration_s, of=of)]
        members: list[Injection] = []
        errors: list[KControllerError] = []
        for node in nodes:
            try:
                members.append(await self.injection(action, node))
            except KControllerError as error:
                errors.append(error)
        if errors and not (members and action.if_possible):
            raise errors[0]
        return members

    async def injection(self, action: Action, node: int) -> Injection:
        """Creates the Injection for one node. An optional fault needs the node to be connected to ZooKeeper.

        A signal that may interrupt a recovery only needs a running process.
        """
        target = str(action.target)
        session = await target_session(self.cluster, target, node)
        is_signal = interrupts(action.when) and isinstance(action.definition, SignalFault)
        begin = partial(
            Injection.begin,
            self.cluster,
            self.feed,
            self.clock,
            fault=action.id,
            target=target,
            node=node,
            duration_s=action.duration_s,
        )
        assert isinstance(action.definition, Fault)
        try:
            on = begin(session=session, needs_session=needs_session(self.cluster, action.definition))
            # A program may have abandoned a disconnected session, which then never gets a server again.
            if action.if_possible or is_signal or (action.definition.on_zookeeper and not self.cluster.has(BROKERS)):
                self._check_connected(on, session)
        except EnvironmentFailure:
            if not is_signal or self.cluster.process_state(node) in (None, PAUSED):
                raise
            return begin(session=None, needs_session=False)
        on.optional = action.if_possible
        return on

    def _check_connected(self, on: Injection, session: NodeSession | None) -> None:
        reports = self.feed.of(ZkState.kind)
        if session is None or not session.connected or reports_disconnected(reports, on.node, on.session):
            raise EnvironmentFailure(f"node {on.node} is not connected to {coordinator_of(self.cluster)}")


def _optional_timeout_s(action: Action) -> float:
    if action.when is None:
        return CONFLICT_TIMEOUT_S
    return RECOVERY_S if interrupts(action.when) else 0


def reports_disconnected(events: Sequence[Event], node: int, session: int) -> bool:
    """Returns whether the node's latest report, if any, shows that it is not connected in this session.

    The proxy's view is not enough: it misses a disconnect behind a cut link, and sees a new session before the node does.
    """
    for event in reversed(events):
        if event["kind"] == ZkState.kind and writer_is(event["writer"], node):
            return (event["state"], event["session"]) != ("connected", hex(session))
    return False
