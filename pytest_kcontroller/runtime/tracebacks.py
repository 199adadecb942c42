"""Formats the frames of plugin code. A traceback has no path of this machine, so a history may store it."""

import linecache
import os
import sys
import traceback
from collections.abc import Iterable
from pathlib import Path
from types import FrameType

from pytest_kcontroller.utils.text import printable, safe_repr

MAX_FRAMES = 20
MAX_CAUSES = 3

_PACKAGE_DIR = f"{Path(__file__).parents[1]}{os.sep}"
_SIBLING_PACKAGES = ("kcontroller_plugins", "kcontroller_chaos", "kcontroller_reports")
_INSTALL_DIRS = ("site-packages", "dist-packages")
_STDLIB_DIR = f"{Path(os.__file__).parent}{os.sep}"


def is_framework_file(file: str) -> bool:
    """Returns whether the file belongs to this package or to the standard library."""
    return file.startswith((_PACKAGE_DIR, "<")) or (file.startswith(_STDLIB_DIR) and "site-packages" not in file)


def is_framework_frame(frame: FrameType) -> bool:
    """Like `is_framework_file`, but includes the built-in plugins and base classes."""
    return is_framework_file(frame.f_code.co_filename) or _top_package(frame) in _SIBLING_PACKAGES


def failed_line(error: BaseException) -> str:
    """Returns PATH:LINE of the innermost frame of the user's code or, without one, of any code.

    An installed package counts as the user's only if the framework called it. Any other is a library.
    """
    frames = list(traceback.walk_tb(error.__traceback__))
    outside = [(frame, number) for frame, number in frames if not is_framework_frame(frame)]
    own = []
    for frame, number in outside:
        is_installed = any(name in frame.f_code.co_filename for name in _INSTALL_DIRS)
        if not is_installed or _top_package(frame) == _top_package(outside[0][0]):
            own.append((frame, number))
    if not frames:
        return ""
    frame, number = (own or frames)[-1]
    return f"{frame.f_code.co_filename}:{number}"


def at_failed_line(error: BaseException) -> str:
    """Returns ` at PATH:LINE`. Empty for an error of a base class, whose line would not help the user."""
    has_user_code = any(not is_framework_frame(frame) for frame, _ in traceback.walk_tb(error.__traceback__))
    return f" at {failed_line(error)}" if has_user_code else ""


def _top_package(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__")).partition(".")[0]


def format_traceback(error: BaseException, max_causes: int = MAX_CAUSES) -> str:
    """Formats an exception after its causes. An exception without a frame of plugin code is left out."""
    blocks = []
    cause = error.__cause__ if error.__suppress_context__ else error.__context__
    if cause is not None and max_causes:
        blocks.append(format_traceback(cause, max_causes - 1))
    if frames := _format_frames(traceback.walk_tb(error.__traceback__)):
        message = f"{type(error).__name__}: {safe_repr(error, str)}".removesuffix(": ")
        blocks.append(f"Traceback (most recent call last):\n{frames}\n{message}")
    return "\nThat exception led to this one:\n".join(filter(None, blocks))


def format_stack(thread: int | None) -> str:
    """Formats the plugin code that a thread is executing. Empty if there is none."""
    innermost = sys._current_frames().get(thread or 0)
    if innermost is None:
        return ""
    stack = list(traceback.walk_stack(innermost))
    frames = _format_frames(reversed(stack))
    return f"Stack (most recent call last):\n{frames}" if frames else ""


def _format_frames(frames: Iterable[tuple[FrameType, int]]) -> str:
    own = [(frame, number) for frame, number in frames if not is_framework_file(frame.f_code.co_filename)]
    lines = []
    for frame, number in own[-MAX_FRAMES:]:
        lines.append(f'  File "{_path_in_package(frame)}", line {number}, in {frame.f_code.co_name}')
        if source := linecache.getline(frame.f_code.co_filename, number or 0, frame.f_globals).strip():
            lines.append(f"    {source}")
    return "\n".join(map(printable, lines))


def _path_in_package(frame: FrameType) -> str:
    """Returns `package/module.py`, which is the same on the host and in a container."""
    file = frame.f_code.co_filename.rpartition(os.sep)[2]
    package = str(frame.f_globals.get("__package__") or "")
    return f"{package.replace('.', '/')}/{file}" if package else file
