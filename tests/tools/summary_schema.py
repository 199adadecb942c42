"""Derives summary.schema.json from the report's tables and from the type annotations of their rows."""

import dataclasses
import inspect
from collections.abc import Iterable
from types import NoneType, UnionType
from typing import Any, Literal, Union, get_args, get_origin, get_type_hints, is_typeddict

from kcontroller_reports.output.summary_json import OPTIONAL, VALUES, tables
from kcontroller_reports.output.table import Column, Table
from tests.tools.summaries import summary_of

_TYPES = {str: "string", int: "integer", float: "number", bool: "boolean", NoneType: "null"}


def summary_schema() -> dict[str, Any]:
    values, lists = _row(VALUES), {table.key: _schema(table) for table in tables(summary_of([]))}
    remarks = {"description": "Problems with the input, one message each.", **_schema(list[str])}
    required = [*values["required"], "remarks", *(key for key in lists if key not in (*OPTIONAL, "figures"))]
    return {
        "$schema": "https://json-schema.org/draft/2020-12/schema",
        "title": "summary.json of kcontroller report",
        "description": "Times are microseconds. Text from the runs is not escaped; escape it before you display it.",
        **_object({**values["properties"], "remarks": remarks, **lists}, required),
    }


def _schema(kind: Any) -> dict[str, Any]:
    origin, arguments = get_origin(kind), get_args(kind)
    if isinstance(kind, Table):
        return _described(kind.note, {"type": "array", "items": _row(kind)})
    if kind is Any:
        return {}
    if origin is Literal:
        return {"enum": list(arguments)} if len(arguments) > 1 else {"const": arguments[0]}
    if origin in (Union, UnionType):
        (value,) = (_schema(one) for one in arguments if one is not NoneType)
        return value | {"type": [value["type"], "null"]} if "type" in value else {"anyOf": [value, {"type": "null"}]}
    if origin in (tuple, list):
        return {"type": "array", "items": _schema(arguments[0])}
    if origin is dict:
        return {"type": "object", "additionalProperties": _schema(arguments[1])}
    if kind in _TYPES:
        return {"type": _TYPES[kind]}
    properties = {name: _schema(hint) for name, hint in get_type_hints(kind).items()}
    # The file of an earlier release may lack a field that has a default.
    names = properties if is_typeddict(kind) else [one.name for one in dataclasses.fields(kind) if _has_no_default(one)]
    text = inspect.cleandoc(kind.__doc__ or "")
    return _described("" if text.startswith(f"{kind.__name__}(") else text, _object(properties, names))


def _has_no_default(field: dataclasses.Field[Any]) -> bool:
    return field.default is dataclasses.MISSING and field.default_factory is dataclasses.MISSING


def _row(table: Table) -> dict[str, Any]:
    def kind(column: Column) -> Any:
        if column.type is not None:
            return column.type
        return get_type_hints(column.value)["return"] if column.value else get_type_hints(table.row_type)[column.key]

    columns = [column for column in table.columns if column.key]
    properties = {one.key: _described(one.description, _schema(kind(one))) for one in columns}
    return _object(properties, (one.key for one in columns if one.required))


def _object(properties: dict[str, Any], required: Iterable[str]) -> dict[str, Any]:
    return {"type": "object", "properties": properties, "required": list(required), "additionalProperties": False}


def _described(text: str, schema: dict[str, Any]) -> dict[str, Any]:
    return {"description": " ".join(text.split()), **schema} if text else schema
