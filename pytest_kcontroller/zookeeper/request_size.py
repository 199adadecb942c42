"""The size of a request and the path that its errors name. Shared by the kazoo and simulated sessions."""

from pytest_kcontroller.zookeeper import session as port

MAX_REQUEST_BYTES = 1_048_575
"""ZooKeeper's limit including headers (jute.maxbuffer). The server closes the connection on a larger request."""

_HEADERS_BYTES = 100
"""An upper bound of an operation's size without its path and data."""
_REQUEST_HEADER_BYTES = 8
_MULTI_HEADER_BYTES = 9
"""Precedes each operation of a multi, and ends the list."""
_FIELD_BYTES: dict[type, int] = {
    port.Create: 39,  # the lengths of path and data, the open ACL, and the flags
    port.SetData: 12,
    port.Delete: 8,
    port.Check: 8,
    port.Exists: 5,
    port.GetData: 5,
    port.GetChildren: 5,
    port.Sync: 4,
}
"""An operation's size without its path and data (zookeeper.jute)."""
_WITH_DATA = (port.Create, port.SetData)
_Op = port.WriteOp | port.ReadOp | port.Exists | port.Sync


def path_of(request: port.Request) -> str:
    match request:
        case port.Multi(ops):
            return ops[-1].path if ops else ""
        case port.MultiRead(reads):
            return reads[0].path if reads else ""
        case _:
            return request.path


def size_of(request: port.Request, chroot: str) -> int:
    """Returns the request's size on the wire, in bytes, as ZooKeeper compares it with its limit."""
    root_bytes = len(chroot.encode())
    if not isinstance(request, port.Multi | port.MultiRead):
        return _REQUEST_HEADER_BYTES + _FIELD_BYTES[type(request)] + root_bytes + _content_size(request)
    ops = request.ops if isinstance(request, port.Multi) else request.reads
    size = _REQUEST_HEADER_BYTES + _MULTI_HEADER_BYTES
    for op in ops:
        size += _MULTI_HEADER_BYTES + _FIELD_BYTES[type(op)] + root_bytes + _content_size(op)
    return size


def op_size(op: _Op) -> int:
    """Returns an upper bound of an operation's size inside a multi, without the chroot."""
    return _content_size(op) + _HEADERS_BYTES


def _content_size(op: _Op) -> int:
    data = len(op.data) if isinstance(op, _WITH_DATA) else 0
    return len(op.path.encode()) + data
