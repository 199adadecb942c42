"""Shared code of faults that block a built-in node's tasks at a named place in its code (runtime/holds.py)."""

from abc import abstractmethod
from collections.abc import Sequence
from dataclasses import dataclass
from typing import ClassVar

from kcontroller_chaos import effects
from kcontroller_chaos.faults import Fault
from kcontroller_chaos.feed import Event, writer_is
from kcontroller_chaos.injection import TASKS, Evidence, Injection
from pytest_kcontroller.cluster.capabilities import HOLDS, REPORTS, Capability
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.model.history import HoldReached

WORKLOAD = """\

[[workload]]                # gives the controller work to do
kind = "admin"
action = "create_topic"
topic = "late"
at_s = 2
"""


@dataclass(frozen=True, slots=True, kw_only=True)
class HoldPointFault(Fault):
    """Blocks every task that reaches a hold point until the fault is healed. The rest of the node keeps running."""

    claims = (TASKS,)
    may_miss = True
    needs_workload = True
    needs: ClassVar[tuple[Capability[object], ...]] = (HOLDS, REPORTS)

    def declared_effects(self) -> Sequence[effects.Effect]:
        """The history shows when a task waits at a hold point."""
        return ()

    @property
    @abstractmethod
    def hold_point(self) -> str:
        """The name of the hold point to arm."""

    def armed_point(self, on: Injection) -> str:
        """Returns the name under which this injection arms the hold point."""
        return self.hold_point

    async def inject(self, on: Injection) -> None:
        await on.cluster.capability(HOLDS, on.node).hold(on.node, self.hold_point)

    async def observe(self, on: Injection) -> Evidence:
        """Waits for the node's event that a task has reached the hold point."""
        return point_evidence(
            await on.feed.wait(lambda e: is_point_event(e, HoldReached.kind, self.hold_point, on.node), since=on.since)
        )

    async def verify_active(self, on: Injection) -> None:
        """Checks that the node's status still lists the hold point as armed."""
        if has_exited(on):
            return
        status = await on.cluster.capability(REPORTS, on.node).status(on.node)
        if status is None or self.hold_point not in status.raw.get("armed", ()):
            reason = "the node does not respond" if status is None else "the hold point is no longer armed"
            raise EnvironmentFailure(f"node {on.node} was held at {self.hold_point}, but {reason}")

    async def heal(self, on: Injection) -> None:
        try:
            await on.cluster.capability(HOLDS, on.node).release(on.node, self.armed_point(on))
        except EnvironmentFailure:
            if not has_exited(on):
                raise

    def within_s(self, on: Injection) -> float:
        return 5.0


def has_exited(on: Injection) -> bool:
    """Returns whether the target process has exited, even if a new one has started since.

    The fault ended with the process, so there is nothing to verify or revert. `nodes-stay-up` evaluates the exit.
    """
    on.feed.poll()
    return on.has_ended() or on.node not in on.cluster.all_running


def is_point_event(event: Event, kind: str, point: str, node: int) -> bool:
    return bool(event["kind"] == kind and event["point"] == point and writer_is(event["writer"], node))


def point_evidence(event: Event) -> Evidence:
    return {"writer": event["writer"], "seq": event["seq"], "point": event["point"], "t_us": event["t_us"]}
