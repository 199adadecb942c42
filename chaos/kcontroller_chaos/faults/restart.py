"""The `restart` fault, which stops a node gracefully and starts it again at once.

Evidence: as for `graceful_stop`, and the new process of a broker has a session.
"""

import asyncio
import contextlib
from collections.abc import Sequence

from kcontroller_chaos import effects
from kcontroller_chaos.faults._processes import (
    POLL_US,
    SIGKILLED,
    START_TIMEOUT_S,
    SignalFault,
    affects_session,
    exit_evidence,
    stop_timeout_s,
    wait_clean_exit,
    wait_next_session,
    wait_ready,
)
from kcontroller_chaos.faults._reactions import wait_session_end
from kcontroller_chaos.injection import PROCESS, SESSION, TASKS, Evidence, Injection
from pytest_kcontroller.cluster.capabilities import BROKERS
from pytest_kcontroller.errors import EnvironmentFailure, KControllerError


class Restart(SignalFault):
    """Stops the node with SIGTERM and restarts it as soon as it has exited, like one step of a rolling restart.

    A simulated node starts in no time. To measure outages there, use `graceful_stop` with a `duration_s`.
    """

    kind = "restart"
    example = """\
[[faults]]
kind = "restart"
target = "leader-of:orders-0"
at_s = 2
"""
    ends_session = ends_process = True
    keeps_session = interruptible = True
    exit_statuses = (0, SIGKILLED)
    claims = (PROCESS, SESSION, TASKS)

    def declared_effects(self) -> Sequence[effects.Effect]:
        return (effects.Exit(graceful=True),)

    async def inject(self, on: Injection) -> None:
        """Sends the stop signal without waiting. A background task restarts the node after its exit."""
        await self._request_stop(on)
        on.kept.append(asyncio.ensure_future(_relaunch_after_exit(on)))

    async def observe(self, on: Injection) -> Evidence:
        """Waits for a clean exit, the end of the old session and the new process's session."""
        ended = await wait_clean_exit(on)
        while on.kept and not on.cluster.has(BROKERS) and not on.kept[-1].done():  # healing would cancel the start
            await on.clock.sleep_us(POLL_US)
        evidence = exit_evidence(ended)
        if not on.cluster.has(BROKERS):
            evidence |= {"restarted": True}
        if not affects_session(on):
            return evidence
        evidence |= await wait_session_end(on, by_client=True)
        if on.cluster.has(BROKERS):
            evidence["new_session"] = (await wait_next_session(on))["session"]
        return evidence

    async def heal(self, on: Injection) -> None:
        """Waits until the node is registered or ready. Kills it first if it has not stopped yet."""
        tasks: list[asyncio.Future[None]] = [kept for kept in on.kept if isinstance(kept, asyncio.Future)]
        for starting in tasks:
            starting.cancel()
            with contextlib.suppress(asyncio.CancelledError, KControllerError):
                await starting
        if tasks and not on.has_ended() and on.node in on.cluster.all_running:
            await self._signalled(on).kill(on.node)
        if on.node not in on.cluster.all_running:
            await on.cluster.launch(on.node)
        await wait_ready(on)

    def within_s(self, on: Injection) -> float:
        return stop_timeout_s(on) + START_TIMEOUT_S


async def _relaunch_after_exit(on: Injection) -> None:
    await wait_clean_exit(on)
    if on.node in on.cluster.all_running:
        raise EnvironmentFailure(f"node {on.node} is running again, but this fault did not start it")
    await on.cluster.launch(on.node)
