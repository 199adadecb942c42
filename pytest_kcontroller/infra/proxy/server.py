"""Connects to an existing toxiproxy server, or starts one that dies with its owner. server_choice.py decides which."""

import asyncio
import importlib.util
import json
import re
import secrets
import shlex
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Protocol
from urllib.parse import urlsplit

from pytest_kcontroller.errors import EnvironmentFailure, MissingExtraError, StartError
from pytest_kcontroller.infra.docker.containers import ContainerSpec
from pytest_kcontroller.infra.docker.supervised_container import SupervisedContainer
from pytest_kcontroller.infra.proxy.client import NotToxiproxyError, ToxiproxyClient
from pytest_kcontroller.infra.proxy.server_choice import BINARY, OPTION, ServerChoice, configured_server, parse_choice
from pytest_kcontroller.infra.supervision.deadline import Deadline
from pytest_kcontroller.infra.supervision.processes import Supervised, session_id
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.infra.zookeeper.ports import ReservedPort
from pytest_kcontroller.model.cluster import Address

START_S = 15.0
POLL_S = 0.02
VERSION_TIMEOUT_S = 30.0
"""The timeout of a version query. Not scaled: `kcontroller doctor` must work even if $KC_TIMEOUT_SCALE is invalid."""


class ServerProcess(Protocol):
    """A toxiproxy server that this process started, as a process or a container."""

    @property
    def returncode(self) -> int | None: ...

    async def wait(self) -> int:
        """Waits for the server to exit and returns its status."""
        ...

    async def stop(self, grace_s: float) -> int:
        """Stops the server. Idempotent."""
        ...


def missing_packages(choice: ServerChoice, *extra: str) -> list[str]:
    """Returns the missing packages among those that this server and its client need, and `extra`."""
    needed = ("requests", *(("aiohttp",) if choice.kind == "embedded" else ()), *extra)
    return [package for package in needed if importlib.util.find_spec(package) is None]


def check_packages(choice: ServerChoice, feature: str = "the network of a cluster", *extra: str) -> None:
    """Raises MissingExtraError if a Python package that the toxiproxy server or its client needs is missing."""
    if missing_packages(choice, *extra):
        raise MissingExtraError(feature, "toxiproxy")


def versions(choice: ServerChoice) -> dict[str, str]:
    """Describes the server and the version that it reports, for run.json."""
    if choice.kind == "path":
        return {"toxiproxy": f"{BINARY} {version_of(choice.location)} at {choice.location}"}
    if choice.kind == "container":
        return {"toxiproxy": f"container of {choice.location}"}
    if choice.kind == "embedded":
        return {"toxiproxy": "embedded"}
    parts = urlsplit(choice.location)
    address = f"{parts.hostname}:{parts.port}" if parts.port else str(parts.hostname)  # without credentials
    client = ToxiproxyClient(choice.location)
    try:
        return {"toxiproxy": f"{client.call('GET', '/version')['version']} at {address}"}
    except EnvironmentFailure:
        return {"toxiproxy": f"at {address}"}  # starting the cluster reports the error
    finally:
        client.close()


def version_of(binary: str) -> str:
    try:
        result = subprocess.run(
            [binary, "-version"], capture_output=True, text=True, timeout=VERSION_TIMEOUT_S, check=False
        )
    except OSError, subprocess.TimeoutExpired:
        return "which does not run"
    found = re.search(r"\d+\.\d+\.\d+", result.stdout + result.stderr)
    return found.group() if found else "of unknown version"


async def find_server(log: Path, seed: int) -> tuple[ServerProcess | None, str]:
    """Returns the configured server (None if external) and its URL. Raises UsageError, StartError or MissingExtraError."""
    choice = configured_server()
    check_packages(choice)
    return (None, choice.location) if choice.kind == "url" else await start_server(log, seed, choice)


async def start_server(log: Path, seed: int, choice: ServerChoice | None = None) -> tuple[ServerProcess, str]:
    """Returns a new server and its URL. Raises StartError. The real server ignores its seed; the embedded one uses it."""
    choice = choice or parse_choice("")
    port = ReservedPort()  # the real server cannot report a port that it picks itself
    try:
        if choice.kind == "container":
            return await _start_container(choice.location, port.number, log)
        return await _start_process(choice, port.number, log, seed)
    finally:
        port.release()


async def _start_process(choice: ServerChoice, port: int, log: Path, seed: int) -> tuple[ServerProcess, str]:
    if choice.kind == "path":
        command = [choice.location, "-host", "127.0.0.1", "-port", str(port)]
    else:
        port = 0
        command = [sys.executable, "-P", "-m", "pytest_kcontroller.infra.toxiproxy", "--port", "0", "--seed", str(seed)]
    process = await Supervised.start("toxiproxy", command, log=log, forkable=choice.kind == "embedded")
    url = await wait_ready(process, process.pid, Address("127.0.0.1", port), log, shlex.join(command))
    return process, url


async def _start_container(image: str, port: int, log: Path) -> tuple[ServerProcess, str]:
    """Starts the server on the host network, because proxies listen on loopback addresses that cannot be published."""
    spec = ContainerSpec(
        name=f"kcontroller-toxiproxy-{session_id()}-{secrets.token_hex(4)}",
        image=image,
        image_option=OPTION,
        port=port,
        host_network=True,
        command=("-host", "127.0.0.1", "-port", str(port)),
    )
    server = await SupervisedContainer.start("toxiproxy", spec, log=log)
    return server, await wait_ready(server, server.pid, Address("127.0.0.1", port), log, spec.shell_command)


async def wait_ready(server: ServerProcess, pid: int | None, api: Address, log: Path, shell_command: str) -> str:
    """Waits until the server responds and returns its URL. If `api` has port 0, the address is read from the log.

    On failure, stops the server and raises StartError.
    """
    deadline = Deadline(scaled(START_S), pid)
    try:
        while deadline.remaining_s:
            if server.returncode is not None:
                phase = f"it exited with status {server.returncode}"
                hint = ""
                if isinstance(server, SupervisedContainer) and server.container.error is not None:
                    phase, hint = server.container.error
                raise StartError(
                    "toxiproxy", phase=phase, seconds=deadline.elapsed_s, log=log, command=shell_command, hint=hint
                )
            if (url := await _ready(log, api)) is not None:
                return url
            await asyncio.tasks.sleep(POLL_S)
        raise StartError(
            "toxiproxy", phase="it did not respond", seconds=deadline.elapsed_s, log=log, command=shell_command
        )
    except NotToxiproxyError as error:
        await server.stop(0)
        hint = f"choose another server with {OPTION}"
        raise StartError(
            "toxiproxy", phase=error.what, seconds=deadline.elapsed_s, log=log, command=shell_command, hint=hint
        ) from None
    except BaseException:
        await server.stop(0)
        raise


async def _ready(log: Path, api: Address) -> str | None:
    """Returns the server's URL if it is ready. The embedded server logs its address; the real one is polled at its
    port.

    Raises NotToxiproxyError if something else responds.
    """
    if not api.port:
        for line in log.read_text(errors="replace").splitlines():
            if line.startswith('{"ready"'):
                return f"http://{json.loads(line)['address']}"
        return None
    url = f"http://{api}"
    try:
        await in_thread(lambda: ToxiproxyClient(url).call("GET", "/version"))
    except NotToxiproxyError:
        raise
    except EnvironmentFailure:
        return None
    return url


async def in_thread[T](work: Callable[[], T]) -> T:
    return await asyncio.get_running_loop().run_in_executor(None, work)
