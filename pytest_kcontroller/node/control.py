"""A node's control socket for test harnesses: a Unix socket with one JSON object per line in each direction.

    {"cmd": "status"}                         returns the fields of NodeReport
    {"cmd": "catch-up"}                       as status, after a ZooKeeper round trip that flushes fired watches
    {"cmd": "hold", "point": P}               arms a hold point
    {"cmd": "release", "point": P}            releases a hold point
    {"cmd": "lose", "point": P, "count": 1}   drops the next `count` responses at P
    {"cmd": "close-session"}                  starts closing the ZooKeeper session; the node opens a new one
    {"cmd": "jump", "by_ms": 3600000}         shifts the node's wall clock
    {"cmd": "metadata"}                       returns the metadata cache as "metadata"
    {"cmd": "metrics"}                        returns the controller metrics as "metrics"
    {"cmd": "set-held", "nodes": "1 2"}       sets the nodes that a test keeps from fetching
    {"cmd": "link", "node": "3", "plane": "control", "address": "HOST:PORT"}   sets the address of a joining node

A response has "ok": true, or "ok": false and an "error". The socket works even if ZooKeeper or the network is down.
"""

import asyncio
import contextlib
import json
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any, Protocol

from pytest_kcontroller.errors import EnvironmentFailure, UsageError
from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.runtime.holds import Holds, UnknownHoldPointError
from pytest_kcontroller.runtime.timeouts import within
from pytest_kcontroller.utils.values import value

CATCH_UP = "catch-up"
MAX_LINE_BYTES = 64 * 1024 * 1024
MAX_SOCKET_PATH_BYTES = 100
"""The longest control socket path. A Unix socket's path must fit into 108 bytes on Linux, 104 elsewhere."""


@value(frozen=True, slots=True, kw_only=True)
class NodeReport:
    """A node's status.

    `session` and `password` are hexadecimal; `session` is "0x0" if there is none. `pending` counts the controller's
    unfinished events and requests. `waiting` lists the hold points that block a task now, and `armed` those that will
    block one or drop a response.
    """

    node: int
    active: bool
    epoch: int
    phase: str
    pending: int
    session: str
    password: str
    session_state: str
    session_timeout_ms: int
    address: str
    broker_epoch: int
    waiting: tuple[str, ...]
    armed: tuple[str, ...]
    leads: int
    wall_ms: int
    stray_logs: tuple[str, ...] = ()
    """The partitions that have a log here, but no hosted replica."""

    def to_json(self) -> dict[str, object]:
        record: dict[str, object] = {name: getattr(self, name) for name in self.__slots__}
        return record | {"waiting": list(self.waiting), "armed": list(self.armed), "stray_logs": list(self.stray_logs)}


class Reporting(Protocol):
    def report(self) -> NodeReport: ...
    async def caught_up(self) -> NodeReport: ...
    def metadata(self) -> dict[str, object]: ...
    def close_session(self) -> None: ...
    def jump(self, by_ms: int) -> None: ...
    def metrics(self) -> dict[str, object]: ...
    def add_link(self, broker: int, plane: str, address: Address) -> None: ...
    def set_held(self, nodes: tuple[int, ...]) -> None: ...


class ControlError(EnvironmentFailure):
    """A node's control socket rejected a command or did not respond in time."""


class ControlServer:
    """An async context manager that serves a node's control socket."""

    def __init__(self, path: Path, node: Reporting, holds: Holds) -> None:
        self._path = path
        self._node = node
        self._commands: Mapping[str, Callable[[Mapping[str, Any]], dict[str, object]]] = {
            "status": lambda _: node.report().to_json(),
            "metadata": lambda _: {"metadata": node.metadata()},
            "metrics": lambda _: {"metrics": node.metrics()},
            "hold": self._hold,
            "release": self._release,
            "lose": self._lose,
            "jump": self._jump,
            "link": self._link,
            "close-session": self._close_session,
            "set-held": self._set_held,
        }
        self._holds = holds
        self._server: asyncio.Server | None = None
        self._clients: list[asyncio.StreamWriter] = []

    async def __aenter__(self) -> ControlServer:
        if len(str(self._path).encode()) > MAX_SOCKET_PATH_BYTES:
            raise UsageError(
                f"the control socket's path has more than {MAX_SOCKET_PATH_BYTES} bytes",
                where=str(self._path),
                hint="use a shorter path",
            )
        self._path.unlink(missing_ok=True)  # left over from a killed node
        try:
            self._server = await asyncio.start_unix_server(self._serve, self._path, limit=MAX_LINE_BYTES)
        except OSError as error:
            raise UsageError(f"cannot create the control socket: {error}", where=str(self._path)) from None
        return self

    async def __aexit__(self, *_: object) -> None:
        if self._server is not None:
            self._server.close()
        for writer in list(self._clients):
            writer.close()
        self._path.unlink(missing_ok=True)

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._clients.append(writer)
        try:
            while line := await reader.readline():
                writer.write(json.dumps(await self._respond(line), separators=(",", ":")).encode() + b"\n")
                await writer.drain()
        except OSError, ValueError:  # the client disconnected, or the line is too long
            return
        finally:
            self._clients.remove(writer)
            writer.close()

    def _hold(self, command: Mapping[str, Any]) -> dict[str, object]:
        self._holds.arm(_point(command))
        return {}

    def _release(self, command: Mapping[str, Any]) -> dict[str, object]:
        self._holds.release(_point(command))
        return {}

    def _lose(self, command: Mapping[str, Any]) -> dict[str, object]:
        self._holds.lose(_point(command), int(str(command.get("count", 1))))
        return {}

    def _close_session(self, _: Mapping[str, Any]) -> dict[str, object]:
        self._node.close_session()
        return {}

    def _jump(self, command: Mapping[str, Any]) -> dict[str, object]:
        self._node.jump(int(str(command.get("by_ms"))))
        return {}

    def _link(self, command: Mapping[str, Any]) -> dict[str, object]:
        address = Address.parse(str(command.get("address")))
        self._node.add_link(int(str(command.get("node"))), str(command.get("plane")), address)
        return {}

    def _set_held(self, command: Mapping[str, Any]) -> dict[str, object]:
        ids = str(command.get("nodes")).split()
        self._node.set_held(tuple(map(int, ids)))
        return {}

    async def _respond(self, line: bytes) -> dict[str, object]:
        try:
            command = json.loads(line)
            name = str(command.get("cmd")) if isinstance(command, dict) else ""
            if name == CATCH_UP:
                return {"ok": True, **(await self._node.caught_up()).to_json()}
            if (handle := self._commands.get(name)) is None:
                return {
                    "ok": False,
                    "error": f"unknown command; the commands are: {', '.join([*self._commands, CATCH_UP])}",
                }
            return {"ok": True, **handle(command)}
        except (ValueError, UnknownHoldPointError) as error:
            return {"ok": False, "error": str(error)}


class ControlClient:
    """A client for one node's control socket. It connects for each command, so it survives node restarts.

    `timeout_s` must already be scaled. Failures raise ControlError.
    """

    def __init__(self, path: Path | str, *, timeout_s: float = 2.0) -> None:
        self._path = Path(path)
        self._timeout_s = timeout_s

    async def send(self, command: Mapping[str, object]) -> dict[str, Any]:
        name = str(command.get("cmd"))
        try:
            async with within(self._timeout_s):
                line = await self._exchange(json.dumps(command).encode() + b"\n")
            response: dict[str, Any] = json.loads(line)
        except TimeoutError:
            raise ControlError(f"no response to {name!r} within {self._timeout_s:g} s", where=str(self._path)) from None
        except (OSError, ValueError) as error:
            raise ControlError(f"no response to {name!r}: {error}", where=str(self._path)) from None
        if not response.get("ok"):
            raise ControlError(f"{name!r} was rejected: {response.get('error')}", where=str(self._path))
        return response

    async def _exchange(self, line: bytes) -> bytes:
        reader, writer = await asyncio.open_unix_connection(self._path, limit=MAX_LINE_BYTES)
        try:
            writer.write(line)
            await writer.drain()
            if not (response := await reader.readline()):
                raise ConnectionError("the node closed the connection")
            return response
        finally:
            writer.close()
            with contextlib.suppress(OSError):
                await writer.wait_closed()


def _point(command: Mapping[str, Any]) -> str:
    point = command.get("point")
    if not isinstance(point, str):
        raise ValueError(f"{command.get('cmd')} needs a point")
    return point
