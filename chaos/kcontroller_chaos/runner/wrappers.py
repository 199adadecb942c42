"""Wrappers that run a fault on several nodes, at a crash point, or without injecting it."""

import asyncio
from collections.abc import Sequence
from functools import partial

from kcontroller_chaos.injection import Evidence, Injectable, Injection
from pytest_kcontroller.cluster.capabilities import CRASH_POINTS
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.runtime.nursery import Nursery
from pytest_kcontroller.runtime.plugin_guard import CANCEL_GRACE_S, CallAborted, CancellationIgnoredError, await_guarded


class Group:
    """Injects and heals a fault on several nodes (`others`, `rack:NAME`), ignoring `on`. One node's evidence is enough."""

    def __init__(self, fault: Injectable, members: Sequence[Injection]) -> None:
        self._fault = fault
        self._members = members

    async def inject(self, on: Injection) -> None:
        for member in self._members:
            await self._fault.inject(member)

    async def observe(self, on: Injection) -> Evidence:
        first: asyncio.Future[Evidence] = asyncio.get_running_loop().create_future()

        async def watch(member: Injection) -> None:
            # Half the grace period, because the nursery must wait for every member within the whole one.
            observe = partial(self._fault.observe, member)
            evidence = await await_guarded(observe, grace_s=scaled(CANCEL_GRACE_S) / 2)
            if not first.done():
                first.set_result({"node": member.node, **evidence})

        async with Nursery() as tasks:
            for member in self._members:
                tasks.start(watch(member), name=f"observe node {member.node}")
            await first
        return first.result()

    async def verify_active(self, on: Injection) -> None:
        for member in self._members:
            await self._fault.verify_active(member)

    async def heal(self, on: Injection) -> None:
        """Heals every member even if some fail, then raises the first error."""
        failures: list[BaseException] = []
        for member in self._members:
            try:
                await await_guarded(partial(self._fault.heal, member), grace_s=scaled(CANCEL_GRACE_S))
            except CancellationIgnoredError:  # the timeout of the whole group has expired
                raise
            except (Exception, SystemExit, CallAborted) as error:  # noqa: BLE001 - a plugin's fault may raise anything
                failures.append(error)
        if failures:
            raise failures[0]

    def within_s(self, on: Injection) -> float:
        return max(self._fault.within_s(member) for member in self._members)


class AtPoint:
    """Injects a fault into a node that is paused at a crash point, and resumes the node `pause_us` later."""

    def __init__(self, fault: Injectable, pause_us: int) -> None:
        self._fault = fault
        self._pause_us = pause_us
        self.observe = fault.observe
        self.within_s = fault.within_s
        self.verify_active = fault.verify_active
        self.heal = fault.heal

    async def inject(self, on: Injection) -> None:
        try:
            await self._fault.inject(on)
            await on.clock.sleep_us(self._pause_us)
        finally:
            await on.cluster.capability(CRASH_POINTS).thaw(on.node)


class Noop:
    """Skips a fault's injection (`--noop-fault`), to test that `observe` does not pass without it."""

    def __init__(self, fault: Injectable) -> None:
        self._fault = fault
        self.observe = fault.observe
        self.within_s = fault.within_s
        self.verify_active = fault.verify_active

    async def inject(self, on: Injection) -> None:
        """Injects nothing, but resumes a node that is paused at a crash point."""
        if isinstance(self._fault, AtPoint):
            await on.cluster.capability(CRASH_POINTS).thaw(on.node)

    async def heal(self, on: Injection) -> None:
        """Does nothing, because nothing was injected."""
