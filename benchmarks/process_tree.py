"""Measures a command with all its descendants. The kernel reaps the fork server's children, so they are sampled."""

from __future__ import annotations

import subprocess
import tempfile
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path

import psutil
from commands import Timed

SAMPLE_S = 0.1


def time_tree(command: Sequence[str], folder: Path, environment: Mapping[str, str], *, status: int = 0) -> Timed:
    """Exits unless the command has this status. Each process loses at most its last SAMPLE_S."""
    cpu_s: dict[int, float] = {}
    started_s = time.perf_counter()  # noqa: TID251 - a benchmark measures real time
    with (
        tempfile.TemporaryFile("w+") as output,
        psutil.Popen(command, cwd=folder, env=environment, stdout=output, stderr=subprocess.STDOUT) as root,
    ):
        while root.status() != psutil.STATUS_ZOMBIE:
            time.sleep(SAMPLE_S)  # noqa: TID251
            for process in (root, *root.children(recursive=True)):
                with suppress(psutil.NoSuchProcess):
                    times = process.cpu_times()
                    cpu_s[process.pid] = times.user + times.system
        elapsed_s = time.perf_counter() - started_s  # noqa: TID251
        output.seek(0)
        text = output.read()
        if root.wait() != status:
            raise SystemExit(f"{' '.join(command)}: status {root.returncode}\n{text}")
    return Timed(sum(cpu_s.values()), elapsed_s, text)
