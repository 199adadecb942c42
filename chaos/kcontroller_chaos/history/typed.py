"""The types of history events as readers get them. Type checkers read `typed.pyi`, which `make generated` writes.

There, `NodeStartedLine` is a read-only TypedDict with the fields of `NodeStarted`, and `LeaderElectedRow` is one
partition of the batch `LeaderElected`. At run time, events are plain mappings, and this module only supplies the names.
"""

from collections.abc import Mapping
from typing import Any


def returns_lines[Method](method: Method) -> Method:
    """Tells type checkers that `method(NodeStarted)` returns a tuple of `NodeStartedLine`, and so on for each kind."""
    return method


def yields_rows[Method](method: Method) -> Method:
    """Tells type checkers that `method(LeaderElected)` yields `LeaderElectedRow`, and so on for each batch."""
    return method


def __getattr__(name: str) -> object:
    if name.endswith(("Line", "Row")):
        return Mapping[str, Any]
    raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
