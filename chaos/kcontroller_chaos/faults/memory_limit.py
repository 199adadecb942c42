"""The `memory_limit` fault, which limits the memory of a node's container.

Evidence: the kernel reports the limit and usage, or the node was killed.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from kcontroller_chaos import effects
from kcontroller_chaos.faults import Fault, parameter
from kcontroller_chaos.faults._hold_points import has_exited
from kcontroller_chaos.faults._processes import SIGKILLED, restart_node
from kcontroller_chaos.injection import PROCESS, Evidence, Injection
from pytest_kcontroller.cluster.capabilities import CONTAINERS
from pytest_kcontroller.errors import EnvironmentFailure

MIN_MB = 6
"""The lowest memory limit that Docker accepts."""
POLL_US = 10_000
MB = 1 << 20


@dataclass(frozen=True, slots=True, kw_only=True)
class MemoryLimit(Fault):
    """Limits the memory of the node's container, including swap. If the kernel kills the node, healing restarts it."""

    kind = "memory_limit"
    example = """\
[[faults]]
kind = "memory_limit"
mb = 96
target = "controller"
at_s = 2
duration_s = 3
"""
    ends_session = ends_process = True
    exit_statuses = (SIGKILLED,)
    claims = (PROCESS,)
    needs = (CONTAINERS,)

    mb: int = parameter(128, "the memory limit", unit="MB", least=MIN_MB, most=1 << 20)

    def declared_effects(self) -> Sequence[effects.Effect]:
        return (effects.Starvation(),)

    async def inject(self, on: Injection) -> None:
        await on.cluster.capability(CONTAINERS).limit_memory(on.node, self.mb * MB)

    async def observe(self, on: Injection) -> Evidence:
        """Waits until the kernel shows the limit for the container, or has killed the container."""
        while True:
            on.feed.poll()
            memory = await on.cluster.capability(CONTAINERS).memory(on.node)
            if memory is None and on.has_ended():
                return {"killed": True, "t_us": on.clock.now_us()}
            if memory is not None and memory[0] <= self.mb * MB:
                limit, used = memory
                return {"limit_bytes": limit, "used_bytes": used, "t_us": on.clock.now_us()}
            await on.clock.sleep_us(POLL_US)

    async def verify_active(self, on: Injection) -> None:
        """Checks that the limit is still set. Ignores a restarted program, whose new container never had it."""
        memory = await on.cluster.capability(CONTAINERS).memory(on.node)
        if memory is not None and memory[0] > self.mb * MB and not has_exited(on):
            raise EnvironmentFailure(f"node {on.node} was limited to {self.mb} MB, but now has {memory[0] // MB} MB")

    async def heal(self, on: Injection) -> None:
        """Removes the limit and restarts a killed node. Polls, because an out-of-memory kill shows a moment later."""
        containers = on.cluster.capability(CONTAINERS)
        await containers.limit_memory(on.node, None)
        while on.node in on.cluster.running:
            if await containers.memory(on.node) is not None:
                return
            await on.clock.sleep_us(POLL_US)
        await restart_node(on)
