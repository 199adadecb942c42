"""Tells a container that is still starting from one whose port is in a network that this machine cannot reach."""

import contextlib
import socket
from collections.abc import Callable
from pathlib import Path
from typing import Any

from pytest_kcontroller.infra.docker.containers import LOOPBACK
from pytest_kcontroller.infra.supervision.supervisor import ready
from pytest_kcontroller.infra.timing import scaled

FORWARDING_S = 8.0
"""How long a port may take to appear here. An engine in a virtual machine may forward it only after some seconds."""
POLL_S = 0.5
TCP_TABLES = ("tcp", "tcp6")
LISTEN = "0A"


def is_unreachable(port: int, is_listening: Callable[[], bool], stop_fd: int, host: str = LOOPBACK) -> bool:
    """Whether `port` of `host` keeps refusing connections although its server listens.

    Blocks until that is known. Returns False as soon as `stop_fd` is readable.
    """
    listening_s = 0.0
    while not ready(stop_fd, limit_s=POLL_S) and _refuses(host, port):
        if listening_s > scaled(FORWARDING_S):
            return is_listening()
        if listening_s or is_listening():
            listening_s += POLL_S
    return False


def listens(container: Any, port: int, local_pid: int | None) -> bool:
    """Whether `port` is seen to be open in the container's network. Without `local_pid`, the image needs `cat`."""
    for row in _tcp_tables(container, local_pid).splitlines():
        match row.split():
            case [_, address, _, state, *_] if state == LISTEN and address.endswith(f":{port:04X}"):
                return True
    return False


def _tcp_tables(container: Any, local_pid: int | None) -> str:
    from docker.errors import DockerException

    tables = b""
    with contextlib.suppress(DockerException, OSError):  # the container has exited, or there is no IPv6
        if local_pid is None:
            paths = [f"/proc/net/{name}" for name in TCP_TABLES]
            tables = container.exec_run(["cat", *paths]).output
        else:
            for name in TCP_TABLES:
                tables += Path(f"/proc/{local_pid}/net/{name}").read_bytes()
    return tables.decode(errors="replace")


def _refuses(host: str, port: int) -> bool:
    try:
        socket.create_connection((host, port), timeout=POLL_S).close()
    except OSError as error:
        return isinstance(error, ConnectionRefusedError) or host != LOOPBACK  # a firewall drops packets
    return False
