"""The `pause` fault, which suspends a node's process with SIGSTOP.

Evidence: the process is stopped. If the fault outlasts 1.5 session timeouts, a broker's session must also expire.
"""

from collections.abc import Sequence

from kcontroller_chaos import effects
from kcontroller_chaos.faults._processes import SignalFault, affects_session
from kcontroller_chaos.faults._reactions import expiry_s, wait_session_end
from kcontroller_chaos.injection import PROCESS, SESSION, TASKS, Evidence, Injection
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.model.process_states import PAUSED

POLL_US = 10_000


class Pause(SignalFault):
    """Pauses the node's processes with SIGSTOP, like a long GC pause or a suspended machine. Healing sends SIGCONT."""

    kind = "pause"
    example = """\
[[faults]]
kind = "pause"
target = "controller"
at_s = 2
duration_s = 3
"""
    ends_session = True
    claims = (PROCESS, SESSION, TASKS)

    def declared_effects(self) -> Sequence[effects.Effect]:
        return (effects.Pause(main_only=self.processes == "main"),)

    async def inject(self, on: Injection) -> None:
        await self._signalled(on).pause(on.node)

    async def observe(self, on: Injection) -> Evidence:
        """Waits until the kernel shows each process as stopped and, if the fault lasts long enough, for session expiry."""
        while (state := on.cluster.process_state(on.node)) != PAUSED:
            await on.clock.sleep_us(POLL_US)
        stopped = {"state": state, "stopped_us": on.clock.now_us()}
        if not (on.outlives_session and affects_session(on)):
            return stopped
        return {**stopped, **await wait_session_end(on, by_client=False)}

    async def verify_active(self, on: Injection) -> None:
        if (state := on.cluster.process_state(on.node)) != PAUSED:
            status = "has exited" if state is None else f"is running again (state {state})"
            raise EnvironmentFailure(f"node {on.node} was paused, but {status}")

    async def heal(self, on: Injection) -> None:
        await on.cluster.resume(on.node)

    def within_s(self, on: Injection) -> float:
        return expiry_s(on) + 2 if on.outlives_session else 1.0
