"""Connects to the Docker engine and starts containers that are removed when their owner dies."""

import asyncio
import base64
import contextlib
import json
import os
import shlex
import socket
import sys
import zlib
from collections.abc import Callable, Iterator, Mapping
from dataclasses import asdict, dataclass, field
from pathlib import Path
from signal import Signals
from typing import Any, Self

from pytest_kcontroller.errors import EnvironmentFailure, MissingExtraError, StartError
from pytest_kcontroller.infra.docker import WITHHELD_URL
from pytest_kcontroller.infra.supervision.processes import VARIABLE, Guard, host, start_guard, state_of
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.model.process_states import PAUSED, RUNNING
from pytest_kcontroller.runtime.platforms import MACOS
from pytest_kcontroller.runtime.timeouts import within

SESSION_LABEL = "kcontroller.session"
"""The label with the owner's session id, on every container, network and volume."""
CLUSTER_LABEL = "kcontroller.cluster"
"""The label with the network name, on everything that belongs to a cluster of containers."""
HOST_LABEL = "kcontroller.host"
"""The label with the scope of the session id. Several machines or pid namespaces may share one engine."""
SPEC_VARIABLE = "KCONTROLLER_CONTAINER"
"""Passes the ContainerSpec to container_supervisor as JSON. An argument would expose secrets in it to all users."""
_MAX_PLAIN_SPEC = 100_000
SUPERVISOR_ARGUMENTS = ("-P", "-m", f"{__package__}.container_supervisor")
DISK_MB = 8
"""The size of a disk volume. A built-in node writes far less, and filling it takes milliseconds."""
START_TIMEOUT_S = 600.0
"""The timeout for starting a container, long enough to pull an image."""
STOP_S = 5
LOOPBACK = "127.0.0.1"
DEFAULT_URL = "unix:///var/run/docker.sock"


@dataclass(frozen=True, slots=True, kw_only=True)
class ContainerSpec:
    """Describes a container to run.

    - `image_option`: the option with which a user chooses another image, for error hints.
    - `port` (0: none) is published as the port `published`, or as a free one. So are `more_ports`.
    - `interface`: the engine's address on which ports are published. This machine reaches them at `host`.
    - `host_network` shares this machine's network. Otherwise the container may join `network` with the address `ip`.
    - `user`: UID:GID, which must be able to write `volumes`. Without `disks`, also a name in the image.
    - `groups`: the user's supplementary group ids.
    - `init`: run the engine's init process, which forwards signals.
    - `volumes`: bind mounts, from host path to container path.
    - `archives`: replaces `volumes` on a remote engine. Maps a local tar file to a directory in the container, which is
      restored from that file before the start, and saved in it after the exit.
    - `read_only`: like `volumes`, but read-only.
    - `disks`: in-memory file systems of DISK_MB, from volume name to container path. A disk is created on demand, is
      emptied when no running container uses it, and is removed with its last container.
    - `cleanup`: directories to remove if the owner dies.
    - `command` replaces the image's command, and `entrypoint` its entry point.
    - `stop_s`: how long the container may take to exit before it is killed.
    - `adopted`: the owner creates the container and its `disks`. The supervisor only removes them.
    """

    name: str
    image: str
    image_option: str = ""
    port: int = 0
    published: int | None = None
    more_ports: tuple[int, ...] = ()
    interface: str = LOOPBACK
    host: str = LOOPBACK
    host_network: bool = False
    network: str = ""
    ip: str = ""
    user: str = ""
    groups: tuple[str, ...] = ()
    init: bool = False
    directory: str = ""
    environment: Mapping[str, str] = field(default_factory=dict)
    volumes: Mapping[str, str] = field(default_factory=dict)
    archives: Mapping[str, str] = field(default_factory=dict)
    read_only: Mapping[str, str] = field(default_factory=dict)
    disks: Mapping[str, str] = field(default_factory=dict)
    cleanup: tuple[str, ...] = ()
    command: tuple[str, ...] = ()
    entrypoint: str = ""
    stop_s: int = STOP_S
    adopted: bool = False

    def encode(self) -> str:
        """Returns the value of SPEC_VARIABLE. Linux limits a variable to 128 KB, so many mounts are compressed."""
        text = json.dumps(asdict(self))
        return text if len(text) < _MAX_PLAIN_SPEC else base64.b64encode(zlib.compress(text.encode())).decode()

    @classmethod
    def decode(cls, value: str) -> Self:
        text = value if value.startswith("{") else zlib.decompress(base64.b64decode(value))
        return cls(**json.loads(text))

    @property
    def shell_command(self) -> str:
        """The equivalent `docker run` command, for error messages. It omits `network`, which is removed by then."""
        words = ["docker", "run", "--rm"]
        if self.host_network:
            words += ["--network", "host"]
        elif self.port:
            words += ["--publish", f"{self.interface}:{self.published or ''}:{self.port}"]
        words += ["--user", self.user] if self.user else []
        words += ["--entrypoint", self.entrypoint] if self.entrypoint else []
        words += ["--workdir", self.directory] if self.directory else []
        words += [word for key, value in self.environment.items() for word in ("--env", f"{key}={value}")]
        return shlex.join([*words, self.image, *self.command])


@contextlib.contextmanager
def engine() -> Iterator[Any]:
    """Yields a connected `docker.DockerClient`. Raises MissingExtraError or EnvironmentFailure."""
    try:
        from docker import errors
    except ImportError as missing:
        raise MissingExtraError("a container", "docker") from missing
    from docker.utils import parse_host

    from pytest_kcontroller.infra.docker.client import EngineClient

    if os.environ.get("DOCKER_HOST") == WITHHELD_URL:
        hint = "use the process backend and the embedded ZooKeeper, or `kcontroller runner --docker -- COMMAND`"
        raise EnvironmentFailure("the runner has no access to the Docker engine", hint=hint)
    url = ""
    try:
        url = engine_url()
        address = str(parse_host(url))
        if address.startswith("http+unix://"):  # the SDK leaks its socket if nothing listens
            with socket.socket(socket.AF_UNIX) as probe:
                probe.connect(address.removeprefix("http+unix://"))
        client = EngineClient.from_env(timeout=60)
    except (errors.DockerException, OSError) as unreachable:
        what = f"cannot connect to the Docker engine: {unreachable}"
        raise EnvironmentFailure(what, where=url, hint=_connection_hint(unreachable)) from None
    with contextlib.closing(client):
        yield client


def _connection_hint(error: Exception) -> str:
    from docker.errors import TLSParameterError
    from requests.exceptions import SSLError

    if isinstance(error, TLSParameterError) or isinstance(error.__cause__, SSLError):
        return "check ca.pem, cert.pem and key.pem in DOCKER_CERT_PATH or in the Docker context"
    start = "start Docker Desktop or another engine" if MACOS else "start dockerd and give this user access to it"
    return f"{start}, or use the embedded ZooKeeper and the process backend"


def engine_url() -> str:
    """The engine that the SDK connects to: DOCKER_HOST, else the current Docker context, else the default socket."""
    from docker import ContextAPI

    contexts: Any = ContextAPI  # the published stubs lack kwargs_from_context, which is new in docker 7.2
    return os.environ.get("DOCKER_HOST") or str(contexts.kwargs_from_context().get("base_url", DEFAULT_URL))


def pull(client: Any, image: str) -> Any:
    """Pulls an image and returns it. Raises APIError.

    If the credential store fails, the pull has no login, because a public image needs none.
    """
    from docker.credentials import StoreError
    from docker.errors import APIError, DockerException

    try:
        return _pull(client, image, login=None)
    except APIError:
        raise
    except (DockerException, StoreError, ValueError, UserWarning) as error:  # the SDK warns of a missing store
        store_error = error
    try:
        return _pull(client, image, login={})
    except APIError as error:
        explanation = f"{error.explanation}; no login was sent, because the credential store failed: {store_error}"
        raise APIError("the pull failed", explanation=explanation) from None


def _pull(client: Any, image: str, login: dict[str, str] | None) -> Any:
    """Without `login`, the SDK looks one up."""
    from docker.errors import APIError

    for progress in client.api.pull(image, stream=True, decode=True, auth_config=login):
        if error := error_in(progress):
            raise APIError("the pull failed", explanation=error)
    return client.images.get(image)


def error_in(progress: Mapping[str, Any]) -> str:
    """Returns the error in a message of a pull or build, which the SDK ignores. API 1.48 deprecates the key `error`."""
    detail = progress.get("errorDetail") or {}
    return str(detail.get("message") or progress.get("error") or "")


@contextlib.contextmanager
def ignore_missing() -> Iterator[None]:
    """Ignores the engine's errors 404 (no such object) and 409 (not running, in use, or being removed)."""
    from docker.errors import APIError

    try:
        yield
    except APIError as error:
        if error.status_code not in (404, 409):
            raise


def labels(cluster: str = "") -> dict[str, str]:
    """Returns the labels for a Docker object that a supervisor creates for its owner."""
    owner = {SESSION_LABEL: os.environ[VARIABLE], HOST_LABEL: host()}
    return owner | ({CLUSTER_LABEL: cluster} if cluster else {})


class Container:
    """The owner's handle on a container that container_supervisor runs."""

    def __init__(self, name: str, process: Guard, owner_pipe: int) -> None:
        self.name = name
        self.address = Address(LOOPBACK, 0)
        self.published: dict[int, int] = {}
        """Maps each of the spec's `more_ports` to its published port."""
        self.pid: int | None = None
        """The pid of the container's first process as the engine sees it, once it runs."""
        self.pid_is_local = False
        """Whether `pid` is valid here. It is not if the engine is in a virtual machine or pytest is in a container."""
        self.phase = "starting the container's supervisor"
        self.error: tuple[str, str] | None = None
        """The error message and hint, if the supervisor reported a failure."""
        self.returncode: int | None = None
        """The container's exit status, once it has exited."""
        self._process = process
        self._owner_pipe = owner_pipe
        self._ended: asyncio.Task[None] | None = None
        self._changed = asyncio.Event()

    @classmethod
    async def start(cls, spec: ContainerSpec, *, log: Path, output: Path | None = None) -> Self:
        """Starts the supervisor and returns at once; see `wait_running`. Output goes to `log`, or stdout to `output`."""
        process, write, reader = await start_guard(
            f"the container {spec.name}",
            lambda read, status: [sys.executable, *SUPERVISOR_ARGUMENTS, str(read), str(status)],
            log=log,
            output=output,
            env={SPEC_VARIABLE: spec.encode()},
        )
        container = cls(spec.name, process, write)
        container._ended = asyncio.create_task(container._listen(reader), name=f"container {spec.name}")
        return container

    async def _listen(self, reader: asyncio.StreamReader) -> None:
        while line := await reader.readline():
            report = json.loads(line)
            self.phase = report.get("phase", self.phase)
            if "error" in report:
                self.error = report["error"], report["hint"]
            if "pid" in report:
                self.pid = report["pid"]
                self.address = Address(report["host"], report["port"])
                self.published = dict(report["published"])
                self.pid_is_local = report["local"]
            self.returncode = report.get("status", self.returncode)
            self._changed.set()
        await self._process.wait()
        if self.returncode is None and self.error is None:
            self.error = f"the supervisor of {self.name} exited", ""
        self._changed.set()

    async def wait_running(self, name: str, *, log: Path, command: str) -> None:
        """Waits until the container runs or has exited. Raises StartError with these arguments if it cannot start."""
        loop = asyncio.get_running_loop()
        start_s = loop.time()
        try:
            async with within(scaled(START_TIMEOUT_S)):
                await self._until(lambda: self.pid is not None)
            failure = self.error
        except TimeoutError:
            failure = f"timed out while {self.phase}", ""
        if failure is not None:
            phase, hint = failure
            raise StartError(name, phase=phase, seconds=loop.time() - start_s, log=log, command=command, hint=hint)

    async def wait_ended(self) -> int | None:
        """Waits for the container to exit. Returns its status, or None if it never ran."""
        await self._until(lambda: False)
        return self.returncode

    async def _until(self, condition: Callable[[], bool]) -> None:
        while self.returncode is None and self.error is None and not condition():
            self._changed.clear()
            await self._changed.wait()

    def state(self) -> str | None:
        """Returns the state of the first process, as `state_of` does. Blocks on the engine unless `pid_is_local`."""
        if self.pid is None:
            return None
        return state_of(self.pid) if self.pid_is_local else _state_in_engine(self.name, self.pid)

    async def signal(self, number: Signals) -> None:
        """Sends a signal to the container, unless it has exited. Raises EnvironmentFailure if the engine rejects it."""
        await asyncio.get_running_loop().run_in_executor(None, _signal, self.name, number)

    async def stop(self) -> None:
        """Stops and removes the container, even if cancelled. Idempotent. Raises EnvironmentFailure if removal fails."""
        earlier_error = self.error
        if self._owner_pipe >= 0:
            with contextlib.suppress(BrokenPipeError):  # the supervisor has just exited
                os.write(self._owner_pipe, b"t")
            os.close(self._owner_pipe)
            self._owner_pipe = -1
        assert self._ended is not None
        await asyncio.shield(self._ended)
        if self.error is not None and earlier_error is None:
            raise EnvironmentFailure(
                f"the container {self.name} may not have been removed: {self.error[0]}",
                hint="run `kcontroller gc` to remove it",
            )


def _state_in_engine(name: str, pid: int) -> str | None:
    from docker.errors import APIError

    processes: Any = ()
    try:
        with engine() as client, ignore_missing():
            if "Podman" in str(client.version().get("Components")):
                return _state_inside(client.containers.get(name))
            processes = client.api.top(name, ps_args="ax -o pid,stat")["Processes"] or ()
    except APIError as error:
        raise EnvironmentFailure(f"the Docker engine cannot list processes: {error.explanation}", where=name) from None
    return next((PAUSED if state.startswith("T") else RUNNING for found, state in processes if int(found) == pid), None)


def _state_inside(container: Any) -> str | None:
    """Podman's `top` differs from Docker's, and between its own versions. This needs `cat` in the image instead."""
    if container.status != "running":
        return None
    stat: bytes = container.exec_run(["cat", "/proc/1/stat"]).output
    return PAUSED if stat.rpartition(b") ")[2].startswith(b"T") else RUNNING


def _signal(name: str, number: Signals) -> None:
    from docker.errors import APIError

    try:
        with engine() as client, ignore_missing():
            client.containers.get(name).kill(number.name)
    except APIError as error:
        raise EnvironmentFailure(
            f"cannot send {number.name} to the container: {error.explanation}", where=name
        ) from None
