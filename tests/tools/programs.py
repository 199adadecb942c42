"""Runs `kcontroller` and `pytest` in separate processes, without about a second of imports each time.

Each run is a fork of a server that has done the imports (program_server.py). It gets the same arguments, directory,
environment and streams as `python -m pytest ...` or `kcontroller ...` would. Use `subprocess` to test start-up itself
(imports, PYTHONHASHSEED, Python options) or to send signals.
"""

import atexit
import json
import os
import signal
import socket
import subprocess
import sys
import tempfile
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import pytest

from pytest_kcontroller.infra.supervision.processes import VARIABLE, session_id
from pytest_kcontroller.infra.timing import scaled
from tests.tools.program_server import HEADER, exactly

SERVER = Path(__file__).with_name("program_server.py")
_idle: dict[str, list[_Server]] = {"kcontroller": [], "pytest": []}


def run_kcontroller(
    *arguments: object, cwd: Path | None = None, env: Mapping[str, str] | None = None, timeout: float | None = None
) -> subprocess.CompletedProcess[str]:
    """Runs `kcontroller ARGUMENTS`. `env` replaces the whole environment, as in subprocess.run."""
    return _run("kcontroller", arguments, cwd, env, timeout)


def run_pytest(
    *arguments: object, cwd: Path | None = None, env: Mapping[str, str] | None = None, timeout: float | None = None
) -> subprocess.CompletedProcess[str]:
    """Runs `python -m pytest ARGUMENTS`."""
    return _run("pytest", arguments, cwd, env, timeout)


def run_in(pytester: pytest.Pytester, *arguments: object) -> pytest.RunResult:
    """Like `pytester.runpytest_subprocess`, but forked."""
    base = tempfile.mkdtemp(prefix="runpytest-", dir=pytester.path)
    result = run_pytest(f"--basetemp={base}", *arguments, cwd=pytester.path, timeout=scaled(300))
    print(result.stdout, result.stderr, sep="\n")  # shown if the test fails
    return pytest.RunResult(result.returncode, result.stdout.splitlines(), result.stderr.splitlines(), 0)


def _run(
    program: str, arguments: tuple[object, ...], cwd: Path | None, env: Mapping[str, str] | None, timeout: float | None
) -> subprocess.CompletedProcess[str]:
    """A server runs one program at a time, so each concurrent call takes its own. One that raised is not reused."""
    try:
        server = _idle[program].pop()
    except IndexError:
        server = _Server(program)
    result = server.run(arguments, cwd, env, timeout)
    _idle[program].append(server)
    return result


class _Server:
    def __init__(self, program: str) -> None:
        self._socket, server_end = socket.socketpair()
        env = {name: value for name, value in os.environ.items() if not name.startswith("PYTEST_")}
        env[VARIABLE] = session_id()  # the server belongs to the session, so it is no leak of the test that starts it
        with server_end:
            command = [sys.executable, SERVER, program]
            self._process = subprocess.Popen(command, stdin=server_end, env=env, cwd=SERVER.parents[2])
        atexit.register(self._close)

    def run(
        self, arguments: tuple[object, ...], cwd: Path | None, env: Mapping[str, str] | None, timeout: float | None
    ) -> subprocess.CompletedProcess[str]:
        request = {
            "arguments": list(map(str, arguments)),
            "cwd": str(cwd or Path.cwd()),
            "env": dict(env or os.environ),
        }
        with tempfile.TemporaryFile("w+") as out, tempfile.TemporaryFile("w+") as err:
            text = json.dumps(request).encode("utf-8", "surrogatepass")
            socket.send_fds(self._socket, [HEADER.pack(len(text))], [out.fileno(), err.fileno()])
            self._socket.sendall(text)
            child = _read_int(self._socket)
            try:
                self._socket.settimeout(timeout)
                status = _read_int(self._socket)
            except TimeoutError:
                os.kill(child, signal.SIGKILL)
                self._socket.settimeout(None)
                _read_int(self._socket)
                raise subprocess.TimeoutExpired(
                    request["arguments"], timeout or 0, _read_all(out), _read_all(err)
                ) from None
            finally:
                self._socket.settimeout(None)
            return subprocess.CompletedProcess(request["arguments"], status, _read_all(out), _read_all(err))

    def _close(self) -> None:
        self._socket.close()
        self._process.wait()


def _read_all(file: Any) -> str:
    file.seek(0)
    text: str = file.read()
    return text


def _read_int(connection: socket.socket) -> int:
    value: int = HEADER.unpack(exactly(connection, HEADER.size))[0]
    return value
