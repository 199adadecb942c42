"""Delays a fault that restarts an application until that has worked again, because the restart would cure a hang."""

import asyncio
from collections import defaultdict
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager

from kcontroller_chaos.analysis.clients.applications.consumers import RESTARTS
from kcontroller_chaos.campaign.actions import Action
from kcontroller_chaos.campaign.schedule import Schedule
from kcontroller_chaos.faults.input import Input
from kcontroller_chaos.runner.applications.waits import Applications
from kcontroller_chaos.runner.lateness import LATE_US
from kcontroller_chaos.runner.order import Order
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.model.workload_target import workload_of
from pytest_kcontroller.runtime.ports import Clock
from pytest_kcontroller.runtime.timeouts import within

SPREAD_US = 5_000_000
"""A restart that has waited comes up to this much later, or each would follow a commit: `auto.commit.interval.ms`."""
_WAITING = (*RESTARTS, Input.kind)
"""An `input` waits too, so that it meets a consumer that works."""


class Restarts:
    """The restarts of one application take turns. Without `applications`, none waits."""

    def __init__(
        self, applications: Applications | None, schedule: Schedule, order: Order, clock: Clock, duration_s: float
    ) -> None:
        self._applications = applications
        self._schedule = schedule
        self._order = order
        self._clock = clock
        self._duration_us = round(duration_s * 1e6)
        self._turns = defaultdict[str, asyncio.Lock](asyncio.Lock)

    @asynccontextmanager
    async def turn(self, action: Action) -> AsyncIterator[None]:
        """Surrounds a fault on a workload. Raises EnvironmentFailure if a generated one still waits at `duration_s`."""
        if self._applications is None or action.kind not in _WAITING or self._order.overlaps_by_plan(action):
            yield
            return
        workload = workload_of(str(action.target))
        lateness = self._order.lateness
        began_us = lateness.now_us
        left_s = max(LATE_US, self._duration_us + lateness.end_delay_us - began_us) / 1e6
        async with AsyncExitStack() as stack:
            try:
                async with within(left_s if action.is_generated else None):
                    await stack.enter_async_context(self._turns[workload])
                    await self._applications.wait_before_restart(workload)
            except TimeoutError:
                why = f"at `duration_s`, {workload} had not worked again since the last fault"
                raise EnvironmentFailure(f"{why}; a longer campaign has more restarts") from None

            if (waited_us := lateness.now_us - began_us) > LATE_US:
                await self._clock.sleep_us(round(self._schedule.rng(action).random() * min(waited_us, SPREAD_US)))
                if action.at_us is not None and not action.is_generated:
                    lateness.postpone(action)
            yield
