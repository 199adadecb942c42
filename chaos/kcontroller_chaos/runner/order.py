"""What a file has one after the other stays so, and what it has during a fault does not come before it, although to see and
to heal a fault takes longer than it says. All else keeps its time."""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import Sequence

from kcontroller_chaos.campaign.actions import Action
from kcontroller_chaos.campaign.schedule import JITTER_US, Schedule
from kcontroller_chaos.faults import Fault
from kcontroller_chaos.injection import EVERYTHING
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.runtime.ports import Clock

LATE_US = 2 * JITTER_US
"""Less than this is what the seed does to two actions anyway."""
WORK_DUE_S = 4.0
"""After so long a fault that awaits work gets an admin action that waits for another. Stock ones give up after 5 s."""
MORE_WORK_S = 0.5
"""If it has not been seen so long after that, the action was nothing for it, and it gets the next one."""
POLL_US = 20_000


class Order:
    """How far the actions of a schedule, which begins now, have come, by id. Each waits only for earlier ones to begin."""

    def __init__(self, schedule: Schedule, clock: Clock) -> None:
        self._follows, self._during = schedule.follows, schedule.during
        self._played = {action.id: action for action in schedule.actions}  # one that is shrunk has fewer than its file
        self._places = {name: at for at, name in enumerate(self._played)}
        self._begun = defaultdict[str, asyncio.Event](asyncio.Event)
        self._applied: set[str] = set()
        self._work_due_us: dict[str, int] = {}
        """Of those that are in place, and still await it."""
        self._late_us: dict[str, int] = {}
        """Of those that have struck."""
        self._over_us: dict[str, int] = {}
        self._held_up: dict[str, None] = {}
        self._in_the_way: set[str] = set()
        """Those that have what a later one waits for."""
        self._clock, self._zero_us = clock, clock.now_us()

    def begin(self, fault: Action) -> int:
        """By how many microseconds earlier ones have made it late; 0: not worth a word."""
        may_wait = self._follows.get(fault.id) or self._during.get(fault.id)
        late_us = self._clock.now_us() - self._zero_us - (fault.at_us or 0) if may_wait else 0
        self._late_us[fault.id] = late_us if late_us > LATE_US else 0
        self._begun[fault.id].set()
        return self._late_us[fault.id]

    def apply(self, fault: str) -> None:
        self._applied.add(fault)
        if isinstance(does := self._played[fault].does, Fault) and does.needs_workload:
            self._work_due_us[fault] = self._clock.now_us() + round(scaled(WORK_DUE_S) * 1e6)

    def observe(self, fault: str) -> None:
        self._work_due_us.pop(fault, None)

    def end(self, action: str) -> None:
        """Also of one that could not begin: nobody waits for it any more."""
        self._begun[action].set()
        self._applied.add(action)
        self._work_due_us.pop(action, None)
        self._over_us[action] = self._clock.now_us()

    async def wait_until(self, at_us: int) -> None:
        await self._clock.sleep_us(max(0, self._zero_us + at_us - self._clock.now_us()))

    async def wait_for_turn(self, action: Action, at_us: int) -> None:
        """Until its time, and until it overtakes nothing."""
        await self.wait_until(at_us)
        if isinstance(action.does, Fault):
            await self._turn_of_fault(action.id, at_us)
        else:
            await self._turn_of_admin(action.id)

    def _going_on(self, *actions: str) -> list[str]:
        return [one for action in actions for one in self._during.get(action, ()) if one in self._played]

    async def _turn_of_admin(self, action: str) -> None:
        held = [one for one in self._held_up if not isinstance(self._played[one].does, Fault)]
        during = self._going_on(*held, action)  # an earlier one may have had to leave a fault without work
        while not (self._applied.issuperset(held) and (self._applied.issuperset(during) or self._serve_overdue())):
            self._held_up[action] = None
            await self._clock.sleep_us(POLL_US)

    def _serve_overdue(self) -> bool:
        """Whether a fault cannot wait any longer for work, which is said to one action at a time: what that waits for may
        wait for the fault. One that need not happen takes none from another, unless it holds somebody up."""
        now_us = self._clock.now_us()
        overdue = [
            one
            for one, due_us in self._work_due_us.items()
            if due_us <= now_us and (one in self._in_the_way or not self._played[one].if_possible)
        ]
        for one in overdue:
            self._work_due_us[one] = now_us + round(scaled(MORE_WORK_S) * 1e6)
        return bool(overdue)

    async def _turn_of_fault(self, fault: str, at_us: int) -> None:
        for one in self._going_on(fault):
            if self._is_before(one, fault):  # which of two that overlap is the first, the seed may say
                await self._wait_for(fault, [self._begun[one]])
                if one not in self._over_us and (late_us := self._late_us.get(one)):
                    await self.wait_until(at_us + late_us)
        before = [self._played[one] for one in self._follows.get(fault, ()) if one in self._played]
        await self._wait_for(fault, [self._begun[one.id] for one in before if not one.if_possible])

    async def _wait_for(self, action: str, steps: Sequence[asyncio.Event]) -> None:
        for step in steps:
            if not step.is_set():
                self._held_up[action] = None
                await step.wait()

    def has_waited(self, fault: str) -> bool:
        """Whether it did for its turn, after faults that its node may have to come back from."""
        return fault in self._held_up and self.free_for_us(fault) is not None

    async def wait_for_named(self, fault: str, named: str) -> bool:
        """Until the one has begun that its `when` or `until` names, if that cannot be waiting for it in turn: its patience
        counts from then. False: it never will."""
        has_its_time = named in self._follows and named in self._played
        if has_its_time or (self._is_before(named, fault) and not self._begun[fault].is_set()):
            await self._begun[named].wait()
            return named in self._late_us
        return True

    def stands_behind(self, fault: str, holders: Sequence[str]) -> bool:
        """Whether it has to wait for one of those that have what it needs."""
        before = [one for one in holders if one in self._follows.get(fault, ())]
        self._in_the_way.update(before)
        return bool(before)

    def overtaken_by(self, action: Action, fault: Fault) -> str | None:
        """An earlier one that must happen, has not begun, and could lose to this one what it needs."""
        if action.when is not None:
            return None
        for one in self._follows:
            if self._is_before(one, action.id) and not self._begun[one].is_set():
                its = self._played[one].does
                # What awaits work would miss it: that gives way only where it has to.
                if not fault.needs_workload or (isinstance(its, Fault) and {*its.claims} & {*fault.claims, EVERYTHING}):
                    return one
        return None

    def is_during(self, fault: str, other: str) -> bool:
        """Not of one that is to be over with a third, which it follows."""
        ends_with = (self._played[other].until or "").partition(":")[2]
        return other in self._during.get(fault, ()) and ends_with not in self._follows.get(fault, ())

    def free_for_us(self, fault: str) -> int | None:
        """For how long all that it follows are over: 0, if one goes on. None: none has begun."""
        begun = [one for one in self._follows.get(fault, ()) if one in self._late_us]
        now_us = self._clock.now_us()
        return min((now_us - self._over_us.get(one, now_us) for one in begun), default=None)

    def _is_before(self, one: str, other: str) -> bool:
        return one in self._places and self._places[one] < self._places[other]
