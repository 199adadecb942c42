"""The `disk_full` fault, which fills a node's disk.

Evidence: as for `log_dir_failure`. The `process` backend lacks this fault, because mounting a disk needs root.
"""

from kcontroller_chaos.faults._halting import HaltingFault
from kcontroller_chaos.injection import Injection
from pytest_kcontroller.cluster.capabilities import SIZED_DISKS


class DiskFull(HaltingFault):
    """Fills the node's disk, so that it halts at its next checkpoint. Healing frees the space and restarts the node."""

    kind = "disk_full"
    example = """\
[[faults]]
kind = "disk_full"
target = "random"
at_s = 2
"""
    needs = (*HaltingFault.needs, SIZED_DISKS)

    async def inject(self, on: Injection) -> None:
        await on.cluster.capability(SIZED_DISKS).fill_disk(on.node)

    def repair_disk(self, on: Injection) -> None:
        on.cluster.capability(SIZED_DISKS).free_disk(on.node)
