"""Kills a child process when its owner dies. Runs as `python -I -S supervisor.py` and imports only the standard
library.

    supervisor.py OWNER_FD STATUS_FD CLEANUP... -- [COMMAND ...]

OWNER_FD is the read end of a pipe whose write end only the owner holds, so end of file means that the owner has died,
even by SIGKILL. The child's process group then gets SIGKILL (paused processes too) and the CLEANUP directories are
removed. A byte on OWNER_FD kills the group without removing anything. STATUS_FD gets two lines: the pids of the child
and the supervisor, and later the child's exit status (negative for a signal).

Without a COMMAND, the owner writes zero-terminated directory names to OWNER_FD, and they are removed at end of file.
STATUS_FD is not used then.

The child's descendants die with it. Those that left its group (a daemon calls setsid) are adopted by this process when
their parents exit (PR_SET_CHILD_SUBREAPER), and killed then.

The child leads its own process group, so Ctrl-C in a terminal reaches only the owner, which decides what to stop.
PR_SET_PDEATHSIG kills the child if the supervisor is killed (the signal is tied to the forking thread, and this process
has only one).
"""

from __future__ import annotations

import ctypes
import os
import select
import shutil
import signal
import sys

TYPE_CHECKING = False  # avoids importing typing, to keep this process small
if TYPE_CHECKING:
    from collections.abc import Callable

PR_SET_PDEATHSIG, PR_SET_CHILD_SUBREAPER = 1, 36
REMOVE_TRIES = 100
REMOVE_PAUSE_S = 0.05
REAP_PAUSE_S = 0.005


def main() -> int:
    owner, status = int(sys.argv[1]), int(sys.argv[2])
    split = sys.argv.index("--")
    cleanup, command = sys.argv[3:split], sys.argv[split + 1 :]
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    if not command:
        remove(read_directories(owner))
    else:
        supervise(owner, status, cleanup, lambda: execute(command))
    return 0


def read_directories(owner: int) -> list[str]:
    """Reads directory names from the owner's pipe until end of file."""
    names = b""
    while part := os.read(owner, 65536):
        names += part
    return [os.fsdecode(name) for name in names.split(b"\0")[:-1]]


def supervise(owner: int, status: int, cleanup: list[str], run_child: Callable[[], None]) -> None:
    """Forks and supervises the child. `run_child` runs in the child and must not return, though it may raise."""
    wake_read, wake_write = os.pipe()
    os.set_blocking(wake_write, False)
    signal.set_wakeup_fd(wake_write)
    signal.signal(signal.SIGCHLD, lambda *_: None)
    if sys.platform == "linux":
        ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1)
    set_read, set_write = os.pipe()
    child = os.fork()
    if child == 0:
        prepare(set_write, keep_closed=(owner, status, wake_read, wake_write, set_read))
        run_child()
    os.close(set_write)
    os.read(set_read, 1)  # publish the pid only once the group exists and SIGTERM is no longer ignored
    os.close(set_read)
    report(status, child, os.getpid())
    code = watch(owner, wake_read, child)
    if code is None or not report(status, code):
        remove(cleanup)


def report(status: int, *numbers: int) -> bool:
    """Writes a line to STATUS_FD. Returns False if the owner has died, which can happen at any time."""
    try:
        os.write(status, f"{' '.join(map(str, numbers))}\n".encode())
    except BrokenPipeError:
        return False
    return True


def prepare(is_set: int, keep_closed: tuple[int, ...]) -> None:
    """Sets up the child's process group, default signal handlers and parent-death signal, then writes a byte to `is_set`."""
    os.setpgid(0, 0)
    signal.set_wakeup_fd(-1)
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGCHLD, signal.SIGPIPE, signal.SIGXFSZ):
        signal.signal(number, signal.SIG_DFL)  # Python ignores the last two, and exec would preserve that
    if sys.platform == "linux":
        ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGKILL)
    for fd in keep_closed:
        os.close(fd)
    os.write(is_set, b"s")
    os.close(is_set)


def execute(command: list[str]) -> None:
    try:
        os.execvp(command[0], command)
    except OSError as error:
        print(f"{command[0]}: {error.strerror}", file=sys.stderr, flush=True)
        os._exit(127)


def watch(owner: int, wake: int, child: int) -> int | None:
    """Waits for the child to exit and kills the rest of its group. Returns its status, or None if the owner died."""
    while True:
        readable = ready(owner, wake)
        if wake in readable:
            os.read(wake, 512)
            if (code := reap(child)) is not None:
                kill_group(child)
                kill_adopted()
                return code
        if owner in readable:
            request = os.read(owner, 1)
            kill_group(child)
            if not request:
                os.waitpid(child, 0)
                kill_adopted()
                return None


def ready(*descriptors: int, limit_s: float | None = None) -> list[int]:
    """Waits for descriptors to become readable and returns them, or an empty list after `limit_s`.

    Uses poll because select rejects descriptors from 1024 up, and inherited ones keep the owner's numbers.
    """
    poller = select.poll()
    for descriptor in descriptors:
        poller.register(descriptor, select.POLLIN)
    return [descriptor for descriptor, _ in poller.poll(None if limit_s is None else limit_s * 1000)]


def reap(child: int) -> int | None:
    """Reaps all exited children, including adopted ones. Returns the status of `child` if it was among them."""
    code = None
    while True:
        try:
            pid, raw = os.waitpid(-1, os.WNOHANG)
        except ChildProcessError:
            return code
        if not pid:
            return code
        if pid == child:
            code = os.waitstatus_to_exitcode(raw)


def kill_adopted() -> None:
    """Kills adopted processes until none is left. Each death may pass more children to this process."""
    for _ in range(REMOVE_TRIES):
        reap(0)
        if not (remaining := children()):
            return
        for pid in remaining:
            try:
                os.kill(pid, signal.SIGKILL)
            except ProcessLookupError:
                continue
        ready(limit_s=REAP_PAUSE_S)


def children() -> list[int]:
    """Returns this process's children, from field 4 of /proc/PID/stat. Outside Linux nothing is adopted."""
    if sys.platform != "linux":
        return []
    with os.scandir("/proc") as entries:
        return [int(entry.name) for entry in entries if entry.name.isdigit() and parent_of(entry.name) == os.getpid()]


def parent_of(pid: str) -> int:
    """Returns the parent's pid, or 0 if the process no longer exists."""
    try:
        with open(f"/proc/{pid}/stat", "rb") as stat:  # noqa: PTH123 - avoids importing pathlib
            return int(stat.read().rpartition(b")")[2].split()[1])
    except (OSError, IndexError):
        return 0


def kill_group(child: int) -> None:
    try:
        os.killpg(child, signal.SIGKILL)
    except ProcessLookupError:
        return


def remove(directories: list[str]) -> None:
    """Removes directories, with retries: other processes of the dead owner may write there until they are killed."""
    for _ in range(REMOVE_TRIES):
        for directory in directories:
            shutil.rmtree(directory, ignore_errors=True)
        if not any(os.path.lexists(directory) for directory in directories):
            return
        ready(limit_s=REMOVE_PAUSE_S)


if __name__ == "__main__":
    sys.exit(main())
