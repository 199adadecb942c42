"""Masks the values of secrets in logs and messages, for as long as a run that may print them is open."""

from __future__ import annotations

import json
import mmap
import os
from pathlib import Path
from typing import Any
from urllib.parse import quote

MIN_LENGTH = 8
"""A shorter value, such as `test`, also occurs in text that has nothing to do with it."""

_secrets: list[str] = []
"""Longest first, because one secret can contain another."""
_open_logs: set[Path] = set()


def add_secret(value: str) -> None:
    """Masks each line of the value from now on, also as JSON, Python and URLs escape it."""
    lines = [line for line in map(str.strip, value.splitlines()) if len(line) >= MIN_LENGTH]
    spellings = {spelling for line in lines for spelling in _spellings(line)}
    _secrets[:] = sorted({*_secrets, *spellings}, key=len, reverse=True)


def _spellings(line: str) -> list[str]:
    literals = [json.dumps(line), json.dumps(line, ensure_ascii=False), repr(line)]
    return [line, quote(os.fsencode(line), safe=""), *(literal[1:-1] for literal in literals)]


def mask(text: str) -> str:
    for secret in tuple(_secrets):
        text = text.replace(secret, "*" * len(secret))
    return text


def mask_json(value: Any) -> Any:
    """Masks the strings in a JSON value, but not its keys."""
    match value:
        case str():
            return mask(value)
        case list() if _secrets:
            return [mask_json(item) for item in value]
        case dict() if _secrets:
            return {key: mask_json(item) for key, item in value.items()}
    return value


def masked_tail(log: Path, size: int, since: int = 0) -> str:
    """Returns the last `size` bytes of a log, from the offset `since` on. The cut leaves no part of a secret."""
    margin = max((len(os.fsencode(secret)) for secret in _secrets), default=0)
    with log.open("rb") as file:
        start = file.seek(0, os.SEEK_END) - size
        begin = file.seek(max(since, start - margin))
        content = file.read()
    for secret in map(os.fsencode, tuple(_secrets)):
        content = content.replace(secret, b"*" * len(secret))
    return content[max(0, start - begin) :].decode(errors="replace")


def open_logs(directory: Path) -> None:
    _open_logs.add(directory)


def close_logs(directory: Path) -> None:
    """Overwrites the secrets in logs that nothing writes or follows any longer.

    The last run forgets the secrets, so that they do not change what a later test sees.
    """
    logs = directory.glob("*.log") if _secrets else ()
    for log in logs:
        if log.stat().st_size:
            _overwrite(log)
    _open_logs.discard(directory)
    if not _open_logs:
        _secrets.clear()


def _overwrite(log: Path) -> None:
    with log.open("r+b") as file, mmap.mmap(file.fileno(), 0) as content:
        for secret in map(os.fsencode, tuple(_secrets)):
            start = 0
            while (start := content.find(secret, start)) >= 0:
                content[start : start + len(secret)] = b"*" * len(secret)
                start += len(secret)
