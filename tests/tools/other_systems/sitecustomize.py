"""Makes every Python process look like another operating system, by removing what that system lacks.

Put this folder on PYTHONPATH and set PRETEND_PLATFORM to `darwin` or `win32`. This shows that the code does not need the
removed calls. It is no substitute for a test on that system.

`darwin` also has one loopback address, 256 descriptors, shorter socket paths and two monotonic clocks that differ.
"""

import errno
import os
import resource
import select
import selectors
import signal
import socket
import sys
import time
from types import ModuleType

PLATFORM = os.environ["PRETEND_PLATFORM"]
PROJECT_MODULES = ("pytest_kcontroller", "kcontroller_", "__main__")
LINUX_ONLY = {
    os: "sched_getaffinity sched_setaffinity pidfd_open memfd_create eventfd pipe2 fdatasync posix_fadvise posix_fallocate "
    "getrandom getxattr setxattr splice copy_file_range waitid P_PIDFD O_PATH O_TMPFILE O_DIRECT O_NOATIME",
    select: "epoll",
    selectors: "EpollSelector",
    signal: "pidfd_send_signal sigtimedwait sigwaitinfo SIGRTMIN SIGRTMAX SIGPWR",
    socket: "AF_NETLINK SO_PEERCRED TCP_KEEPIDLE TCP_QUICKACK TCP_USER_TIMEOUT",
}
POSIX_ONLY = {
    os: "fork killpg setsid pread register_at_fork",
    signal: "SIGHUP SIGURG SIGKILL SIGSTOP SIGCONT SIGCHLD SIGPIPE pthread_kill",
    socket: "AF_UNIX",
}
OPEN_MAX = 10240
SOCKET_PATH_BYTES = 104
ASLEEP_NS = 3600 * 10**9


def _caller():
    return sys._getframe(2).f_globals.get("__name__", "")


class _Sys(ModuleType):
    def __getattribute__(self, name):  # Python 3.14 can bypass a property of a module
        """Libraries get the real platform: they would load extension modules that exist only on the other system."""
        if name == "platform" and _caller().startswith(PROJECT_MODULES):
            return PLATFORM
        return super().__getattribute__(name)


def _hide_proc_and_prctl(event, arguments):
    """psutil is exempt: on other systems it has other sources than /proc."""
    if event == "ctypes.dlsym" and arguments[1] == "prctl":
        raise AttributeError("prctl")
    reads_proc = event in ("open", "os.listdir", "os.scandir") and str(arguments[0]).startswith(("/proc", "/sys/"))
    if reads_proc and not _caller().startswith("psutil"):
        raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), arguments[0])


def _apply_macos_limits(event, arguments):
    if event == "socket.bind":
        _check_address(arguments[1])
    elif event == "resource.setrlimit" and arguments[0] == resource.RLIMIT_NOFILE and arguments[1][0] > OPEN_MAX:
        raise ValueError("current limit exceeds maximum limit")


def _check_address(address):
    if not isinstance(address, tuple):
        if len(os.fsencode(address)) >= SOCKET_PATH_BYTES:
            raise OSError("AF_UNIX path too long")
    elif str(address[0]).startswith("127.") and address[0] != "127.0.0.1":
        raise OSError(errno.EADDRNOTAVAIL, "Can't assign requested address")


def _include_supervisors(event, arguments):
    """Drops the options with which a supervisor would skip this module."""
    if event == "subprocess.Popen" and arguments[1][1:3] == ["-I", "-S"]:
        arguments[1][1:3] = ["-P"]


def _limit_descriptors():
    """Limits only the first process, because children inherit a limit that was raised."""
    if "PRETEND_LIMITED" not in os.environ:
        os.environ["PRETEND_LIMITED"] = "1"
        _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (256, hard))


def _separate_clocks():
    """On macOS, CLOCK_MONOTONIC counts the time that the machine was asleep, and `time.monotonic` does not."""
    real_ns = time.clock_gettime_ns

    def read_ns(clock):
        return real_ns(clock) + (ASLEEP_NS if clock == time.CLOCK_MONOTONIC else 0)

    time.clock_gettime_ns = read_ns
    time.clock_gettime = lambda clock: read_ns(clock) / 1e9


def _remove(names_by_module):
    for module, names in names_by_module.items():
        for name in names.split():
            vars(module).pop(name, None)


_remove(LINUX_ONLY)
if hasattr(os, "process_cpu_count"):
    os.process_cpu_count = os.cpu_count  # as on any system without affinity masks
selectors.DefaultSelector = selectors.PollSelector
sys.addaudithook(_hide_proc_and_prctl)
if PLATFORM == "darwin":
    _limit_descriptors()
    _separate_clocks()
    sys.addaudithook(_apply_macos_limits)
    sys.addaudithook(_include_supervisors)
if PLATFORM == "win32":
    import asyncio  # noqa: F401 - the Linux variants of these need the calls when they are imported

    import psutil  # noqa: F401
    import pytest  # noqa: F401

    _remove(POSIX_ONLY)
    sys.modules.update(dict.fromkeys(("fcntl", "resource", "pwd", "grp", "termios")))
sys.__class__ = _Sys
