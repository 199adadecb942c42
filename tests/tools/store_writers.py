"""Real writer processes for the store's commit protocol. They need no Spark, and fork so that each starts at once.

python store_writers.py kill STORE WRITE_ID OUT   commits a staged write in copies OUT/N, killed before operation N
python store_writers.py race STORE                four writers create STORE at once, and commit and read in turns
"""

import itertools
import multiprocessing
import os
import shutil
import signal
import sys
from pathlib import Path
from typing import Any

from kcontroller_reports.spark.filesystem import Location
from kcontroller_reports.store.layout import Layout, new_write_id

WRITERS, COMMITS = 4, 15
_FORK = multiprocessing.get_context("fork")


def _commit_and_die(store: Path, write_id: str, step: int) -> None:
    layout = Layout.open(Location.of(store), create=True)
    steps = itertools.count()

    def kill_at_step(event: str, _: Any) -> None:
        if event in ("open", "os.mkdir", "os.rename", "os.remove", "os.rmdir") and next(steps) == step:
            os.kill(os.getpid(), signal.SIGKILL)

    sys.addaudithook(kill_at_step)
    layout.commit(write_id)


def kill(store: str, write_id: str, out: str) -> None:
    for step in itertools.count():
        copy = shutil.copytree(store, Path(out, f"{step:03}"))
        writer = _FORK.Process(target=_commit_and_die, args=(copy, write_id, step))
        writer.start()
        writer.join()
        if writer.exitcode != -signal.SIGKILL:
            sys.exit(writer.exitcode)


def _write_and_read(store: str, start: Any) -> None:
    start.wait()
    for number in range(COMMITS):
        layout = Layout.open(Location.of(store), create=True)
        layout.discard_abandoned()
        write_id = new_write_id()
        for day in (number, number + 1):
            (layout.staged_data(write_id) / f"c=smoke/d=2026-01-{day + 1:02}/part.parquet").write_bytes(b"rows")
        own = layout.commit(write_id)
        files = layout.committed_files()
        assert set(own) <= set(files)
        assert len(files) % 2 == 0, "a write is visible in part"


def race(store: str) -> None:
    start = _FORK.Barrier(WRITERS)
    writers = [_FORK.Process(target=_write_and_read, args=(store, start)) for _ in range(WRITERS)]
    for writer in writers:
        writer.start()
    for writer in writers:
        writer.join()
    sys.exit(any(writer.exitcode for writer in writers))


if __name__ == "__main__":
    {"kill": kill, "race": race}[sys.argv[1]](*sys.argv[2:])
