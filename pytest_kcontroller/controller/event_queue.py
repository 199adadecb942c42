"""The controller's unbounded FIFO event queue (kafka.controller.ControllerEventManager).

Older Kafka has no queue: its listeners share controllerLock.
"""

import asyncio
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, field

from pytest_kcontroller.controller.events.event import Event
from pytest_kcontroller.runtime.ports import Clock


@dataclass(slots=True)
class EventQueue:
    """A single-consumer queue. `take` calls `on_dequeue` with the microseconds that the event was queued."""

    clock: Clock
    on_dequeue: Callable[[int], None]
    _events: deque[tuple[Event, int]] = field(default_factory=deque)
    _not_empty: asyncio.Event = field(default_factory=asyncio.Event)

    def __len__(self) -> int:
        return len(self._events)

    def put(self, event: Event) -> None:
        self._events.append((event, self.clock.now_us()))
        self._not_empty.set()

    def clear_and_put(self, event: Event) -> None:
        """Preempts all queued events, so that no caller waits forever for a response, and enqueues `event`."""
        waiting = list(self._events)
        self._events.clear()
        for old, _ in waiting:
            old.preempt()
        self.put(event)

    async def take(self) -> Event:
        while not self._events:
            self._not_empty.clear()
            await self._not_empty.wait()
        event, put_us = self._events.popleft()
        self.on_dequeue(self.clock.now_us() - put_us)
        return event
