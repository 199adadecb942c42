"""Finds the node that opened a loopback connection: from the socket to its process, and from there to a node. Linux only."""

import contextlib
import os
import socket
import struct
from collections import deque
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import Literal

import psutil

from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.supervision.tree import lineage
from pytest_kcontroller.model.cluster import Address

Source = int | Literal["client", "closed"]
"""A node id, "client" for a process outside the nodes, or "closed" if no process has the socket any more."""

RECENT = 8
NETLINK_SOCK_DIAG = 4
SOCK_DIAG_BY_FAMILY = 20
NLM_F_REQUEST = 1
TCP_LISTEN = 10
ANY = 0xFFFFFFFF
REQUEST = struct.Struct("=IHHII BBxxI 4s16s16sIII")
"""nlmsghdr and inet_diag_req_v2; see sock_diag(7)."""
RESPONSE = struct.Struct("=4xH10x xB2x48x16xI")
"""The type in nlmsghdr, and the state and inode in inet_diag_msg."""


def socket_inode(local: Address, remote: Address) -> int | None:
    """Returns the inode of the TCP socket with these addresses, or None if no process has it open.

    psutil reads the kernel's whole connection table for this, which takes tens of milliseconds on a busy machine.
    """
    header = (REQUEST.size, SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST, 0, 0)
    ends = (struct.pack("!HH", local.port, remote.port), socket.inet_aton(local.host), socket.inet_aton(remote.host))
    with socket.socket(socket.AF_NETLINK, socket.SOCK_DGRAM, NETLINK_SOCK_DIAG) as kernel:
        kernel.send(REQUEST.pack(*header, socket.AF_INET, socket.IPPROTO_TCP, ANY, *ends, 0, ANY, ANY))
        response = kernel.recv(8192)
    kind, state, inode = RESPONSE.unpack_from(response.ljust(RESPONSE.size, b"\0"))
    return int(inode) if kind == SOCK_DIAG_BY_FAMILY and state != TCP_LISTEN and inode else None


def check_supported() -> None:
    """Raises EnvironmentFailure unless this system can look up a socket."""
    with (
        contextlib.suppress(OSError, AttributeError),  # AF_NETLINK exists only on Linux
        socket.create_server(("127.0.0.1", 0)) as server,
        socket.create_connection(server.getsockname()) as probe,
    ):
        if socket_inode(Address(*probe.getsockname()), Address(*probe.getpeername())) is not None:
            return
    raise EnvironmentFailure(
        "advertised addresses need Linux with sock_diag, to find the node that opens a connection",
        hint="load the kernel module tcp_diag, or use only {peers}",
    )


class SourceFinder:
    """Searches the processes that opened the last connections first, then all processes from the highest pid down."""

    def __init__(self) -> None:
        self._recent = deque[int](maxlen=RECENT)

    def find(self, local: Address, remote: Address, roots: Mapping[int, int]) -> Source:
        """Returns the source of the connection from `local` to `remote`. `roots` maps each root pid to its node.

        Raises EnvironmentFailure if the source may be a node's process that cannot be inspected.
        """
        if (inode := socket_inode(local, remote)) is None:
            return "closed"
        name = f"socket:[{inode}]"
        denied: dict[int, int] = {}
        for pid in self._candidates(lambda: socket_inode(local, remote) == inode):
            try:
                if not _holds(pid, name):
                    continue
            except PermissionError:
                if (node := _node_of(pid, roots)) is None:
                    continue
                if (holds := _holds_as_owner(pid, name)) is None:
                    denied[pid] = node
                if not holds:
                    continue
            if pid not in self._recent:
                self._recent.appendleft(pid)
            for _ in range(2):  # a lineage is incomplete if an ancestor exits while it is read
                if (node := _node_of(pid, roots)) is not None:
                    return node
            if psutil.pid_exists(pid):
                return "client"
        if socket_inode(local, remote) != inode:
            return "closed"
        if denied:
            pid, node = denied.popitem()
            raise EnvironmentFailure(
                f"cannot find the source of a connection to {remote}: access to process {pid} of node {node} is denied",
                hint="run as root with CAP_SYS_PTRACE, or use only {peers}",
            )
        return "client"  # a process of another user

    def _candidates(self, is_open: Callable[[], bool]) -> Iterator[int]:
        yield from tuple(self._recent)
        for _ in range(2):  # during one scan, a process may pass the socket to a new child
            if is_open():
                yield from reversed(psutil.pids())


def _node_of(pid: int, roots: Mapping[int, int]) -> int | None:
    return next((roots[ancestor] for ancestor in lineage(pid) if ancestor in roots), None)


def _holds(pid: int, name: str) -> bool:
    """Returns True if the process has the file `name` open. Raises PermissionError."""
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # it has exited
        for descriptor in reversed(os.listdir(f"/proc/{pid}/fd")):  # noqa: PTH208 - pathlib is several times slower
            with contextlib.suppress(FileNotFoundError):  # it has just been closed
                if os.readlink(f"/proc/{pid}/fd/{descriptor}") == name:  # noqa: PTH115
                    return True
    return False


def _holds_as_owner(pid: int, name: str) -> bool | None:
    """Like `_holds`, for a node's process that denied access. Returns None if it still does."""
    with contextlib.suppress(PermissionError, FileNotFoundError), _as_owner_of(pid):
        return _holds(pid, name)
    try:  # the /proc entries of an exiting process belong to root
        return None if psutil.Process(pid).memory_info().vms else False
    except psutil.Error:
        return False


@contextlib.contextmanager
def _as_owner_of(pid: int) -> Iterator[None]:
    """Switches to the process's user. Root in a container lacks CAP_SYS_PTRACE, so it cannot inspect a node's `user`."""
    owner = Path(f"/proc/{pid}").stat()
    uid = os.geteuid()
    gid = os.getegid()
    try:
        os.setegid(owner.st_gid)
        os.seteuid(owner.st_uid)
        yield
    finally:
        os.seteuid(uid)
        os.setegid(gid)
