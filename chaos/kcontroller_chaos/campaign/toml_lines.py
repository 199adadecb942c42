"""Finds the line of a key in a TOML file, for error messages. tomllib does not report positions."""

from __future__ import annotations

import re
from dataclasses import dataclass, field

_HEADER = re.compile(r"^\s*(\[\[?)\s*([\w.-]+)\s*\]\]?")
_KEY = re.compile(r"""^\s*["']?([\w.-]+)["']?\s*=""")


@dataclass(slots=True)
class Lines:
    """The 1-based line numbers of each `[section]`, each n-th `[[section]]`, and their keys."""

    headers: dict[tuple[str, int], int] = field(default_factory=dict)
    keys: dict[tuple[str, int, str], int] = field(default_factory=dict)

    @classmethod
    def of(cls, text: str) -> Lines:
        lines, section, index = cls(), "", 0
        counts: dict[str, int] = {}
        for number, line in enumerate(text.split("\n"), start=1):
            if header := _HEADER.match(line):
                section = header[2]
                index = counts.get(section, 0) if header[1] == "[[" else 0
                counts[section] = index + 1
                lines.headers.setdefault((section, index), number)
            elif key := _KEY.match(line):
                lines.keys.setdefault((section, index, key[1]), number)
        return lines

    def find(self, section: str, index: int, key: str, inner: str = "") -> int:
        """Returns the line of the key (or of `inner` in `[section.key]`), else that of the nearest table, else 1."""
        table = f"{section}.{key}"
        at = self.keys.get((table, 0, inner)) or self.headers.get((table, 0))
        return at or self.keys.get((section, index, key)) or self.headers.get((section, index)) or self._nearest(table)

    def _nearest(self, path: str) -> int:
        """Returns the first line that defines the dotted `path` or a part of it. Without one, tries the parent."""
        names = [(section, line) for (section, _), line in self.headers.items()]
        names += [(f"{section}.{key}".lstrip("."), line) for (section, _, key), line in self.keys.items()]
        while path:
            if lines := [line for name, line in names if f"{name}.".startswith(f"{path}.")]:
                return min(lines)
            path = path.rpartition(".")[0]
        return 1
