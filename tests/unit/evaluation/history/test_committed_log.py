"""An ensemble's committed transactions, read from logs that lag, run ahead, are truncated or have gaps."""

import struct
import zlib
from pathlib import Path

import pytest

from kcontroller_chaos.history.committed import CommittedReader, read_all
from kcontroller_chaos.history.txnlog import CorruptLogError
from pytest_kcontroller.errors import EnvironmentFailure

HEADER = b"ZKLG" + struct.pack(">iq", 2, 0)
CREATE_SESSION = -10
OLD, NEW = 1 << 32, 2 << 32
"""The epochs of two consecutive leaders."""


def record(zxid: int) -> bytes:
    """A create-session transaction, as FileTxnLog writes it."""
    body = struct.pack(">qiqqi", 7, 0, zxid, 0, CREATE_SESSION) + struct.pack(">i", 400)
    return struct.pack(">qi", zlib.adler32(body), len(body)) + body + b"B"


class Server:
    """One server's log. The first write after each start begins a new file."""

    def __init__(self, directory: Path) -> None:
        self.directory, self._file = directory, Path()
        directory.mkdir(parents=True)

    def writes(self, *zxids: int) -> None:
        if not self._file.is_file():
            self._file = self.directory / f"log.{zxids[0]:x}"
            self._file.write_bytes(HEADER)
        with self._file.open("ab") as file:
            file.write(b"".join(map(record, zxids)))

    def dies(self) -> None:
        """Leaves zeros after the last record, as preallocation does."""
        with self._file.open("ab") as file:
            file.write(bytes(64))
        self._file = Path()

    def truncates(self, *zxids: int) -> None:
        """Truncates the latest, uncommitted transactions. The next write begins a new file."""
        (newest,) = self.directory.glob("log.*")
        data = newest.read_bytes().rstrip(b"\0")
        newest.write_bytes(data[: -len(b"".join(map(record, zxids)))])
        self._file = Path()


class Ensemble:
    def __init__(self, directory: Path) -> None:
        directories = [directory / f"server-{number}" for number in (1, 2, 3)]
        self.a, self.b, self.c = (Server(place / "version-2") for place in directories)
        self._directory, self._reader = directory, CommittedReader(directories)

    def polled(self) -> list[int]:
        return [txn.zxid for txn in self._reader.poll()]

    def committed(self) -> list[int]:
        return [txn.zxid for txn in read_all(self._directory)]


@pytest.fixture
def ensemble(tmp_path: Path) -> Ensemble:
    return Ensemble(tmp_path)


def test_commit_needs_a_majority(ensemble: Ensemble) -> None:
    ensemble.a.writes(OLD + 1, OLD + 2)
    assert ensemble.polled() == []
    ensemble.b.writes(OLD + 1)
    assert ensemble.polled() == [OLD + 1]
    ensemble.c.writes(OLD + 1, OLD + 2)
    assert ensemble.polled() == [OLD + 2]
    ensemble.b.writes(OLD + 2)
    assert ensemble.polled() == []
    assert ensemble.committed() == [OLD + 1, OLD + 2]


def test_drops_uncommitted_proposal_of_dead_leader(ensemble: Ensemble) -> None:
    for server in (ensemble.a, ensemble.b, ensemble.c):
        server.writes(OLD + 1)
    ensemble.a.writes(OLD + 2)
    assert ensemble.polled() == [OLD + 1]
    ensemble.a.dies()
    ensemble.b.writes(NEW + 1)
    ensemble.c.writes(NEW + 1)
    assert ensemble.polled() == [NEW + 1]
    assert ensemble.committed() == [OLD + 1, NEW + 1], "the uncommitted proposal is still in the dead server's log"
    ensemble.a.truncates(OLD + 2)
    ensemble.a.writes(NEW + 1, NEW + 2)
    ensemble.b.writes(NEW + 2)
    assert ensemble.polled() == [NEW + 2]
    assert ensemble.committed() == [OLD + 1, NEW + 1, NEW + 2]


def test_tolerates_gap_after_snapshot_sync(ensemble: Ensemble) -> None:
    ensemble.a.writes(OLD + 1, OLD + 2, OLD + 3)
    ensemble.b.writes(OLD + 1, OLD + 2, OLD + 3)
    ensemble.c.writes(OLD + 1)
    ensemble.c.dies()
    assert ensemble.polled() == [OLD + 1, OLD + 2, OLD + 3]
    ensemble.c.writes(OLD + 4)
    ensemble.a.writes(OLD + 4)
    ensemble.b.dies()
    assert ensemble.polled() == [OLD + 4]
    assert ensemble.committed() == [OLD + 1, OLD + 2, OLD + 3, OLD + 4]


def test_commit_implies_earlier_proposals_of_its_epoch(ensemble: Ensemble) -> None:
    """B received the first transaction in a snapshot, and C's log has not been read yet."""
    ensemble.a.writes(OLD + 1, OLD + 2)
    ensemble.b.writes(OLD + 2)
    assert ensemble.polled() == [OLD + 1, OLD + 2]


def test_torn_record_ends_its_file(ensemble: Ensemble) -> None:
    ensemble.a.writes(OLD + 1)
    ensemble.b.writes(OLD + 1)
    (file,) = ensemble.a.directory.glob("log.*")
    file.write_bytes(file.read_bytes() + record(OLD + 2)[:20] + bytes(64))
    ensemble.a.dies()
    ensemble.a.writes(NEW + 1)
    ensemble.b.writes(NEW + 1)
    assert ensemble.polled() == ensemble.committed() == [OLD + 1, NEW + 1]


def test_rejects_bad_checksum(ensemble: Ensemble) -> None:
    ensemble.a.writes(OLD + 1)
    (file,) = ensemble.a.directory.glob("log.*")
    file.write_bytes(HEADER + bytes(8) + record(OLD + 1)[8:])
    ensemble.a.dies()
    ensemble.a.writes(OLD + 2)
    with pytest.raises(CorruptLogError, match=r"log\.100000001 at byte 16"):
        ensemble.polled()


def test_rejects_missing_log(tmp_path: Path) -> None:
    with pytest.raises(CorruptLogError, match="there is no log file"):
        read_all(tmp_path)


@pytest.fixture
def cut_off(ensemble: Ensemble) -> Ensemble:
    """The leader A has logged two proposals that reached no follower. C is one transaction behind B."""
    ensemble.a.writes(OLD + 1, OLD + 2, OLD + 3, OLD + 4)
    ensemble.b.writes(OLD + 1, OLD + 2)
    ensemble.c.writes(OLD + 1)
    assert ensemble.polled() == [OLD + 1, OLD + 2]
    return ensemble


def test_run_that_ends_during_a_cut_has_no_pending_proposal(cut_off: Ensemble) -> None:
    assert cut_off.committed() == [OLD + 1, OLD + 2]


def test_drops_proposals_that_stay_in_the_log_after_a_snapshot(cut_off: Ensemble) -> None:
    cut_off.b.writes(NEW + 1, NEW + 2)
    cut_off.c.writes(OLD + 2, NEW + 1)
    cut_off.a.writes(NEW + 2)
    assert cut_off.polled() == [NEW + 1, NEW + 2]
    assert cut_off.committed() == [OLD + 1, OLD + 2, NEW + 1, NEW + 2]


def test_drops_proposals_that_were_truncated_after_they_were_read(cut_off: Ensemble) -> None:
    cut_off.a.truncates(OLD + 3, OLD + 4)
    cut_off.a.writes(NEW + 1)
    cut_off.c.writes(NEW + 1)
    assert cut_off.polled() == [NEW + 1]


@pytest.mark.parametrize("received", [(OLD + 2, OLD + 3, OLD + 4), ()], ids=["transactions", "snapshot"])
def test_reelected_leader_commits_its_proposals(cut_off: Ensemble, received) -> None:
    cut_off.a.writes(NEW + 1)
    cut_off.c.writes(*received, NEW + 1)
    assert cut_off.polled() == [OLD + 3, OLD + 4, NEW + 1]
    assert cut_off.committed() == [OLD + 1, OLD + 2, OLD + 3, OLD + 4, NEW + 1]


def test_rejects_logs_that_disagree_about_a_proposal(cut_off: Ensemble) -> None:
    """Either A leads and B received a snapshot with the proposals, or B leads and A received one without them."""
    cut_off.a.writes(NEW + 1)
    cut_off.b.writes(NEW + 1)
    for read in (cut_off.polled, cut_off.polled, cut_off.committed):
        with pytest.raises(EnvironmentFailure, match="whether transaction 0x100000004 was committed"):
            read()


def test_skips_file_that_is_deleted_after_it_was_listed(cut_off: Ensemble) -> None:
    (cut_off.a.directory / f"log.{OLD + 5:x}").symlink_to("deleted")
    cut_off.a.dies()
    cut_off.a.writes(NEW + 2)
    cut_off.b.writes(NEW + 1, NEW + 2)
    assert cut_off.polled() == [NEW + 1, NEW + 2]
