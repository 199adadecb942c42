"""The entries of ZooKeeper's transaction log, whether read from a real server's files or from the simulator."""

from pytest_kcontroller.utils.values import value


@value(frozen=True, slots=True, kw_only=True)
class Op:
    """One write. `version` is the znode's version after a set. `code` is set for the type `error` (-103: bad version)."""

    type: str
    path: str | None = None
    data: bytes | None = None
    version: int | None = None
    ephemeral: bool = False
    code: int | None = None


@value(frozen=True, slots=True, kw_only=True)
class Txn:
    """One transaction. `error` is the code of a rejected single request; `closed` lists a closed session's ephemerals."""

    zxid: int
    session: int
    cxid: int
    time_ms: int
    type: str
    ops: tuple[Op, ...] = ()
    error: int | None = None
    timeout_ms: int | None = None
    closed: tuple[str, ...] = ()

    @property
    def rejected(self) -> bool:
        return self.error is not None or any(op.type == "error" for op in self.ops)
