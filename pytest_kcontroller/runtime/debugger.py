"""Detects that a debugger has stopped a thread, so that time limits can pause."""

import os
import sys
import traceback
from collections.abc import Iterator
from contextlib import contextmanager

_WAITING_FUNCTIONS = {
    # pdb and the debuggers that build on it
    "bdb.py": ("dispatch_line", "dispatch_call", "dispatch_return", "dispatch_exception", "dispatch_opcode"),
    # PyCharm and debugpy (VS Code)
    "pydevd.py": ("do_wait_suspend", "_do_wait_suspend"),
}


def is_stopped_in_debugger() -> bool:
    """Returns whether any thread is waiting for a debugger's next command."""
    for innermost in sys._current_frames().values():
        for frame, _ in traceback.walk_stack(innermost):
            file = frame.f_code.co_filename.rpartition(os.sep)[2]
            if frame.f_code.co_name in _WAITING_FUNCTIONS.get(file, ()):
                return True
    return False


def has_debugger() -> bool:
    """Whether pdb has been used in this process, or an IDE's debugger is attached to it."""
    return "pdb" in sys.modules or "pydevd" in sys.modules


@contextmanager
def ignoring_breakpoints() -> Iterator[None]:
    """Makes `breakpoint()` do nothing, in all threads."""
    hook = sys.breakpointhook
    if hook is _ignore:  # another thread's run will restore it
        yield
        return
    sys.breakpointhook = _ignore
    try:
        yield
    finally:
        sys.breakpointhook = hook


def _ignore(*args: object, **kwargs: object) -> None:
    pass
