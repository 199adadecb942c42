"""What a file has one after the other stays so, although to see and to heal a fault takes longer than it says.

While a fault is held up the schedule's time stands still: nothing overtakes it, what was to come during it still does, and
nobody's patience is used up. Nobody waits in a ring: it stands only for faults that have begun and end by themselves.
"""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager

from kcontroller_chaos.campaign.schedule import Schedule
from pytest_kcontroller.runtime.ports import Clock


class Order:
    """The time of a schedule, which begins now, and how far its actions have come, by id."""

    def __init__(self, schedule: Schedule, clock: Clock) -> None:
        self._places = {action.id: at for at, action in enumerate(schedule.actions)}  # shrunk: fewer than its file
        self._follows: Mapping[str, Sequence[str]] = {
            fault: [one for one in before if one in self._places] for fault, before in schedule.follows.items()
        }
        self._needed = {action.id for action in schedule.actions if not action.if_possible}
        self._begun = defaultdict[str, asyncio.Event](asyncio.Event)
        self._over_us: dict[str, int] = {}
        self._clock, self._zero_us = clock, clock.now_us()
        self._held_up = self._stands_at_us = 0
        self._goes = asyncio.Event()
        self._goes.set()

    def now_us(self) -> int:
        return self._stands_at_us if self._held_up else self._clock.now_us() - self._zero_us

    async def wait_until(self, at_us: int) -> None:
        await self._clock.sleep_us(max(0, at_us - self.now_us()))
        while self.now_us() < at_us:
            await self._goes.wait()
            await self._clock.sleep_us(max(0, at_us - self.now_us()))

    @contextmanager
    def standing(self) -> Iterator[None]:
        """While a fault is held up; there may be several."""
        self._stands_at_us = self.now_us()
        self._held_up += 1
        self._goes.clear()
        try:
            yield
        finally:
            self._held_up -= 1
            if not self._held_up:
                self._zero_us = self._clock.now_us() - self._stands_at_us
                self._goes.set()

    def begin(self, action: str) -> None:
        self._begun[action].set()

    def end(self, action: str) -> None:
        """Also of one that could not begin."""
        self.begin(action)
        self._over_us[action] = self._clock.now_us()

    async def wait_for_turn(self, fault: str) -> None:
        """Until those have begun that it follows and that must happen: the seed may have moved them behind it."""
        for one in self._follows.get(fault, ()):
            if one in self._needed:
                await self._begun[one].wait()

    async def wait_for_named(self, fault: str, named: str) -> None:
        """Until the one has begun that its `when` names, if that is an earlier one: its patience counts from then."""
        if self._places.get(named, len(self._places)) < self._places[fault]:
            await self._begun[named].wait()

    def follows(self, fault: str, other: str) -> bool:
        return other in self._follows.get(fault, ())

    def overlaps(self, fault: str, other: str) -> bool:
        """Whether the file itself has `other`, which goes on, at the same time."""
        return other in self._needed and not self.follows(fault, other)

    def free_for_us(self, fault: str) -> int | None:
        """For how long all that it follows are over: 0, if one goes on. None: none has begun."""
        begun = [one for one in self._follows.get(fault, ()) if self._begun[one].is_set()]
        now_us = self._clock.now_us()
        return min((now_us - self._over_us.get(one, now_us) for one in begun), default=None)
