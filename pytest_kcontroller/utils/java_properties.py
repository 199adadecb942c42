"""Parses the format of java.util.Properties.load, which is Latin-1."""

import codecs
import json
import re

from pytest_kcontroller.errors import UsageError

_ENTRY = re.compile(r"((?:\\.|[^\\=:\s])+)\s*[=:]?\s*(.*)")
_ESCAPE = re.compile(r"\\(?:u([0-9a-fA-F]{4})|(.))")
_CONTROL_CHARACTERS = {"t": "\t", "n": "\n", "r": "\r", "f": "\f"}
_UTF8_MARK = codecs.BOM_UTF8.decode("latin-1")
_SAVE_AS_LATIN1 = "save the file as Latin-1 (ISO 8859-1) or ASCII, without a byte order mark"


def parse_properties(data: bytes, where: str) -> dict[str, str]:
    """Returns the properties in a file's content. Values are trimmed, as Kafka does. Raises UsageError."""
    _check_encoding(data, where)
    text = data.decode("latin-1")
    values: dict[str, str] = {}
    line = ""
    for number, part in enumerate((*re.split(r"\r\n|\r|\n", text), ""), start=1):
        line += part.lstrip()
        if line.startswith(_UTF8_MARK):  # from files that were joined
            what = "a line starts with a UTF-8 byte order mark, but Kafka reads properties as Latin-1"
            raise UsageError(what, where=f"{where}:{number}", hint=_SAVE_AS_LATIN1)
        if line.startswith(("#", "!")):
            line = ""
        elif (len(line) - len(line.rstrip("\\"))) % 2:
            line = line[:-1]
        else:
            if entry := _ENTRY.fullmatch(line):
                values[_unescaped(entry[1])] = _unescaped(entry[2]).strip()
            line = ""
    return values


def _unescaped(text: str) -> str:
    units = _ESCAPE.sub(lambda m: chr(int(m[1], 16)) if m[1] else _CONTROL_CHARACTERS.get(m[2], m[2]), text)
    return units.encode("utf-16", "surrogatepass").decode("utf-16", "replace")


def _check_encoding(data: bytes, where: str) -> None:
    """Java takes a byte order mark for a part of the first key, which hides that property."""
    encoding = json.detect_encoding(data).upper()
    if encoding == "UTF-8" or not any(data[:4]):  # a crash can leave a file of zeros
        return
    has_mark = not encoding.endswith(("-LE", "-BE"))
    name = encoding.removesuffix("-SIG")
    found = f"starts with a {name} byte order mark" if has_mark else f"is {name}"
    raise UsageError(f"{found}, but Kafka reads properties as Latin-1", where=where, hint=_SAVE_AS_LATIN1)
