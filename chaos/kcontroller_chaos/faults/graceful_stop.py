"""The `graceful_stop` fault, which stops a node with SIGTERM.

Evidence: the process exited. A broker must exit with status 0 and close its session; one that is still running at healing
is killed, and the fault is not observed.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from kcontroller_chaos import effects
from kcontroller_chaos.faults import _background
from kcontroller_chaos.faults._processes import (
    SIGKILLED,
    ProcessDownFault,
    SignalFault,
    affects_session,
    exit_evidence,
    restart_node,
    stop_timeout_s,
    wait_clean_exit,
)
from kcontroller_chaos.faults._reactions import wait_session_end
from kcontroller_chaos.injection import Evidence, Injection


@dataclass(frozen=True, slots=True, kw_only=True)
class GracefulStop(SignalFault, ProcessDownFault):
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
    keeps_session = interruptible = True
    exit_statuses = (0, SIGKILLED)  # `heal` kills a node that has not stopped

    def declared_effects(self) -> Sequence[effects.Effect]:
        return (effects.Exit(graceful=True),)

    async def inject(self, on: Injection) -> None:
        """Sends the stop signal without waiting: a node paused at a crash point cannot exit until it resumes."""
        await self._request_stop(on)

    async def observe(self, on: Injection) -> Evidence:
        """Waits until the process has exited cleanly and its session has ended."""
        ended = await wait_clean_exit(on)
        return {**exit_evidence(ended), **(await wait_session_end(on, by_client=True) if affects_session(on) else {})}

    async def heal(self, on: Injection) -> None:
        """Kills a node that has not stopped yet. Otherwise it could exit later and never be restarted."""
        await _background.stop(on)
        if on.node in on.cluster.all_running:
            await self._signalled(on).kill(on.node)
        await restart_node(on)

    def within_s(self, on: Injection) -> float:
        return stop_timeout_s(on)
