"""Keeps secrets out of a run's logs at all times, so that a killed run can be uploaded.

While there are secrets, a user's program writes to a temporary file, which the directory guard removes. A thread copies
the finished lines to the log, masked. A copy has the same offsets as its original.
"""

import shutil
import tempfile
import threading
from contextlib import suppress
from pathlib import Path

from pytest_kcontroller.infra.supervision.directories import new_directory
from pytest_kcontroller.masking import forget_secrets, has_secrets, mask_bytes, raw_log, raw_logs

COPY_PERIOD_S = 0.02
CHUNK_BYTES = 1 << 16
"""Small, because masking blocks the other threads."""

_copiers: dict[Path, _Copier | None] = {}
"""The log directories of the open runs. Each gets a copier with its first captured log."""


def open_logs(directory: Path) -> None:
    _copiers.setdefault(directory.resolve(), None)


def capture(*logs: Path) -> None:
    """Creates the logs of a program that is about to start. Call it after adding the program's secrets."""
    for log in map(Path.resolve, logs):
        if has_secrets() and log.parent in _copiers and not log.exists():
            copier = _copiers[log.parent] = _copiers[log.parent] or _Copier()
            copier.add(log)
        log.touch()


def capture_anew(log: Path) -> None:
    """Like `capture`, but discards the output of an earlier program."""
    release(log)
    log.unlink(missing_ok=True)
    capture(log)


def release(log: Path) -> None:
    """Completes a log whose program has exited, and stops copying to it."""
    log = log.resolve()
    if copier := _copiers.get(log.parent):
        copier.remove(log)


def update_logs(directory: Path) -> None:
    """Copies the lines that are finished by now."""
    if copier := _copiers.get(directory.resolve()):
        copier.update()


def close_logs(directory: Path) -> None:
    """Completes the logs, which nothing writes or follows any longer. A secret may be newer than a line, so it masks all.

    The last run forgets the secrets, so that they do not change what a later test sees.
    """
    directory = directory.resolve()
    try:
        if copier := _copiers.get(directory):
            copier.stop()
        if has_secrets():
            for log in directory.glob("*.log"):
                _copy(log, 0, is_complete=True)
    finally:
        if copier := _copiers.pop(directory, None):
            copier.discard()
        if not _copiers:
            forget_secrets()


class _Copier:
    """Copies the captured logs of one run."""

    def __init__(self) -> None:
        self._directory = new_directory(Path(tempfile.gettempdir()))
        self._seen: dict[Path, int] = {}
        """The size of each log's raw file at the last copy."""
        self._lock = threading.Lock()
        self._stopped = threading.Event()
        self._thread = threading.Thread(target=self._follow, name="masked logs", daemon=True)
        self._thread.start()

    def add(self, log: Path) -> None:
        raw = self._directory / log.name
        raw.touch()
        log.touch()
        with self._lock:
            raw_logs[log] = raw
            self._seen[log] = 0

    def remove(self, log: Path) -> None:
        with self._lock:
            if self._seen.pop(log, None) is not None:
                _copy(log, log.stat().st_size, is_complete=True)
                raw_logs.pop(log).unlink()

    def update(self) -> None:
        with self._lock:
            for log, seen in self._seen.items():
                with suppress(OSError):  # `close_logs` copies everything again, and reports an error that lasts
                    if (size := raw_log(log).stat().st_size) > seen:
                        _copy(log, log.stat().st_size, is_complete=False)
                        self._seen[log] = size

    def stop(self) -> None:
        self._stopped.set()
        self._thread.join()

    def discard(self) -> None:
        for log in self._seen:
            del raw_logs[log]
        shutil.rmtree(self._directory, ignore_errors=True)

    def _follow(self) -> None:
        while not self._stopped.wait(COPY_PERIOD_S):
            self.update()


def _copy(log: Path, offset: int, *, is_complete: bool) -> None:
    """Masks whole lines, because no secret spans two. A log without a raw file is overwritten in place."""
    source = raw_log(log)
    size = source.stat().st_size
    with source.open("rb") as raw, log.open("r+b") as copy:
        raw.seek(offset)
        copy.seek(offset)
        while raw.tell() < size and (lines := raw.read(CHUNK_BYTES) + raw.readline()):
            if not is_complete and not lines.endswith(b"\n"):
                copy.write(mask_bytes(lines[: lines.rfind(b"\n") + 1]))
                return
            copy.write(mask_bytes(lines))
