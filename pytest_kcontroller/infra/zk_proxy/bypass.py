"""Detects programs that bypass the proxies, by comparing ZooKeeper's connections with the relayed ones.

A program that was given a server's address, or read it from the ensemble's configuration, is unaffected by faults on
the proxies. The test would then pass without testing anything.

The checks run at each fault, at each `heal` and at the end of a test with faults. They miss a client that exits between
two checks, and one with only child watches, which ZooKeeper does not list.
"""

import asyncio
import contextlib
import os
import socket
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass
from typing import Any, NamedTuple

import psutil

from pytest_kcontroller.errors import BypassError
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.infra.zk_proxy.traffic import Traffic
from pytest_kcontroller.infra.zookeeper.four_letter_words import ClientConnection
from pytest_kcontroller.infra.zookeeper.view import ServerView, WordNotAllowedError
from pytest_kcontroller.model.cluster import Address

Connections = Mapping[int, tuple[Address, ClientConnection]]
"""The server and the connection of each session, by session id."""

MAX_CHECKS = 20
"""ZooKeeper may list a connection briefly after it closed, so a suspected bypass is checked this many times."""
RECHECK_S = 0.05
"""The pause between those checks."""
HINT = (
    "give the program only zk_proxy.connect_string; "
    "see 'zk_proxy' in the source checkout's docs/2-other-uses/zookeeper-reference.md"
)


@dataclass(slots=True)
class BypassDetector:
    """Checks for bypasses. `proxies` are the listen addresses; `exempt` returns the sessions that may connect directly."""

    traffic: Traffic
    view: ServerView
    chroot: str
    proxies: Collection[Address]
    exempt: Callable[[], Collection[int]]
    if_unused: BypassError | None = None
    """The error to raise if nothing has used the proxies when the test ends. Direct clients may be gone by then."""

    async def check(self, fault: str) -> None:
        """Raises BypassError, naming `fault`, if there is a bypass. Without `cons`, only local programs are detected."""
        try:
            found = await self._direct_connections()
            if not (found or self.traffic.sessions or self.if_unused) and (
                users := await self._direct_users_of_chroot()
            ):
                self.if_unused = self._error(fault, users)
        except WordNotAllowedError:
            found = await self._processes_using_both()
        if found:
            raise self._error(fault, found)

    def _error(self, fault: str, found: list[str]) -> BypassError:
        return BypassError(f"{fault}, but {'; '.join(found)}", where=",".join(map(str, self.proxies)), hint=HINT)

    async def _direct_connections(self) -> list[str]:
        """Describes direct connections of sessions that were opened through the proxies, or of programs that use them."""
        connections, suspects = await self._suspects()
        for _ in range(MAX_CHECKS):
            if await self._is_confirmed(suspects):
                break
            await asyncio.tasks.sleep(scaled(RECHECK_S))
            connections, suspects = await self._suspects()
        unknown = connections.keys() - self.traffic.sessions.keys() - set(self.exempt())
        return [
            f"session {session:#x} was opened through the proxy and is now connected directly to {member} "
            f"from {connection.peer}{_process(connection.peer.port)}"
            for session, (member, connection) in suspects.items()
        ] + (await self._processes_using_both() if unknown else [])

    async def _suspects(self) -> tuple[Connections, Connections]:
        """Returns all of ZooKeeper's connections, and those among them that appear to bypass the proxies."""
        connections = await self.view.connections()
        suspects = {
            session: entry for session, entry in connections.items() if self._is_direct(session, entry[1]) is not False
        }
        return connections, suspects

    async def _is_confirmed(self, suspects: Connections) -> bool:
        """Returns whether the suspects are certain, so that checking again is pointless.

        A connection stays listed briefly after its session ends, and only `dump` can rule that out.
        """
        if not all(self._is_direct(session, connection) for session, (_, connection) in suspects.items()):
            return False
        try:
            return not suspects or suspects.keys() <= (await self.view.dump()).sessions
        except WordNotAllowedError:
            return False

    def _is_direct(self, session: int, connection: ClientConnection) -> bool | None:
        """Returns whether a session opened through the proxies now has a direct connection, or None if that is uncertain."""
        if (relayed := self.traffic.sessions.get(session)) is None:
            return False
        is_local = self.traffic.is_local_address(connection.peer)
        if is_local is None:
            return False if relayed.connected else None
        return not is_local

    async def _processes_using_both(self) -> list[str]:
        """Describes other processes that are connected both to a proxy and directly to ZooKeeper."""
        servers = {address: member for member in self.view.members for address in await _resolve(member)}
        proxies = {(proxy.host, proxy.port) for proxy in self.proxies}
        remotes: dict[int, set[tuple[str, int]]] = {}
        for connection in _connections():
            remotes.setdefault(connection.pid, set()).add((connection.raddr[0], connection.raddr[1]))
        return [
            f"process {pid}, which uses the proxy, is also connected directly to {servers[address]}"
            for pid, addresses in sorted(remotes.items())
            if pid != os.getpid() and addresses & proxies
            for address in sorted(addresses & servers.keys())[:1]
        ]

    async def _direct_users_of_chroot(self) -> list[str]:
        """Describes sessions with ephemerals or watches in the chroot. Used when no session ever passed the proxies."""
        dump = await self.view.dump()
        watches = await self._watches()
        connections = await self.view.connections()
        findings = []
        for session in sorted(dump.sessions - set(self.exempt())):
            paths = [
                path for path in (*dump.ephemerals.get(session, ()), *watches.get(session, ())) if self._in_chroot(path)
            ]
            if paths:
                connection = connections[session][1] if session in connections else None
                peer = "" if connection is None else f" from {connection.peer}{_process(connection.peer.port)}"
                findings.append(
                    f"no session has used the proxy, and session {session:#x}{peer} owns or watches {paths[0]}"
                )
        return findings

    async def _watches(self) -> Mapping[int, tuple[str, ...]]:
        try:
            return await self.view.watches()
        except WordNotAllowedError:
            return {}

    def _in_chroot(self, path: str) -> bool:
        return path == self.chroot or path.startswith(self.chroot + "/")


async def _resolve(member: Address) -> list[tuple[str, int]]:
    """Returns a server's resolved IP addresses, each with its port."""
    try:
        infos = await asyncio.get_running_loop().getaddrinfo(member.host, member.port, type=socket.SOCK_STREAM)
    except OSError:
        return []
    return [(str(info[4][0]), member.port) for info in infos]


class _Connection(NamedTuple):
    pid: int
    laddr: Any
    raddr: Any


def _connections() -> list[_Connection]:
    """Returns the TCP connections of all visible processes."""
    try:
        found = [_Connection(entry.pid or 0, entry.laddr, entry.raddr) for entry in psutil.net_connections("tcp")]
    except psutil.Error:  # on macOS, only root may list all connections at once
        found = _connections_by_process()
    return [connection for connection in found if connection.laddr and connection.raddr and connection.pid]


def _connections_by_process() -> list[_Connection]:
    found = []
    for process in psutil.process_iter():
        with contextlib.suppress(psutil.Error):  # the process belongs to another user, or has exited
            found += [_Connection(process.pid, entry.laddr, entry.raddr) for entry in process.net_connections("tcp")]
    return found


def _process(port: int) -> str:
    """Returns ` (process 123, name)` for the owner of a local port, or an empty string if it is unknown."""
    for connection in _connections():
        if connection.laddr[1] == port:
            try:
                return f" (process {connection.pid}, {psutil.Process(connection.pid).name()})"
            except psutil.Error:
                return f" (process {connection.pid})"
    return ""
