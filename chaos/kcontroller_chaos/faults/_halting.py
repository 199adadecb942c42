"""Base class for faults that take a broker's last log directory. The broker detects the failure itself and halts."""

from abc import abstractmethod
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, ClassVar

from kcontroller_chaos import effects
from kcontroller_chaos.faults._processes import ProcessDownFault, wait_exit
from kcontroller_chaos.feed import Event, writer_is
from kcontroller_chaos.injection import Evidence, Injection
from pytest_kcontroller.cluster.capabilities import BROKERS, DISKS, REPORTS, Capability
from pytest_kcontroller.model.history import BrokerLogDirFailed, ProcessExited

HALT_STATUS = 1
"""The exit status of a halted broker, as from Kafka's Exit.halt(1)."""
HALT_TIMEOUT_S = 3.0
"""Maximum time from the I/O error to the broker's exit."""


@dataclass(frozen=True, slots=True, kw_only=True)
class HaltingFault(ProcessDownFault):
    """A disk fault that halts the broker. Healing repairs the disk and restarts the broker on its old data."""

    exit_statuses = (HALT_STATUS,)
    interruptible = True
    needs: ClassVar[tuple[Capability[object], ...]] = (BROKERS, DISKS)

    def declared_effects(self) -> Sequence[effects.Effect]:
        return (effects.Halt(),)

    async def observe(self, on: Injection) -> Evidence:
        """Waits for the node's I/O error event, for its process to halt, and for its session to expire."""
        evidence: dict[str, Any] = {}
        if on.cluster.has(REPORTS):
            failure = await on.feed.wait(
                lambda e: e["kind"] == BrokerLogDirFailed.kind and writer_is(e["writer"], on.node), since=on.since
            )
            evidence = {"code": failure["code"], "file": failure["file"]}
        ended = await wait_exit(on, HALT_STATUS)
        return {**evidence, "status": HALT_STATUS, "exited_us": ended["t_us"], **await on.wait_closed(by_client=False)}

    @abstractmethod
    def repair_disk(self, on: Injection) -> None:
        """Reverts this fault's change to the disk, but no other fault's. May be called twice."""

    async def heal(self, on: Injection) -> None:
        """Restarts the node only if it halted and has a usable log directory. Otherwise another fault will restart it."""
        self.repair_disk(on)
        if on.node in on.cluster.running or find_halt(on) is None:
            return
        if on.cluster.capability(DISKS).log_dirs_of(on.node):
            await on.cluster.restart(on.node)

    def within_s(self, on: Injection) -> float:
        return on.cluster.checkpoint_s + HALT_TIMEOUT_S + 2 * on.cluster.session_timeout_ms / 1000


def find_halt(on: Injection) -> Event | None:
    """Returns the exit event if the node's process has halted since the injection."""
    on.feed.poll()
    return on.feed.find(
        lambda e: e["kind"] == ProcessExited.kind and e["node"] == on.node and e["status"] == HALT_STATUS,
        since=on.since,
    )
