"""Records the exceptions that only a bug can cause, for the invariant `no-internal-errors`."""

from traceback import walk_tb

from pytest_kcontroller.model.history import NodeInternalError, Record
from pytest_kcontroller.utils.text import safe_repr

__all__ = ["BUGS", "record_if_bug"]

BUGS = (
    ArithmeticError,
    AssertionError,
    AttributeError,
    IndexError,
    KeyError,
    NameError,
    RuntimeError,
    StopIteration,
    TypeError,
    ValueError,
)
"""Faults and bad input raise none of these: a node reports them as its own errors, ZooKeeper's errors or OSError."""


def record_if_bug(record: Record, doing: str, error: Exception, *, code: str | None = None) -> None:
    """Records `node.internal-error` if `error`, which must have been raised, is one of BUGS.

    `doing` describes the activity that failed, and `code` identifies it.
    """
    if isinstance(error, BUGS):
        *_, (frame, _) = walk_tb(error.__traceback__)
        # Without a path or line number, so that the history is the same on every machine and after unrelated edits.
        raised_at = f"{frame.f_globals.get('__name__')}.{frame.f_code.co_qualname}"
        record(NodeInternalError(doing=doing, error=safe_repr(error), raised_at=raised_at, code=code))
