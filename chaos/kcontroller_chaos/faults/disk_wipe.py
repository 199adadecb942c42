"""The `disk_wipe` fault, which kills a node and erases its data.

Evidence: as for `kill`, and the directory is empty.
"""

from collections.abc import Sequence

from kcontroller_chaos import effects
from kcontroller_chaos.faults._processes import SIGKILLED, ProcessDownFault, wait_for_failover, wait_killed
from kcontroller_chaos.injection import Evidence, Injection
from pytest_kcontroller.cluster.capabilities import DISKS
from pytest_kcontroller.errors import EnvironmentFailure


class DiskWipe(ProcessDownFault):
    """Kills the node with SIGKILL and empties its data directory. Healing restarts it with no data."""

    kind = "disk_wipe"
    example = """\
[[faults]]
kind = "disk_wipe"
target = "random"
at_s = 2
duration_s = 1.5
"""
    exit_statuses = (SIGKILLED,)
    needs = (DISKS,)

    def declared_effects(self) -> Sequence[effects.Effect]:
        return effects.Exit(), effects.DataLoss()

    async def inject(self, on: Injection) -> None:
        disks = on.cluster.capability(DISKS, on.node)
        if not disks.files(on.node):
            raise EnvironmentFailure(f"the disk of node {on.node} is already empty")
        await on.cluster.kill(on.node)
        disks.wipe(on.node)

    async def observe(self, on: Injection) -> Evidence:
        """Checks that the directory is empty, then waits for the same evidence as `kill`."""
        if files := on.cluster.capability(DISKS).files(on.node):
            raise EnvironmentFailure(f"the disk of node {on.node} is not empty: it has {', '.join(files)}")
        return {"files": 0, **await wait_killed(on)}

    async def heal(self, on: Injection) -> None:
        await wait_for_failover(on)
        await ProcessDownFault.heal(self, on)
