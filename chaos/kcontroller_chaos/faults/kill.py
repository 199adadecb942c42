"""The `kill` fault."""

from __future__ import annotations

from dataclasses import dataclass

from kcontroller_chaos.faults._processes import SIGKILLED, ProcessDownFault, restart_node, wait_killed
from kcontroller_chaos.injection import PROCESS, SESSION, TASKS, Evidence, Injection


@dataclass(frozen=True, slots=True, kw_only=True)
class Kill(ProcessDownFault):
    """Kills the node's process with SIGKILL. Healing restarts it on its data.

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
    ends_session = ends_process = True
    exit_statuses = (SIGKILLED,)
    claims = (PROCESS, SESSION, TASKS)

    async def inject(self, on: Injection) -> None:
        await on.cluster.kill(on.node)

    async def observe(self, on: Injection) -> Evidence:
        return await wait_killed(on)

    async def heal(self, on: Injection) -> None:
        if on.node not in on.cluster.running:
            await restart_node(on)

    def within_s(self, on: Injection) -> float:
        return 2 * on.cluster.session_timeout_ms / 1000 + 3
