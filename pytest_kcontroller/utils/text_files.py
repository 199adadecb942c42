"""Reads files that users write or paste.

Accepts what editors and shells save: UTF-8, UTF-16 and UTF-32, a byte order mark, and any kind of line ending. Every
error is a UsageError that names the file and, where possible, the line, column and character.
"""

import json
import re
import tomllib
import unicodedata
from pathlib import Path
from typing import Any

from pytest_kcontroller.errors import UsageError

__all__ = ["MAX_BYTES", "MIB", "decode", "parse_json", "parse_toml", "peek_text", "read_bytes", "read_text", "to_text"]

MIB = 1024 * 1024
MAX_BYTES = 2 * MIB

_LINE_ENDING = re.compile(r"\r\r\n|\r\n?")  # CR CR LF: a CRLF file that Windows converted a second time
_DOS_END_OF_FILE = "\x1a"
_QUOTES = "\u2018\u2019\u201a\u201c\u201d\u201e\u00ab\u00bb\u2032\u2033"


def read_text(path: Path, *, max_bytes: int = MAX_BYTES, hint: str = "") -> str:
    r"""Returns a file's text, with `\n` line endings. `hint` is the advice if it cannot be read or decoded."""
    return decode(read_bytes(path, max_bytes=max_bytes, hint=hint), path, hint=hint)


def peek_text(path: Path) -> str:
    """Returns the start of a file, with undecodable bytes replaced, to detect its format. Raises OSError."""
    with path.open("rb") as file:
        data = file.read(MAX_BYTES)
    return _normalized(to_text(data, path, errors="replace"))


def read_bytes(path: Path, *, max_bytes: int = MAX_BYTES, hint: str = "") -> bytes:
    """Reads a file. Stops at `max_bytes`, so that a huge file or an endless pipe is rejected at once."""
    try:
        with path.open("rb") as file:
            data = file.read(max_bytes + 1)
    except OSError as error:
        raise UsageError(f"cannot be read ({error.strerror})", where=str(path), hint=hint) from None
    if len(data) > max_bytes:
        what = f"is larger than the limit of {max_bytes / MIB:g} MiB"
        raise UsageError(what, where=str(path), hint=hint or "check that this is the right file, or make it smaller")
    return data


def stored_size(path: Path) -> int:
    """Returns the `max_bytes` for a file of a stored run, which may have any size. An endless pipe stays limited."""
    try:
        return max(MAX_BYTES, path.stat().st_size)
    except OSError:  # `read_bytes` reports it
        return MAX_BYTES


def decode(data: bytes, path: Path, *, hint: str = "") -> str:
    r"""Returns a file's content as text, with `\n` line endings."""
    return _normalized(to_text(data, path, hint=hint))


def to_text(data: bytes, path: Path, *, hint: str = "", errors: str = "strict") -> str:
    """Decodes a file's content, and keeps its line endings. `errors` is as for `bytes.decode`.

    Legacy encodings such as Windows-1252 are rejected, because they cannot be detected.
    """
    try:
        return data.decode(json.detect_encoding(data), errors)
    except UnicodeDecodeError as error:
        before = error.object[: error.start].decode(error.encoding)  # unlike `data`, this has no UTF-8 mark
        line, column = _end_of(_normalized(before))
        what = f"is not {error.encoding.upper()}: byte 0x{error.object[error.start]:02X} in column {column}"
        raise UsageError(what, where=f"{path}:{line}", hint=hint or "save the file as UTF-8") from None


def parse_json(text: str, path: Path, *, first_line: int = 1) -> Any:
    """Parses JSON. For JSON Lines, `first_line` is the line of the file on which `text` starts."""
    try:
        return json.loads(text)
    except json.JSONDecodeError as error:
        where = f"{path}:{first_line + error.lineno - 1}"
        raise _syntax_error("JSON", error.msg.removesuffix(" at"), text, error.lineno, error.colno, where) from None
    except (RecursionError, ValueError) as error:
        raise _parser_limit_error(error, path) from None


def parse_toml(text: str, path: Path) -> dict[str, Any]:
    try:
        return tomllib.loads(text)
    except tomllib.TOMLDecodeError as error:
        is_at_end = error.pos >= len(error.doc)
        line, column = _end_of(text.rstrip("\n")) if is_at_end else (error.lineno, error.colno)
        raise _syntax_error("TOML", error.msg, text, line, column, f"{path}:{line}") from None
    except (RecursionError, ValueError) as error:
        raise _parser_limit_error(error, path) from None


def _normalized(text: str) -> str:
    return _LINE_ENDING.sub("\n", text.lstrip("\ufeff").removesuffix(_DOS_END_OF_FILE))


def _end_of(text: str) -> tuple[int, int]:
    """Returns the 1-based line and column of the position after `text`."""
    return text.count("\n") + 1, len(text) - text.rfind("\n")


def _syntax_error(language: str, reason: str, text: str, line: int, column: int, where: str) -> UsageError:
    what = f"is not valid {language}: {reason} (column {column})"
    content = text.split("\n")[line - 1]
    # The parser stops at the character itself, or later if a curly quote failed to close a string.
    quotes = [index for index, char in enumerate(content) if char in _QUOTES and content.count('"') % 2]
    for index in (column - 1, *quotes[-1:]):
        char = content[index : index + 1]
        if char.strip("\t") and not (char.isascii() and char.isprintable()):
            name = f"U+{ord(char):04X} {unicodedata.name(char, 'control character')}"
            return UsageError(f"{what}; column {index + 1} has {name}", where=where, hint=_correction(char))
    return UsageError(what, where=where, hint=_common_mistake(text, line, column))


def _common_mistake(text: str, line: int, column: int) -> str:
    *earlier, content = text.split("\n")[:line]
    before = "".join((*earlier, content[: column - 1])).rstrip()
    rest = content[column - 1 :]
    if not text.strip():
        return "the file is empty"
    if rest.startswith("```"):
        return "delete the Markdown code fence"
    if rest.startswith(("//", "/*", "#")):
        return "delete the comment: JSON has none, and in TOML they start with #"
    if before.endswith(",") and rest.startswith(("}", "]")):
        return "delete the comma before the closing bracket"
    return "correct the line"


def _correction(char: str) -> str:
    category = unicodedata.category(char)
    if char in _QUOTES:
        return 'replace it with a straight quote (")'
    if category == "Zs":
        return "replace it with an ordinary space"
    if category == "Pd" or char == "\N{MINUS SIGN}":
        return "replace it with a hyphen (-)"
    return "outside of strings, use ASCII characters only" if char.isprintable() else "delete this invisible character"


def _parser_limit_error(error: Exception, path: Path) -> UsageError:
    what = "is nested too deeply" if isinstance(error, RecursionError) else "has a number with too many digits"
    return UsageError(what, where=str(path))
