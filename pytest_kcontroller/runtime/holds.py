"""Hold points: named places at which one task of a node can be suspended while the rest of the node keeps running.

The node calls `await holds.reach("controller.before-state-write")`, which costs one dictionary lookup if the point is
not armed. Once the control socket or the simulator has armed it, the task waits there until it is released. Both events
are recorded, as evidence that the fault took effect.
"""

import asyncio
from collections.abc import Iterator, Sequence

from pytest_kcontroller.model.history import AnswerLost, HoldReached, HoldReleased, ProduceDisturbed, Record

BEFORE_STATE_WRITE = "controller.before-state-write"
"""The controller has computed new partition states but has not written them to ZooKeeper."""

BEFORE_TOPIC_WRITE = "controller.before-topic-write"
"""The controller has computed missing topic ids (tools before Kafka 2.8 write none) or reassigned replicas, but has not
written the topic znodes.
"""

BEFORE_TOPIC_DELETE = "controller.before-topic-delete"
"""All replicas of a topic are deleted, but the controller has not deleted the topic's znodes."""

BEFORE_MARKER_DELETE = "controller.before-marker-delete"
"""The topic's znodes are deleted, or its deletion was skipped, but the controller has not removed the marker."""

POINTS = (BEFORE_STATE_WRITE, BEFORE_TOPIC_WRITE, BEFORE_TOPIC_DELETE, BEFORE_MARKER_DELETE)
"""The hold points before the controller's ZooKeeper writes."""

CONTROLLER_EVENTS = "controller.events"
"""The controller has dequeued an event but has not handled it. Holding here blocks all events."""

SENDER = "controller.sender"
"""The controller has dequeued a request to a broker but has not sent it. `controller.sender:2` holds only broker 2."""

REQUEST = "node.request"
"""A request has arrived but has not been handled. Takes the API as a suffix: `node.request:LeaderAndIsr`."""

REPLY = "node.reply"
"""A request has been handled but not answered. Takes the API as a suffix. Responses are dropped here, not held."""

REQUESTS = ("LeaderAndIsr", "UpdateMetadata", "StopReplica", "AlterPartition", "ControlledShutdown")
"""The APIs that REQUEST and REPLY accept: those between the controller and brokers."""

PRODUCE = "Produce"
"""REPLY also accepts this API. See `produce_point`."""

PRODUCE_ERROR = "node.produce-error"
"""A Produce request gets an error. Takes its name as a suffix: `node.produce-error:CORRUPT_MESSAGE`. See `produce_point`."""

AFTER_APPEND = ("NOT_ENOUGH_REPLICAS_AFTER_APPEND", "REQUEST_TIMED_OUT")
"""The errors that Kafka returns while it waits for the followers (kafka.server.DelayedProduce), with the records stored."""

_PRODUCE_REPLIES = f"{REPLY}:{PRODUCE}:"
_PRODUCE_ERRORS = f"{PRODUCE_ERROR}:"
_WITH_SUFFIX = (SENDER, REQUEST, REPLY)


def sender(broker: int) -> str:
    """Returns the hold point of the controller's request queue for `broker`."""
    return f"{SENDER}:{broker}"


def produce_point(point: str, partition: str | None, fault: str) -> str:
    """Returns one fault's own point on Produce: `node.reply:Produce:fault-0`, or `node.reply:Produce:orders-0:fault-0`."""
    return f"{point}:{fault}" if partition is None else f"{point}:{partition}:{fault}"


class UnknownHoldPointError(ValueError):
    def __init__(self, point: str) -> None:
        known = (*POINTS, CONTROLLER_EVENTS, SENDER, *(f"{name}:..." for name in _WITH_SUFFIX))
        super().__init__(f"unknown hold point {point!r}; available: {', '.join(known)}")


class Holds:
    """The hold points of one node."""

    def __init__(self, record: Record) -> None:
        self._record = record
        self._armed: dict[str, asyncio.Event] = {}
        self._waiting: dict[str, int] = {}
        self._drops: dict[str, int] = {}

    @property
    def waiting(self) -> tuple[str, ...]:
        """The points at which a task is waiting, sorted."""
        return tuple(sorted(point for point, tasks in self._waiting.items() if tasks))

    @property
    def armed(self) -> tuple[str, ...]:
        """The points that would hold a task or drop a response, sorted."""
        return tuple(sorted((*self._armed, *self._drops)))

    def lose(self, point: str, count: int) -> None:
        """Drops the next `count` responses at `point`. Raises UnknownHoldPointError."""
        _check(point)
        self._drops[point] = count

    def loses(self, point: str) -> bool:
        """Returns whether to drop the current response, and counts it if so."""
        if not self._drops.get(point):
            return False
        self._count(point)
        self._record(AnswerLost(point=point))
        return True

    def produce_errors(self, partitions: Sequence[str], *, appended: bool) -> dict[str, str]:
        """Returns the error's name for each partition of the current Produce request that is hit, and counts the hits.

        `appended` says whether the broker has stored their records. Only then do the errors of AFTER_APPEND apply.
        """
        errors: dict[str, str] = {}
        for point, matching in self._matching(_PRODUCE_ERRORS, partitions):
            error = point.split(":")[1]
            hit = [partition for partition in matching if partition not in errors]
            if hit and (error in AFTER_APPEND) == appended:
                self._count(point)
                self._record(ProduceDisturbed(point=point, partitions=hit, error=error))
                errors |= dict.fromkeys(hit, error)
        return errors

    def loses_produce_response(self, partitions: Sequence[str]) -> bool:
        """Like `loses`, for the response to a Produce request. All its partitions lose their result."""
        for point, _ in self._matching(_PRODUCE_REPLIES, partitions):
            self._count(point)
            self._record(ProduceDisturbed(point=point, partitions=list(partitions), error=None))
            return True
        return False

    def _matching(self, prefix: str, partitions: Sequence[str]) -> Iterator[tuple[str, list[str]]]:
        """Yields the armed points that apply to any of the partitions, oldest first, each with those partitions."""
        for point, remaining in list(self._drops.items()):
            named = point.split(":")[2:-1]
            matching = [partition for partition in partitions if not named or partition in named]
            if remaining and matching and point.startswith(prefix):
                yield point, matching

    def _count(self, point: str) -> None:
        self._drops[point] -= 1
        if not self._drops[point]:
            del self._drops[point]

    def arm(self, point: str) -> None:
        """Makes tasks that reach `point` wait until it is released. Raises UnknownHoldPointError."""
        _check(point)
        self._armed.setdefault(point, asyncio.Event())

    def release(self, point: str) -> None:
        """Disarms `point`: waiting tasks resume, and no more responses are dropped there."""
        self._drops.pop(point, None)
        if (event := self._armed.pop(point, None)) is not None:
            event.set()

    async def reach(self, point: str) -> None:
        if (event := self._armed.get(point)) is None:
            return
        self._waiting[point] = self._waiting.get(point, 0) + 1
        self._record(HoldReached(point=point))
        try:
            await event.wait()
        finally:
            self._waiting[point] -= 1
            self._record(HoldReleased(point=point))


def _check(point: str) -> None:
    known = point in (*POINTS, CONTROLLER_EVENTS, SENDER) or point.startswith((_PRODUCE_REPLIES, _PRODUCE_ERRORS))
    name, colon, suffix = point.partition(":")
    if not known and not (
        colon and name in _WITH_SUFFIX and (suffix.isdecimal() if name == SENDER else suffix in REQUESTS)
    ):
        raise UnknownHoldPointError(point)
