"""The pinned public surface (docs/3-reference/compatibility.md), and the command that adds to it.

    python -m tests.tools.public_surface.snapshot

The command never removes a line, and refuses to run while one is broken. Only an edit by hand gives up a promise.
"""

from __future__ import annotations

import sys
from collections import Counter
from collections.abc import Iterable
from pathlib import Path

from tests.tools.public_surface import python_api
from tests.tools.public_surface.facts import facts

SNAPSHOT = Path(__file__).parents[2] / "data/compat/public_surface.txt"
HEADER = "# The public surface. Add to it with `python -m tests.tools.public_surface.snapshot`; do not remove lines.\n"
PYTHON = "python "


def read(path: Path = SNAPSHOT) -> list[str]:
    return [line for line in path.read_text().splitlines() if not line.startswith("#")]


def broken(pinned: Iterable[str]) -> list[str]:
    """The pinned lines that no longer hold, each with the reason."""
    current, found = facts(), []
    for line in pinned:
        if line.startswith(PYTHON):
            problem = python_api.problem(line.removeprefix(PYTHON))
        else:
            problem = None if line in current or _requires_less(line, current) else "removed or changed"
        if problem:
            found.append(f"{line}: {problem}")
    return found


def _requires_less(line: str, current: Iterable[str]) -> bool:
    """Whether the line lists required arguments or keys, and some of them have become optional. That is no break."""
    subject, separator, required = line.partition(" requires [")
    now = [
        fact.removeprefix(subject + separator) for fact in current if separator and fact.startswith(subject + separator)
    ]
    return any(Counter(names[:-1].split()) <= Counter(required[:-1].split()) for names in now)


def extend(path: Path = SNAPSHOT) -> int:
    """Adds what is new, and returns the number of added lines. Exits without writing if a pinned line is broken."""
    pinned = set(read(path))
    if problems := broken(sorted(pinned)):
        sys.exit(
            "\n".join(["not written: restore these, or add an alias (docs/3-reference/compatibility.md)", *problems])
        )
    lines = pinned | facts() | {PYTHON + entry for entry in python_api.entries()}
    path.write_text(HEADER + "".join(f"{line}\n" for line in sorted(lines)))
    return len(lines - pinned)


if __name__ == "__main__":
    print(f"{extend()} lines added")
