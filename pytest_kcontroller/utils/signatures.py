"""Inspects a user's code without evaluating its annotations, which may name what only type checkers import."""

from __future__ import annotations

import inspect
from annotationlib import Format, get_annotations
from collections.abc import Callable


def signature(function: Callable[..., object], *, follow_wrapped: bool = True) -> inspect.Signature:
    return inspect.signature(function, follow_wrapped=follow_wrapped, annotation_format=Format.STRING)


def has_annotations(cls: type) -> bool:
    """Whether the body of the class itself has any."""
    return bool(get_annotations(cls, format=Format.STRING))
