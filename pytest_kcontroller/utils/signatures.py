"""Inspects a user's code without evaluating its annotations.

From Python 3.14, `inspect` evaluates them by default, and fails on a name that only type checkers import (PEP 649).
"""

from __future__ import annotations

import inspect
import sys
from collections.abc import Callable


def signature(function: Callable[..., object], *, follow_wrapped: bool = True) -> inspect.Signature:
    if sys.version_info >= (3, 14):
        from annotationlib import Format

        return inspect.signature(function, follow_wrapped=follow_wrapped, annotation_format=Format.STRING)
    return inspect.signature(function, follow_wrapped=follow_wrapped)


def has_annotations(cls: type) -> bool:
    """Whether the body of the class itself has any."""
    if sys.version_info >= (3, 14):
        from annotationlib import Format, get_annotations

        return bool(get_annotations(cls, format=Format.STRING))
    return bool(inspect.get_annotations(cls))
