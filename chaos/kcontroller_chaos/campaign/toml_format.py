"""Formats a parsed campaign as TOML. tomllib only reads."""

import json
import re
from collections.abc import Iterator, Mapping
from datetime import date
from typing import Any

_BARE = re.compile(r"[A-Za-z0-9_-]+")
_MAX_INLINE = 12
"""A table with more keys gets one line for each."""


def document_lines(document: Mapping[str, Any]) -> Iterator[str]:
    """Yields a parsed campaign as TOML."""
    for name, value in document.items():
        for head, table in (
            [(f"[{name}]", value)] if isinstance(value, dict) else [(f"[[{name}]]", item) for item in value]
        ):
            yield ""
            yield head
            for key, item in table.items():
                if isinstance(item, Mapping) and len(item) > _MAX_INLINE:
                    yield from (
                        f"{_key(key)}.{_key(inner)} = {format_value(inner_value)}"
                        for inner, inner_value in item.items()
                    )
                else:
                    yield f"{_key(key)} = {format_value(item)}"


def _key(key: str | int) -> str:
    name = str(key)
    return name if _BARE.fullmatch(name) else json.dumps(name)


def format_value(value: object) -> str:
    """Formats a value as TOML, with strings escaped as in JSON. Raises TypeError for an unsupported type."""
    if isinstance(value, Mapping):
        return f"{{ {', '.join(f'{_key(name)} = {format_value(item)}' for name, item in value.items())} }}"
    if isinstance(value, list | tuple):
        return f"[{', '.join(map(format_value, value))}]"
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, str):
        return json.dumps(value, ensure_ascii=False).replace("\x7f", "\\u007f")
    if isinstance(value, int | float | date):
        return str(value)
    raise TypeError(f"{value!r} cannot be written as TOML")
