"""Closed or unread standard streams do not change a command's exit status."""

import fcntl
import os
import pty
import subprocess
import sys
import termios
from pathlib import Path

import pytest

from pytest_kcontroller.infra.timing import scaled
from tests.tools.tiers import exhaustive

PROGRAM = "import sys; from pytest_kcontroller.cli import main; sys.exit(main(sys.argv[1:]))"
QUIET = """
[campaign]
name = "quiet"
duration_s = 1

[cluster]
nodes = 1

[[topics]]
name = "t"

[thresholds]
faults_applied = 0
operations_ok = 0
"""


@pytest.mark.slow
@pytest.mark.parametrize("closed", [exhaustive(">&-"), "<&- >&- 2>&-"])
def test_run_completes_with_closed_streams(closed: str, tmp_path: Path) -> None:
    (tmp_path / "quiet.toml").write_text(QUIET)
    command = [sys.executable, "-c", PROGRAM, "campaign", "run", "quiet.toml", "--backend", "sim"]
    shell = ["sh", "-c", f'exec "$@" {closed}', "sh", *command]
    result = subprocess.run(shell, cwd=tmp_path, capture_output=True, text=True, check=False, timeout=scaled(60))
    assert (result.returncode, result.stderr) == (0, "")
    assert len(list((tmp_path / "runs").glob("quiet/*/verdicts.json"))) == 1


@pytest.mark.slow
@pytest.mark.parametrize("closed", [exhaustive("<&-"), "<&- >&- 2>&-"])
def test_child_process_gets_all_standard_streams(closed: str, tmp_path: Path) -> None:
    """`kcontroller report <&-` could not start Java, because another file had become descriptor 0."""
    child = "import os; [os.fstat(descriptor) for descriptor in (0, 1, 2)]"
    plugin = f"import subprocess, sys\nsubprocess.run([sys.executable, '-c', {child!r}], check=True)\n"
    plugin += (
        "from pytest_kcontroller.hookspecs import hookimpl\n@hookimpl\ndef kcontroller_leader_selectors(): return []\n"
    )
    (tmp_path / "starts_a_child.py").write_text(plugin)
    command = ["env", "PYTHONPATH=.", sys.executable, "-c", PROGRAM, "faults", "--plugin", "starts_a_child"]
    shell = ["sh", "-c", f'exec "$@" {closed}', "sh", *command]
    result = subprocess.run(shell, cwd=tmp_path, capture_output=True, text=True, check=False, timeout=scaled(60))
    assert (result.returncode, result.stderr) == (0, "")


@pytest.mark.slow
def test_usage_error_keeps_its_status_with_a_broken_stderr() -> None:
    reader, writer = os.pipe()
    os.close(reader)
    command = [sys.executable, "-c", PROGRAM, "faults", "no_such"]
    result = subprocess.run(command, stderr=writer, check=False, timeout=scaled(60))
    os.close(writer)
    assert result.returncode == 2


@pytest.mark.exhaustive
@pytest.mark.usefixtures("hangups")
def test_closed_terminal_interrupts_the_runs(tmp_path: Path) -> None:
    """Every write fails afterwards, including the one that clears the progress line."""
    (tmp_path / "long.toml").write_text(QUIET)
    command = [sys.executable, "-c", PROGRAM, "campaign", "run", "long.toml", "--backend", "sim", "--seeds", "1..5000"]
    master, its = pty.openpty()

    def take_terminal() -> None:
        fcntl.ioctl(its, termios.TIOCSCTTY, 0)

    with subprocess.Popen(
        command,
        cwd=tmp_path,
        stdin=its,
        stdout=its,
        stderr=its,
        env={**os.environ, "TERM": "xterm"},
        start_new_session=True,
        preexec_fn=take_terminal,
    ) as ran:
        os.close(its)
        output = b""
        while b"[1/5000]" not in output:
            output += os.read(master, 1000)
        os.close(master)
        assert ran.wait(scaled(60)) == 130
