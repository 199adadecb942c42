"""That nothing was left by a suite is the word of one who would have found it."""

from __future__ import annotations

import os
import signal
from pathlib import Path

import pytest

from tests.tools import again


def test_a_process_and_a_directory_that_stay_are_named(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(again, "END_S", 0.1)
    # The shell's fork waits, and executes no program: in the midst of that a process shows no environment.
    script = 'mkdir "$TMPDIR/forgotten"; mkfifo "$0"; read -t 600 <>"$0" & echo $!; exit 3'
    status, left = again.left_by(["bash", "-c", script, str(tmp_path / "silent")], tmp_path)
    pid = int((tmp_path / "output.log").read_text())
    os.kill(pid, signal.SIGKILL)
    assert (status, left[:2]) == (3, [f"process {pid} (bash)", "file forgotten"]), "then comes what other tests have"


def test_an_engine_that_has_stopped_answering_is_not_taken_for_empty(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (docker := tmp_path / "docker").write_text('#!/bin/sh\ntest ! -e "$0.gone"\n')
    docker.chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    _, left = again.left_by(["touch", f"{docker}.gone"], tmp_path)
    assert "whatever is in Docker, which does not answer" in left
