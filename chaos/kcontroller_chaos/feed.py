"""A live stream of events from all history files and from ZooKeeper's transaction log.

The engine, triggers and fault observers read it. Only the engine's own events come from an injector; never use those as
evidence.
"""

import asyncio
import json
import os
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, Protocol

__all__ = ["POLL_S", "SUFFIX", "Event", "EventSource", "Feed", "Tail", "writer_is"]

Event = dict[str, Any]

POLL_S = 0.02
SUFFIX = ".jsonl"


class Tail:
    """Follows the `*.jsonl` files in a directory, except those whose stem is in `skip`."""

    def __init__(self, directory: Path, skip: tuple[str, ...] = ()) -> None:
        self._directory = directory
        self._skip = skip
        self._offsets: dict[str, int] = {}
        """Bytes already read, by file name."""

    def poll(self) -> list[Event]:
        """Returns the events appended since the last call. An incomplete last line waits for a later call."""
        return [event for name in sorted(self._grown()) for event in self._read(name)]

    def _grown(self) -> list[str]:
        """Returns the files that have grown. This must be cheap, because most polls find nothing."""
        with suppress(FileNotFoundError), os.scandir(self._directory) as entries:
            return [
                entry.name
                for entry in entries
                if entry.name.endswith(SUFFIX)
                and entry.name.removesuffix(SUFFIX) not in self._skip
                and entry.stat().st_size > self._offsets.get(entry.name, 0)
            ]
        return []

    def _read(self, name: str) -> list[Event]:
        offset = self._offsets.get(name, 0)
        with (self._directory / name).open("rb") as file:
            file.seek(offset)
            data = file.read()
        complete, newline, _ = data.rpartition(b"\n")
        if not newline:
            return []
        self._offsets[name] = offset + len(complete) + 1
        return [event for line in complete.split(b"\n") if (event := _decode(line)) is not None]


def _decode(line: bytes) -> Event | None:
    """Parses a history line. Returns None for a corrupt one, such as a killed writer's half line with more appended."""
    try:
        value = json.loads(line)
    except ValueError:
        return None
    return value if isinstance(value, dict) and "kind" in value else None


class EventSource(Protocol):
    """A growing source of events: history files, ZooKeeper's log (as `zk.txn` events) or a simulation's event list."""

    def poll(self) -> list[Event]:
        """Returns the events added since the last call."""
        ...


class Feed:
    """A run's events in arrival order. Save `position`, then call `wait(..., since=position)` to match only later events."""

    def __init__(self, tail: EventSource, txns: EventSource) -> None:
        self._tail = tail
        self._txns = txns
        self.events: list[Event] = []
        self._by_kind: dict[str, list[Event]] = {}
        self.ended_sessions: dict[str, None] = {}
        """The hex ids of closed and expired sessions, in order."""
        self.zxid = 0
        """The newest zxid read so far."""
        self._changed = asyncio.Event()
        self._waiting = 0
        self._awaited = asyncio.Event()

    @property
    def position(self) -> int:
        """The index of the next event. Polls first, so that everything that has already happened is before it."""
        self.poll()
        return len(self.events)

    async def follow(self) -> None:
        """Polls the sources whenever a `wait` is pending. Runs until cancelled."""
        while True:
            await self._awaited.wait()
            self.poll()
            await asyncio.tasks.sleep(POLL_S)

    def poll(self) -> None:
        """Reads new events from the sources and wakes pending `wait` calls."""
        txns = self._txns.poll()
        if new := [*txns, *self._tail.poll()]:
            self.events.extend(new)
            for event in new:
                self._by_kind.setdefault(str(event["kind"]), []).append(event)
            self.zxid = int(txns[-1]["zxid"]) if txns else self.zxid
            self.ended_sessions |= {txn["session"]: None for txn in txns if txn["type"] == "close-session"}
            self._changed.set()
            self._changed = asyncio.Event()

    def of(self, kind: str) -> Sequence[Event]:
        """Returns the events of one kind that have been read so far. Does not poll."""
        return self._by_kind.get(kind, ())

    def find(self, matches: Callable[[Event], bool], *, since: int = 0) -> Event | None:
        """Returns the first matching event at or after position `since`, or None. Does not poll."""
        return next((event for event in self.events[since:] if matches(event)), None)

    async def wait(self, matches: Callable[[Event], bool], *, since: int = 0) -> Event:
        """Waits for the first matching event at or after position `since`. The caller sets the timeout."""
        self._waiting += 1
        self._awaited.set()
        try:
            while True:
                changed = self._changed
                count = len(self.events)
                if (event := self.find(matches, since=since)) is not None:
                    return event
                since = max(since, count)
                await changed.wait()
        finally:
            self._waiting -= 1
            if not self._waiting:
                self._awaited.clear()


def writer_is(writer: str, node: int) -> bool:
    """Returns whether an event's `writer` is a process of this node: `node-1`, or `node-1.2` after a restart."""
    return writer.partition(".")[0] == f"node-{node}"
