"""The one place that reads annotations. They may name what only type checkers import, so none has to be evaluable."""

import inspect
from annotationlib import Format, ForwardRef, get_annotations
from collections.abc import Callable
from typing import Any, get_args, get_type_hints


def type_hints(owner: Any, *, include_extras: bool = False) -> dict[str, Any]:
    """Returns those of a function, or of a class and its bases. A name that does not exist becomes a `ForwardRef`."""
    return get_type_hints(owner, include_extras=include_extras, format=Format.FORWARDREF)


def is_resolved(hint: Any) -> bool:
    return not isinstance(hint, ForwardRef) and all(map(is_resolved, get_args(hint)))


def annotated_names(cls: type) -> list[str]:
    """Returns those in the body of the class itself."""
    return list(get_annotations(cls, format=Format.STRING))


def signature(function: Callable[..., object], *, follow_wrapped: bool = True) -> inspect.Signature:
    """Its annotations are strings."""
    return inspect.signature(function, follow_wrapped=follow_wrapped, annotation_format=Format.STRING)
