"""Links of the simulated network: what happens to data between sending and arrival.

    source --- upstream ---> target        each direction: hold -> toxics (sim/toxics.py) -> delay -> cut -> arrival
    source <-- downstream -- target

Each channel delivers in order, whatever the faults. Channels that share a direction are independent of each other.
"""

from collections import deque
from collections.abc import Callable
from contextvars import Context
from functools import cached_property
from itertools import islice
from random import Random  # noqa: TID251 - the type only; streams come from the runtime
from typing import Protocol

from pytest_kcontroller.model.toxics import (
    BANDWIDTH,
    CUT,
    LATENCY,
    RESET_PEER,
    SLICER,
    SLOW_CLOSE,
    TIMEOUT,
    Direction,
    Toxic,
)
from pytest_kcontroller.runtime.ports import Rng
from pytest_kcontroller.runtime.scheduler import SimHandle, SimLoop
from pytest_kcontroller.sim.toxics import Shaping

MIN_DELAY_US, MAX_DELAY_US = 50, 500
"""The range of the uniformly distributed delay of a healthy link."""

Packet = bytes | Callable[[], None]
"""Data, or a callback that runs on arrival (a connection's open or close)."""


class LinkDirection:
    """One direction of a Link, with its current faults."""

    def __init__(self, loop: SimLoop, rng: Rng, name: str) -> None:
        """`loop` runs the arrivals. Each packet draws its delay from the random stream `name`."""
        self.loop = loop
        self.scheduler = loop.scheduler
        self.context = Context()
        self.min_delay_us = MIN_DELAY_US
        self.max_delay_us = MAX_DELAY_US
        self.held = self.is_cut = self.resets = False
        self.toxics: dict[str, Toxic] = {}
        """The toxics by type. `shaping` is set while any of them operates on the bytes."""
        self.shaping: Shaping | None = None
        self._draw = rng.stream(name).random
        self._rng = rng
        self._name = name
        self._holding: deque[tuple[Channel, Packet]] = deque()
        self._postponed: list[Channel] = []

    @cached_property
    def _cuts(self) -> Random:
        """Created on demand, because seeding a stream is slow and most links never have a toxic."""
        return self._rng.stream(f"{self._name}/slices")

    def delay_us(self) -> int:
        return self.min_delay_us + int(self._draw() * (self.max_delay_us - self.min_delay_us + 1))

    def impair(self, toxic: Toxic) -> None:
        self.toxics[toxic.type] = toxic
        self._apply_toxic(toxic.type)

    def restore(self, kind: str) -> bool:
        """Removes the toxic of this type, and returns whether there was one."""
        if self.toxics.pop(kind, None) is None:
            return False
        self._apply_toxic(kind)
        return True

    def _apply_toxic(self, kind: str) -> None:
        """Updates the derived state after the toxic of this type was added or removed."""
        toxic = self.toxics.get(kind)
        attributes = {} if toxic is None else toxic.attributes
        if kind == LATENCY:
            latency_ms = attributes.get("latency", 0)
            jitter = attributes.get("jitter", 0)
            self.min_delay_us = MIN_DELAY_US + max(0, latency_ms - jitter) * 1000
            self.max_delay_us = MAX_DELAY_US + (latency_ms + jitter) * 1000
        elif kind == RESET_PEER:
            self.resets = toxic is not None
        elif kind in (TIMEOUT, CUT):
            if any(active.is_cut for active in self.toxics.values()):
                self.is_cut = True
            elif self.is_cut:
                self.end_cut()
        self.shaping = Shaping.of(self.toxics.values(), self._cuts)

    def hold_packet(self, channel: Channel, packet: Packet) -> None:
        """Queues a packet that was sent while this direction is held."""
        self._holding.append((channel, packet))

    def postpone(self, channel: Channel) -> None:
        """Postpones an arrival of `channel` that came during a cut until the cut is healed."""
        self._postponed.append(channel)

    def release(self, count: int | None) -> int:
        released = len(self._holding) if count is None else min(count, len(self._holding))
        for _ in range(released):
            channel, packet = self._holding.popleft()
            channel.transmit(packet)
        return released

    def end_cut(self) -> None:
        self.is_cut = False
        postponed, self._postponed = self._postponed, []
        for channel in postponed:
            channel.schedule_arrival()

    @property
    def holding(self) -> int:
        """The number of held packets."""
        return len(self._holding)


def releases_data(toxic: Toxic) -> bool:
    """Whether removing the toxic forwards the data that it delays."""
    if toxic.type == LATENCY:
        # Data in flight keeps a latency of up to 2 s, which covers every generated fault. This special case stays
        # because stored schedules and regression tests depend on that order of events. The timed invariants allow for it.
        return toxic.attributes.get("latency", 0) + toxic.attributes.get("jitter", 0) > 2000
    return toxic.type in (BANDWIDTH, SLICER, SLOW_CLOSE)


class Channel:
    """The ordered packets that one end of a connection sends to the other."""

    def __init__(self, side: LinkDirection, receive: Callable[[bytes], None], abort: Callable[[str], None]) -> None:
        """`abort` closes both ends of the connection."""
        self._direction = side
        self._receive = receive
        self._abort = abort
        self._in_flight: deque[Packet] = deque()
        self._due_us: deque[int] = deque()
        """The times of the scheduled arrivals. Those that a cut has postponed are not among them."""
        self._last_due_us = 0
        self._closing: Callable[[], None] | None = None
        """The close that `slow_close` delays."""
        self._dropped = False
        self._passed = 0
        """For Shaping: the bytes passed so far."""
        self._free_us = 0
        """For Shaping: when the throttled link is free again."""
        self._last_send_us = 0
        """For Shaping: the time of the last send."""
        # One handle serves all arrivals: each delivers the oldest packet in flight.
        self._arrival = SimHandle(self._arrive, (), side.loop, side.context)

    def send(self, packet: Packet) -> None:
        if self._direction.held:
            self._direction.hold_packet(self, packet)
        else:
            self.transmit(packet)

    def transmit(self, packet: Packet) -> None:
        """Sends a packet, bypassing any hold."""
        if self._direction.shaping is not None:
            self._shape(self._direction.shaping, packet)
            return
        self._in_flight.append(packet)
        self.schedule_arrival()

    def _shape(self, shaping: Shaping, packet: Packet) -> None:
        """Sends a packet through the byte-level toxics. Callbacks pass unchanged; `send_close` delays a close."""
        now_us = self._direction.scheduler.now_us
        if not isinstance(packet, bytes):
            self._in_flight.append(packet)
            self.schedule_arrival()
            self.restart_silence_timer()
            return
        if shaping.silence_us is not None:
            self.restart_silence_timer()
            return
        packet, is_last = shaping.limited(packet, self._passed)
        self._passed += len(packet)
        at_us = max(now_us, self._free_us)
        for data in shaping.slices(packet):
            at_us += shaping.transfer_us(data)
            self._in_flight.append(data)
            self.schedule_arrival(at_us - now_us)
            at_us += shaping.pause_us
        self._free_us = at_us
        if is_last:
            self._in_flight.append(lambda: self._abort("closed by a network fault"))
            self.schedule_arrival(at_us - now_us)

    def send_close(self, notify_peer: Callable[[], None]) -> None:
        shaping = self._direction.shaping
        if shaping is None or not shaping.close_delay_us:
            self.send(notify_peer)
            return
        side = self._direction
        self._closing = notify_peer
        due_us = side.scheduler.now_us + shaping.close_delay_us
        side.scheduler.schedule(due_us, SimHandle(self._send_delayed_close, (), side.loop, side.context))

    def _send_delayed_close(self) -> None:
        if (notify_peer := self._closing) is not None:
            self._closing = None
            self.send(notify_peer)

    def expedite(self) -> None:
        """Lets each packet in flight arrive no later than if it were sent now, as toxiproxy does when a toxic goes."""
        if self._dropped:
            return
        side = self._direction
        shaping = self._direction.shaping
        at_us = side.scheduler.now_us
        due_us: deque[int] = deque()
        scheduled = islice(self._in_flight, len(self._in_flight) - len(self._due_us), None)
        for packet, old_us in zip(scheduled, self._due_us, strict=True):
            if shaping is not None and isinstance(packet, bytes):
                at_us += shaping.transfer_us(packet) + shaping.pause_us
            due_us.append(min(old_us, at_us + side.max_delay_us))
        self._free_us = min(self._free_us, at_us + (0 if shaping is None else shaping.pause_us))
        if due_us != self._due_us:
            self._arrival.cancel()
            self._arrival = SimHandle(self._arrive, (), side.loop, side.context)
            self._due_us = due_us
            self._last_due_us = due_us[-1]
            for arrival_us in due_us:
                side.scheduler.schedule(arrival_us, self._arrival)
        if shaping is None or not shaping.close_delay_us:
            self._send_delayed_close()

    def restart_silence_timer(self) -> None:
        """Restarts the timer of the `timeout` toxic, which closes the connection after a period of silence."""
        side = self._direction
        if side.shaping is None or side.shaping.silence_us is None:
            return
        self._last_send_us = side.scheduler.now_us
        due_us = self._last_send_us + side.shaping.silence_us
        side.scheduler.schedule(due_us, SimHandle(self._on_silence_timer, (), side.loop, side.context))

    def _on_silence_timer(self) -> None:
        shaping = self._direction.shaping
        if shaping is None or shaping.silence_us is None or self._dropped:
            return
        if self._direction.scheduler.now_us - self._last_send_us >= shaping.silence_us:
            self._abort("closed by a network fault")

    def schedule_arrival(self, after_us: int = 0) -> None:
        side = self._direction
        due_us = side.scheduler.now_us + after_us + side.delay_us()
        if due_us < self._last_due_us:
            due_us = self._last_due_us
        self._last_due_us = due_us
        self._due_us.append(due_us)
        side.scheduler.schedule(due_us, self._arrival)

    def drop(self) -> None:
        """Discards the packets in flight and all later ones."""
        self._dropped = True
        self._in_flight.clear()

    def _arrive(self) -> None:
        self._due_us.popleft()
        if self._direction.is_cut:
            self._direction.postpone(self)
            return
        if self._dropped:
            return
        packet = self._in_flight.popleft()
        if isinstance(packet, bytes):
            self._receive(packet)
        else:
            packet()


class OpenConnection(Protocol):
    """The interface of an open connection that a Link needs."""

    upstream: Channel
    downstream: Channel

    def abort(self, reason: str) -> None:
        """Closes both ends at once."""
        ...


class Link:
    """The link from a connecting process to a listening one, by name. It outlives both. Its faults are idempotent."""

    def __init__(self, source: str, target: str, loop: SimLoop, rng: Rng, plane: str = "") -> None:
        """`plane` names an additional link between the two processes."""
        self.source = source
        self.target = target
        self.plane = plane
        name = f"net/{source}-{target}/{plane}" if plane else f"net/{source}-{target}"
        self.upstream = LinkDirection(loop, rng, f"{name}/upstream")
        self.downstream = LinkDirection(loop, rng, f"{name}/downstream")
        self.enabled = True
        self.requests = 0
        """The number of writes by the source, over all connections."""
        self.open: dict[OpenConnection, None] = {}
        """The open connections, oldest first."""

    def __str__(self) -> str:
        return f"{self.source} -> {self.target}" + (f" ({self.plane})" if self.plane else "")

    def _sides(self, direction: Direction) -> tuple[LinkDirection, ...]:
        if direction == "both":
            return (self.upstream, self.downstream)
        return (self.upstream,) if direction == "upstream" else (self.downstream,)

    @property
    def toxics(self) -> tuple[Toxic, ...]:
        """The active toxics, upstream first."""
        return tuple(toxic for side in self._sides("both") for toxic in side.toxics.values())

    def impair(self, toxic: Toxic) -> None:
        """Adds a toxic, replacing one of the same type and direction. `reset_peer` ignores its timeout.

        A cut also stops packets in flight. Removing it delivers them, even if its type is `timeout`.
        """
        side = self._sides(toxic.stream)[0]
        side.impair(toxic)
        for channel in self._channels(side):
            channel.restart_silence_timer()

    def _channels(self, side: LinkDirection) -> list[Channel]:
        return [connection.upstream if side is self.upstream else connection.downstream for connection in self.open]

    def restore(self, toxic: Toxic) -> None:
        """Removes a toxic. Like toxiproxy, forwards what it delayed, and closes the connections whose bytes it dropped."""
        side = self._sides(toxic.stream)[0]
        dropped = side.shaping is not None and side.shaping.silence_us is not None
        if side.restore(toxic.type) and dropped and toxic.type == TIMEOUT:
            self._break_all()
        for channel in self._channels(side) if releases_data(toxic) else ():
            channel.expedite()

    def hold(self, direction: Direction = "both") -> None:
        """Queues packets sent from now on until `release`. Packets in flight still arrive."""
        for side in self._sides(direction):
            side.held = True

    def release(self, count: int | None = None, direction: Direction = "both") -> int:
        """Releases held packets (opens, writes and closes), and returns how many.

        With `count`, releases that many per direction, oldest first, and keeps the hold. Without it, ends the hold.
        """
        if count is None:
            for side in self._sides(direction):
                side.held = False
        return sum(side.release(count) for side in self._sides(direction))

    def disable(self) -> None:
        """Breaks all open connections, losing packets in flight, and refuses new ones until `enable`."""
        self.enabled = False
        self._break_all()

    def _break_all(self) -> None:
        for connection in list(self.open):
            connection.abort("broken by a network fault")

    def enable(self) -> None:
        self.enabled = True
