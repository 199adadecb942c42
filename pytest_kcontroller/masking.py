"""Masks the values of secrets, for as long as a run that may print them is open. A mask has its secret's size in bytes.

Logs and messages get asterisks. *Evidence*, such as a record or a znode's data, is compared for a verdict, so its masks
keep different values different.
"""

import json
import os
import re
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

MIN_LENGTH = 8
"""A shorter value, such as `test`, also occurs in text that has nothing to do with it."""
MAX_ESCAPE_BYTES = 8
"""The longest escape of one byte."""


@dataclass(frozen=True, slots=True)
class _Secret:
    value: bytes
    spellings: re.Pattern[bytes]
    is_guessed: bool

    def may_be_in(self, data: bytes) -> bool:
        """Much faster than a search for the spellings."""
        first_word = self.value.partition(b" ")[0]
        return b"%" in data or b"\\" in data or first_word in data


_secrets: dict[bytes, _Secret] = {}
_numbers: dict[bytes, int] = {}
"""A number for each spelling that was found in evidence."""
_public_texts: set[bytes] = set()
raw_logs: dict[Path, Path] = {}
"""The temporary file behind each log that is a masked copy, by its resolved path (infra/supervision/masked_logs.py)."""


def add_secret(value: str, *, is_guessed: bool = False) -> None:
    """Masks each line of the value from now on, however JSON, Python or a URL escapes its characters."""
    for line in map(str.strip, value.splitlines()):
        data = os.fsencode(line)
        if len(line) >= MIN_LENGTH and not (is_guessed and data in _secrets):
            spellings = re.compile(b"".join(map(_spellings, line)))
            _secrets[data] = _Secret(data, spellings, is_guessed)


def _spellings(character: str) -> bytes:
    """Returns a pattern for one character. An escape has up to three backslashes, as in JSON within JSON."""
    data = os.fsencode(character)
    backslashes = rb"\\\\{0,2}"
    utf16 = character.encode("utf-16-be", "surrogatepass").hex(" ", 2).encode().split()
    forms = [
        b"".join(rb"%%(?i:%02x)" % byte for byte in data),
        b"".join(rb"%bx(?i:%02x)" % (backslashes, byte) for byte in data),
        b"".join(rb"%bu(?i:%b)" % (backslashes, unit) for unit in utf16),
    ]
    if 0x80 <= ord(character) <= 0xFF:  # as Python's `ascii` prints it
        forms.append(rb"%bx(?i:%02x)" % (backslashes, ord(character)))
    if character in "\"'/\\\b\t":
        letter = json.dumps(character)[-2]
        forms.append(backslashes + re.escape(letter.encode()))
    if ord(character) > 0xFFFF:
        forms.append(rb"%bU(?i:%08x)" % (backslashes, ord(character)))
    if character == " ":
        forms.append(rb"\+")
    return b"(?:%b)" % b"|".join([*forms, re.escape(data)])


def add_public_text(text: str) -> None:
    """Leaves a secret in the evidence if this stored text has it anyway, because a check may look for that text."""
    _public_texts.add(os.fsencode(text))


def has_secrets() -> bool:
    return bool(_secrets)


def forget_secrets() -> None:
    _secrets.clear()
    _numbers.clear()
    _public_texts.clear()


def mask(text: str) -> str:
    return _in_text(text, mask_bytes)


def mask_bytes(data: bytes) -> bytes:
    for secret in _candidates(data):
        data = secret.spellings.sub(lambda found: b"*" * len(found[0]), data)
    return data


def mask_json(value: Any) -> Any:
    """Masks the strings in a JSON value, but not its keys."""
    return _in_json(value, mask_bytes)


def mask_znode_data(data: bytes) -> bytes:
    """Spares a JSON key that is a guessed secret: a wrong guess could be the field that an invariant reads."""
    for secret in filter(_is_private, _candidates(data)):
        data = secret.spellings.sub(_unless_key if secret.is_guessed else _numbered_mask, data)
    return data


def mask_evidence(value: Any) -> Any:
    """Like `mask_json`, but spares guessed secrets: a wrong guess could be the part that identifies a message."""
    return _in_json(value, _mask_declared)


def _mask_declared(data: bytes) -> bytes:
    for secret in filter(_is_private, _candidates(data)):
        if not secret.is_guessed:
            data = secret.spellings.sub(_numbered_mask, data)
    return data


def _is_private(secret: _Secret) -> bool:
    return not any(secret.value in text for text in tuple(_public_texts))


def _unless_key(found: re.Match[bytes]) -> bytes:
    is_key = found.string.startswith(b'":', found.end())
    return found[0] if is_key else _numbered_mask(found)


def _numbered_mask(found: re.Match[bytes]) -> bytes:
    spelling = found[0]
    number = _numbers.setdefault(spelling, len(_numbers))
    if spelling.isdigit():  # it may be a number in JSON
        return (b"%04d" % number).rjust(len(spelling), b"9")
    return (b"%d" % number).rjust(len(spelling), b"*")


def _candidates(data: bytes) -> list[_Secret]:
    """Returns the secrets that may be in the data. The longest is first, because one can contain another."""
    secrets = sorted(_secrets.values(), key=lambda secret: len(secret.value), reverse=True)
    return [secret for secret in secrets if secret.may_be_in(data)]


def _in_text(text: str, masked: Callable[[bytes], bytes]) -> str:
    if not _secrets or len(text) < MIN_LENGTH:
        return text
    return masked(text.encode(errors="surrogatepass")).decode(errors="surrogatepass")


def _in_json(value: Any, masked: Callable[[bytes], bytes]) -> Any:
    match value:
        case str():
            return _in_text(value, masked)
        case list() | tuple() if _secrets:
            return [_in_json(item, masked) for item in value]
        case dict() if _secrets:
            return {key: _in_json(item, masked) for key, item in value.items()}
    return value


def raw_log(log: Path) -> Path:
    """Returns the file that a program's output for `log` goes to. Messages name `log`, which outlasts the run."""
    return raw_logs.get(log.resolve(), log) if raw_logs else log


def masked_tail(log: Path, size: int, since: int = 0) -> str:
    """Returns the last `size` bytes of a log, from the offset `since` on. The cut leaves no part of a secret."""
    margin = MAX_ESCAPE_BYTES * max(map(len, _secrets), default=0)
    with raw_log(log).open("rb") as file:
        start = file.seek(0, os.SEEK_END) - size
        begin = file.seek(max(since, start - margin))
        content = mask_bytes(file.read())
    return content[max(0, start - begin) :].decode(errors="replace")
