"""Reuses ZooKeeper, the session relays and the proxies from one local cluster for the next.

Starting them, above all the JVM, is most of a cluster's start-up time. The pool resets them and then verifies that no
toxic, session or znode remains. If that fails, they are stopped and the next cluster starts its own. Nodes are never
reused.
"""

import asyncio
import logging
import os
import shutil
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, cast

from pytest_kcontroller.cluster.admin.session import AdminSession
from pytest_kcontroller.cluster.base import ClusterSettings
from pytest_kcontroller.cluster.network.links import Links
from pytest_kcontroller.cluster.network.session_relays import SessionRelays
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.cleanup import stop_all
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.infra.zookeeper.end_session import close_session
from pytest_kcontroller.infra.zookeeper.ensemble import Ensemble
from pytest_kcontroller.infra.zookeeper.four_letter_words import read_dump
from pytest_kcontroller.infra.zookeeper.server import LogPosition, ZooKeeper
from pytest_kcontroller.runtime.atomic_files import write_atomically
from pytest_kcontroller.runtime.platforms import MACOS
from pytest_kcontroller.runtime.timeouts import within
from pytest_kcontroller.zookeeper.session import (
    Create,
    Delete,
    GetChildren,
    GetData,
    Multi,
    MultiRead,
    ReadOp,
    RolledBackError,
    ZkError,
    ZkSession,
)

RENEW_S = 10.0
CLOSE_S = 5.0
DUMP_S = 2.0
POLL_S = 0.01
CHUNK_OPS = 500
ZOOKEEPER_LOG = "zookeeper.log"
LOGS = (ZOOKEEPER_LOG, "session-relay.log", "toxiproxy.log")

# ZooKeeper's system znodes.
SYSTEM = "/zookeeper"
QUOTA = "/zookeeper/quota"

PROBE = "/kcontroller-probe"

_log = logging.getLogger(__name__)


class NotReusableError(EnvironmentFailure):
    """The infrastructure could not be reset, or has state from an earlier cluster."""


@dataclass(slots=True)
class LogSlice:
    """The part of a log file from offset `begin`. It is read through a descriptor, so the file may be deleted."""

    descriptor: int
    begin: int = 0

    def read(self) -> bytes:
        return os.pread(self.descriptor, os.fstat(self.descriptor).st_size - self.begin, self.begin)

    @property
    def path(self) -> Path:
        """A path that reopens the file even after it was deleted, for a server that is restarted."""
        return Path(f"/proc/self/fd/{self.descriptor}")

    def skip_to_end(self) -> None:
        self.begin = os.fstat(self.descriptor).st_size


def infra_environment() -> Mapping[str, str]:
    """Returns the environment variables that select ZooKeeper, Java and the proxy server."""
    names = (name for name in os.environ if name.startswith("KCONTROLLER_") or name in ("JAVA_HOME", "PATH"))
    return {name: os.environ[name] for name in sorted(names)}


@dataclass(slots=True)
class Infra:
    """Reusable infrastructure. `image` and `environment` are the values at its start. `work` is removed when it stops."""

    image: str | None
    environment: Mapping[str, str]
    zookeeper: Ensemble
    relays: SessionRelays
    links: Links
    work: Path
    logs: dict[str, LogSlice] = field(default_factory=dict)
    """The current cluster's part of each log, by file name."""
    since: LogPosition | None = None
    """Where the current cluster begins in ZooKeeper's transaction log."""

    def fits(self, settings: ClusterSettings) -> bool:
        """Returns True if a cluster with these settings can use this infrastructure. The seed is set later.

        Relays and proxies belong to a node id, so each of the cluster's ids must be at the same position here.
        """
        has_ids = self.relays.nodes[: len(settings.possible_ids)] == settings.possible_ids
        same = (self.image, self.environment) == (settings.zookeeper_image, infra_environment())
        return same and has_ids and settings.zookeeper == 1

    def keep_logs(self, directory: Path) -> None:
        """Opens the first cluster's logs and leaves copies in `directory`, which later output does not change."""
        self._check_running()
        if not self.logs:
            try:
                for name in LOGS:
                    self.logs[name] = LogSlice(os.open(directory / name, os.O_RDONLY))
                server_log = self.logs[ZOOKEEPER_LOG].path
                if MACOS:  # it has no /proc, and /dev/fd cannot reopen a read-only file for writing
                    server_log = self.work / ZOOKEEPER_LOG
                    server_log.hardlink_to(directory / ZOOKEEPER_LOG)
                self.export_logs(directory)
                self._server.log = server_log
            except OSError as error:
                raise NotReusableError(f"cannot open a log: {error}") from None

    def export_logs(self, to: Path) -> None:
        for name, part in self.logs.items():
            with write_atomically(to / name) as file:
                file.write(part.read())

    async def renew(self) -> None:
        """Removes all state of a cluster whose nodes have exited. Raises EnvironmentFailure if that fails."""
        try:
            async with within(scaled(RENEW_S)):
                await self.links.renew()
                await self.links.drop_client_links()
                await self._close_sessions()
                await self._delete_znodes()
                await self.check()
        except TimeoutError:
            raise NotReusableError(f"the reset timed out after {scaled(RENEW_S):g} s") from None
        self.relays.renew()
        for directory in self.work.glob("node-*"):
            shutil.rmtree(directory)
        for part in self.logs.values():
            part.skip_to_end()
        self.since = self._server.log_end(self.since)

    @property
    def _server(self) -> ZooKeeper:
        return self.zookeeper.servers[1]

    async def check_idle(self) -> None:
        """Raises EnvironmentFailure if the infrastructure was used since its reset."""
        await self.check()
        if self._server.log_end(self.since) != self.since:  # a leaked client connected and disconnected
            raise NotReusableError("ZooKeeper was written to between two clusters")

    async def check(self) -> None:
        """Raises EnvironmentFailure unless all processes are running and no session is open."""
        self._check_running()
        if sessions := await self._sessions():
            raise NotReusableError(f"session {min(sessions):#x} is open and belongs to no node")

    def _check_running(self) -> None:
        if self.zookeeper.ever_faulted or len(self.zookeeper.servers) > 1:
            raise NotReusableError("ZooKeeper was paused or restarted, or is an ensemble")
        if not (self.relays.alive and self.links.alive):
            raise NotReusableError("the session relays or the proxy server have exited")

    async def _sessions(self) -> frozenset[int]:
        response = await self._server.four_letter_word("dump", DUMP_S)
        if "SessionTracker dump" not in response:
            raise NotReusableError("ZooKeeper did not list its sessions")
        return read_dump(response).sessions

    async def _close_sessions(self) -> None:
        """Closes the sessions of killed nodes. A node's own close request may still be in flight."""
        known = {session.session_id: session for node in self.relays.nodes for session in self.relays.link(node).all}
        while sessions := await self._sessions():
            if foreign := sessions - known.keys():
                raise NotReusableError(f"session {min(foreign):#x} is open and belongs to no node")
            for session_id in sorted(sessions):
                try:
                    address = self._server.address
                    password = known[session_id].password
                    await close_session(address, session_id, password, timeout_s=scaled(CLOSE_S))
                except EnvironmentFailure:
                    await asyncio.tasks.sleep(POLL_S)  # the session has just closed, as the next poll shows

    async def _delete_znodes(self) -> None:
        admin = await AdminSession.open(self.zookeeper.connect_string)
        try:
            await _delete_znodes(admin.session)
        except ZkError as error:
            raise NotReusableError(f"cannot delete all znodes: {error!r}") from None
        finally:
            await admin.close()

    def close_logs(self) -> None:
        for part in self.logs.values():
            os.close(part.descriptor)
        self.logs.clear()

    async def stop(self) -> None:
        self.close_logs()
        try:
            await stop_all([self.links.stop], [self.relays.stop], [self.zookeeper.stop])
        finally:
            shutil.rmtree(self.work, ignore_errors=True)


async def _delete_znodes(session: ZkSession) -> None:
    """Deletes the last cluster's znodes. Raises NotReusableError, or ZkError if an ACL forbids a deletion."""
    while levels := await _levels(session):
        paths = [path for level in reversed(levels) for path in level]
        for at in range(0, len(paths), CHUNK_OPS):
            _raise_errors(await session.submit(Multi(tuple(Delete(path) for path in paths[at : at + CHUNK_OPS]))))
    root, system = await _read(session, [GetData("/"), GetData(SYSTEM)])
    if root.data or root.stat.version or system.stat.version:
        raise NotReusableError("the root znode or /zookeeper was modified")
    _raise_errors(await session.submit(Multi((Create(PROBE), Delete(PROBE)))))  # detects an ACL on the root


async def _levels(session: ZkSession) -> list[list[str]]:
    """Returns all paths except the system znodes, grouped by depth."""
    top, quotas = await _read(session, [GetChildren("/"), GetChildren(QUOTA)])
    paths = [f"/{name}" for name in top.names if f"/{name}" != SYSTEM] + [f"{QUOTA}/{name}" for name in quotas.names]
    levels: list[list[str]] = []
    while paths:
        levels.append(paths)
        below = await _read(session, [GetChildren(path) for path in paths])
        paths = [f"{path}/{name}" for path, found in zip(paths, below, strict=True) for name in found.names]
    return levels


async def _read(session: ZkSession, reads: Sequence[ReadOp]) -> list[Any]:
    """Returns a Node or Children for each read. Raises ZkError."""
    found: list[Any] = []
    for at in range(0, len(reads), CHUNK_OPS):
        found += _raise_errors(await session.submit(MultiRead(tuple(reads[at : at + CHUNK_OPS]))))
    return found


def _raise_errors(responses: Any) -> Sequence[Any]:
    errors = [response for response in responses if isinstance(response, ZkError)]
    if errors:
        raise next((error for error in errors if not isinstance(error, RolledBackError)), errors[0])
    return cast("Sequence[Any]", responses)


class InfraPool:
    """Keeps up to `size` idle infrastructures for the clusters of one event loop."""

    def __init__(self, size: int = 1) -> None:
        self._size = size
        self._free: list[Infra] = []

    async def take(self, settings: ClusterSettings) -> Infra | None:
        """Returns a healthy infrastructure that fits the settings, or None."""
        for infra in list(self._free):
            if not infra.fits(settings):
                continue
            self._free.remove(infra)
            try:
                await infra.check_idle()
            except EnvironmentFailure as error:
                _log.info("ZooKeeper and the proxies are not reused: %s", error)
                await infra.stop()
            except BaseException:  # the test was interrupted: keep it for the next one
                self._free.append(infra)
                raise
            else:
                return infra
        return None

    async def release(self, infra: Infra, logs: Path) -> bool:
        """Resets and keeps `infra`, whose first cluster logged to `logs`. On False, the caller must stop it."""
        try:
            infra.keep_logs(logs)
            await infra.renew()
        except EnvironmentFailure as error:
            _log.info("ZooKeeper and the proxies are not reused: %s", error)
            infra.close_logs()
            return False
        self._free.append(infra)
        while len(self._free) > self._size:
            await self._free.pop(0).stop()
        return True

    async def close(self) -> None:
        free, self._free = self._free, []
        await stop_all([infra.stop for infra in free])
