"""What a file has one after the other stays so, although to see and to heal a fault takes longer than it says."""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import Mapping, Sequence

from kcontroller_chaos.campaign.schedule import Schedule


class Order:
    """How far the actions of a schedule have come, by id. Nobody waits in a ring: a fault follows only earlier ones."""

    def __init__(self, schedule: Schedule) -> None:
        played = {action.id for action in schedule.actions}  # one that is shrunk has fewer than its file
        self._follows: Mapping[str, Sequence[str]] = {
            fault: [one for one in before if one in played]
            for fault, before in schedule.follows.items()
            if fault in played
        }
        self._begun = defaultdict[str, asyncio.Event](asyncio.Event)
        self._over_us: dict[str, int] = {}

    def begin(self, action: str) -> None:
        self._begun[action].set()

    def end(self, action: str, now_us: int) -> None:
        """Also of one that could not begin."""
        self.begin(action)
        self._over_us[action] = now_us

    def late(self, fault: str) -> list[str]:
        """Those that it follows, and that are not over."""
        return [one for one in self._follows.get(fault, ()) if one not in self._over_us]

    def overtakes(self, fault: str) -> bool:
        """Whether one of those has not even begun."""
        return not all(self._begun[one].is_set() for one in self.late(fault))

    def free_since_us(self, fault: str, now_us: int) -> int | None:
        """When the last that it follows was over: now, if it is not yet. None: it follows none."""
        return max((self._over_us.get(one, now_us) for one in self._follows.get(fault, ())), default=None)

    async def wait_for_turn(self, fault: str) -> None:
        """Until no other can hold it up any more."""
        if self._follows.get(fault):
            await self._begun[fault].wait()
