"""The `kill` fault, which ends a node's process with SIGKILL.

Evidence: the process died of the signal, and a broker's session expired. Observing a kill waits for that expiry, so it
takes about one session timeout.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from kcontroller_chaos import effects
from kcontroller_chaos.faults._processes import SIGKILLED, ProcessDownFault, SignalFault, wait_killed
from kcontroller_chaos.injection import Evidence, Injection


@dataclass(frozen=True, slots=True, kw_only=True)
class Kill(SignalFault, ProcessDownFault):
    """Kills the node's processes with SIGKILL. Healing restarts it on its data.

    ZooKeeper only notices when the session times out.
    """

    kind = "kill"
    example = """\
[[faults]]
kind = "kill"
target = "leader-of:orders-0"
at_s = 2
duration_s = 1.5
"""
    exit_statuses = (SIGKILLED,)
    interruptible = True

    def declared_effects(self) -> Sequence[effects.Effect]:
        return (effects.Exit(),)

    async def inject(self, on: Injection) -> None:
        await self._signalled(on).kill(on.node)

    async def observe(self, on: Injection) -> Evidence:
        return await wait_killed(on)
