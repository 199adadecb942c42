"""Starts this package's Python programs as forks of a fork server (fork_server.py). Each owner has one.

A fork must be equivalent to a new process. Forking is therefore Linux-only, and the server is replaced when the umask,
the resource limits or the environment change, except for variables that only this package and pytest read.
"""

import atexit
import json
import os
import socket
import subprocess
import sys
import threading
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path

from pytest_kcontroller.infra.supervision.fork_server import HEADER

if sys.platform != "win32":
    import resource

    _LIMITS = sorted(value for name, value in vars(resource).items() if name.startswith("RLIMIT_"))

MODULE = "pytest_kcontroller.infra.supervision.fork_server"
VARIABLE = "KCONTROLLER_FORKS"
"""The environment variable that, set to `0`, starts each program as a new process instead of a fork."""
OWN_PREFIXES = ("KC_", "KCONTROLLER_", "PYTEST_")
"""Prefixes of the variables that only this package and pytest read. Changing them needs no new fork server."""
PADDING = " " * 4096
"""An argument that makes the fork server's command line long enough for forks to overwrite it with theirs."""
EXIT_TIMEOUT_S = 5.0
SEND_TIMEOUT_S = 5.0

_lock = threading.Lock()
_servers: list[_ForkServer] = []
"""The current fork server, if any."""


def fork(
    command: Sequence[str | Path],
    *,
    owner: int,
    status: int,
    log: int,
    cwd: Path | None,
    env: Mapping[str, str],
    cleanup: Sequence[Path],
) -> bool:
    """Asks the fork server to run `command` (sys.executable, -m, MODULE, ...) under a supervisor. `env` is complete.

    Returns False if no fork server is available. True means only that the request was sent; the server may still die.
    """
    if not _can_fork(env):
        return False
    with _lock, suppress(OSError):
        for _ in range(2):  # a dead or paused server is replaced once
            server = _server(env)
            request = {
                "command": [*map(str, command)],
                "environment": server.env_changes(env),
                "cwd": str(Path.cwd() if cwd is None else cwd),
                "cleanup": [*map(str, cleanup)],
            }
            if server.send(json.dumps(request).encode(), [owner, status, log]):
                return True
            server.close()
            _servers.clear()
    return False


def prestart(env: Mapping[str, str], modules: Sequence[str]) -> None:
    """Starts the fork server early, so that its imports for these programs overlap with other start-up work."""
    if _can_fork(env):
        with _lock, suppress(OSError):
            _server(env).send(json.dumps({"command": modules}).encode(), [])


def discard_server() -> None:
    """Discards the current fork server after it failed a request. The next program gets a new one."""
    with _lock:
        for server in _servers:
            server.close()
        _servers.clear()


def _can_fork(env: Mapping[str, str]) -> bool:
    return sys.platform == "linux" and env.get(VARIABLE) != "0"


def _server(env: Mapping[str, str]) -> _ForkServer:
    if _servers and not _servers[0].matches(env):
        _servers.pop().close()
    if not _servers:
        _servers.append(_ForkServer(env))
    return _servers[0]


class _ForkServer:
    def __init__(self, env: Mapping[str, str]) -> None:
        self._owner = os.getpid()
        self._env = dict(env)
        self._inherited = _inherited()
        self._requests, server_end = socket.socketpair()
        self._requests.settimeout(SEND_TIMEOUT_S)
        with server_end:
            self._process = subprocess.Popen(
                [sys.executable, "-m", MODULE, str(server_end.fileno()), PADDING],
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,  # the program that needs a module reports its import error
                cwd="/",
                env=self._env,
                pass_fds=(server_end.fileno(),),
                process_group=0,
            )
        atexit.register(self.close)

    def matches(self, env: Mapping[str, str]) -> bool:
        same = _third_party_env(env) == _third_party_env(self._env) and _inherited() == self._inherited
        return os.getpid() == self._owner and same

    def env_changes(self, env: Mapping[str, str]) -> dict[str, str | None]:
        """Returns the variables in which `env` differs from the server's environment. None means unset."""
        names = sorted({*env, *self._env})
        return {name: env.get(name) for name in names if env.get(name) != self._env.get(name)}

    def send(self, request: bytes, descriptors: list[int]) -> bool:
        try:
            socket.send_fds(self._requests, [len(request).to_bytes(HEADER)], descriptors)
            self._requests.sendall(request)
        except OSError:
            return False
        return True

    def close(self) -> None:
        """Kills the server; its forks keep running. Idempotent."""
        self._requests.close()
        if os.getpid() != self._owner:  # in a fork of the owner, the server is not a child
            self._process.returncode = 0
            return
        atexit.unregister(self.close)
        with suppress(ProcessLookupError):
            self._process.kill()
        with suppress(subprocess.TimeoutExpired):
            self._process.wait(EXIT_TIMEOUT_S)


def _third_party_env(env: Mapping[str, str]) -> dict[str, str]:
    return {name: value for name, value in env.items() if not name.startswith(OWN_PREFIXES)}


def _inherited() -> object:
    """Returns the umask and resource limits that a child would inherit. Only /proc gives the umask without setting it."""
    status = Path("/proc/self/status").read_text(encoding="ascii", errors="replace")
    umask = next((line for line in status.splitlines() if line.startswith("Umask:")), "")
    return umask, [resource.getrlimit(limit) for limit in _LIMITS]
