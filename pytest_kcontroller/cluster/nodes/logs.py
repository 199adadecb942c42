"""Names the files of a node's processes, and finds the reason for a broker's exit in its log."""

import os
import re
from itertools import count, takewhile
from pathlib import Path

from pytest_kcontroller.utils.text import printable

TAIL_BYTES = 1 << 18
MAX_QUOTED = 400
_ERROR = re.compile(r"^(?:node: |\S.*? (?:ERROR|FATAL) )(.*)(?:\n([\w.$]+(?:Exception|Error)\b.*))?", re.MULTILINE)
"""A built-in node's final message, or a logged error with the first line of its Java exception."""


def process_name(node: int, start: int) -> str:
    """Returns the base name of the log and the history of a node's process. `start` counts from 1."""
    return f"node-{node}" if start <= 1 else f"node-{node}.{start}"


def last_error(logs: Path, node: int) -> str:
    """Returns the last error in the log of the node's latest process, or "" if there is no such error or log."""
    files = list(takewhile(Path.exists, (logs / f"{process_name(node, start)}.log" for start in count(1))))
    try:
        with files[-1].open("rb") as file:
            file.seek(max(0, file.seek(0, os.SEEK_END) - TAIL_BYTES))
            parts = _ERROR.findall(file.read().decode(errors="replace"))[-1]
    except IndexError, OSError:
        return ""
    return printable(": ".join(filter(None, parts)), MAX_QUOTED)
