"""Cheap value classes, for objects that are created by the hundred thousand.

A `value` is frozen only for type checkers. A real frozen dataclass sets each field through `object.__setattr__`, which
triples the cost of construction. Classes that plugins receive must therefore be real frozen dataclasses.

Calling a class with keywords builds a dictionary first. `fast_constructor` generates a function that avoids this and
takes a third of the time. It fills a frozen dataclass through the descriptors of its slots.
"""

from __future__ import annotations

import dataclasses
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from dataclasses import dataclass as value
else:

    def value(*, frozen, **options):
        """Used as `@value(frozen=True, slots=True)`: a hashable dataclass that is immutable by convention only."""
        return dataclasses.dataclass(unsafe_hash=frozen, **options)


def fast_constructor[K: type](kind: K) -> K:
    """Returns a keyword-only constructor of a dataclass or `value`. A field with a default factory is required."""
    fields = dataclasses.fields(kind)
    if hasattr(kind, "__post_init__"):
        raise TypeError(f"{kind.__name__} has a __post_init__, which a fast constructor would skip")
    namespace: dict[str, Any] = {"kind": kind, "new": object.__new__}
    namespace |= {f"default_{field.name}": field.default for field in fields}
    parameters = [
        field.name if field.default is dataclasses.MISSING else f"{field.name}=default_{field.name}"
        for field in fields
        if field.init
    ]
    values = {field.name: field.name if field.init else f"default_{field.name}" for field in fields}
    if "__setattr__" in vars(kind):  # frozen
        namespace |= {f"set_{name}": getattr(kind, name).__set__ for name in values}
        assignments = [f"set_{name}(self, {given})" for name, given in values.items()]
    else:
        assignments = [f"self.{name} = {given}" for name, given in values.items()]
    source = [f"def make(*, {', '.join(parameters)}):", "self = new(kind)", *assignments, "return self"]
    exec("\n    ".join(source), namespace)
    constructor: K = namespace["make"]
    return constructor


__all__ = ["fast_constructor", "value"]
