"""Reads the JSON lines that a user's node or client prints to a file, and when each of them was printed."""

import codecs
import json
import math
import os
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, BinaryIO

CHUNK_BYTES = 1 << 13
"""Bytes to read at once. Parsing that much JSON takes a few milliseconds."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Line:
    """A line of stdout, and the run times between which it was printed. A `truncated` line exceeded the limit."""

    number: int
    text: bytes
    earliest_us: int
    latest_us: int
    truncated: bool = False

    def parse(self) -> dict[str, Any]:
        """Returns the line's JSON object. Raises ValueError for anything else, and for NaN or infinity (not storable)."""
        text = self.text.removeprefix(codecs.BOM_UTF8).lstrip()
        if self.truncated or not text.startswith(b"{"):
            raise ValueError("it is too long" if self.truncated else "it does not start with a brace")
        try:
            fields: dict[str, Any] = _decoder.decode(text.decode())
        except RecursionError:
            raise ValueError("it is nested too deeply") from None
        return fields


@dataclass(slots=True)
class _Mark:
    """A file size, with the times of the first and the last poll that saw it."""

    size: int
    first_us: int
    last_us: int


class LineReader:
    """Follows a file that was empty at `started_us`. A line's times come from `poll`, however late it is read."""

    def __init__(self, file: BinaryIO, now_us: Callable[[], int], *, started_us: int, max_bytes: int) -> None:
        self._file = file
        self._now_us = now_us
        self._max_bytes = max_bytes
        self._marks = deque([_Mark(0, started_us, started_us)])
        """The recorded file sizes, starting with the last one before the next unread byte."""
        self._rest = bytearray()
        self._count = 0
        self._skipping = False
        self._rest_us = started_us, started_us
        """The times between which the last byte of the unfinished line was printed."""
        self.offset = 0
        """How far the file was read."""

    @property
    def behind(self) -> bool:
        """Whether the last poll found output that was not read yet."""
        return self.offset < self._marks[-1].size

    def poll(self) -> int:
        """Records and returns the file's current size."""
        before_us = self._now_us()
        size = os.fstat(self._file.fileno()).st_size
        if size > (last := self._marks[-1]).size:
            self._marks.append(_Mark(size, self._now_us(), before_us))
        else:
            last.last_us = before_us
        return size

    def read(self) -> list[Line]:
        """Reads one chunk, up to the last recorded size, and returns the lines that it completes or makes too long."""
        if not self.behind:
            return []
        if not (data := self._file.read(min(CHUNK_BYTES, self._marks[-1].size - self.offset))):
            self.offset = self._marks[-1].size  # the program has truncated its output
            return []
        *complete, unfinished = data.split(b"\n")
        lines = []
        for part in complete:
            self._append(part, len(part) + 1)
            if not self._skipping:
                lines.append(self.take_rest())
            self._skipping = False
        if unfinished:
            self._append(unfinished, len(unfinished))
        if len(self._rest) > self._max_bytes:
            lines.append(self.take_rest())
            self._skipping = True
        return lines

    def take_rest(self) -> Line:
        """Returns what was read since the last newline. Call it at the end, because the last line may lack one."""
        self._count += 1
        text = bytes(self._rest)
        (earliest_us, latest_us) = self._rest_us
        self._rest.clear()
        truncated = len(text) > self._max_bytes
        return Line(number=self._count, text=text, earliest_us=earliest_us, latest_us=latest_us, truncated=truncated)

    def _append(self, part: bytes, consumed: int) -> None:
        if not self._skipping:
            self._rest += part
        self.offset += consumed
        while self._marks[1].size < self.offset:
            self._marks.popleft()
        self._rest_us = self._marks[0].last_us, self._marks[1].first_us


def _finite(text: str) -> float:
    if not math.isfinite(number := float(text)):
        raise ValueError(f"{text} is not a finite number")
    return number


_decoder = json.JSONDecoder(parse_float=_finite, parse_constant=_finite)
"""Shared, because creating a decoder costs as much as parsing a line."""
