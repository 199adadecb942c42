"""The `power_failure` fault, which kills a node and loses data that it has written.

Evidence: as for `kill`, and a file has changed length or is missing, unless all records were durable. `partitions`
lists those that lost records.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import ClassVar

from kcontroller_chaos import effects
from kcontroller_chaos.faults._processes import SIGKILLED, ProcessDownFault, wait_for_failover, wait_killed
from kcontroller_chaos.injection import Evidence, Injection
from pytest_kcontroller.broker.log.layout import SEGMENT
from pytest_kcontroller.cluster.capabilities import DISKS, SIMULATOR_FAULTS
from pytest_kcontroller.errors import EnvironmentFailure, StartError


@dataclass(frozen=True, slots=True, kw_only=True)
class PowerFailure(ProcessDownFault):
    """Kills the node with SIGKILL, and loses its unflushed records. A node without records loses its latest file write."""

    kind = "power_failure"
    example = """\
[[faults]]
kind = "power_failure"
mode = "lost"
target = "random"
at_s = 2
duration_s = 1.5
"""
    needs = (DISKS, SIMULATOR_FAULTS)
    torn: ClassVar[bool]

    def declared_effects(self) -> Sequence[effects.Effect]:
        return effects.Exit(), effects.DataLoss(scope="unflushed")

    async def inject(self, on: Injection) -> None:
        await on.cluster.kill(on.node)
        on.kept.append(dict(on.cluster.capability(DISKS).files(on.node)))
        damaged = on.cluster.capability(SIMULATOR_FAULTS).revert_last_write(on.node, torn=self.torn)
        if damaged is None and not _has_logs(dict(*on.kept)):
            raise EnvironmentFailure(f"node {on.node} has written nothing since its last disk failure")

    async def observe(self, on: Injection) -> Evidence:
        """Checks that a file has changed size or is missing, then waits for the same evidence as `kill`.

        A node whose records were all flushed loses nothing.
        """
        files = on.cluster.capability(DISKS).files(on.node)
        before = dict(*on.kept)
        changed = [name for name, size in before.items() if files.get(name) != size]
        if not changed and _has_logs(before):
            return {"file": None, "partitions": [], **await wait_killed(on)}
        if not changed:
            raise EnvironmentFailure(f"the disk of node {on.node} has lost no data")
        evidence = {"file": changed[0], "had_bytes": before[changed[0]], "has_bytes": files.get(changed[0])}
        partitions = [name.split("/")[-2] for name in changed if name.endswith(SEGMENT)]
        return {**evidence, "partitions": partitions, **await wait_killed(on)}

    async def heal(self, on: Injection) -> None:
        """Wipes the disk if the node cannot start with the damaged data, unless that would destroy flushed records."""
        if on.node in on.cluster.running:
            return
        await wait_for_failover(on)
        try:
            await on.cluster.restart(on.node)
        except StartError:
            if on.node in on.cluster.running:
                raise
            if not _has_logs((disks := on.cluster.capability(DISKS)).files(on.node)):
                disks.wipe(on.node)
            await on.cluster.restart(on.node)


def _has_logs(files: Iterable[str]) -> bool:
    return any(name.endswith(SEGMENT) for name in files)


class Lost(PowerFailure):
    """The data is lost, and each file has its previous content."""

    mode = "lost"
    exit_statuses = (SIGKILLED,)
    torn = False


class Torn(PowerFailure):
    """Only the first bytes of the data survive. A node without records that then fails to start gets an empty disk."""

    mode = "torn"
    torn = True
