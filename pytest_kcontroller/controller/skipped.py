"""Reports what the controller skips in ZooKeeper: once per controller epoch, however often the znode is read."""

from pytest_kcontroller.model.history import ControllerEventFailed, Record
from pytest_kcontroller.zookeeper.session import Node
from pytest_kcontroller.zookeeper.znodes import CorruptZnodeError


class Skipped:
    """Reports skipped znodes as `controller.event-failed` events whose error starts with `znode PATH: `."""

    def __init__(self, record: Record) -> None:
        self._record = record
        self._reported: set[tuple[str, object]] = set()

    def unreadable(self, error: CorruptZnodeError, node: Node | None, *, event: str = "load") -> None:
        """Reports `node`, which cannot be decoded. It is reported again if it is rewritten and still unreadable."""
        self._once(event, str(error), None if node is None else node.stat.mzxid)

    def report(self, path: str, why: str, *, version: object = None) -> None:
        """Reports valid content that the controller does not act on. Another `version` makes it a new occurrence."""
        self._once("load", f"znode {path}: {why}", version)

    def _once(self, event: str, error: str, version: object) -> None:
        if (error, version) not in self._reported:
            self._reported.add((error, version))
            self._record(ControllerEventFailed(event=event, error=error, exception=""))
