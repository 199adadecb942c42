"""Safe formatting and parsing of untrusted names, messages and values.

Plugins, tests and ZooKeeper may supply control characters, lone surrogates, or objects whose `repr` raises. Such values
pass through this module before they are stored or displayed.
"""

import json
import re
from collections.abc import Callable, Mapping
from typing import Any

__all__ = [
    "MAX_DIGITS",
    "MAX_LENGTH",
    "NUMBER",
    "clean_pasted",
    "escape_ci_commands",
    "format_item",
    "format_value",
    "int_or_none",
    "json_or_none",
    "printable",
    "printable_lines",
    "safe_repr",
    "short_repr",
    "without_numbers",
]


# Longer strings are truncated with a note, so that a single name cannot fill a report.
MAX_LENGTH = 1_000
MAX_REPR = 60
MAX_DIGITS = 100
"""Longer digit strings are not parsed: conversion is slow, and Python rejects very long ones."""

_COLOUR_CODE = r"\x1b\[[0-9;?]{0,32}[A-Za-z]"
_IGNORABLE = (  # Unicode's property Default_Ignorable_Code_Point, and the marks of annotations
    r"[\u00ad\u034f\u061c\u115f\u1160\u17b4\u17b5\u180b-\u180f\u200b-\u200f\u202a-\u202e\u2060-\u206f\u3164"
    r"\ufe00-\ufe0f\ufeff\uffa0\ufff0-\ufffb\U0001bca0-\U0001bca3\U0001d173-\U0001d17a\U000e0000-\U000e0fff]"
)
_INVISIBLE = f"{_COLOUR_CODE}|{_IGNORABLE}"
_BLANK = r"[^\S\n ]|\N{BRAILLE PATTERN BLANK}"
_QUOTING = r"(?m)^(?: *+>)++"
# GitHub Actions obeys `::` at the start of a line, even after blanks, and `##[` anywhere. Azure Pipelines has `##vso[`.
_CI_COMMAND = r"(?<![^\r\n])[^\S\r\n]*+::|##(?:vso)?\["


def clean_pasted(text: str) -> str:
    """Removes colour codes, invisible characters and chat quoting. All blanks but line feeds become spaces."""
    visible = re.sub(_INVISIBLE, "", text)
    spaced = re.sub(_BLANK, " ", visible)
    return re.sub(_QUOTING, lambda quote: " " * len(quote[0]), spaced)


def without_colours(text: str) -> str:
    return re.sub(_COLOUR_CODE, "", text)


def short_repr(value: object) -> str:
    """Returns the repr of a value, truncated if it is long."""
    text = repr(value)
    return text if len(text) <= MAX_REPR else f"{text[:MAX_REPR]}..."


def printable(text: str, longest: int = MAX_LENGTH) -> str:
    """Escapes control and bidirectional characters, and truncates the text to `longest` characters."""
    truncated = text if len(text) <= longest else f"{text[:longest]}… ({len(text) - longest} more characters)"
    if truncated.isprintable():
        return truncated
    return "".join(char if char.isprintable() else _escape(char) for char in truncated)


def _escape(char: str) -> str:
    number = ord(char)
    return f"\\x{number:02x}" if number < 0x100 else f"\\u{number:04x}" if number < 0x10000 else f"\\U{number:08x}"


def printable_lines(text: str) -> str:
    """Applies `printable` to each line of a message, after expanding tabs (as in stack traces) to spaces."""
    lines = (printable(line.expandtabs(4), 10 * MAX_LENGTH) for line in text.split("\n"))
    return escape_ci_commands("\n".join(lines))


def escape_ci_commands(text: str) -> str:
    """Escapes the last character of each prefix with which a CI service would read the text as a command."""
    return re.sub(_CI_COMMAND, lambda prefix: prefix[0][:-1] + _escape(prefix[0][-1]), text)


# Matches ids, times and counts. The pattern is valid in both Python and Spark (Java).
NUMBER = r"0x[0-9a-f]+|[0-9]+([.][0-9]+)?"


def without_numbers(text: str) -> str:
    """Replaces numbers with `#`, so that the same failure looks the same across seeds."""
    return re.sub(NUMBER, "#", text)


def safe_repr(value: object, how: Callable[[object], str] = repr) -> str:
    """Returns `how(value)` as printable text, or a placeholder if the object's `__repr__` or `__str__` raises."""
    try:
        return printable(how(value))
    except Exception as error:  # noqa: BLE001  # plugin code may raise anything
        return f"<{type(value).__name__} whose {how.__name__} raises {type(error).__name__}>"


def format_value(value: Any) -> str:
    """Formats a JSON value for a message, without Python syntax."""
    if value is None:
        return "nothing"
    if isinstance(value, bool):
        return "yes" if value else "no"
    if isinstance(value, Mapping):
        return ", ".join(f"{name} {format_item(part)}" for name, part in value.items()) or "nothing"
    if isinstance(value, (list, tuple)):
        return ", ".join(format_item(part) for part in value) or "nothing"
    return str(value)


def format_item(value: Any) -> str:
    """Like `format_value`, but puts a list in brackets so that it can stand next to other values."""
    is_list = isinstance(value, (list, tuple))
    return f"[{', '.join(map(_format_element, value))}]" if is_list else format_value(value)


def _format_element(value: Any) -> str:
    return f"({format_value(value)})" if isinstance(value, Mapping) else format_item(value)


def int_or_none(value: object) -> int | None:
    """Returns an integer or a string of decimal digits as an int, and None for any other JSON value."""
    if isinstance(value, str):
        digits = value.isascii() and value.isdigit() and len(value) <= MAX_DIGITS
        return int(value) if digits else None
    return value if isinstance(value, int) and not isinstance(value, bool) else None


def json_or_none(data: Any) -> Any:
    """Parses untrusted JSON. Returns None if it is invalid, not text, or nested too deeply."""
    try:
        return json.loads(data)
    except TypeError, ValueError, RecursionError:
        return None
