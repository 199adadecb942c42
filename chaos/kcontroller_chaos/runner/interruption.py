"""Lets a fault hit a node that is still recovering from an earlier fault, or still shutting down for it.

The earlier fault is still observed: if it ends the process, the exit becomes its evidence. If the later fault ends the
process too, the later fault takes the node over, and its healing starts the node again.
"""

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, field

from kcontroller_chaos.faults import Fault
from kcontroller_chaos.faults._processes import exit_evidence
from kcontroller_chaos.faults._stopping import fits_stopping_node
from kcontroller_chaos.feed import Event
from kcontroller_chaos.injection import Evidence, Injection
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.history import ProcessExited
from pytest_kcontroller.runtime.timeouts import within


@dataclass(slots=True)
class _Member:
    """The progress of an interruptible fault on one node."""

    on: Injection
    observing: asyncio.Future[Evidence] | None = None
    healing: asyncio.Future[None] | None = None
    interrupted_by: str | None = None
    taken_over: bool = False


@dataclass(slots=True)
class Interruptible:
    """Wraps a fault whose class is `interruptible`. A node is a member from its injection until it is healed."""

    fault: Fault
    _members: dict[int, _Member] = field(default_factory=dict)

    def yields_to(self, later: Fault, node: int) -> bool:
        """Whether the fault has done its part on this running node, and `later` can be observed there."""
        member = self._members.get(node)
        if member is None or member.taken_over or node not in member.on.cluster.all_running:
            return False
        if not self.fault.ends_process or member.on.has_ended():
            return True
        return 0 in self.fault.exit_statuses and fits_stopping_node(later)

    def interrupt(self, node: int, by: str, later: Fault) -> bool:
        """Stops waiting for a recovery that `later` may prevent. Returns whether `later` takes the node over."""
        member = self._members[node]
        if not self.fault.ends_process:
            return False
        if member.interrupted_by is None and member.observing is not None:
            member.observing.cancel()
        member.interrupted_by = by
        member.taken_over = later.ends_process
        if member.taken_over:
            _cancel([member.healing, *member.on.kept])  # `restart` keeps the task that would start the node
        return member.taken_over

    async def inject(self, on: Injection) -> None:
        await self.fault.inject(on)
        self._members[on.node] = _Member(on)

    async def observe(self, on: Injection) -> Evidence:
        if (member := self._members.get(on.node)) is None:  # --noop-fault
            return await self.fault.observe(on)
        if member.interrupted_by is None:
            member.observing = asyncio.ensure_future(self.fault.observe(on))
            if (evidence := await _unless_cancelled(member.observing)) is not None:
                return evidence
        return {**exit_evidence(await _exit(on)), "interrupted_by": member.interrupted_by}

    async def verify_active(self, on: Injection) -> None:
        member = self._members.get(on.node)
        if member is None or not member.taken_over:
            await self.fault.verify_active(on)

    async def heal(self, on: Injection) -> None:
        member = self._members.get(on.node, _Member(on))
        try:
            if not member.taken_over:
                member.healing = asyncio.ensure_future(self._heal(member))
                await _unless_cancelled(member.healing)
        finally:
            self._members.pop(on.node, None)

    async def _heal(self, member: _Member) -> None:
        """Lets an interrupted shutdown finish first. Healing would kill the node, and with it the later fault's effect."""
        if member.interrupted_by is not None:
            with suppress(TimeoutError):
                async with within(scaled(member.on.cluster.stop_s)):
                    await _exit(member.on)
        await self.fault.heal(member.on)

    def within_s(self, on: Injection) -> float:
        return self.fault.within_s(on)


async def _exit(on: Injection) -> Event:
    return await on.feed.wait(
        lambda event: event["kind"] == ProcessExited.kind and event["node"] == on.node, since=on.since
    )


def _cancel(values: Sequence[object]) -> None:
    for value in values:
        if isinstance(value, asyncio.Future):
            value.cancel()


async def _unless_cancelled[T](step: asyncio.Future[T]) -> T | None:
    """Returns the result of the step, or None if only the step was cancelled. Cancelling the caller cancels both."""
    try:
        return await step
    except asyncio.CancelledError:
        if (caller := asyncio.current_task()) is None or caller.cancelling():
            raise
        return None
