"""Runs one node in Docker."""

import asyncio
import errno
import os
import re
import signal
from dataclasses import replace
from pathlib import Path

from pytest_kcontroller.cluster.hosts.base import NO_ZOOKEEPER, Machine, ProcessSpec, started
from pytest_kcontroller.cluster.hosts.docker.network import ContainerNetwork, disk_mount
from pytest_kcontroller.cluster.hosts.docker.node_view import WHERE_NODES_WRITE, NodeView
from pytest_kcontroller.cluster.hosts.local import process_state
from pytest_kcontroller.cluster.network.child import Child
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.docker.containers import ContainerSpec
from pytest_kcontroller.infra.docker.locality import not_local_error
from pytest_kcontroller.infra.docker.supervised_container import SupervisedContainer
from pytest_kcontroller.infra.supervision.processes import state_of
from pytest_kcontroller.infra.supervision.signalling import send
from pytest_kcontroller.infra.supervision.tree import descendants

POLL_S = 0.02
FILL_CHUNK_BYTES = 1 << 16
FULL_POLLS = 3
"""A disk counts as full after this many consecutive polls found no free space."""
MOVE_HOOKS = (
    ". Each node runs the whole conftest.py. To avoid that, move the hooks to a module in kc_plugins, with @hookimpl"
)


class _InContainer(Machine):
    """Runs each start of a node in a new container."""

    _container: SupervisedContainer | None = None
    _has_init = False

    @property
    def name(self) -> str:
        """The name of the latest container."""
        return "" if self._container is None else self._container.name

    @property
    def pid(self) -> int | None:
        """The pid of the container's first process, or None if it has exited."""
        return None if self._container is None or self._container.returncode is not None else self._container.pid

    @property
    def root_pids(self) -> tuple[int, ...]:
        return () if (pid := self.pid) is None else (pid,)

    def pids(self) -> list[int]:
        return [*self.root_pids, *super().pids()]

    def kill(self) -> None:
        send(signal.SIGKILL, self.root_pids)  # the kernel kills the rest of its pid namespace

    def state(self, pid: int) -> str | None:
        children = descendants(pid) if self._has_init else []
        return (state_of(children[0]) if children else None) or process_state(pid)

    async def close(self) -> None:
        if self._container is not None:
            await self._container.stop()


class HostNetworkMachine(_InContainer):
    """Runs an image on this machine's network as the current user, with `work` mounted at the same path.

    Such a node has the addresses and files of a local process, so it needs no Docker host.
    """

    _has_init = True

    def __init__(self, node: int, work: Path, image: str) -> None:
        super().__init__(node, work)
        self._image = image

    async def spawn(self, spec: ProcessSpec) -> Child:
        await self.close()
        child = await SupervisedContainer.start(f"node {self.node}", self._container_spec(spec), log=spec.log)
        try:
            if child.pid is not None and not child.container.pid_is_local and child.container.state():
                raise not_local_error()
        except BaseException:
            await child.kill()
            raise
        self._container = child
        return child

    def _container_spec(self, spec: ProcessSpec) -> ContainerSpec:
        return ContainerSpec(
            name=f"{self.work.parent.name}-node-{self.node}",
            image=self._image,
            host_network=True,
            user=f"{os.getuid()}:{os.getgid()}",
            init=True,
            environment=dict(spec.env),
            volumes={str(self.work): str(self.work)},
            cleanup=(str(self.work.parent),),
            entrypoint=spec.command[0],
            command=tuple(spec.command[1:]),
        )

    def shell_command(self, spec: ProcessSpec) -> str:
        return self._container_spec(spec).shell_command


class ContainerMachine(_InContainer):
    """Creates a new container for each start of a node, with the same address and directories.

    The harness reaches a sized disk through /proc/`relay_pid`/root, because the relay container mounts every disk for
    the lifetime of the cluster. A user's program runs under Docker's init process, which forwards the stop signal.
    """

    def __init__(self, node: int, network: ContainerNetwork, relay_pid: int | None, view: NodeView | None) -> None:
        super().__init__(node, network.work / f"node-{node}")
        self._network = network
        self._view = view
        if node in network.disks:
            if relay_pid is None:
                raise EnvironmentFailure("the session relay container, which holds the nodes' disks, has exited")
            # A subdirectory, because a disk fault renames it, and a mount point cannot be renamed.
            self.mounted_data = disk_mount(node) / "data"
            self.data = Path(f"/proc/{relay_pid}/root") / self.mounted_data.relative_to("/")

    async def spawn(self, spec: ProcessSpec) -> Child:
        await self.close()  # frees the address
        self._has_init = spec.program is not None
        self._container = await SupervisedContainer.start(
            f"node {self.node}",
            self._container_spec(spec),
            log=spec.log,
            output=spec.stdout,
            shell_command=self.shell_command(spec),
        )
        return self._container

    def _container_spec(self, spec: ProcessSpec) -> ContainerSpec:
        network = self._network
        work = str(self.work)
        container = network.spec(
            f"node-{self.node}", network.host_number(self.node), environment=dict(spec.env), command=tuple(spec.command)
        )
        if (program := spec.program) is not None:
            container = replace(container, image=program.image, image_option="`image` of the program")
            user = program.user if program.switches_user else container.user
            return replace(container, init=True, volumes={work: work}, directory=program.directory, user=user)
        shared = (work, str(network.directory / "history"), str(network.directory / "logs"))
        view = started(self._view, "built-in nodes' view")
        return replace(
            container,
            groups=tuple(map(str, os.getgroups())),
            environment={**view.environment, **spec.env},
            volumes={path: path for path in shared} | view.writable,
            read_only=view.read_only,
            directory=str(view.directory or work),
            disks=network.disk_volumes([self.node]),
        )

    def shell_command(self, spec: ProcessSpec) -> str:
        if spec.program is None:
            return ""  # a built-in node needs the network, which is removed with the cluster
        return self._container_spec(replace(spec, env=spec.redacted_env)).shell_command + NO_ZOOKEEPER

    def start_hint(self, spec: ProcessSpec) -> str:
        if not spec.builtin or self._view is None:
            return ""
        log = spec.log.read_text(encoding="utf-8", errors="replace")
        return "\n".join(filter(None, [_remedy(log, self._view), self._view.describe_mounts()]))

    @property
    def _filler(self) -> Path:
        return self.data.parent / "filler"

    async def fill_disk(self) -> None:
        """Fills the disk with a file. Repeats, because a write in progress frees the file that it replaces."""
        full_polls = 0
        while full_polls < FULL_POLLS:
            full_polls = 0 if self._fill() else full_polls + 1
            await asyncio.tasks.sleep(POLL_S)

    def _fill(self) -> int:
        """Appends to the filler file until the disk is full. Returns the number of bytes written."""
        written = 0
        try:
            with self._filler.open("ab", buffering=0) as file:
                while True:
                    written += file.write(bytes(FILL_CHUNK_BYTES))
        except OSError as error:
            if error.errno == errno.ENOSPC:
                return written
            message = f"cannot fill the disk of node {self.node}: {error.strerror}"
            raise EnvironmentFailure(message, where=str(self._filler)) from None

    def free_disk(self) -> None:
        if self.node in self._network.disks:
            self._filler.unlink(missing_ok=True)


def _remedy(log: str, view: NodeView) -> str | None:
    """Returns advice if a built-in node's log shows that it could not load a plugin."""
    alternative = MOVE_HOOKS if re.search(r"the plugin .*conftest", log) else ""
    if libraries := re.findall(r"([^\s:'\"]+): cannot open shared object file", log):
        return (
            f"the node image lacks the shared library {libraries[-1]}. It gets only the files in site-packages, "
            "but a conda package keeps its libraries elsewhere: install that package with pip, "
            "or set KCONTROLLER_NODE_BASE to an image that has the library"
        )
    if missing := re.findall(r"No module named '(.+?)'", log):
        return (
            f"the node image lacks the module {missing[-1]}: {view.advise_on_module(missing[-1])}. "
            f"If only a fixture needs the module, import it inside that fixture{alternative}"
        )
    if re.search(r"the plugin .*(Read-only file system|Permission denied)", log):
        first = "first move the hooks to a module in kc_plugins, then " if alternative else ""
        return (
            f"{WHERE_NODES_WRITE}. If the plugin writes, "
            f"{first}create its file or directory there, and name that. If it only reads: {view.advise_on_file()}"
        )
    if "the plugin " in log:
        return (
            "a container has only the files and variables that you name with the node requirements: "
            f"{view.advise_on_file()}. "
            'You can also name single paths and variables, as in "policy.json env:ZONE" '
            f"(see the source checkout's docs/3-reference/plugins.md, Settings){alternative}"
        )
    return None
