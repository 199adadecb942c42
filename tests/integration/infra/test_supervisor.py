"""Supervised processes die with their owner and report their exit status."""

import asyncio
import ctypes
import json
import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Coroutine
from functools import wraps
from itertools import count
from pathlib import Path
from typing import Any

import psutil
import pytest

from pytest_kcontroller.infra.supervision import processes
from pytest_kcontroller.infra.supervision.processes import VARIABLE, Supervised, leftovers, session_id
from pytest_kcontroller.infra.supervision.supervisor import ready
from pytest_kcontroller.infra.timing import scaled
from tests.tools.tiers import exhaustive
from tests.tools.waiting import wait_until_async

LIMIT_S = 15

OWNER = """
import asyncio, json, os, pathlib, signal, sys
from pytest_kcontroller.infra.supervision.processes import Supervised

async def main(at):
    trash = at / "trash"
    trash.mkdir()
    (trash / "file").write_text("x")
    log = at / "log"
    plain = await Supervised.start("plain", ["sleep", "600"], log=log, cleanup=[trash])
    parent = await Supervised.start("parent", ["sh", "-c", f"sleep 601 & echo $! > {at}/grandchild; wait"], log=log)
    deaf = await Supervised.start("deaf", ["sh", "-c", f"trap '' TERM INT HUP; touch {at}/deaf; sleep 602; :"], log=log)
    stopped = await Supervised.start("stopped", ["sleep", "603"], log=log)
    stopped.signal(signal.SIGSTOP)
    pids = [child.pid for child in (plain, parent, deaf, stopped)]
    (at / "pids.tmp").write_text(json.dumps(pids))
    (at / "pids.tmp").rename(at / "pids")
    await asyncio.Event().wait()

asyncio.run(main(pathlib.Path(sys.argv[1])))
"""


STARTING = """
import asyncio, pathlib, sys
from pytest_kcontroller.infra.supervision.directories import session_directory
from pytest_kcontroller.infra.supervision.processes import Supervised

async def main(at):
    with session_directory() as directory:
        (at / "directory").write_text(f"{directory}\\n")
        starts = []
        for number in range(8):
            (own := directory / str(number)).mkdir()
            script = f"while true; do date >> {own}/file; sleep 60 & wait; done"
            starts.append(Supervised.start("child", ["sh", "-c", script], log=at / "log", cleanup=[own]))
        await asyncio.gather(*starts)
        await asyncio.Event().wait()

asyncio.run(main(pathlib.Path(sys.argv[1])))
"""


def asyncio_run(test: Callable[..., Coroutine[Any, Any, None]]) -> Callable[..., None]:
    @wraps(test)
    def run(**arguments: Any) -> None:
        asyncio.run(test(**arguments))

    return run


def status(pid: int) -> str:
    """Returns the process's status, or an empty string if it has exited or is a zombie."""
    try:
        found: str = psutil.Process(pid).status()
    except psutil.NoSuchProcess:
        return ""
    return "" if found == psutil.STATUS_ZOMBIE else found


def filled(file: Path) -> bool:
    return file.exists() and file.read_text().endswith(("\n", "]"))


@asyncio_run
async def test_sigkill_of_the_owner_ends_every_child_and_removes_its_directory(tmp_path: Path) -> None:
    owner = subprocess.Popen([sys.executable, "-c", OWNER, str(tmp_path)])  # noqa: ASYNC220
    try:
        for name in ("pids", "grandchild"):
            await wait_until_async(lambda name=name: filled(tmp_path / name), f"the owner's children run: {name}")
        await wait_until_async((tmp_path / "deaf").exists, "the deaf child runs")
        pids = json.loads((tmp_path / "pids").read_text())
        await wait_until_async(lambda: status(pids[-1]) == psutil.STATUS_STOPPED, "the last child is stopped")
        pids.append(int((tmp_path / "grandchild").read_text()))
        supervisors = [child.pid for child in psutil.Process(owner.pid).children()]
        assert len(supervisors) == 4
        assert all(status(pid) for pid in pids)
        assert {
            pid for pid in pids if any(leftover.pid == pid and leftover.owner_alive for leftover in leftovers())
        } == set(pids)
        assert (tmp_path / "trash" / "file").exists()
    finally:
        owner.kill()
        owner.wait()
    for pid in pids + supervisors:
        await wait_until_async(lambda pid=pid: not status(pid), f"{pid} of {pids} and {supervisors} is gone")
    await wait_until_async(lambda: not (tmp_path / "trash").exists(), "the directory is gone")
    assert not [leftover for leftover in leftovers() if leftover.session.startswith(f"{owner.pid}-")]


@pytest.mark.parametrize("started", [exhaustive(1), 2, exhaustive(4), exhaustive(7)])
@asyncio_run
async def test_sigkill_of_the_owner_while_it_starts_children_leaves_nothing(tmp_path: Path, started: int) -> None:
    owner = subprocess.Popen([sys.executable, "-c", STARTING, str(tmp_path)])  # noqa: ASYNC220
    try:
        await wait_until_async(lambda: filled(tmp_path / "directory"), "the directory is made")
        directory = Path((tmp_path / "directory").read_text().strip())
        assert directory.is_dir()
        # One of the children is the directory guard.
        await wait_until_async(lambda: len(psutil.Process(owner.pid).children()) > started, "some run")
    finally:
        owner.kill()
        owner.wait()
    mine = f"{owner.pid}-"
    await wait_until_async(
        lambda: not [one for one in leftovers() if one.session.startswith(mine)], "every process is gone"
    )
    await wait_until_async(lambda: not directory.exists(), "the directory is gone")
    log = tmp_path / "log"
    assert not log.exists() or "Traceback" not in log.read_text(), "a supervisor broke"


def pipes(pid: int) -> dict[str, str]:
    """The pipes that a process holds: name -> `r` or `w`."""
    held = {}
    for fd in Path(f"/proc/{pid}/fd").iterdir():
        try:
            if (name := str(fd.readlink())).startswith("pipe:"):
                held[name] = "w" if fd.lstat().st_mode & 0o200 else "r"
        except FileNotFoundError:  # the descriptor used for the listing
            continue
    return held


@asyncio_run
async def test_no_sibling_holds_a_pipe_of_another(tmp_path: Path) -> None:
    children = await asyncio.gather(
        *(Supervised.start(f"{number}", ["sleep", "600"], log=tmp_path / "log") for number in range(6))
    )
    own = pipes(os.getpid())
    try:
        seen: list[str] = []
        for child in children:
            assert not pipes(child.pid).keys() & own.keys()
            shared = {name: end for name, end in pipes(psutil.Process(child.pid).ppid()).items() if name in own}
            assert sorted(end + own[name] for name, end in shared.items()) == ["rw", "wr"]
            seen += shared
        assert len(set(seen)) == len(seen)
    finally:
        await asyncio.gather(*(child.kill() for child in children))


@asyncio_run
async def test_sigpipe_has_its_default_action(tmp_path: Path) -> None:
    child = await Supervised.start("cat", ["sh", "-c", "yes | head -1; kill -PIPE $$"], log=tmp_path / "log")
    assert await child.wait() == -signal.SIGPIPE
    assert (tmp_path / "log").read_text() == "y\n"


@asyncio_run
async def test_the_child_dies_with_its_supervisor(tmp_path: Path) -> None:
    child = await Supervised.start("sleeper", ["sleep", "600"], log=tmp_path / "log")
    os.kill(psutil.Process(child.pid).ppid(), signal.SIGKILL)
    assert await child.wait() == -signal.SIGKILL
    await wait_until_async(lambda: not status(child.pid), "the child is gone")


@pytest.mark.parametrize(("script", "code"), [("exit 3", 3), ("exit 0", 0), ("kill -9 $$", -9), ("kill -15 $$", -15)])
@asyncio_run
async def test_the_status_is_the_commands_own(tmp_path: Path, script: str, code: int) -> None:
    child = await Supervised.start("shell", ["sh", "-c", f"echo out; echo err >&2; {script}"], log=tmp_path / "log")
    assert await child.wait() == code
    assert child.returncode == code
    assert (tmp_path / "log").read_text() == "out\nerr\n"
    child.signal(signal.SIGTERM)  # it has already exited
    assert await child.stop(0) == code
    assert await child.kill() == code


@asyncio_run
async def test_missing_command_exits_with_127_and_logs_it(tmp_path: Path) -> None:
    child = await Supervised.start("none", ["no-such-command-of-ours", "x"], log=tmp_path / "log")
    assert await child.wait() == 127
    assert (tmp_path / "log").read_text() == "no-such-command-of-ours: No such file or directory\n"


@asyncio_run
async def test_stop_is_sigterm_even_for_a_stopped_process(tmp_path: Path) -> None:
    child = await Supervised.start("sleeper", ["sleep", "600"], log=tmp_path / "log")
    child.signal(signal.SIGSTOP)
    os.kill(child._supervisor, signal.SIGSTOP)  # a SIGSTOP by command line matches both
    await wait_until_async(lambda: status(child.pid) == psutil.STATUS_STOPPED, "it is stopped")
    assert child.returncode is None
    assert await child.stop(scaled(LIMIT_S)) == -signal.SIGTERM


@pytest.mark.usefixtures("many_open_files")
@asyncio_run
async def test_owner_with_many_open_files(tmp_path: Path) -> None:
    child = await Supervised.start("sleeper", ["sleep", "600"], log=tmp_path / "log")
    assert await child.stop(scaled(LIMIT_S)) == -signal.SIGTERM
    assert not (tmp_path / "log").read_text()


@asyncio_run
async def test_stop_kills_the_group_of_a_process_that_ignores_sigterm(tmp_path: Path) -> None:
    script = f"trap '' TERM; sleep 600 & echo $! > {tmp_path}/grandchild; wait; wait"
    child = await Supervised.start("deaf", ["sh", "-c", script], log=tmp_path / "log")
    await wait_until_async(lambda: filled(tmp_path / "grandchild"), "it runs")
    assert await child.stop(0.2) == -signal.SIGKILL
    await wait_until_async(lambda: not status(int((tmp_path / "grandchild").read_text())), "the grandchild is gone")


@asyncio_run
async def test_child_exit_kills_its_group(tmp_path: Path) -> None:
    script = f"sleep 600 & echo $! > {tmp_path}/grandchild"
    child = await Supervised.start("parent", ["sh", "-c", script], log=tmp_path / "log")
    assert await child.wait() == 0
    await wait_until_async(lambda: not status(int((tmp_path / "grandchild").read_text())), "the grandchild is gone")


@asyncio_run
async def test_child_has_the_session_id_and_its_exit_removes_nothing(tmp_path: Path) -> None:
    kept = tmp_path / "kept"
    kept.mkdir()
    command = ["sh", "-c", f'echo "${VARIABLE} $OURS"; pwd']
    child = await Supervised.start("shell", command, log=tmp_path / "log", cwd=kept, env={"OURS": "1"}, cleanup=[kept])
    assert await child.wait() == 0
    assert (tmp_path / "log").read_text() == f"{session_id()} 1\n{kept}\n"
    assert kept.is_dir()


@pytest.mark.slow
@asyncio_run
async def test_cancelled_start_kills_the_child_and_keeps_shared_directories(tmp_path: Path) -> None:
    """The cleanup directories are removed only when the owner dies."""
    turns = count()
    while await cancel_start(tmp_path, next(turns)):
        await wait_until_async(lambda: not cancelled_child_runs(), "all processes have exited")
        await asyncio.gather(*processes._aborts)
        assert (tmp_path / "used").exists()


@pytest.mark.slow
def test_closing_loop_waits_for_cancelled_starts(tmp_path: Path) -> None:
    """Otherwise the process would not be reaped, and the closed pipe would signal the owner's death."""
    turns = count()
    while asyncio.run(cancel_start(tmp_path, next(turns))):
        assert not cancelled_child_runs()
        assert (tmp_path / "used").exists()


def test_cancelled_start_that_hangs_logs_no_traceback(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    """The loop closes even if the supervisor is paused."""
    monkeypatch.setattr(processes, "ABORT_TIMEOUT_S", 0.01)
    read, write = os.pipe()

    async def begin() -> None:
        processes._abort_start(write, asyncio.StreamReader(), None)
        await asyncio.sleep(0)

    asyncio.run(begin())
    os.close(read)
    assert not caplog.records


async def cancel_start(folder: Path, turns: int) -> bool:
    """Cancels a start `turns` loop iterations after the program runs. Returns False if the start had finished."""
    (used := folder / "used").mkdir(exist_ok=True)
    log = folder / f"log-{turns}"
    os.mkfifo(runs := folder / f"runs-{turns}")
    command = ["sh", "-c", 'sleep 604 & echo > "$0"; wait', str(runs)]
    with os.fdopen(os.open(runs, os.O_RDWR), "rb") as fifo:
        starting = asyncio.create_task(Supervised.start("cancelled", command, log=log, cleanup=[used]))
        while not (starting.done() or log.exists()):  # noqa: ASYNC110 - created in the same iteration as the process
            await asyncio.sleep(0)
        assert ready(fifo.fileno(), limit_s=scaled(LIMIT_S)), "the program runs while the loop is blocked"
    for _ in range(turns):
        await asyncio.sleep(0)
    if not starting.cancel():
        assert turns, "no start was cancelled"
        await starting.result().kill()
        await wait_until_async(lambda: not cancelled_child_runs(), "all processes have exited")
        return False
    with pytest.raises(asyncio.CancelledError):
        await starting
    return True


def cancelled_child_runs() -> bool:
    return any(each.session == session_id() and "sleep 604" in each.command for each in leftovers())


PTRACE_SEIZE = 0x4206


def test_exiting_process_has_no_state_before_it_is_a_zombie() -> None:
    """A container's first process leaves its control group, then waits for the others. One of them is traced here, so
    that it stays until this test reaps it.
    """
    if os.geteuid() != 0 or sys.platform != "linux":
        pytest.skip("only root on Linux may create a pid namespace")
    command = ["unshare", "--pid", "--fork", "sh", "-c", "sleep 604 & echo; wait"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as process:
        assert process.stdout is not None
        process.stdout.readline()
        (first,) = psutil.Process(process.pid).children()
        (other,) = first.children()
        assert processes.state_of(first.pid) == "S"
        assert ctypes.CDLL(None).ptrace(PTRACE_SEIZE, other.pid, None, None) == 0
        first.kill()
        deadline = time.monotonic() + scaled(LIMIT_S)  # noqa: TID251  # real time, not the runtime's
        while (state := processes.state_of(first.pid)) is not None and time.monotonic() < deadline:  # noqa: TID251
            os.sched_yield()
        then = first.status()
        os.waitpid(other.pid, 0)
    assert (state, then != psutil.STATUS_ZOMBIE) == (None, True)


@pytest.mark.parametrize("number", [signal.SIGHUP, signal.SIGQUIT, signal.SIGUSR1])
def test_child_does_not_inherit_ignored_or_blocked_signals(number: signal.Signals, tmp_path: Path) -> None:
    async def status() -> int:
        command = ["sh", "-c", f"ulimit -c 0; kill -{number.value} $$"]
        child = await Supervised.start("child", command, log=tmp_path / "log")
        try:
            return await child.wait()
        finally:
            await child.stop(0)

    handler, mask = signal.signal(number, signal.SIG_IGN), signal.pthread_sigmask(signal.SIG_BLOCK, [number])
    try:
        assert asyncio.run(status()) == -number
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)
        signal.signal(number, handler)
