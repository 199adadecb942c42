"""Error responses for requests of which only the API is known.

If a response has no top-level error code, the error goes into one unnamed topic or resource entry.
"""

from __future__ import annotations

from dataclasses import MISSING, fields
from typing import Any, TypeVar, cast, get_args, get_origin, get_type_hints

from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.message import Api, Response

R = TypeVar("R", bound=Response)

_ERROR = "error_code"
_BLANK = {int: 0, bool: False, float: 0.0, str: "", bytes: bytes(16)}
"""The empty value of each field type. The only `bytes` fields of responses are uuids."""


def error_response(kind: type[R], error: ErrorCode) -> R:
    """Returns a response of type `kind` that contains only the error."""
    response, hints = _blank(kind), get_type_hints(kind)
    if _ERROR in hints:
        response.error_code = int(error)
        return cast(R, response)
    for name, hint in hints.items():
        if get_origin(hint) is list and _ERROR in get_type_hints(get_args(hint)[0]):
            entry = _blank(get_args(hint)[0])
            entry.error_code = int(error)
            setattr(response, name, [entry])
    return cast(R, response)


def nearest_version(api: Api, version: int) -> int:
    """Returns the supported version closest to `version`."""
    return min(max(version, api.min_version), api.max_version)


def _blank(kind: Any) -> Any:
    """Returns an instance with an empty value in every required field."""
    hints = get_type_hints(kind)
    required = [f.name for f in fields(kind) if f.init and f.default is MISSING and f.default_factory is MISSING]
    return kind(**{name: _empty_value(hints[name]) for name in required})


def _empty_value(hint: Any) -> Any:
    (hint,) = [arg for arg in get_args(hint) if arg is not type(None)] if type(None) in get_args(hint) else [hint]
    return {list: [], tuple: ()}[get_origin(hint)] if get_origin(hint) else _BLANK[hint]
