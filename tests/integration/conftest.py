"""Fixtures that several integration tests share, such as a frame-aware ZooKeeper proxy and the Docker images."""

import asyncio
import contextlib
import io
import os
import resource
import signal
import struct
import tarfile
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import pytest

from pytest_kcontroller.cluster.hosts.docker.image import PYTHON, base
from pytest_kcontroller.errors import KControllerError
from pytest_kcontroller.fixtures.options import KcSettings
from pytest_kcontroller.infra.docker.containers import HOST_LABEL, SESSION_LABEL, engine
from pytest_kcontroller.infra.supervision.processes import host, session_id
from pytest_kcontroller.infra.zookeeper.container import DEFAULT_IMAGE
from pytest_kcontroller.model.cluster import Address
from tests.tools.fixed_times import faults_at_fixed_times
from tests.tools.toxiproxy_servers import REAL


class CuttingProxy:
    """Forwards whole ZooKeeper frames. `handshakes` has the session id of each connect request (0 for a new session)."""

    def __init__(self, server: Address) -> None:
        self._server = server
        self.handshakes: list[int] = []
        self.cuts = 0
        self.address = server
        self._rule: tuple[str, int, int] | None = None
        self._handshakes_to_drop = 0
        self._flowing = asyncio.Event()
        self._flowing.set()
        self._tasks: list[asyncio.Task[None]] = []
        self._writers: list[asyncio.StreamWriter] = []

    def cut_at(self, phase: str, opcode: int, *, skip: int = 0) -> None:
        """Drops the next frame with `opcode`, after `skip` of them, and closes the connection. Fires once.

        With `phase` "request" the operation has no effect. With "reply" it does, but the client never learns of it.
        """
        self._rule = (phase, opcode, skip)

    def cut(self) -> None:
        """Closes all connections now."""
        self.cuts += 1
        for writer in self._writers:
            writer.close()

    def refuse(self, times: int) -> None:
        """Drops the next `times` handshakes and closes their connections."""
        self._handshakes_to_drop = times

    def hold(self) -> None:
        """Stops forwarding but keeps the connections open."""
        self._flowing.clear()

    def release(self) -> None:
        self._flowing.set()

    async def accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        task = asyncio.current_task()
        assert task is not None
        self._tasks.append(task)
        self._writers.append(writer)
        try:
            handshake = await _frame(reader)
            self.handshakes.append(struct.unpack_from(">q", handshake, 16)[0])
            if self._handshakes_to_drop:
                self._handshakes_to_drop -= 1
                return
            await self._flowing.wait()
            upstream_reader, upstream_writer = await asyncio.open_connection(self._server.host, self._server.port)
            self._writers.append(upstream_writer)
            upstream_writer.write(struct.pack(">i", len(handshake)) + handshake)
            opcodes: dict[int, int] = {}
            both = [
                asyncio.ensure_future(self._pump("request", reader, upstream_writer, opcodes)),
                asyncio.ensure_future(self._pump("reply", upstream_reader, writer, opcodes)),
            ]
            try:
                await asyncio.gather(*both)
            finally:
                for one in both:
                    one.cancel()
                upstream_writer.close()
        except OSError, EOFError, asyncio.CancelledError:
            pass
        finally:
            writer.close()

    async def _pump(
        self, phase: str, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, opcodes: dict[int, int]
    ) -> None:
        first = phase == "reply"
        while True:
            frame = await _frame(reader)
            await self._flowing.wait()
            if not first and self._is_cut(phase, frame, opcodes):
                self.cuts += 1
                raise EOFError
            first = False
            writer.write(struct.pack(">i", len(frame)) + frame)
            await writer.drain()

    def _is_cut(self, direction: str, frame: bytes, opcodes: dict[int, int]) -> bool:
        if direction == "request":
            xid, opcode = struct.unpack_from(">ii", frame)
            opcodes[xid] = opcode
        else:
            opcode = opcodes.get(struct.unpack_from(">i", frame)[0], 0)
        if self._rule is None or self._rule[:2] != (direction, opcode):
            return False
        phase, _, skip = self._rule
        self._rule = (phase, opcode, skip - 1) if skip else None
        return not skip

    async def stop(self) -> None:
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)


async def _frame(reader: asyncio.StreamReader) -> bytes:
    (length,) = struct.unpack(">i", await reader.readexactly(4))
    return await reader.readexactly(length)


@asynccontextmanager
async def _proxy(server: Address) -> AsyncIterator[CuttingProxy]:
    proxy = CuttingProxy(server)
    listening = await asyncio.start_server(proxy.accept, "127.0.0.1", 0, limit=1 << 23)
    proxy.address = Address(*listening.sockets[0].getsockname()[:2])
    try:
        yield proxy
    finally:
        listening.close()
        await proxy.stop()


@pytest.fixture
def cutting_proxy() -> Callable[[Address], Any]:
    """Use as `async with cutting_proxy(server) as proxy:` to get a CuttingProxy."""
    return _proxy


@pytest.fixture(scope="session")
def zookeeper_image(kc_settings: KcSettings) -> str:
    """The ZooKeeper image (--kc-zookeeper-image). Tests never pull it.

    Without a Docker engine or the image, the test is skipped, or fails under --kc-require=docker.
    """
    return _image(kc_settings, kc_settings.zookeeper_image or DEFAULT_IMAGE, "tests/tools/zookeeper_image/build")


@pytest.fixture(scope="session")
def in_containers(kc_settings: KcSettings, zookeeper_image: str) -> str:
    """Like `zookeeper_image`, but also requires the base image for node containers."""
    _image(kc_settings, base(), "tests/tools/node_base/build", _python_mismatch)
    return zookeeper_image


@pytest.fixture
def image_with_toxiproxy(zookeeper_image: str) -> Iterator[str]:
    """Builds an image like the published one from the real server's binary."""
    if REAL is None:
        pytest.skip("no real toxiproxy server")
    name, context = f"kcontroller-toxiproxy:{os.getpid()}", io.BytesIO()
    with tarfile.open(fileobj=context, mode="w") as files:
        text = f'FROM {zookeeper_image}\nCOPY server /toxiproxy\nENTRYPOINT ["/toxiproxy"]\nCMD ["-host=0.0.0.0"]\n'.encode()
        entry = tarfile.TarInfo("Dockerfile")
        entry.size = len(text)
        files.addfile(entry, io.BytesIO(text))
        files.add(REAL, "server")
    context.seek(0)
    with engine() as client:
        client.images.build(fileobj=context, custom_context=True, tag=name, rm=True)
        yield name
        client.images.remove(name, force=True)


def _python_mismatch(client: Any) -> str:
    """Returns why the base image cannot run this interpreter's packages, or "" if it can."""
    from docker.errors import APIError

    labels = {SESSION_LABEL: session_id(), HOST_LABEL: host()}
    version = "import sys; print('%d.%d' % sys.version_info[:2])"
    container = client.containers.create(base(), ["-c", version], entrypoint=["python3"], labels=labels)
    try:
        container.start()
        container.wait()
        output = container.logs().decode().strip()
    except APIError as error:
        return f"the image {base()} runs no python3: {error.explanation}"
    finally:
        container.remove(force=True)
    return "" if output == PYTHON else f"the image {base()} has Python {output}, and the tests run with {PYTHON}"


def _image(kc_settings: KcSettings, image: str, build_script: str, check: Callable[[Any], str] = lambda _: "") -> str:
    reason = ""
    try:
        with engine() as client:
            images = client.images.list(name=image)
            reason = (
                check(client) if images else f"the Docker engine has no image {image}: build it with {build_script}"
            )
    except KControllerError as missing:
        reason = str(missing)
    if reason and "docker" in kc_settings.require:
        pytest.fail(f"--kc-require=docker: {reason}", pytrace=False)
    if reason:
        pytest.skip(reason)
    return image


@pytest.fixture(autouse=True)
def faults_start_on_events(request: pytest.FixtureRequest) -> Iterator[None]:
    """Fails a test whose own campaign starts a fault at a fixed time on a real backend."""
    yield
    used = request.node.funcargs or {}  # None after Ctrl-C
    directory = used["pytester"].path if "pytester" in used else used.get("tmp_path")
    if directory and not request.node.get_closest_marker("fixed_times"):
        found = faults_at_fixed_times(directory)
        assert not found, f"start these faults with `when` or `at_s = 0` (CONTRIBUTING.md): {found}"


@pytest.fixture
def hangups() -> Iterator[None]:
    """Lets child processes receive SIGHUP even under nohup, where they would inherit it as ignored."""
    before = signal.signal(signal.SIGHUP, lambda *_: None)
    yield
    signal.signal(signal.SIGHUP, before)


@pytest.fixture
def many_open_files() -> Iterator[None]:
    """Opens so many files that new descriptors are beyond the limit of `select`."""
    fd_setsize = 1024
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if hard < 2 * fd_setsize:
        pytest.skip(f"this process may have no more than {hard} files open")
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, 2 * fd_setsize), hard))
    with contextlib.ExitStack() as opened:
        while opened.enter_context(Path(os.devnull).open("rb")).fileno() < fd_setsize:
            pass
        yield
    resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))
