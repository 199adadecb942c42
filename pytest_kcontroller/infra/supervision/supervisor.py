"""Kills a child process when its owner dies. Runs as `python -I -S supervisor.py` and imports only the standard
library.

    supervisor.py OWNER_FD STATUS_FD [--stay] CLEANUP... -- [COMMAND ...]

OWNER_FD is the read end of a pipe whose write end only the owner holds, so end of file means that the owner has died,
even by SIGKILL. The child's process group then gets SIGKILL (paused processes too) and the CLEANUP directories are
removed. A byte on OWNER_FD kills the group without removing anything. STATUS_FD gets two lines: the pids of the child
and the supervisor, and later the child's exit status (negative for a signal).

Without a COMMAND, the owner writes zero-terminated directory names to OWNER_FD, and they are removed at end of file.
STATUS_FD is not used then.

The child's descendants die with it. Those that left its group (a daemon calls setsid) are adopted by this process when
their parents exit (PR_SET_CHILD_SUBREAPER), and killed then. With --stay they outlive the child: this process
runs until the last one has exited or the owner has them killed, and reports the last one's status on a third line.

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

PR_SET_PDEATHSIG = 1
PR_SET_CHILD_SUBREAPER = 36
REMOVE_TRIES = 100
REMOVE_PAUSE_S = 0.05
KILL_TRIES = 1000
REAP_PAUSE_S = 0.005
STAY = "--stay"


def main() -> int:
    owner = int(sys.argv[1])
    status = int(sys.argv[2])
    split = sys.argv.index("--")
    stay = sys.argv[3] == STAY
    cleanup = sys.argv[3 + stay : split]
    command = sys.argv[split + 1 :]
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    if not command:
        remove(read_directories(owner))
    else:
        supervise(owner, status, cleanup, lambda: execute(command), stay=stay)
    return 0


def read_directories(owner: int) -> list[str]:
    """Reads directory names from the owner's pipe until end of file."""
    names = b""
    while part := os.read(owner, 65536):
        names += part
    return [os.fsdecode(name) for name in names.split(b"\0")[:-1]]


def supervise(
    owner: int, status: int, cleanup: list[str], run_child: Callable[[], None], *, stay: bool = False
) -> None:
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
    if stay and code is not None:
        code = watch_rest(owner, wake_read, code) if report(status, code) else None
    elif code is not None:
        kill_group(child)
    kill_descendants()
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
    # exec preserves ignored and blocked signals. Python ignores SIGPIPE, nohup SIGHUP, and a shell's `&` SIGQUIT.
    for number in sorted(signal.valid_signals() - {signal.SIGKILL, signal.SIGSTOP}):
        signal.signal(number, signal.SIG_DFL)
    signal.pthread_sigmask(signal.SIG_SETMASK, ())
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
    """Waits for the child to exit. Returns its status, or None if the owner died."""
    while True:
        readable = ready(owner, wake)
        if wake in readable:
            os.read(wake, 512)
            if (code := reap().get(child)) is not None:
                return code
        if owner in readable:
            request = os.read(owner, 1)
            kill_group(child)
            kill(child)  # it may have moved to another group
            _, raw = os.waitpid(child, 0)
            kill_descendants()
            return os.waitstatus_to_exitcode(raw) if request else None


def watch_rest(owner: int, wake: int, code: int) -> int | None:
    """Waits until no descendant is left or the owner requests a kill.

    Returns the status of the last one, `code` if there was none, or None if the owner died.
    """
    while has_children():
        if owner in ready(owner, wake):
            return -signal.SIGKILL if os.read(owner, 1) else None
        os.read(wake, 512)
        *_, code = code, *reap().values()
    return code


def ready(*descriptors: int, limit_s: float | None = None) -> list[int]:
    """Waits for descriptors to become readable and returns them, or an empty list after `limit_s`.

    Uses poll because select rejects descriptors from 1024 up, and inherited ones keep the owner's numbers.
    """
    poller = select.poll()
    for descriptor in descriptors:
        poller.register(descriptor, select.POLLIN)
    return [descriptor for descriptor, _ in poller.poll(None if limit_s is None else limit_s * 1000)]


def reap() -> dict[int, int]:
    """Reaps all exited children, including adopted ones. Returns their statuses by pid."""
    codes: dict[int, int] = {}
    while True:
        try:
            pid, raw = os.waitpid(-1, os.WNOHANG)
        except ChildProcessError:
            return codes
        if not pid:
            return codes
        codes[pid] = os.waitstatus_to_exitcode(raw)


def has_children() -> bool:
    """Whether this process has adopted a child that is not yet reaped. Outside Linux nothing is adopted."""
    if sys.platform != "linux":
        return False
    try:
        os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOHANG | os.WNOWAIT)
    except ChildProcessError:
        return False
    return True


def kill_descendants() -> None:
    """Kills and reaps descendants until none is left, also those that are forked meanwhile."""
    for _ in range(KILL_TRIES):
        reap()
        if not has_children():
            return
        for pid in descendants(os.getpid()):
            kill(pid)
        ready(limit_s=REAP_PAUSE_S)


def descendants(*roots: int) -> list[int]:
    """Returns the descendants of `roots`, including zombies. A parent comes before its children. Needs Linux."""
    if not roots or sys.platform != "linux":
        return []
    children: dict[int, list[int]] = {}
    for name in filter(str.isdigit, os.listdir("/proc")):  # noqa: PTH208 - avoids importing pathlib
        children.setdefault(parent_of(name), []).append(int(name))
    # A process whose parent exited during the scan has been adopted since its entry was read.
    listed = {pid for siblings in children.values() for pid in siblings}.difference(children.get(0, ()))
    for parent in [parent for parent in children if parent and parent not in listed]:
        for pid in children.pop(parent):
            children.setdefault(parent_of(str(pid)), []).append(pid)
    found = [child for root in roots for child in children.pop(root, ())]
    for pid in found:  # the list grows
        found.extend(children.pop(pid, ()))
    return found


def parent_of(pid: str) -> int:
    """Returns the parent's pid, or 0 if the process no longer exists."""
    try:
        with open(f"/proc/{pid}/stat", "rb") as stat:  # noqa: PTH123 - avoids importing pathlib
            return int(stat.read().rpartition(b")")[2].split()[1])
    except OSError, IndexError:
        return 0


def kill(pid: int) -> None:
    try:
        os.kill(pid, signal.SIGKILL)
    except ProcessLookupError, PermissionError:
        return


def kill_group(child: int) -> None:
    kill(-child)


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
