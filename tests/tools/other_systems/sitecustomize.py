"""Makes every Python process look like another operating system, by removing what that system lacks.

Put this folder on PYTHONPATH and set PRETEND_PLATFORM to `darwin` or `win32`. This shows that the code does not need the
removed calls. It is no substitute for a test on that system.
"""

import errno
import os
import select
import selectors
import signal
import socket
import sys
from types import ModuleType

PLATFORM = os.environ["PRETEND_PLATFORM"]
PROJECT_MODULES = ("pytest_kcontroller", "kcontroller_", "__main__")
LINUX_ONLY = {
    os: "sched_getaffinity sched_setaffinity pidfd_open memfd_create eventfd pipe2 fdatasync posix_fadvise posix_fallocate "
    "getrandom getxattr setxattr splice copy_file_range waitid P_PIDFD O_PATH O_TMPFILE O_DIRECT O_NOATIME",
    select: "epoll",
    selectors: "EpollSelector",
    signal: "pidfd_send_signal sigtimedwait sigwaitinfo SIGRTMIN SIGRTMAX SIGPWR",
    socket: "SO_PEERCRED TCP_KEEPIDLE TCP_QUICKACK TCP_USER_TIMEOUT",
}
POSIX_ONLY = {
    os: "fork killpg setsid pread register_at_fork",
    signal: "SIGHUP SIGURG SIGKILL SIGSTOP SIGCONT SIGCHLD SIGPIPE pthread_kill",
    socket: "AF_UNIX",
}


def _caller():
    return sys._getframe(2).f_globals.get("__name__", "")


class _Sys(ModuleType):
    @property
    def platform(self):
        """Libraries get the real value: they would load extension modules that exist only on the other system."""
        return PLATFORM if _caller().startswith(PROJECT_MODULES) else vars(self)["platform"]


def _hide_proc_and_prctl(event, arguments):
    """psutil is exempt: on other systems it has other sources than /proc."""
    if event == "ctypes.dlsym" and arguments[1] == "prctl":
        raise AttributeError("prctl")
    reads_proc = event in ("open", "os.listdir", "os.scandir") and str(arguments[0]).startswith(("/proc", "/sys/"))
    if reads_proc and not _caller().startswith("psutil"):
        raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), arguments[0])


def _remove(names_by_module):
    for module, names in names_by_module.items():
        for name in names.split():
            vars(module).pop(name, None)


_remove(LINUX_ONLY)
selectors.DefaultSelector = selectors.PollSelector
sys.addaudithook(_hide_proc_and_prctl)
if PLATFORM == "win32":
    import asyncio  # noqa: F401 - the Linux variants of these need the calls when they are imported

    import psutil  # noqa: F401
    import pytest  # noqa: F401

    _remove(POSIX_ONLY)
    sys.modules.update(dict.fromkeys(("fcntl", "resource", "pwd", "grp", "termios")))
sys.__class__ = _Sys
