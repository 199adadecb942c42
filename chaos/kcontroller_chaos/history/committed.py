"""Derives an ensemble's committed transactions from the logs of all its servers.

A server logs a proposal before it is committed, so one log is not enough. It may hold a proposal that was never
committed because the leader died or was cut off. On rejoining, the server either truncates that proposal, or receives a
snapshot and keeps it in its log. A log may also lack what was committed while its server was away.

A transaction is committed if a majority of the logs has it, or a later transaction of the same leader epoch (the upper
half of the zxid), because a leader commits in order. A new leader also commits the proposals that it inherits in its own
log. Followers that receive those in a snapshot never log them.

Source: ZAB in ZooKeeper's internals page; org.apache.zookeeper.server.quorum.Leader and Learner.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import TYPE_CHECKING

from kcontroller_chaos.history.transactions import WIPE
from kcontroller_chaos.history.txnlog import CorruptLogError, Decode, TxnLogReader, decode_txn, log_files
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.zookeeper.wipes import find_archive, wipe_time_ms
from pytest_kcontroller.zookeeper.txn import Txn

if TYPE_CHECKING:
    from pytest_kcontroller.infra.zookeeper.server import LogPosition

SERVERS = "server-*"
"""The per-server directories in a run's `zookeeper` directory. A standalone server has none."""
WIPE_SHIFT = 48
"""The bits of a zxid from this one up count the wipes. ZooKeeper would use them only after 65,536 elections."""


@dataclass(slots=True)
class _Proposed:
    txn: Txn
    logs: set[int] = field(default_factory=set)
    """The indexes of the server logs that contain the transaction."""


class CommittedReader:
    """Reads the logs of an ensemble's servers, even while the servers write them, die and restart."""

    def __init__(self, directories: Sequence[Path], decode: Decode = decode_txn) -> None:
        self._directories = directories
        self._readers = [TxnLogReader(directory, decode=decode) for directory in directories]
        self._majority = len(directories) // 2 + 1
        self._proposed: dict[int, _Proposed] = {}
        """Transactions that are not known to be committed, by zxid."""
        self._last_zxid = 0
        """The zxid of the last transaction that was returned."""
        self.inherited: set[int] = set()
        """The zxids that a new leader committed without a majority logging them. The logs do not show when."""

    def poll(self) -> tuple[Txn, ...]:
        """Returns the transactions committed since the last poll, in zxid order.

        Raises CorruptLogError, or EnvironmentFailure if the logs do not show whether a proposal was committed.
        """
        for log, reader in enumerate(self._readers):
            for txn in reader.poll():
                if txn.zxid > self._last_zxid:
                    self._proposed.setdefault(txn.zxid, _Proposed(txn)).logs.add(log)
        committed = self._committed()
        txns = tuple(self._proposed[zxid].txn for zxid in committed)
        if committed:
            self._last_zxid = committed[-1]
            self._proposed = {zxid: proposed for zxid, proposed in self._proposed.items() if zxid > self._last_zxid}
        return txns

    def _committed(self) -> list[int]:
        """Returns the zxids of the proposals that are now known to be committed, in order."""
        zxids = sorted(self._proposed)
        newest: dict[int, int] = {}  # per epoch, the highest zxid that a majority has
        for zxid in zxids:
            if len(self._proposed[zxid].logs) >= self._majority:
                newest[zxid >> 32] = zxid
        committed: list[int] = []
        pending: set[int] = set()
        previous = self._last_zxid
        for zxid in zxids:
            if zxid > newest.get(zxid >> 32, 0):
                pending.add(zxid)
                continue
            if pending:
                inherited = self._find_inherited(pending, previous, zxid)
                self.inherited |= inherited
                committed += sorted(inherited)
                pending = set()
            committed.append(zxid)
            previous = zxid
        return committed

    def _find_inherited(self, pending: set[int], previous: int, first: int) -> set[int]:
        """Returns which of the proposals between the commit `previous` and a new leader's `first` were committed.

        A server that logged `first` had joined that leader before its first commit, and was told to truncate what the
        leader lacked. The logs are read again, because an incremental reader does not notice a truncation.
        """
        answers: list[set[int]] = []
        for directory in self._directories:
            logged = {txn.zxid for txn in TxnLogReader(directory).poll()}
            kept = pending & logged
            if first in logged and (kept or previous in logged):
                answers.append(kept)
        if any(answer != answers[0] for answer in answers):  # a snapshot has either added or undone the proposals
            raise EnvironmentFailure(
                f"ZooKeeper's transaction logs do not show whether transaction {max(pending):#x} was committed",
                where=", ".join(map(str, self._directories)),
                hint="a server received a snapshot during a change of leader; repeat the run",
            )
        return answers[0] if answers else set()


class LogReader:
    """Reads the logs of one or several servers across wipes, as one sequence with increasing zxids.

    ZooKeeper's zxids restart after a wipe, so the N-th wipe adds N << WIPE_SHIFT to them. The wipe itself is a transaction.
    """

    def __init__(
        self, directories: Sequence[Path], since: LogPosition | None = None, decode: Decode = decode_txn
    ) -> None:
        self._decode = decode
        self._directories = directories
        self._since = since
        self._reader = self._between_wipes(directories, since)
        self._wipes = 0
        self._last_zxid = 0

    def poll(self) -> tuple[Txn, ...]:
        """Returns the transactions committed since the last poll, in order. Raises CorruptLogError."""
        txns: list[Txn] = []
        while archives := self._next_archives():
            txns += self._new(self._between_wipes(archives, self._since).poll())
            self._wipes += 1
            self._last_zxid = 0
            self._since = None
            time_ms = wipe_time_ms(archives[0])
            txns.append(Txn(zxid=self._wipes << WIPE_SHIFT, session=0, cxid=0, time_ms=time_ms, type=WIPE))
            self._reader = self._between_wipes(self._directories, None)
        return (*txns, *self._new(self._reader.poll()))

    def waited_for_majority(self, zxid: int) -> bool:
        """Whether this transaction took effect only when a majority of an ensemble's logs had it."""
        if not isinstance(self._reader, CommittedReader):
            return False
        server_zxid = zxid - (self._wipes << WIPE_SHIFT)
        return server_zxid > 0 and server_zxid not in self._reader.inherited

    def _between_wipes(self, directories: Sequence[Path], since: LogPosition | None) -> TxnLogReader | CommittedReader:
        if len(directories) == 1:
            return TxnLogReader(directories[0], since, self._decode)
        return CommittedReader(directories, self._decode)

    def _next_archives(self) -> list[Path]:
        """Returns each server's log from before the next wipe, or [] unless all servers have been wiped."""
        found = [archive for directory in self._directories if (archive := find_archive(directory, self._wipes + 1))]
        return found if len(found) == len(self._directories) else []

    def _new(self, txns: Sequence[Txn]) -> list[Txn]:
        new = [txn for txn in txns if txn.zxid > self._last_zxid]
        self._last_zxid = new[-1].zxid if new else self._last_zxid
        return [replace(txn, zxid=(self._wipes << WIPE_SHIFT) + txn.zxid) for txn in new] if self._wipes else new


def reader_of(directories: Sequence[Path], since: LogPosition | None = None) -> LogReader:
    """Returns a reader for an ensemble's logs, or for a single server's log starting at `since`."""
    return LogReader(directories, since)


def read_all(directory: Path, decode: Decode = decode_txn) -> tuple[Txn, ...]:
    """Returns every transaction in a run's `zookeeper` directory. Raises CorruptLogError, also if there is no log file."""
    directories = sorted(directory.glob(SERVERS)) or [directory]
    if not log_files(directory) and find_archive(directories[0], 1) is None:
        raise CorruptLogError(directory, 0, "there is no log file")
    return LogReader(directories, decode=decode).poll()
