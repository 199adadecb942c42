"""Starts a worker process that, with all its descendants, never outlives its parent.

On Linux and macOS the tree is a process group, and on Windows a job object. Neither needs the worker's cooperation, so
both also stop a plugin that holds the GIL.
"""

import os
import signal
import subprocess
import sys
from collections.abc import Sequence
from contextlib import ExitStack, suppress
from typing import Any

INHERITS_DESCRIPTORS = sys.platform != "win32"
"""Whether `pass_fds` is available."""


class ProcessTree:
    """A command and its descendants. Ctrl-C on the terminal does not reach them. `options` are those of `Popen`.

    In a virtual environment on Windows, `process` is a launcher, and Python is its child.
    """

    def __init__(self, command: Sequence[str], **options: Any) -> None:
        with ExitStack() as cleanup:
            self.process = _start(command, options, cleanup)
            self._cleanup = cleanup.pop_all()

    def kill(self) -> None:
        """Kills all processes of the tree, and waits for `process`. Its pipes stay open."""
        self._cleanup.close()


if sys.platform == "win32":
    import psutil

    from pytest_kcontroller.runtime.windows_job import WindowsJob

    _CREATE_SUSPENDED = 0x4
    _EXIT_TIMEOUT_S = 5.0

    def _start(command: Sequence[str], options: dict[str, Any], cleanup: ExitStack) -> subprocess.Popen[bytes]:
        """The process is suspended until it is in the job, so that a launcher's child is in the job too."""
        job = WindowsJob()
        cleanup.callback(job.close)
        flags = subprocess.CREATE_NEW_PROCESS_GROUP | _CREATE_SUSPENDED
        process = subprocess.Popen(command, creationflags=flags, **options)
        cleanup.callback(_kill, process, job)
        job.add(process.pid)
        psutil.Process(process.pid).resume()
        return process

    def _kill(process: subprocess.Popen[bytes], job: WindowsJob) -> None:
        """Also waits for the descendants, because their open files cannot be deleted."""
        descendants: list[psutil.Process] = []
        with suppress(psutil.Error):
            descendants = psutil.Process(process.pid).children(recursive=True)
        job.terminate()
        process.kill()  # in case it never joined the job
        process.wait()
        with suppress(psutil.Error):
            psutil.wait_procs(descendants, _EXIT_TIMEOUT_S)

    def kill_own_tree() -> None:
        """Exits a worker whose parent has died. The job object kills its descendants."""
        os._exit(1)

    def interrupt_main_thread() -> None:
        """Acts like Ctrl-C in this process. `os.kill` would terminate it."""
        signal.raise_signal(signal.SIGINT)

else:
    _GUARD = 'read _; kill -s KILL -- "-$0"'
    """Kills a process group when stdin closes, which it does when the parent dies."""

    def _start(command: Sequence[str], options: dict[str, Any], cleanup: ExitStack) -> subprocess.Popen[bytes]:
        process = subprocess.Popen(command, start_new_session=True, **options)
        cleanup.callback(_kill, process)
        with suppress(FileNotFoundError):  # a container without a shell
            guard = subprocess.Popen(
                ["/bin/sh", "-c", _GUARD, str(process.pid)],
                stdin=subprocess.PIPE,
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
                start_new_session=True,
            )
            cleanup.enter_context(guard)
            cleanup.callback(guard.kill)
            cleanup.callback(_kill_group, process.pid)  # while the guard still runs
        return process

    def _kill(process: subprocess.Popen[bytes]) -> None:
        _kill_group(process.pid)
        process.wait()

    def _kill_group(pid: int) -> None:
        with suppress(ProcessLookupError, PermissionError):  # the latter for a zombie on macOS
            os.killpg(pid, signal.SIGKILL)

    def kill_own_tree() -> None:
        """Kills a worker whose parent has died, and its descendants."""
        _kill_group(os.getpid())

    def interrupt_main_thread() -> None:
        """Acts like Ctrl-C in this process."""
        os.kill(os.getpid(), signal.SIGINT)
