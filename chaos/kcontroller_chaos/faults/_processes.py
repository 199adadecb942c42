"""Helpers for faults that stop a process: wait for its exit, restart it, and wait for its next session."""

from contextlib import suppress
from dataclasses import asdict, dataclass
from typing import Any

from kcontroller_chaos.faults import Fault, _background, parameter
from kcontroller_chaos.faults._reactions import expiry_s, wait_session_end
from kcontroller_chaos.feed import Event, writer_is
from kcontroller_chaos.history.transactions import ZkTxn
from kcontroller_chaos.injection import (
    NO_SESSION,
    PROCESS,
    PROGRAM_READY_TIMEOUT_S,
    SESSION,
    TASKS,
    Evidence,
    Injection,
)
from pytest_kcontroller.cluster.capabilities import BROKERS, MainProcesses
from pytest_kcontroller.cluster.contract import Cluster
from pytest_kcontroller.cluster.process_choice import ALL, CHOICES, main_processes
from pytest_kcontroller.errors import EnvironmentFailure, StartError, WaitTimeoutError
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.history import ControllerFailover, ProcessExited
from pytest_kcontroller.runtime.timeouts import within

SIGKILLED = -9
START_TIMEOUT_S = 15.0
"""Maximum time from starting a process to its first session, before KC_TIMEOUT_SCALE."""
KAFKA_START_S = 2.0
"""About the least time from the start of Apache Kafka's broker to its registration."""
STOP_MARGIN_S = 1.0
"""The time for an exit to show in the history."""
KILL_S = 2.0
"""The time from SIGKILL to the exit."""
POLL_US = 10_000
_SESSION_ELSEWHERE = sentinel("_SESSION_ELSEWHERE")
"""In `Injection.kept` if the fault spares a process that may hold the session."""


@dataclass(frozen=True, slots=True, kw_only=True)
class SignalFault(Fault):
    """A fault that signals all processes of a node, or only the main one."""

    processes: str = parameter(
        ALL,
        "which processes of a `[system]` node get the signal; with `main`, the others keep running",
        choices=CHOICES,
    )

    def _signalled(self, on: Injection) -> Cluster | MainProcesses:
        """Returns the object that signals the chosen processes."""
        if (main := main_processes(on.cluster, self.processes)) is None:
            return on.cluster
        if not main.holds_sessions(on.node):
            on.kept.append(_SESSION_ELSEWHERE)
        return main

    async def _request_stop(self, on: Injection) -> None:
        """Sends the stop signal without waiting. A user's program that outlasts its `stop_s` is killed, as by systemd."""
        signalled = self._signalled(on)
        await signalled.terminate(on.node)
        if not on.cluster.has(BROKERS):
            _background.start(on, _kill_after_stop_s(on, signalled))

    @property
    def parameters(self) -> dict[str, Any]:
        """Omits the default of `processes`, which is irrelevant for brokers."""
        return {name: value for name, value in asdict(self).items() if (name, value) != ("processes", ALL)}


def affects_session(on: Injection) -> bool:
    """Whether the signalled processes hold a session that ZooKeeper knows. If not, it has no evidence of the fault."""
    return on.session != NO_SESSION and _SESSION_ELSEWHERE not in on.kept and on.wiped() is None


@dataclass(frozen=True, slots=True, kw_only=True)
class ProcessDownFault(Fault):
    """A fault that keeps the node's process down until it is healed."""

    ends_session = ends_process = True
    claims = (PROCESS, SESSION, TASKS)

    async def verify_active(self, on: Injection) -> None:
        on.feed.poll()
        if on.has_ended() and on.node in on.cluster.all_running:
            raise EnvironmentFailure(f"node {on.node} had exited, but is running again")

    async def heal(self, on: Injection) -> None:
        if on.node not in on.cluster.all_running:
            await restart_node(on)

    def within_s(self, on: Injection) -> float:
        return expiry_s(on) + 3


async def wait_killed(on: Injection) -> Evidence:
    """Waits until the process has died of SIGKILL and ZooKeeper has expired its session."""
    ended = await wait_exit(on, SIGKILLED)
    closed = await wait_session_end(on, by_client=False) if affects_session(on) else {}
    return {**exit_evidence(ended), **closed}


def exit_evidence(ended: Event) -> Evidence:
    return {"status": ended["status"], "exited_us": ended["t_us"]}


async def wait_exit(on: Injection, *statuses: int) -> Event:
    """Waits until the node's process exits with one of these statuses, or with any if none is given. Returns the event."""
    return await on.feed.wait(
        lambda e: (
            e["kind"] == ProcessExited.kind and e["node"] == on.node and (not statuses or e["status"] in statuses)
        ),
        since=on.since,
    )


async def wait_clean_exit(on: Injection) -> Event:
    """Waits until the process exits after its stop signal, and returns the event.

    A broker must exit with its backend's clean status, and a controller with 0. A user's program may exit in any way.
    """
    statuses = (0,) if on.node in on.cluster.controllers else on.cluster.stop_statuses
    return await wait_exit(on, *statuses)


async def _kill_after_stop_s(on: Injection, signalled: Cluster | MainProcesses) -> None:
    try:
        async with within(scaled(on.cluster.stop_s)):
            await wait_exit(on)
    except TimeoutError:
        await signalled.kill(on.node)


async def restart_node(on: Injection) -> None:
    """Restarts a node whose process has exited, and waits as `wait_ready` does."""
    if on.cluster.has(BROKERS):
        await on.cluster.restart(on.node)
        return
    await on.cluster.launch(on.node)
    await wait_ready(on)


async def wait_for_failover(on: Injection) -> None:
    """If a built-in node was the controller, waits up to `KAFKA_START_S` for another node to take over.

    A broker that lost data and registers before the failover keeps its leaderships. A built-in node starts fast enough
    for that, but Apache Kafka's broker does so only if the failover is slow.
    """

    def is_failover(event: Event) -> bool:
        return bool(event["kind"] == ControllerFailover.kind)

    on.feed.poll()
    last = next(filter(is_failover, reversed(on.feed.events)), None)
    running = on.cluster.running
    if last is not None and writer_is(last["writer"], on.node) and running and on.node not in running:
        with suppress(TimeoutError):
            async with within(KAFKA_START_S):
                await on.feed.wait(is_failover, since=on.since)


async def wait_ready(on: Injection) -> None:
    """Waits until the node is ready. Raises StartError if a broker fails to start.

    For a user's program the wait is best effort: the fault ends once it runs again, and `nodes-stay-up` checks
    readiness.
    """
    if on.cluster.has(BROKERS):
        await on.cluster.wait_ready(on.node)
        return
    with suppress(StartError, WaitTimeoutError, TimeoutError):
        async with within(scaled(PROGRAM_READY_TIMEOUT_S)):
            await on.cluster.wait_ready(on.node)


def stop_timeout_s(on: Injection) -> float:
    """Returns the maximum time until the process has exited and its session has ended, before KC_TIMEOUT_SCALE."""
    return on.cluster.stop_s + STOP_MARGIN_S + (0 if on.cluster.has(BROKERS) else KILL_S + expiry_s(on))


async def wait_next_session(on: Injection) -> Event:
    """Waits for the transaction that creates the node's first session after the injection."""

    def is_new_session(event: Event) -> bool:
        return bool(event["kind"] == ZkTxn.kind and event["type"] == "create-session" and event["session"] in granted)

    while True:
        on.feed.poll()
        granted = [hex(session.session_id) for session in on.cluster.sessions(on.node)]
        if (event := on.feed.find(is_new_session, since=on.since)) is not None:
            return event
        await on.clock.sleep_us(POLL_US)
