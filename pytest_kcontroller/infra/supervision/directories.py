"""Temporary directories that are removed however their owner dies. One guard process per owner tracks all of them."""

import atexit
import contextlib
import io
import os
import re
import secrets
import signal
import subprocess
import sys
import tempfile
import threading
from collections.abc import Iterator
from pathlib import Path

from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.supervision.processes import SESSION, SUPERVISOR, VARIABLE, session_id, temporary_prefix
from pytest_kcontroller.infra.supervision.supervisor import remove

EXIT_TIMEOUT_S = 5.0
"""How long an exiting owner waits for the guard before it removes the directories itself."""

_TEMPORARY = re.compile(rf"kcontroller-({SESSION.pattern})-[0-9a-f]{{8}}")

_lock = threading.Lock()
_guards: list[_Guard] = []
"""The guard process that removes this process's temporary directories, if it has been started."""


def temporary_name() -> str:
    """Returns a new directory name. It contains the session id, so that `kcontroller gc` can recognize orphans."""
    return temporary_prefix() + secrets.token_hex(4)


def owner_of_temporary(name: str) -> str | None:
    """Returns the session id in a name from `temporary_name`, or None for any other name."""
    return None if (found := _TEMPORARY.fullmatch(name)) is None else found[1]


def new_directory(parent: Path) -> Path:
    """Creates a directory under `parent` that is removed when this process exits, even by SIGKILL.

    The guard is notified before the directory exists. Raises EnvironmentFailure if it cannot be created.
    """
    directory = parent.absolute() / temporary_name()
    try:
        _register(directory)
        directory.mkdir(mode=0o700)
    except OSError as error:
        raise EnvironmentFailure(f"cannot create a temporary directory: {error}", where=str(directory)) from None
    return directory


@contextlib.contextmanager
def session_directory() -> Iterator[Path]:
    """Yields a new temporary directory and removes it when the block ends. Raises EnvironmentFailure."""
    directory = new_directory(Path(tempfile.gettempdir()))
    try:
        yield directory
    finally:
        remove([str(directory)])


def _register(directory: Path) -> None:
    with _lock:
        if _guards and not _guards[0].register(directory):
            _guards.clear()
        if not _guards:
            _guards.append(_Guard())
            _guards[0].register(directory)


class _Guard:
    """A process that removes the registered directories when the owner's pipe closes. The constructor raises OSError."""

    def __init__(self) -> None:
        self._owner = os.getpid()
        self._directories: list[str] = []
        read, write = os.pipe()
        self._pipe = io.FileIO(write, "w")  # closes at once, whereas gevent defers `os.close`
        try:
            self._process = subprocess.Popen(
                [sys.executable, "-I", "-S", SUPERVISOR, str(read), "-1", "--"],
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
                cwd="/",
                env={**os.environ, VARIABLE: session_id()},
                pass_fds=(read,),
                process_group=0,  # survives a signal to the owner's group (Ctrl-C, a CI timeout)
            )
        except OSError:
            self._pipe.close()
            raise
        finally:
            os.close(read)
        atexit.register(self._stop)

    def register(self, directory: Path) -> bool:
        """Registers a directory. Returns False if the guard has exited, or if this process is a fork of its owner."""
        if os.getpid() != self._owner:
            self._stop()
            return False
        try:
            self._pipe.write(os.fsencode(directory) + b"\0")  # short enough to be atomic
        except OSError:  # the guard was killed, or this process's descriptors were closed
            self._stop()
            return False
        self._directories.append(str(directory))
        return True

    def _stop(self) -> None:
        atexit.unregister(self._stop)
        with contextlib.suppress(OSError):
            self._pipe.close()
        if os.getpid() == self._owner:
            self._process.send_signal(signal.SIGCONT)  # in case it was paused
            self._wait()
        else:
            self._process.returncode = 0  # the guard is not a child of this fork

    def _wait(self) -> None:
        try:
            self._process.wait(EXIT_TIMEOUT_S)
        except subprocess.TimeoutExpired:  # a fork of this process may hold the pipe open
            remove(self._directories)
            self._process.kill()
            with contextlib.suppress(subprocess.TimeoutExpired):
                self._process.wait(EXIT_TIMEOUT_S)
