"""Two network namespaces that are joined by a veth pair, with nftables to drop the packets between them.

The namespaces have no names. The kernel removes each with its thread and its sockets, even if the test is killed.
"""

import ctypes
import os
import shutil
import socket
import subprocess
import sys
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

from tests.tools.required import skip_or_fail

CLONE_NEWNET = 0x40000000
PATH = f"{os.environ.get('PATH', '')}:/usr/sbin:/sbin"


class Namespace:
    """A thread in a new network namespace. Its sockets and child processes are in that namespace."""

    def __init__(self, thread: ThreadPoolExecutor, host: str) -> None:
        self._thread, self.host = thread, host
        if error := thread.submit(_unshare).result():
            skip_or_fail("nftables", f"cannot create a network namespace, which needs root: {os.strerror(error)}")
        self.thread_id = thread.submit(threading.get_native_id).result()

    def run(self, command: str) -> None:
        done = self._thread.submit(
            subprocess.run, command.split(), env={"PATH": PATH}, capture_output=True, text=True, check=False
        ).result()
        if done.returncode:
            skip_or_fail("nftables", f"`{command}` failed: {done.stderr.strip()}")

    def socket(self) -> socket.socket:
        return self._thread.submit(socket.socket).result()

    def drop_incoming(self) -> None:
        self.run("nft add rule ip cut incoming drop")

    def accept_incoming(self) -> None:
        self.run("nft flush chain ip cut incoming")


def _unshare() -> int:
    """Moves the calling thread to a new network namespace. Returns the error number, or 0."""
    return ctypes.get_errno() if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNET) else 0


@contextmanager
def joined_namespaces() -> Iterator[tuple[Namespace, Namespace]]:
    """Yields two namespaces that reach only each other."""
    if sys.platform != "linux" or not (shutil.which("nft", path=PATH) and shutil.which("ip", path=PATH)):
        skip_or_fail("nftables", "needs Linux with `nft` (nftables) and `ip` (iproute2)")
    with ThreadPoolExecutor(1) as first, ThreadPoolExecutor(1) as second:
        one, other = Namespace(first, "192.0.2.1"), Namespace(second, "192.0.2.2")
        one.run(f"ip link add wire type veth peer name wire netns {other.thread_id}")
        for each in (one, other):
            each.run(f"ip address add {each.host}/30 dev wire")
            each.run("ip link set wire up")
            each.run("nft add table ip cut")
            each.run("nft add chain ip cut incoming { type filter hook input priority 0 ; }")
        yield one, other
