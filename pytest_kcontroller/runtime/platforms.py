"""What differs between Linux, macOS and Windows.

A `require_` check runs before the code that needs the system, so the user gets one clear error.
"""

import os
import re
import signal
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from pathlib import Path
from types import FrameType

from pytest_kcontroller.errors import UsageError

WINDOWS = sys.platform == "win32"
LINUX = sys.platform.startswith("linux")
MACOS = sys.platform == "darwin"
SIM_OPTION = "--kc-backend=sim"
USE_SIM = f"use {SIM_OPTION} with pytest or --backend sim with kcontroller"
USE_LINUX = (
    "run in WSL 2 or a Linux container" if WINDOWS else "run in a Linux container: kcontroller runner -- COMMAND"
)
TERMINATION_SIGNALS = tuple(signal.Signals[name] for name in ("SIGTERM", "SIGHUP", "SIGBREAK") if hasattr(signal, name))
"""The signals besides Ctrl-C that request an exit."""

_MACOS_OPEN_MAX = 10240
_NAMES = {"darwin": "macOS", "win32": "Windows"}
_FORBIDDEN_ON_WINDOWS = re.compile(r'(?i)^(?P<device>con|prn|aux|nul|com\d|lpt\d)(?=\.|$)|[<>:"/\\|?*\x00-\x1f]|[. ]$')


def require_linux(feature: str, *, instead: str = USE_SIM, on_linux: str = USE_LINUX) -> None:
    """Raises UsageError unless this is Linux. The hint has `instead`, if any, which works here, and then `on_linux`."""
    if not LINUX:
        what = f"{feature} needs Linux, and this is {_NAMES.get(sys.platform, sys.platform)}"
        raise UsageError(what, hint=f"{instead}, or {on_linux}" if instead else on_linux)


def require_posix(feature: str, *, instead: str = USE_SIM) -> None:
    """Like `require_linux`, but accepts macOS, which has the signals and file locks that real servers need."""
    if WINDOWS:
        require_linux(feature, instead=instead)


def raise_macos_descriptor_limit() -> None:
    """Lets this process and its later children open more than the 256 files that macOS allows by default.

    The hard limit is usually infinite there, and setrlimit(2) may reject a soft limit above OPEN_MAX.
    """
    if sys.platform == "darwin":
        import resource

        soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
        if soft < _MACOS_OPEN_MAX:
            with suppress(ValueError, OSError):  # `kcontroller doctor` reports a limit that is too low
                resource.setrlimit(resource.RLIMIT_NOFILE, (min(_MACOS_OPEN_MAX, hard), hard))


def usable_cpus() -> int:
    """Returns the number of CPUs that this process may use, by its affinity mask and its container's quota."""
    from pytest_kcontroller.runtime.quotas import cpu_quota  # every pytest run imports this module

    cpus = len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1
    return int(min(cpus, cpu_quota()))


def relative_path(path: str | Path, start: str | Path) -> str:
    """Like `os.path.relpath`, with `/` on every system. A path on another Windows drive stays absolute."""
    try:
        return Path(os.path.relpath(path, start)).as_posix()
    except ValueError:
        return Path(path).as_posix()


def file_name(name: str) -> str:
    """Returns `name`, changed only if this system forbids it for a file or a directory, as Windows does `aux`."""
    return _FORBIDDEN_ON_WINDOWS.sub(lambda found: f"{found['device'] or ''}_", name) if WINDOWS else name


def waking() -> AbstractContextManager[Callable[[], None]]:
    """Provides a function with which another thread interrupts a blocking call of this thread, if it is the main one.

    The function sends a signal whose handler does nothing. On Windows, that interrupts only `time.sleep`.
    """
    if threading.current_thread() is not threading.main_thread():
        return nullcontext(lambda: None)
    return _waking_by_sigint() if WINDOWS else _waking_by_sigurg()


@contextmanager
def _waking_by_sigurg() -> Iterator[Callable[[], None]]:
    """Uses SIGURG, which a process without a handler ignores."""
    if sys.platform == "win32":
        raise OSError("Windows has no SIGURG")  # `waking` uses SIGINT there
    thread = threading.get_ident()

    def wake() -> None:
        if thread in sys._current_frames():  # under gevent it is the id of a greenlet, which could crash libc
            signal.pthread_kill(thread, signal.SIGURG)

    if signal.getsignal(signal.SIGURG) != signal.SIG_DFL:
        yield wake
        return
    signal.signal(signal.SIGURG, lambda *_: None)
    try:
        yield wake
    finally:
        signal.signal(signal.SIGURG, signal.SIG_DFL)


@contextmanager
def _waking_by_sigint() -> Iterator[Callable[[], None]]:
    """Uses SIGINT, the only signal that ends a sleep on Windows. A real Ctrl-C reaches the previous handler."""
    previous = signal.getsignal(signal.SIGINT)
    sent = threading.Event()

    def handle(number: int, frame: FrameType | None) -> None:
        if sent.is_set():
            sent.clear()
        elif callable(previous):
            previous(number, frame)

    def wake() -> None:
        if signal.getsignal(signal.SIGINT) is handle:
            sent.set()
            signal.raise_signal(signal.SIGINT)

    if callable(previous) or previous == signal.SIG_IGN:
        signal.signal(signal.SIGINT, handle)
    try:
        yield wake
    finally:
        if signal.getsignal(signal.SIGINT) is handle:
            signal.signal(signal.SIGINT, previous)
