"""One ZooKeeper server shared by all xdist workers. The first user starts it, and it stops when the last one leaves.

A keeper process owns the server (shared_server_main.py). Users hold file locks, which the kernel releases when a
process dies, so there is no reference count. A process loses its lock when it closes any descriptor of that file, so it
must join each directory through only one handle.
"""

import contextlib
import json
import os
import signal
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import asdict
from pathlib import Path
from typing import IO, Any

from pytest_kcontroller.errors import StartError
from pytest_kcontroller.infra.docker.containers import START_TIMEOUT_S
from pytest_kcontroller.infra.supervision.processes import VARIABLE, owner_alive, session_of, state_of
from pytest_kcontroller.infra.supervision.supervisor import ready
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.infra.zookeeper.shared_server_main import LOG, USERS, SharedServerInfo, StartFailure
from pytest_kcontroller.runtime.atomic_files import write_atomically
from pytest_kcontroller.runtime.real import RealClock, RunStart

if sys.platform != "win32":
    import fcntl

KEEPER = "pytest_kcontroller.infra.zookeeper.shared_server_main"
STARTING = "starting.lock"
SERVER = "server.json"
KEEPER_TIMEOUT_S = START_TIMEOUT_S + 120.0
"""The timeout for the process that starts the shared server. It has its own for the image pull and the start."""
EXIT_TIMEOUT_S = 10.0
POLL_S = 0.02


class SharedServerHandle:
    """One xdist worker's access to the shared ZooKeeper. `directory` is unique to the run; `image` None is embedded."""

    def __init__(self, directory: Path, image: str | None) -> None:
        self._directory = directory
        self._image = image
        self._users: IO[str] | None = None
        """The lock file that each worker holds to keep the shared server running."""

    def join(self) -> SharedServerInfo:
        """Returns the shared server, starting it if necessary. Blocks. Raises StartError or EnvironmentFailure."""
        if self._users is None or not _is_linked(self._users):
            self.leave()
            self._users = self._locked_users()
        with self._starting():
            return self._recorded() or self._start()

    def replace(self, failed: SharedServerInfo) -> SharedServerInfo:
        """Replaces an unresponsive server. If several workers report the same one, it is replaced only once."""
        with self._starting():
            current = self._recorded()
            if current is not None and current != failed:
                return current
            if owner_alive(failed.keeper):
                with contextlib.suppress(ProcessLookupError):
                    os.kill(int(failed.keeper.partition("-")[0]), signal.SIGKILL)  # its server dies with it
            return self._start()

    def leave(self) -> None:
        """Releases the server, and waits for it to exit if this was the last user. Idempotent."""
        if self._users is None:
            return
        users, self._users = self._users, None
        with users:
            current = self._recorded() if _is_linked(users) else None
            last = current is not None and _is_last_user(users)
        if current is not None and last:
            _wait_ended(int(current.keeper.partition("-")[0]))

    def _locked_users(self) -> IO[str]:
        """Takes a shared lock on the users file. Retries if an exiting keeper removes the directory meanwhile."""
        while True:
            self._directory.mkdir(parents=True, exist_ok=True)
            with contextlib.suppress(FileNotFoundError):
                users = (self._directory / USERS).open("a+")
                fcntl.lockf(users, fcntl.LOCK_SH)
                if _is_linked(users):
                    return users
                users.close()

    @contextmanager
    def _starting(self) -> Iterator[None]:
        """Lets one worker at a time start or replace the server."""
        with (self._directory / STARTING).open("a") as starting:
            fcntl.lockf(starting, fcntl.LOCK_EX)
            yield

    def _recorded(self) -> SharedServerInfo | None:
        """Returns the recorded server, if its keeper is alive."""
        try:
            current = SharedServerInfo(**json.loads((self._directory / SERVER).read_bytes()))
        except FileNotFoundError:
            return None
        return current if owner_alive(current.keeper) else None

    def _start(self) -> SharedServerInfo:
        clock = RealClock(RunStart.now())
        report = self._start_keeper()
        if not report:
            where = self._directory / "keeper.log"
            seconds = clock.now_us() / 1e6
            raise StartError(
                "ZooKeeper",
                phase="the process that starts the shared server did not report back",
                seconds=seconds,
                log=where,
                command="",
            )
        if "server" not in report:
            raise StartFailure(**report).error(self._directory / LOG)
        server = SharedServerInfo(**report)
        with write_atomically(self._directory / SERVER) as file:
            file.write(json.dumps(asdict(server)).encode())
        return server

    def _start_keeper(self) -> dict[str, Any]:
        """Starts a keeper and returns its report, or an empty dict if there is none.

        The keeper has its own process group and outlives the worker that starts it.
        """
        status_read, status_write = os.pipe()
        os.set_inheritable(status_write, True)
        log = str(self._directory / "keeper.log")
        command = [
            sys.executable,
            "-P",
            "-m",
            KEEPER,
            str(self._directory),
            str(status_write),
            *filter(None, [self._image]),
        ]
        try:
            os.posix_spawn(
                sys.executable,
                command,
                {**os.environ, VARIABLE: session_of(os.getppid())},
                file_actions=[
                    (os.POSIX_SPAWN_OPEN, 0, os.devnull, os.O_RDONLY, 0),
                    (os.POSIX_SPAWN_OPEN, 1, log, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o644),
                    (os.POSIX_SPAWN_DUP2, 1, 2),
                ],
                setpgroup=0,
            )
        finally:
            os.close(status_write)
        with os.fdopen(status_read, "rb") as pipe:
            in_time = ready(pipe.fileno(), limit_s=scaled(KEEPER_TIMEOUT_S))
            return dict(json.loads(pipe.read() or "{}")) if in_time else {}


def _is_linked(file: IO[str]) -> bool:
    """Returns whether an open file has not been deleted."""
    return os.fstat(file.fileno()).st_nlink > 0


def _is_last_user(users: IO[str]) -> bool:
    """Returns whether no other process holds the lock. This may change the lock, so close the file afterwards."""
    try:
        fcntl.lockf(users, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True


def _wait_ended(pid: int) -> None:
    """Waits for the keeper to exit. The wait times out if another worker has just joined, since the keeper then stays."""
    for _ in range(int(scaled(EXIT_TIMEOUT_S) / POLL_S)):
        if state_of(pid) is None:  # also for a zombie: the worker that started the keeper does not reap it
            return
        ready(limit_s=POLL_S)
