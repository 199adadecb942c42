"""Wipes a stopped server's data, and keeps its transaction log as evidence.

The N-th wipe moves the log files into the subdirectory `wiped-N`, which ZooKeeper ignores. The file `time_ms` in it is
written last, and holds the wall-clock time of the wipe.
"""

import stat
from pathlib import Path

ARCHIVE_PREFIX = "wiped-"
TIME_FILE = "time_ms"


def wipe_files(snapshots: Path, log: Path, *, number: int, time_ms: int) -> None:
    """Empties a server's `version-2` directories, which may be the same. `number` counts the wipes from 1."""
    archive = log / f"{ARCHIVE_PREFIX}{number}"
    archive.mkdir()
    archive.chmod(archive.stat().st_mode | stat.S_IRWXG)  # a container image may take ownership of it
    for file in list(log.glob("log.*")):
        file.rename(archive / file.name)
    for file in list(snapshots.iterdir()):
        if file.is_file():
            file.unlink()
    (archive / TIME_FILE).write_text(str(time_ms), encoding="ascii")


def find_archive(log: Path, number: int) -> Path | None:
    """Returns the directory with the log from before this wipe, or None if the wipe has not happened."""
    candidates = (parent / f"{ARCHIVE_PREFIX}{number}" for parent in (log, log / "version-2"))
    return next((archive for archive in candidates if (archive / TIME_FILE).exists()), None)


def wipe_time_ms(archive: Path) -> int:
    return int((archive / TIME_FILE).read_text(encoding="ascii"))
