"""The `graceful_stop` fault."""

from __future__ import annotations

from dataclasses import dataclass

from kcontroller_chaos.faults._processes import SIGKILLED, Down, end_s, ended_by_itself, session_over, start_again
from kcontroller_chaos.injection import PROCESS, SESSION, TASKS, Evidence, Injection


@dataclass(frozen=True, slots=True, kw_only=True)
class GracefulStop(Down):
    """Stops the node with SIGTERM: it does a controlled shutdown, closes its session and exits. Healing restarts it on
    its data.
    """

    kind = "graceful_stop"
    example = """\
[[faults]]
kind = "graceful_stop"
target = "leader-of:orders-0"
at_s = 2
duration_s = 1.5
"""
    ends_session = ends_process = True
    keeps_session = True
    exit_statuses = (0, SIGKILLED)  # `heal` kills a node that has not stopped
    claims = (PROCESS, SESSION, TASKS)

    async def inject(self, on: Injection) -> None:
        """Sends the signal without waiting: a node paused at a crash point cannot exit until it resumes."""
        await on.cluster.terminate(on.node)

    async def observe(self, on: Injection) -> Evidence:
        """Waits until the process has exited cleanly and its session has ended."""
        ended = await ended_by_itself(on)
        return {"status": ended["status"], "exited_us": ended["t_us"], **await session_over(on)}

    async def heal(self, on: Injection) -> None:
        """Kills a node that has not stopped yet. Otherwise it could exit later and never be restarted."""
        if on.node in on.cluster.running:
            await on.cluster.kill(on.node)
        await start_again(on)

    def within_s(self, on: Injection) -> float:
        return end_s(on)
