"""Decodes request bodies by the rules of Go's encoding/json, as the real server does.

null counts as absent, field names are case-insensitive, unknown fields and anything after the first value are ignored,
and a value of the wrong type is rejected. Error messages are Go's, because clients display them.
"""

import json
import math
import re
import struct
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, NoReturn

_FLOAT32 = struct.Struct("<f")  # plain "f" turns an overflow into infinity
INT64 = range(-(2**63), 2**63)
SYNTAX = (
    ("Expecting value", "looking for beginning of value"),
    ("Expecting property name", "looking for beginning of object key string"),
    ("Illegal trailing comma", "looking for beginning of object key string"),
    ("Expecting ':'", "after object key"),
    ("Invalid control character", "in string literal"),
    ("Invalid \\", "in string escape code"),
    ("Expecting ','", "after object key:value pair"),
)
"""Prefixes of the errors of Python's JSON decoder, with Go's wording for each."""


class BodyError(Exception):
    """The request body is invalid."""


@dataclass(frozen=True, slots=True)
class Number:
    """A JSON number, kept as text because Go does not accept 1.0 as an integer."""

    literal: str


class Object(tuple[tuple[str, Any], ...]):
    """The fields of a JSON object, in order. A name may occur twice."""

    __slots__ = ()


@dataclass(frozen=True, slots=True)
class Struct:
    """The Go struct that an object is decoded into.

    `fields` maps names to Go types; a `toxics.` type is an object that is decoded later. `name` appears in errors about
    a field, and `type` in errors about the whole value.
    """

    name: str
    type: str
    fields: Mapping[str, str]


def parse(raw: bytes) -> Any:
    """Returns the first JSON value in a body: None, bool, str, Number, list or Object. Raises BodyError."""
    text = raw.decode("utf-8", "replace").lstrip(" \t\r\n")
    if not text:
        raise BodyError("EOF")
    try:
        return _DECODER.raw_decode(text)[0]
    except json.JSONDecodeError as error:
        raise BodyError(_syntax(error)) from None
    except RecursionError:
        raise BodyError("exceeded max depth") from None


def _syntax(error: json.JSONDecodeError) -> str:
    rest = error.doc[error.pos :]
    if (
        not rest
        or error.msg.startswith("Unterminated")
        or any(word.startswith(rest) for word in ("true", "false", "null"))
    ):
        return "unexpected EOF"
    if error.msg.startswith("Invalid \\"):
        rest = rest[1:]
    where = next((words for start, words in SYNTAX if error.msg.startswith(start)), error.msg)
    return f"invalid character {rest[0]!r} {where}"


def _reject_constant(word: str) -> NoReturn:
    raise json.JSONDecodeError("Expecting value", word, 0)


_DECODER = json.JSONDecoder(
    object_pairs_hook=Object, parse_int=Number, parse_float=Number, parse_constant=_reject_constant, strict=True
)


def read(value: object, target: Struct) -> dict[str, Any]:
    """Returns the fields of `target` that the object `value` sets, under the struct's names. Raises BodyError."""
    if value is None:
        return {}
    if not isinstance(value, Object):
        raise wrong_type(value, target.type)
    values: dict[str, Any] = {}
    for key, part in value:
        name = key if key in target.fields else key.casefold()
        if name in target.fields and part is not None:
            converted = _convert(part, target.fields[name], f"{target.name}.{name}")
            values[name] = Object((*values.get(name, ()), *converted)) if isinstance(converted, Object) else converted
    return values


def wrong_type(value: object, expected: str) -> BodyError:
    """Returns Go's error for a top-level value of the wrong type."""
    return BodyError(f"json: cannot unmarshal {_kind(value)} into Go value of type {expected}")


def _convert(value: object, kind: str, field: str) -> Any:
    if kind == "string" and isinstance(value, str):
        # as in Go, a lone surrogate is U+FFFD
        return value.encode("utf-16", "surrogatepass").decode("utf-16", "replace")
    if (kind == "bool" and isinstance(value, bool)) or (kind.startswith("toxics.") and isinstance(value, Object)):
        return value
    literal = ""
    if isinstance(value, Number) and kind in ("int", "int64", "float32"):
        number = float32(value.literal) if kind == "float32" else _int64(value.literal)
        if number is not None:
            return number
        literal = f" {value.literal}"
    raise BodyError(f"json: cannot unmarshal {_kind(value)}{literal} into Go struct field {field} of type {kind}")


def _int64(literal: str) -> int | None:
    return int(literal) if re.fullmatch(r"-?[0-9]{1,20}", literal) and int(literal) in INT64 else None


def float32(literal: str) -> float | None:
    """Rounds to float32 and returns the shortest equivalent decimal, which the API reports. Returns None on overflow."""
    number = float(literal)
    try:
        packed = _FLOAT32.pack(number)
    except OverflowError:
        return None
    if math.isinf(number):
        return None
    (exact,) = _FLOAT32.unpack(packed)
    shortest = (float(f"{exact:.{digits}g}") for digits in range(1, 9))
    return next((short for short in shortest if _FLOAT32.pack(short) == packed), exact)


def _kind(value: object) -> str:
    kinds = {str: "string", bool: "bool", Number: "number", list: "array", Object: "object"}
    return kinds[type(value)]
