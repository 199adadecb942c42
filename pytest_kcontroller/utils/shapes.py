"""Checks a value from a file or a marker against a declared shape, and converts it into dataclasses.

Campaign files use `Key` instead, which also has units and help texts.
"""

import dataclasses
import json
import math
from collections.abc import Callable, Mapping
from dataclasses import MISSING, dataclass, replace
from functools import partial
from types import NoneType
from typing import Annotated, Any, NamedTuple, Union, get_args, get_origin

from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.utils.type_hints import type_hints

_SHOWN_CHARACTERS = 40


class _Absent:
    """The value of a key that an object does not have."""


_ABSENT = _Absent()


class Problem(NamedTuple):
    """What is wrong with a value. `path` leads to the wrong part, such as `.ops[0].path`."""

    what: str
    path: str = ""
    hint: str = ""

    def below(self, step: str) -> Problem:
        return self._replace(path=step + self.path)

    def __str__(self) -> str:
        return f"`{self.path.removeprefix('.')}` {self.what}" if self.path else self.what


@dataclass(frozen=True, slots=True)
class Shape:
    """The valid values at one place. `name` completes "must be ...". A bool is valid only if `types` lists it."""

    name: str
    types: tuple[type, ...]
    content: Callable[[Any], Problem | None] | None = None
    """Checks a value that has one of the `types` and is not None."""
    convert: Callable[[Any], Any] = lambda value: value
    """Turns a valid value other than None into the result of `read`."""

    def problem(self, value: Any) -> Problem | None:
        if type(value) not in self.types:
            if value is _ABSENT:
                return Problem("is missing")
            if type(value) is bool or not isinstance(value, self.types):
                return _mismatch(self.name, value)
        return None if self.content is None or value is None or value is _ABSENT else self.content(value)

    def accepts(self, value: Any) -> bool:
        return self.problem(value) is None

    def read(self, value: Any, *, prefix: str = "", where: str = "", hint: str = "") -> Any:
        """Returns the converted value. Raises UsageError with `hint`, unless the problem has a more specific one."""
        if problem := self.problem(value):
            raise UsageError(f"{prefix}{problem}", where=where, hint=problem.hint or hint)
        return None if value is None else self.convert(value)

    def narrow(self, name: str, test: Callable[[Any], object]) -> Shape:
        """Returns the shape of those valid values that also pass `test`."""

        def content(value: Any) -> Problem | None:
            return self.problem(value) or (None if test(value) else _mismatch(name, value))

        return replace(self, name=name, content=content)


def _mismatch(name: str, value: Any) -> Problem:
    text = json.dumps(value, default=repr, skipkeys=True)
    shown = text if len(text) <= _SHOWN_CHARACTERS else f"{text[:_SHOWN_CHARACTERS]}..."
    return Problem(f"must be {name}, not {shown}")


ANY = Shape("any value", (str, int, bool, list, dict, NoneType, object))  # the common types, for speed
BOOLEAN = Shape("true or false", (bool,))
INTEGER = Shape("an integer", (int,))
NUMBER = Shape("a number", (int, float))
STRING = Shape("a string", (str,))
LIST = Shape("a list", (list, tuple))
OBJECT = Shape("an object", (dict, Mapping))


def integer(minimum: int, maximum: float = math.inf, noun: str = "an integer") -> Shape:
    bounds = f"of at least {minimum}" if maximum == math.inf else f"from {minimum} to {maximum}"
    return INTEGER.narrow(f"{noun} {bounds}", lambda value: minimum <= value <= maximum)


def one_of(*names: str) -> Shape:
    return STRING.narrow(" or ".join(map(json.dumps, names)), names.__contains__)


def nullable(shape: Shape) -> Shape:
    return replace(shape, name=f"{shape.name} or null", types=(*shape.types, NoneType))


def optional(shape: Shape) -> Shape:
    """Lets a record omit the field."""
    return replace(shape, types=(*shape.types, _Absent))


def list_of(items: Shape) -> Shape:
    """`read` returns a tuple."""
    types = items.types
    nested = items.content is not None

    def content(value: list[Any]) -> Problem | None:
        for index, item in enumerate(value):
            if (nested or type(item) not in types) and (found := items.problem(item)):
                return found.below(f"[{index}]")
        return None

    return replace(LIST, content=content, convert=lambda value: tuple(map(items.convert, value)))


def row(*columns: Shape) -> Shape:
    """A list with one item for each of the `columns`. `read` returns a tuple."""

    def content(value: list[Any]) -> Problem | None:
        if len(value) != len(columns):
            return _mismatch(f"a list of length {len(columns)}", value)
        for index, item in enumerate(value):
            if found := columns[index].problem(item):
                return found.below(f"[{index}]")
        return None

    return replace(LIST, content=content, convert=tuple)


def mapping_of(values: Shape) -> Shape:
    def content(value: Mapping[str, Any]) -> Problem | None:
        for key, item in value.items():
            if found := values.problem(item):
                return found.below(f"[{json.dumps(key)}]")
        return None

    return replace(OBJECT, content=content)


def record(fields: Mapping[str, Shape], *, closed: bool = False) -> Shape:
    """An object with these fields. It may have others, unless it is `closed`."""
    checks = [(name, shape.types, shape.content is not None, shape) for name, shape in fields.items()]

    def content(value: Mapping[str, Any]) -> Problem | None:
        if closed and (unknown := [name for name in value if name not in fields]):
            from pytest_kcontroller.utils.suggestions import nearest  # too slow for the start of pytest

            return Problem("is an unknown key", f".{unknown[0]}", nearest(unknown[0], fields))
        for name, types, nested, shape in checks:
            item = value.get(name, _ABSENT)
            if (nested or type(item) not in types) and (found := shape.problem(item)):  # most fields need no call
                return found.below(f".{name}")
        return None

    return replace(OBJECT, content=content)


def shape_of(hint: Any, *, closed: bool = False, number: Shape = NUMBER) -> Shape:
    """Returns the shape of a type annotation. In `Annotated[int, integer(0)]`, the given shape replaces the type's.

    A dataclass is a record that may omit the fields that have a default or may be None, and `read` returns an instance.
    `closed` applies to every record, and `number` is the shape of every float.
    """
    of = partial(shape_of, closed=closed, number=number)
    origin = get_origin(hint)
    arguments = get_args(hint)
    if origin is Annotated:
        return arguments[-1] if isinstance(arguments[-1], Shape) else of(arguments[0])
    if origin is Union:
        (inner,) = (argument for argument in arguments if argument is not NoneType)
        return nullable(of(inner))
    if origin in (list, tuple):
        return list_of(of(arguments[0])) if origin is list or ... in arguments else row(*map(of, arguments))
    if origin in (dict, Mapping):
        return OBJECT if arguments[1] is Any else mapping_of(of(arguments[1]))
    if isinstance(hint, type) and dataclasses.is_dataclass(hint):
        hints = type_hints(hint, include_extras=True)
        return _instance(hint, {field.name: of(hints[field.name]) for field in dataclasses.fields(hint)}, closed)
    return {Any: ANY, bool: BOOLEAN, int: INTEGER, float: number, str: STRING}[hint]


def _instance(kind: Any, shapes: Mapping[str, Shape], closed: bool) -> Shape:
    no_default = [field.name for field in dataclasses.fields(kind) if field.default is field.default_factory is MISSING]
    required = [name for name in no_default if NoneType not in shapes[name].types]

    def convert(value: Mapping[str, Any]) -> Any:
        given = {name: value.get(name) for name in shapes if name in value or name in no_default}
        return kind(**{name: None if item is None else shapes[name].convert(item) for name, item in given.items()})

    fields = {name: shape if name in required else optional(shape) for name, shape in shapes.items()}
    return replace(record(fields, closed=closed), convert=convert)
