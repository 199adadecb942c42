"""Moves the rest of a schedule when a listed fault ends late, as a kill does that lasts until its session expires.

What the file puts after that fault waits for its end, and then keeps its distance. A fault that the file puts around a
moved action lasts that much longer. See Late faults in docs/4-internals/scheduling.md.
"""

import asyncio
from collections import defaultdict
from collections.abc import Iterable, Mapping
from contextlib import suppress

from kcontroller_chaos.campaign.actions import Action
from kcontroller_chaos.campaign.schedule import JITTER_US
from kcontroller_chaos.campaign.timetable import Timetable
from kcontroller_chaos.faults import Fault
from pytest_kcontroller.runtime.ports import Clock
from pytest_kcontroller.runtime.timeouts import within

LATE_US = 2 * JITTER_US
"""The smallest delay of a fault that counts. A smaller one is within the seed's jitter."""
REST_US = 3_000_000
"""The most of its planned distance that a waiting optional fault keeps. All of it would skip every later fault."""


class Lateness:
    """Tracks how far a schedule is behind its timetable. Times count from now, in microseconds."""

    def __init__(self, timetable: Timetable, actions: Mapping[str, Action], clock: Clock) -> None:
        self._timetable = timetable
        self._actions = actions
        self._clock = clock
        self._zero_us = clock.now_us()
        self._delay_us = 0
        """The delay of the latest action. It never shrinks, so no action overtakes another."""
        self._delays_us: dict[str, int] = {}
        """The delay of each action that no longer waits for a fault."""
        self._ended_us: dict[str, int] = {}
        self._begun: set[str] = set()
        self._observed_faults: set[str] = set()
        self._released = defaultdict[str, asyncio.Event](asyncio.Event)
        self._ended = defaultdict[str, asyncio.Event](asyncio.Event)

    @property
    def now_us(self) -> int:
        return self._clock.now_us() - self._zero_us

    def delay_of_us(self, action: str) -> int:
        return self._delays_us.get(action, 0)

    def begin(self, fault: str) -> None:
        self._begun.add(fault)

    def observe(self, fault: str) -> None:
        self._observed_faults.add(fault)

    def end(self, action: str) -> None:
        self._ended_us[action] = self.now_us
        self._ended[action].set()

    async def wait_until(self, at_us: int) -> None:
        await self._clock.sleep_us(max(0, at_us - self.now_us))

    async def keep_distance(self, action: str, at_us: int) -> None:
        """Waits for the faults that the file puts before the action, and then for its planned distance from them."""
        if action not in self._timetable.faults and action not in self._timetable.admin_at_s:
            return
        before = self._scheduled(self._timetable.before(action))
        awaited: list[str] | None = None
        while awaited != (blocking := [fault for fault in before if self._blocks(fault)]):
            awaited = blocking
            for fault in awaited:
                await self._ended[fault].wait()

            waited_us = [self._ended_us[fault] - at_us for fault in awaited]
            self._delay_us = max([self._delay_us, *waited_us, *map(self._overrun_us, awaited)])
            self._delays_us[action] = self._delay_us
            self._released[action].set()
            if self._delay_us:
                await self.wait_until(at_us + self._delay_us)

    def postpone(self, action: Action) -> None:
        """Moves an action that cannot start yet to now, together with the rest of the schedule."""
        self._delays_us[action.id] = self.now_us - (action.at_us or 0)
        self._delay_us = max(self._delay_us, self._delays_us[action.id])

    async def keep_overlaps(self, fault: str, *, patience_s: float) -> None:
        """Waits for as long as the actions that the file puts inside the fault are later than the fault itself.

        It waits at most `patience_s` for each, because the fault that delays them may in turn need this one to end.
        """
        planned_end_us = self.now_us
        for later in self._scheduled(self._timetable.inside(fault)):
            if later not in self._delays_us:
                with suppress(TimeoutError):
                    async with within(patience_s):
                        await self._released[later].wait()
            if later not in self._delays_us:
                return
            while self._longer_us(fault, later) > max(LATE_US, self.now_us - planned_end_us):  # it may be postponed
                await self.wait_until(planned_end_us + self._longer_us(fault, later))

    def _longer_us(self, fault: str, later: str) -> int:
        return self.delay_of_us(later) - self.delay_of_us(fault)

    @property
    def end_delay_us(self) -> int:
        """How much longer the clients run. In a gate they keep their distance from the last faults too."""
        faults = self._scheduled(self._timetable.faults) if self._timetable.gate else []
        return max([self._delay_us, *(self._overrun_us(fault) for fault in faults if fault in self._ended_us)])

    def is_overdue(self, fault: Action) -> bool:
        """Whether the fault should have ended by now."""
        if not _is_timed(fault) or fault.id in self._ended_us:
            return False
        _, to_us = _period_us(fault, self.delay_of_us(fault.id))
        return self.now_us >= to_us

    def is_too_close(self, started: Action, optional: Action) -> bool:
        """Whether starting the optional fault now would bring it closer to the other than planned, up to `REST_US`."""
        if not _is_timed(started) or optional.at_us is None:
            return False
        from_us, to_us = _period_us(started, self.delay_of_us(started.id) if optional.is_generated else 0)
        own_from_us, own_to_us = _period_us(optional, 0)
        distance_us = max(own_from_us - to_us, from_us - own_to_us)
        if distance_us < 0:
            return False
        if started.id not in self._ended_us:
            return True
        return self.now_us - self._ended_us[started.id] < min(distance_us - LATE_US, REST_US)

    def _overrun_us(self, fault: str) -> int:
        """Returns how much later than scheduled the fault has ended, or 0 if that is negligible."""
        action = self._actions[fault]
        if not _is_timed(action):
            return 0
        _, to_us = _period_us(action, 0)
        overrun_us = self._ended_us[fault] - to_us
        return overrun_us if overrun_us > LATE_US else 0

    def _blocks(self, fault: str) -> bool:
        """An optional fault blocks once it has started. An armed one may need a later action to be observed at all."""
        action = self._actions[fault]
        if isinstance(action.definition, Fault) and action.definition.needs_workload:
            return fault in self._observed_faults
        return not action.if_possible or fault in self._begun

    def _scheduled(self, names: Iterable[str]) -> list[str]:
        """A shrunk schedule lacks some of the file's actions."""
        return [name for name in names if name in self._actions and self._actions[name].at_us is not None]


def _period_us(fault: Action, delay_us: int) -> tuple[int, int]:
    from_us = (fault.at_us or 0) + delay_us
    return from_us, from_us + (fault.duration_us or 0)


def _is_timed(fault: Action) -> bool:
    """Whether the schedule has the fault's start and end."""
    return fault.at_us is not None and fault.when is None and not fault.has_open_end
