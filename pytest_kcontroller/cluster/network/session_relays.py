"""Starts the session relays (session_relay.py) and tracks the nodes' ZooKeeper sessions from their log."""

import json
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any, Self

from pytest_kcontroller.cluster.contract import NodeSession
from pytest_kcontroller.cluster.network.child import Child, Spawn, describe_exit, spawn_locally, start_module
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.cluster import Address

MODULE = "pytest_kcontroller.cluster.network.session_relay"


class LinkSessions:
    """The sessions on one node's link to ZooKeeper, in order of creation."""

    def __init__(self) -> None:
        self._sessions: dict[int, NodeSession] = {}
        self._by_connection: dict[int, int] = {}
        self._newest: int | None = None
        self._last = -1
        """The highest connection number so far."""
        self._previous = -1
        """The highest connection number of the node's previous process."""

    def renewed(self) -> LinkSessions:
        """Returns an empty tracker that ignores late events from existing connections."""
        new = LinkSessions()
        new._last = new._previous = self._last
        return new

    def begin(self) -> None:
        """Marks the start of a new process. Existing sessions and connections belong to the previous one."""
        self._newest = None
        self._previous = self._last

    def take(self, event: dict[str, Any]) -> None:
        connection = event["connection"]
        self._last = max(self._last, connection)
        if "session" in event:
            self._granted(connection, event)
        elif "refused" in event:
            self._newest = self._newest if connection <= self._previous else None
        elif "closed" in event:
            self._closed(connection)

    def _granted(self, connection: int, event: dict[str, Any]) -> None:
        session_id = int(event["session"], 16)
        if connection > self._previous:
            self._newest = session_id
        self._by_connection[connection] = session_id
        self._sessions[session_id] = NodeSession(
            session_id=session_id,
            password=bytes.fromhex(event["password"]),
            timeout_ms=event["timeout_ms"],
            connected=True,
            connection=connection,
            server=event.get("server", 1),
        )

    def _closed(self, connection: int) -> None:
        session_id = self._by_connection.pop(connection, None)
        # The session may have been resumed on another connection before this one closed.
        if session_id is not None and session_id not in self._by_connection.values():
            self._sessions[session_id] = replace(self._sessions[session_id], connected=False)

    @property
    def current(self) -> NodeSession | None:
        return None if self._newest is None else self._sessions[self._newest]

    @property
    def open(self) -> tuple[NodeSession, ...]:
        """The connected sessions of the current process. A program may have several clients."""
        return tuple(
            session for session in self._sessions.values() if session.connected and session.connection > self._previous
        )

    @property
    def all(self) -> tuple[NodeSession, ...]:
        return tuple(
            session if session.connected or session.connection > self._previous else replace(session, abandoned=True)
            for session in self._sessions.values()
        )


class SessionRelays:
    """The relays that observe one cluster's ZooKeeper sessions. Create them with `start`; release them with `stop`."""

    _process: Child

    def __init__(self, file: Path, nodes: Sequence[int]) -> None:
        self._file = file
        self._offset = 0
        self._links = {node: LinkSessions() for node in nodes}
        self.addresses: dict[int, tuple[Address, ...]] = {}
        """Each node's relay address for each ZooKeeper server."""

    @classmethod
    async def start(
        cls, nodes: Sequence[int], zookeeper: str, *, directory: Path, logs: Path, spawn: Spawn = spawn_locally
    ) -> Self:
        """Starts relays to the connect string `zookeeper`. `directory` receives session passwords. Raises StartError."""
        relays = cls(directory / "sessions.jsonl", nodes)
        arguments = [MODULE, zookeeper, ",".join(map(str, nodes)), str(relays._file)]
        log = logs / "session-relay.log"
        relays._process = await start_module(spawn, "the session relays", arguments, log, relays._listening)
        return relays

    def _listening(self) -> bool:
        self._read()
        return bool(self.addresses)

    @property
    def pid(self) -> int | None:
        return self._process.pid

    @property
    def alive(self) -> bool:
        return self._process.returncode is None

    @property
    def nodes(self) -> tuple[int, ...]:
        """The nodes that have a relay."""
        return tuple(self._links)

    def renew(self) -> None:
        """Forgets all sessions. Call it after the previous cluster's nodes have exited."""
        self._read()
        self._links = {node: link.renewed() for node, link in self._links.items()}

    def link(self, node: int) -> LinkSessions:
        """Returns the up-to-date sessions of a node."""
        self._read()
        return self._links[node]

    def _read(self) -> None:
        """Processes the lines that were logged since the last call."""
        try:
            if self._file.stat().st_size == self._offset:
                return
        except FileNotFoundError:
            return
        with self._file.open("rb") as file:
            file.seek(self._offset)
            complete, newline, _ = file.read().rpartition(b"\n")
        self._offset += len(complete) + len(newline)
        for line in complete.splitlines():
            event = json.loads(line)
            if "listening" in event:
                relays = [tuple(map(Address.parse, addresses)) for addresses in event["listening"]]
                self.addresses = dict(zip(self._links, relays, strict=True))
            else:
                self._links[event["node"]].take(event)

    async def wait_ended(self) -> str:
        return await describe_exit(self._process)

    async def stop(self) -> None:
        await self._process.stop(scaled(2))
