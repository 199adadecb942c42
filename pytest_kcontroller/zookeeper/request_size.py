"""The size of a request and the path that its errors name. Shared by the kazoo and simulated sessions."""

from __future__ import annotations

from pytest_kcontroller.zookeeper import session as port

MAX_REQUEST_BYTES = 1_048_575
"""ZooKeeper's limit including headers (jute.maxbuffer). The server closes the connection on a larger request."""

_HEADERS_BYTES = 100
"""An upper bound of an operation's size without its path and data."""
_WITH_DATA = (port.Create, port.SetData)


def path_of(request: port.Request) -> str:
    match request:
        case port.Multi(ops):
            return ops[-1].path if ops else ""
        case port.MultiRead(reads):
            return reads[0].path if reads else ""
        case _:
            return request.path


def size_of(request: port.Request, chroot: str) -> int:
    """Returns an upper bound of the request's size on the wire, in bytes."""
    if isinstance(request, port.Multi):
        return sum(map(op_size, request.ops)) + len(request.ops) * len(chroot)
    if isinstance(request, port.MultiRead):
        paths = "".join([read.path for read in request.reads])
        return len(paths.encode()) + len(request.reads) * (len(chroot) + _HEADERS_BYTES)
    return op_size(request) + len(chroot)


def op_size(op: port.WriteOp | port.ReadOp | port.Exists | port.Sync) -> int:
    """Returns an upper bound of an operation's size inside a multi, without the chroot."""
    data = len(op.data) if isinstance(op, _WITH_DATA) else 0
    return len(op.path.encode()) + data + _HEADERS_BYTES
