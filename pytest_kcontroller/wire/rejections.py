"""Error responses for requests of which only the API is known.

If any version of a response has no top-level error code, the error goes into one unnamed topic, partition or other entry.
"""

from dataclasses import MISSING, fields, is_dataclass
from typing import Any, cast, get_args, get_origin

from pytest_kcontroller.utils.type_hints import type_hints
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.message import Api, Response
from pytest_kcontroller.wire.messages import (
    FetchResponse,
    FindCoordinatorResponse,
    MetadataResponse,
    OffsetFetchResponse,
)

_ERRORS = ("error_code", "partition_error_code")
_WITH_INNER_ERRORS = (FetchResponse, FindCoordinatorResponse, MetadataResponse, OffsetFetchResponse)
"""The responses that have a top-level error code in only some versions."""
_PAYLOADS = ("records", "assignment")
_BLANK = {int: 0, bool: False, float: 0.0, str: "", bytes: bytes(16)}
"""The empty value of each field type. Apart from the payloads, the `bytes` fields of responses are uuids."""


def error_response[R: Response](kind: type[R], error: ErrorCode) -> R:
    """Returns a response of type `kind` that contains only the error."""
    return cast(R, _with_error(kind, error) or _blank(kind))


def _with_error(kind: Any, error: ErrorCode) -> Any:
    """Returns a struct with the error in its outermost error code, or None if it has no error code."""
    struct = _blank(kind)
    hints = type_hints(kind)
    found = False
    for name in filter(hints.__contains__, _ERRORS):
        setattr(struct, name, int(error))
        found = True
    if found and kind not in _WITH_INNER_ERRORS:
        return struct
    for name, hint in hints.items():
        inner = get_args(hint)[0] if get_origin(hint) is list else None
        if is_dataclass(inner) and (entry := _with_error(inner, error)) is not None:
            setattr(struct, name, [entry])
            found = True
    return struct if found else None


def nearest_version(api: Api, version: int) -> int:
    """Returns the supported version closest to `version`."""
    return min(max(version, api.min_version), api.max_version)


def _blank(kind: Any) -> Any:
    """Returns an instance with an empty value in every required field."""
    hints = type_hints(kind)
    required = [f.name for f in fields(kind) if f.init and f.default is MISSING and f.default_factory is MISSING]
    return kind(**{name: b"" if name in _PAYLOADS else _empty_value(hints[name]) for name in required})


def _empty_value(hint: Any) -> Any:
    (hint,) = [arg for arg in get_args(hint) if arg is not type(None)] if type(None) in get_args(hint) else [hint]
    return {list: [], tuple: ()}[get_origin(hint)] if get_origin(hint) else _BLANK[hint]
