"""Reads the kernel's socket tables. Unlike psutil, it can read those of a container, and the peer of a Unix socket."""

import contextlib
import ipaddress
import os
import socket
import struct
from collections.abc import Iterator
from functools import cache
from pathlib import Path
from typing import NamedTuple

End = tuple[str, int]
"""An IP address and a port. An IPv4-mapped IPv6 address is written as IPv4."""

ESTABLISHED = 0x1
SYN_SENT = 0x2
LISTEN = 0xA
NETLINK_SOCK_DIAG = 4
SOCK_DIAG_BY_FAMILY = 20
DUMP_REQUEST = 0x301
SHOW_PEER = 4
PEER_ATTRIBUTE = 2
NETLINK_HEADER = struct.Struct("=IHHII")
UNIX_REQUEST = struct.Struct("=BBHIIIQ")
UNIX_RESPONSE = struct.Struct("=4xI8xHHI")
"""A socket's inode, and the length, type and value of its first attribute."""


class Socket(NamedTuple):
    """A TCP or UDP socket. `inode` is 0 if no process holds it: it was closed, or has not been accepted yet."""

    local: End
    remote: End
    state: int
    inode: int


def ip_sockets(protocol: str, pid: int | str = "self") -> list[Socket]:
    """Returns the "tcp" or "udp" sockets in the network namespace of a process. Empty if it has exited."""
    found: list[Socket] = []
    for table in (protocol, f"{protocol}6"):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # or the kernel has no IPv6
            for line in Path(f"/proc/{pid}/net/{table}").read_text(encoding="ascii").splitlines()[1:]:
                fields = line.split(None, 10)
                found.append(Socket(_end(fields[1]), _end(fields[2]), int(fields[3], 16), int(fields[9])))
    return found


def _end(text: str) -> End:
    return _host(text[:-5]), int(text[-4:], 16)


@cache
def _host(digits: str) -> str:
    """Decodes an address that is printed as 32-bit words in the machine's byte order."""
    words = (struct.pack("=I", int(digits[at : at + 8], 16)) for at in range(0, len(digits), 8))
    address = ipaddress.ip_address(b"".join(words))
    return str(getattr(address, "ipv4_mapped", None) or address)


def socket_inodes(pid: int) -> set[int]:
    """Returns the inodes of the sockets that a process holds. Empty if it has exited. Raises PermissionError."""
    found = set[int]()
    with contextlib.suppress(FileNotFoundError, ProcessLookupError), os.scandir(f"/proc/{pid}/fd") as entries:
        for entry in entries:
            with contextlib.suppress(FileNotFoundError):
                if (target := os.readlink(entry.path)).startswith("socket:["):  # noqa: PTH115 - several times faster
                    found.add(int(target[8:-1]))
    return found


def unix_peers() -> dict[int, int]:
    """Maps the inode of each connected Unix socket to that of its peer. Empty if the kernel lacks unix_diag."""
    request = UNIX_REQUEST.pack(socket.AF_UNIX, 0, 0, 0xFFFFFFFF, 0, SHOW_PEER, 0)
    header = NETLINK_HEADER.pack(NETLINK_HEADER.size + len(request), SOCK_DIAG_BY_FAMILY, DUMP_REQUEST, 0, 0)
    peers: dict[int, int] = {}
    with contextlib.suppress(OSError), socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, NETLINK_SOCK_DIAG) as kernel:
        kernel.send(header + request)
        for body in _responses(kernel):
            if len(body) >= UNIX_RESPONSE.size:
                inode, _, attribute, peer = UNIX_RESPONSE.unpack_from(body)
                if attribute == PEER_ATTRIBUTE and peer:
                    peers[inode] = peer
    return peers


def _responses(kernel: socket.socket) -> Iterator[bytes]:
    """Yields the messages of a netlink dump, up to its end or an error."""
    while data := kernel.recv(1 << 16):
        at = 0
        while at < len(data):
            length, kind, *_ = NETLINK_HEADER.unpack_from(data, at)
            if kind != SOCK_DIAG_BY_FAMILY:
                return
            yield data[at + NETLINK_HEADER.size : at + length]
            at += (length + 3) & ~3
