"""Finds the line of a key in a TOML file, for error messages. tomllib does not report positions."""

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
        lines = cls()
        section = ""
        index = 0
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
        at = (self._first(f"{table}.{inner}") if inner and not index else None) or self.headers.get((table, 0))
        at = at or self.keys.get((section, index, key)) or self.headers.get((section, index))
        while table and not at:
            at = self._first(table)
            table = table.rpartition(".")[0]
        return at or 1

    def _first(self, path: str) -> int | None:
        """Returns the first line that defines the dotted `path`, or something inside it."""
        names = [(section, line) for (section, _), line in self.headers.items()]
        names += [(f"{section}.{key}".lstrip("."), line) for (section, _, key), line in self.keys.items()]
        return min((line for name, line in names if f"{name}.".startswith(f"{path}.")), default=None)
