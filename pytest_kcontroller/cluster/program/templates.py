"""Reads a program's configuration templates, and substitutes their placeholders.

Configuration files are full of braces, so the rules are looser than in a command: `${name}` and unknown names stay as
they are, unless the name looks like a misspelled placeholder.
"""

import difflib
import re
import stat
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import lru_cache
from pathlib import Path

from pytest_kcontroller.cluster.program.errors import InvalidProgramError, check_no_nul
from pytest_kcontroller.cluster.program.placeholders import PORT_NAME, WORKLOAD_PORT, Placeholders, general
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.utils.text_files import to_text

KEY = "templates"
MAX_TEMPLATE_BYTES = 1 << 20
SIMILAR = 0.75
"""The difflib ratio from which an unknown name counts as a misspelling."""

_NAME = rf"[a-z_]{{2,30}}(?::{PORT_NAME})?|[a-z_]{{2,30}}(?<=peer):[0-9]+|python[0-9.]+|{WORKLOAD_PORT}"
_BRACES = re.compile(rf"(?<!\$)(?<!\$\{{)(?:\{{\{{({_NAME})\}}\}}|\{{({_NAME})\}})")


@dataclass(frozen=True, slots=True)
class Template:
    """A template as it was when the program was parsed. `path` is as the user wrote it; `mode` has the permission bits."""

    path: str
    text: str = field(repr=False)
    mode: int
    known: tuple[str, ...] = field(repr=False)
    """The placeholders that it may use."""

    @property
    def name(self) -> str:
        """The file's name in `{dir}`."""
        return Path(self.path).name

    @property
    def used(self) -> set[str]:
        """See `Placeholders.used`."""
        written = {found[2] for found in self.placeholders()}
        return written | set(map(general, written))

    def placeholders(self) -> Iterator[re.Match[str]]:
        """Yields the placeholders and their likely misspellings."""
        return (found for found in _BRACES.finditer(self.text) if found[2] and _is_reserved(found[2], self.known))

    def render(self, values: Mapping[str, object]) -> str:
        def replace(found: re.Match[str]) -> str:
            if found[1]:
                return found[0][1:-1] if _is_reserved(found[1], self.known) else found[0]
            return str(values.get(found[2], found[0]))

        return _BRACES.sub(replace, self.text)


def read_templates(paths: Sequence[str | Path], directory: Path, known: Placeholders) -> tuple[Template, ...]:
    """Reads and validates the files at `paths`, relative to `directory`. Raises InvalidProgramError."""
    if isinstance(paths, str | Path):
        raise InvalidProgramError(KEY, "expected a list of files", f'write ["{paths}"]')
    check_no_nul(KEY, map(str, paths))
    templates: dict[str, Template] = {}
    for path in map(str, paths):
        template = _read(path, directory / path, tuple(known.names))
        if (first := templates.setdefault(template.name, template)) is not template:
            message = f"{first.path!r} and {path!r} would both be written to {{dir}}/{template.name}"
            raise InvalidProgramError(KEY, message, "rename or remove one")
        for found in template.placeholders():
            try:
                known.check_name(KEY, found[2])
            except InvalidProgramError as error:
                line = template.text.count("\n", 0, found.start()) + 1
                raise InvalidProgramError(KEY, f"{path}:{line}: {error.what}", error.hint) from None
    return tuple(templates.values())


def _read(path: str, file: Path, known: tuple[str, ...]) -> Template:
    try:
        if not stat.S_ISREG(mode := file.stat().st_mode):
            raise InvalidProgramError(KEY, f"{file} is not a regular file", "list each file")
        with file.open("rb") as stream:
            data = stream.read(MAX_TEMPLATE_BYTES + 1)
    except OSError as error:
        hint = "a relative path starts at `directory`, by default the current directory or pytest's rootdir"
        raise InvalidProgramError(KEY, f"cannot read {file}: {error.strerror}", hint) from None
    if len(data) > MAX_TEMPLATE_BYTES:
        message = f"{file} is larger than {MAX_TEMPLATE_BYTES >> 20} MiB"
        raise InvalidProgramError(KEY, message, "pass a file without placeholders to the program by its path")
    try:
        text = to_text(data, Path(path)).replace("\r\n", "\n")
    except UsageError as error:
        raise InvalidProgramError(KEY, f"{error.where}: the file {error.what}", error.hint) from None
    if "\0" in text:
        raise InvalidProgramError(KEY, f"{path}: the file is not text: it contains NUL", "save it as UTF-8")
    return Template(path, text, mode & 0o777, known)


@lru_cache(maxsize=1024)
def _is_reserved(name: str, known: tuple[str, ...]) -> bool:
    """Returns True if `name` is one of the `known` placeholders or resembles one."""
    prefix, colon, _ = name.partition(":")
    comparable = [other for other in known if other.endswith((":NAME", ":WORKLOAD"))] if colon else known
    prefixes = [other.partition(":")[0] for other in comparable]
    transposed = sorted(prefix) in map(sorted, prefixes)
    return transposed or bool(difflib.get_close_matches(prefix, prefixes, n=1, cutoff=SIMILAR))
