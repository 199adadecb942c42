"""A temporary directory is removed however its owner exits, whether or not a child uses it."""

import signal
import subprocess
import sys
from pathlib import Path

import psutil
import pytest

from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.supervision.directories import new_directory, owner_of_temporary, session_directory
from pytest_kcontroller.infra.supervision.processes import leftovers, session_id
from pytest_kcontroller.infra.timing import scaled
from tests.tools.tiers import exhaustive_except_every
from tests.tools.waiting import wait_until

LIMIT_S = 15

OWNER = """
import os, pathlib, signal, sys
from pytest_kcontroller.infra.supervision.directories import new_directory, session_directory

def made(name):
    directory = new_directory(pathlib.Path(sys.argv[1]))
    (directory / "below").mkdir()
    (directory / "below" / name).write_text("x")
    return directory / "below" / name

"""
"""Creates directories under its first argument and does not remove them."""

ENDS = {
    "normally": "made('one'); made('two')",
    "by SIGKILL": "made('one'); made('two'); os.kill(os.getpid(), signal.SIGKILL)",
    "by os._exit": "made('one'); os._exit(0)",
    "in a fork": "made('one'); os.fork() or made('two'); os.kill(os.getpid(), signal.SIGKILL)",
    "after a fork that has made one": """
one = made('one')
if (child := os.fork()) == 0:
    made('two')
    os._exit(0)
os.waitpid(child, 0)
assert one.exists()
os.kill(os.getpid(), signal.SIGKILL)
""",
}


@pytest.mark.parametrize("ends", exhaustive_except_every(2, ENDS))
def test_removed_however_the_owner_exits(tmp_path: Path, ends: str) -> None:
    with subprocess.Popen([sys.executable, "-c", OWNER + ENDS[ends], str(tmp_path)]) as owner:
        status = owner.wait(scaled(LIMIT_S))
    if ends == "normally":  # a normal exit waits for the guard
        assert list(tmp_path.iterdir()) == []
    assert status == (0 if ends in ("normally", "by os._exit") else -signal.SIGKILL)
    wait_until(lambda: not list(tmp_path.iterdir()), "the directories are gone")
    wait_until(
        lambda: not [leftover for leftover in leftovers() if leftover.session.startswith(f"{owner.pid}-")],
        "the guard is gone",
    )


WITH_A_CHILD = """
import asyncio
from pytest_kcontroller.infra.supervision.processes import Supervised

async def main():
    its = new_directory(pathlib.Path(sys.argv[1])) / "its"
    await Supervised.start("child", ["sleep", "600"], log=pathlib.Path(os.devnull), cleanup=[its])
    print(its, flush=True)
    await asyncio.Event().wait()

asyncio.run(main())
"""


def test_removed_if_a_child_recreates_it_after_the_guard_finished(tmp_path: Path) -> None:
    """A child that writes a file recreates its parents. The guard is killed first here, to make the order certain."""
    command = [sys.executable, "-c", OWNER + WITH_A_CHILD, str(tmp_path)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as owner:
        try:
            assert owner.stdout is not None
            its = Path(owner.stdout.readline().strip())
            (guard,) = (one for one in psutil.Process(owner.pid).children() if one.cmdline()[-2:] == ["-1", "--"])
            guard.kill()
            its.mkdir(parents=True)
        finally:
            owner.kill()
    wait_until(lambda: not list(tmp_path.iterdir()), "the directory is gone")


def test_session_directory_is_removed_after_its_block() -> None:
    with session_directory() as directory:
        (directory / "below").mkdir()
        (directory / "below" / "file").write_text("x")
        assert owner_of_temporary(directory.name) == session_id(), "or `kcontroller gc` would not see it"
    assert not directory.exists()
    with pytest.raises(ZeroDivisionError), session_directory() as directory:
        _ = 1 / 0
    assert not directory.exists()


def test_guard_is_shared_and_replaced_if_killed(tmp_path: Path) -> None:
    new_directory(tmp_path)
    wait_until(lambda: bool(guards()), "a guard runs")
    (guard,) = guards()
    new_directory(tmp_path)
    assert guards() == [guard]
    guard.kill()
    psutil.wait_procs([guard], timeout=scaled(LIMIT_S))
    third = new_directory(tmp_path)
    assert third.is_dir()
    wait_until(lambda: bool(guards()), "another runs")
    (second,) = guards()
    assert second != guard


def test_creation_failure_gives_the_reason(tmp_path: Path) -> None:
    with pytest.raises(EnvironmentFailure, match=r"cannot create a temporary directory: .*No such file") as failed:
        new_directory(tmp_path / "not" / "there")
    assert str(tmp_path / "not" / "there") in str(failed.value)


def guards() -> list[psutil.Process]:
    """Returns this process's directory guards."""
    found = [
        leftover for leftover in leftovers() if leftover.session == session_id() and leftover.command.endswith(" -1 --")
    ]
    return [psutil.Process(leftover.pid) for leftover in found]
