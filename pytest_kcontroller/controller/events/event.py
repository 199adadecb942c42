"""Base classes of controller events (kafka.controller.ControllerEvent, ControllerState, 3.9).

The controller handles events from one queue, one at a time. A watch only signals a change; its event then reads the
znode again. Most events affect only the active controller.
"""

from __future__ import annotations

import asyncio
from abc import ABC, abstractmethod
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, ClassVar

from pytest_kcontroller.wire.errors import ErrorCode

if TYPE_CHECKING:
    from pytest_kcontroller.controller.controller import Controller
    from pytest_kcontroller.controller.term import Term


class Event(ABC):
    """An immutable entry in the controller's event queue."""

    name: ClassVar[str]
    """Kafka's name for the event."""
    source: ClassVar[str]
    """What triggers the event, for the documentation."""
    metric: ClassVar[str | None] = None
    """Kafka's rate and time metric for the event (kafka.controller.ControllerState), if it has one."""

    @abstractmethod
    async def handle(self, controller: Controller) -> None:
        """Handles the event while no other event runs. failures.TABLE defines the effect of an exception."""

    @property
    def size(self) -> int:
        """The number of partitions that the event handles without yielding to the event loop."""
        return 1

    def preempt(self) -> None:  # noqa: B027 - most events can simply be dropped
        """Called instead of `handle` if the queue is cleared first."""


class TermEvent(Event):
    """An event that only the active controller processes."""

    async def handle(self, controller: Controller) -> None:
        if (term := controller.term) is not None:
            await self.process(term)

    @abstractmethod
    async def process(self, term: Term) -> None: ...


@dataclass(frozen=True, slots=True)
class ResponseEvent(TermEvent):
    """A broker's response to a controller request. It is ignored if the controller has resigned since the request."""

    broker: int
    request: Any
    response: Any

    @property
    def size(self) -> int:
        return sum(len(topic.partition_states) for topic in self.request.topic_states)

    async def handle(self, controller: Controller) -> None:
        if (term := controller.term) is not None and term.context.epoch == self.request.controller_epoch:
            await self.process(term)


@dataclass(frozen=True, slots=True)
class RequestEvent(Event):
    """A request from a broker or client. `future` always receives a response."""

    request: Any
    future: asyncio.Future[Any]

    async def handle(self, controller: Controller) -> None:
        """Responds with NOT_CONTROLLER if this node is not the active controller or if handling fails."""
        try:
            if (term := controller.term) is not None:
                response = await self.respond(term)
                self._resolve(response)
                await self.follow_up(term, response)
        finally:
            self.preempt()

    def preempt(self) -> None:
        self._resolve(self.error_response(ErrorCode.NOT_CONTROLLER))

    def _resolve(self, response: Any) -> None:
        if not self.future.done():
            self.future.set_result(response)

    @abstractmethod
    async def respond(self, term: Term) -> Any:
        """Handles the request and returns its response."""

    async def follow_up(self, term: Term, response: Any) -> None:
        """Does further work after the response has been delivered."""

    @staticmethod
    @abstractmethod
    def error_response(error: ErrorCode) -> Any:
        """Returns a response that carries only `error`."""
