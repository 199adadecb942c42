"""Names the kinds of step that a node takes: its ZooKeeper operations, its requests and its disk writes."""

from pytest_kcontroller.broker.log.layout import SEGMENT
from pytest_kcontroller.broker.log_dir import CHECKPOINT
from pytest_kcontroller.sim.tap import DiskChange
from pytest_kcontroller.wire.messages import ApiKey
from pytest_kcontroller.zookeeper.session import Check, Create, Exists, GetChildren, GetData, Multi, MultiRead, Request

_API_KEY = slice(4, 6)
"""The place of the API key in a request frame, after the length."""
_APIS = {
    key.to_bytes(2, "big"): key.name.title().replace("_", "")
    for key in ApiKey
    if key != ApiKey.API_VERSIONS  # the harness probes links with it
}
_LOG_STEPS = {"append": "after appending to a log", "truncate": "after truncating a log"}


def zookeeper_step(request: Request) -> str:
    """Returns a name such as `GetChildren /brokers/ids with a watch`. A batch is named after its first operation."""
    if isinstance(request, Multi | MultiRead):
        ops = request.ops if isinstance(request, Multi) else request.reads
        return next((zookeeper_step(op) for op in ops if not isinstance(op, Check)), type(request).__name__)
    pattern = _pattern(request.path)
    if isinstance(request, Create) and not request.data and "*" not in pattern:
        return "Create a parent znode"  # a node ensures all of them in each session
    watches = isinstance(request, Exists | GetData | GetChildren) and request.watch
    return f"{type(request).__name__} {pattern}{' with a watch' if watches else ''}"


def _pattern(path: str) -> str:
    """Replaces the names of topics, partitions, brokers and notifications with `*`."""
    names = path.split("/")
    return "/".join("*" if at in (3, 5) or name[-1:].isdigit() else name for at, name in enumerate(names))


def disk_step(change: DiskChange) -> str | None:
    """Returns the name of a write to a log or to the checkpoint of the high watermarks, or None for any other change."""
    if change.operation == "write" and change.name.endswith(CHECKPOINT):
        return "after writing the high watermarks"
    return _LOG_STEPS.get(change.operation) if change.name.endswith(SEGMENT) else None


def api_name(frame: bytes) -> str | None:
    """Returns the API of a request frame, or None if it is unknown or a probe."""
    return _APIS.get(frame[_API_KEY])
