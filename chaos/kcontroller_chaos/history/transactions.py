"""`zk.txn`, the history event for a ZooKeeper transaction: the only kind that this project's processes do not write.

With an ensemble, a transaction counts only once it is committed (see committed.py). The `ops` of a `zk.txn` are a list
of `{type, path, data, version, ephemeral}`. `data` is a string if it is UTF-8, else `{"base64": ...}`. A rejected multi
has `ops` of type `error` without paths: `code` is -103 for a failed epoch check and -2 for the other operations.
"""

import base64
from collections.abc import Iterable, Mapping
from typing import Annotated, Any

from pytest_kcontroller.model.history.event import NO_FOCUS, About, Focus, HistoryEvent, Rank, Writer, event
from pytest_kcontroller.model.history.fields import Session
from pytest_kcontroller.utils.text import format_item, format_value, json_or_none
from pytest_kcontroller.utils.wording import abridge
from pytest_kcontroller.zookeeper.session import BadVersionError, NodeExistsError, NoNodeError, NotEmptyError
from pytest_kcontroller.zookeeper.txn import Op, Txn
from pytest_kcontroller.zookeeper.znodes import CONTROLLER, CONTROLLER_EPOCH, TOPICS, parse_state_path

ZOOKEEPER = "zookeeper"
WIPE = "wipe"
"""The type of the transaction that stands for a `zookeeper_wipe`: every znode and every session ends with it."""
MAX_OPS_SHOWN = 2
"""The number of operations of a multi that a description lists."""
_RUNTIME_INCONSISTENCY = -2
"""In a rejected multi, the error code of the operations that did not cause the failure."""

_ERRORS: Mapping[int, str] = {
    NoNodeError.code: "the znode does not exist",
    BadVersionError.code: "bad version",
    NodeExistsError.code: "the znode already exists",
    NotEmptyError.code: "the znode has children",
}

_OPTIONAL = ("error", "ops", "restated")

JsonOp = Mapping[str, Any]


@event
class ZkTxn(HistoryEvent):
    """A transaction from ZooKeeper's own log, which serves as independent evidence."""

    kind = "zk.txn"
    writer = Writer.ZOOKEEPER
    zxid: Annotated[int, About("the transaction id, which orders all transactions")]
    session: Session
    cxid: Annotated[int, About("the client's request number; 0 if ZooKeeper initiated the transaction")]
    time_ms: Annotated[int, About("the wall-clock time on ZooKeeper's host", unit="milliseconds since 1970")]
    type: Annotated[
        str, About("create, create2, set, delete, multi, create-session, close-session, error, wipe, or a number")
    ]
    error: Annotated[int | None, About("ZooKeeper's error code, if a single request was rejected")] = None
    ops: Annotated[list[dict[str, Any]] | None, About("the operations; see below")] = None
    restated: Annotated[bool | None, About("true if it restates a `kraft.batch`; such a line is never stored")] = None

    def fields(self) -> dict[str, object]:
        """Returns the event's fields, without the optional ones that are None."""
        fields = HistoryEvent.fields(self)
        return {name: value for name, value in fields.items() if value is not None or name not in _OPTIONAL}

    def weight(self) -> Rank:
        """Ranks the event: sessions, /controller and failed epoch checks, then partition states, then other writes."""
        if self.type in ("create-session", "close-session", WIPE):
            return Rank.DECISIVE
        if self.type == "error":
            # Clients create their parent znodes without checking first, and the log omits the path.
            return Rank.HIDDEN if self.error == NodeExistsError.code else Rank.ROUTINE
        if codes := self._codes:
            return Rank.DECISIVE if BadVersionError.code in codes else Rank.WRITE
        paths = [op["path"] for op in self.accepted]
        if CONTROLLER in paths:
            return Rank.DECISIVE
        return Rank.LEADERSHIP if any(parse_state_path(path) for path in paths) else Rank.WRITE

    def concerns(self, partition: str) -> bool:
        return any(_partition(op) == partition for op in self.accepted)

    @property
    def accepted(self) -> list[dict[str, Any]]:
        """The operations that took effect. A multi with a failed operation has none."""
        return [] if self._codes else [op for op in self._operations if op["type"] != "check"]

    @property
    def _codes(self) -> list[int]:
        return [op["code"] for op in self._operations if op["type"] == "error"]

    @property
    def _operations(self) -> list[dict[str, Any]]:
        """Returns a transaction's operations, skipping anything else in a damaged line."""
        return [op for op in self.ops if isinstance(op, dict)] if isinstance(self.ops, list) else []

    def describe(self, focus: Focus = NO_FOCUS) -> str:
        if self.restated is True:
            return self._as_in_kraft(focus)
        return f"{self._summary(focus)}; zxid {_hex(self.zxid)}"

    def _as_in_kraft(self, focus: Focus) -> str:
        broker = f"node {focus.nodes[self.session]}" if self.session in focus.nodes else "a broker"
        if self.type == "create-session":
            return f"unfences {broker}"
        if self.type == "close-session":
            return f"fences {broker}, which has shut down" if self.cxid else f"fences {broker}"
        ops = sorted(self.accepted, key=lambda op: (_partition(op) != focus.partition, _partition(op) is None))
        changes = list(dict.fromkeys(filter(None, map(_describe_kraft_change, ops))))
        return abridge(changes, limit=MAX_OPS_SHOWN) or "starts"

    def _summary(self, focus: Focus) -> str:
        session = self.session
        of_node = focus.of_node(str(self.session))
        if self.type == WIPE:
            return "loses all znodes and sessions"
        if self.type == "create-session":
            return f"opens session {session}{of_node}"
        if self.type == "close-session":
            return f"{'closes' if self.cxid else 'expires'} session {session}{of_node}"
        client = f"node {focus.nodes[str(session)]} (session {session})" if of_node else f"session {session}"
        if self.type == "error":
            return f"rejects a request from {client}: {_error(self.error)}"
        if codes := self._codes:
            return f"rejects a write from {client}: {_reason(codes)}"
        focused = (focus.path, focus.partition)
        ops = sorted(self.accepted, key=lambda op: op["path"] != focused[0] and (_partition(op) or "") != focused[1])
        named = ", ".join(_describe_op(op) for op in ops[:MAX_OPS_SHOWN]) or self.type
        more = f" and {len(ops) - MAX_OPS_SHOWN} more" if len(ops) > MAX_OPS_SHOWN else ""
        return f"accepts from {client}: {named}{more}"


def _hex(zxid: object) -> str:
    return f"{zxid:#x}" if isinstance(zxid, int) else str(zxid)


def _reason(codes: Iterable[int]) -> str:
    first = next((code for code in codes if code != _RUNTIME_INCONSISTENCY), _RUNTIME_INCONSISTENCY)
    return _error(first)


def _error(code: object) -> str:
    known = _ERRORS.get(code) if isinstance(code, int) else None  # a damaged line may hold any value
    return f"{known} ({code})" if known else f"error {code}"


def _partition(op: JsonOp) -> str | None:
    tp = parse_state_path(op["path"])
    return None if tp is None else str(tp)


def _describe_op(op: JsonOp) -> str:
    """Describes one operation. Data is shown only for the znodes that determine leadership."""
    path = op["path"]
    if op["type"] == "delete":
        return f"delete {path}"
    value = json_or_none(op.get("data"))
    if path == CONTROLLER and isinstance(value, dict):
        return f"{path} = node {format_value(value.get('brokerid'))}"
    if path == CONTROLLER_EPOCH:
        return f"{path} = {format_value(op.get('data'))}"
    if parse_state_path(path) is not None and isinstance(value, dict):
        named = (("leader", "leader"), ("isr", "ISR"), ("controller_epoch", "controller epoch"))
        return f"{path}: " + ", ".join(f"{name} {format_item(value.get(key))}" for key, name in named)
    return f"{op['type']} {path}"


def _describe_kraft_change(op: JsonOp) -> str | None:
    folder, _, name = op["path"].rpartition("/")
    if folder == TOPICS:
        return f"{'deletes' if op['type'] == 'delete' else 'assigns the replicas of'} the topic {name}"
    if op["type"] == "delete":
        return None
    if (partition := _partition(op)) is not None:
        state = json_or_none(op["data"])
        eligible = f", eligible {state['elr']}" if state["elr"] else ""
        return f"{partition}: leader {state['leader']}, ISR {state['isr']}{eligible}"
    return f"changes the config of {name}" if folder.startswith("/config/") else None


def txn_event(txn: Txn, seq: int, t_us: int) -> dict[str, Any]:
    """Converts a transaction to its line in the history, which has only JSON types.

    The result equals `line_of(ZkTxn(...))`, which takes five times as long. Half of a history's lines are transactions.
    """
    line: dict[str, Any] = {
        "writer": ZOOKEEPER,
        "seq": seq,
        "t_us": t_us,
        "kind": ZkTxn.kind,
        "zxid": txn.zxid,
        "session": hex(txn.session),
        "cxid": txn.cxid,
        "time_ms": txn.time_ms,
        "type": txn.type,
    }
    if txn.error is not None:
        line["error"] = txn.error
    elif txn.ops:
        line["ops"] = [_op(op) for op in txn.ops]
    return line


def _op(op: Op) -> dict[str, Any]:
    if op.type == "error":
        return {"type": op.type, "code": op.code}
    return {"type": op.type, "path": op.path, "data": _data(op.data), "version": op.version, "ephemeral": op.ephemeral}


def _data(data: bytes | None) -> Any:
    if data is None:
        return None
    try:
        return data.decode()
    except UnicodeDecodeError:
        return {"base64": base64.b64encode(data).decode()}
