"""Describes an exception from a plugin's import, hooks or constructor: its message, its traceback and a hint."""

import traceback
from pathlib import Path

from pytest_kcontroller.plugin.importing import ROOT_VARIABLE, current_directory
from pytest_kcontroller.runtime.plugin_guard import CallAborted, CallTimeoutError
from pytest_kcontroller.runtime.scale import VARIABLE
from pytest_kcontroller.utils.text import printable_lines, safe_repr

WHERE = "run the command in its directory, or put that directory on PYTHONPATH"

_LOADERS = ("pytest_kcontroller.", "kcontroller_plugins.", "importlib", "_pytest.")

INTERRUPTS = (KeyboardInterrupt, CallAborted)
"""Ctrl-C and timeouts propagate through plugin code. Every other BaseException counts as the plugin's failure, so that
a `pytest.importorskip` in a plugin does not turn a missing plugin into a skipped test."""


def format_exception(error: BaseException) -> str:
    """Formats an exception as one line. `error_location` gives the location of a SyntaxError."""
    if isinstance(error, CallTimeoutError):
        return str(error)
    text = error.msg if isinstance(error, SyntaxError) else error_text(error)
    return f"{type(error).__name__}: {text}" if text else type(error).__name__


def error_text(error: BaseException) -> str:
    """Returns an exception's message, with its lines joined."""
    try:
        lines = str(error).splitlines()
    except Exception:  # noqa: BLE001  # plugin code may raise anything
        return safe_repr(error, str)
    return safe_repr(" ".join(map(str.strip, lines)), str)


def with_traceback(hint: str, error: BaseException) -> str:
    """Appends the traceback to a hint, from the first frame that is not the loader's, if there is one."""
    frames = error.__traceback__
    while frames is not None and str(frames.tb_frame.f_globals.get("__name__")).startswith(_LOADERS):
        frames = frames.tb_next
    if frames is None:
        return hint
    text = "".join(traceback.format_exception(type(error), error, frames))
    return f"{hint}\n{printable_lines(text.rstrip())}"


def error_location(module: str, error: BaseException) -> str:
    """Returns the innermost FILE:LINE in the module's package; empty if none of its code ran."""
    if isinstance(error, SyntaxError) and error.filename and not error.filename.startswith("<"):
        return f"{error.filename}:{error.lineno}"
    package = module.partition(".")[0]
    location = ""
    for frame, line in traceback.walk_tb(error.__traceback__):
        if str(frame.f_globals.get("__name__")).partition(".")[0] == package:
            location = f"{frame.f_code.co_filename}:{line}"
    return location


def import_hint(module: str, error: BaseException, *, conftest: bool = False) -> str:
    """Returns a hint for a plugin that cannot be imported."""
    if isinstance(error, CallTimeoutError):
        return f"fix the plugin; if it is only slow, {VARIABLE}=2 doubles the timeout"
    if error_location(module, error):
        return "fix the plugin"
    if conftest:
        return f"run the command in pytest's rootdir, or set {ROOT_VARIABLE} to that directory"
    if "/" in module or module.endswith(".py"):
        return f"give the module name (`{Path(module).stem}`) instead of the file name, and {WHERE}"
    if isinstance(error, ModuleNotFoundError) and error.name and f"{module}.".startswith(f"{error.name}."):
        return f"install the plugin, {WHERE}"
    return "give the module name, as in `import my_plugin`"


def shadowing_hint(plugin: object) -> str:
    """Returns a hint if another module was imported instead of a file in the current directory; otherwise empty."""
    name = getattr(plugin, "__name__", "")
    local = current_directory() / f"{name}.py"
    if not local.is_file() or Path(getattr(plugin, "__file__", None) or "").resolve() == local.resolve():
        return ""
    return f"rename {local.name}: a standard or installed module is also called {name}, and takes precedence"
