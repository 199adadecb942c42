"""Recognises secrets, which must stay out of the files that CI uploads."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping, Sequence
from itertools import pairwise

_NAME = re.compile(r"(?i)secret|passw(or)?d|token|credential|(access|api|private)[._]?key|[._](pass|pwd)$")
"""Extends the default of Spark's `spark.redaction.regex`."""
_ASSIGNED_PASSWORD = re.compile(r"""(?i)passw(or)?d=\\?["']?[^\s"'\\;&]""")
_URL_WITH_PASSWORD = re.compile(r"(?i)://[^/?#\s:]*:[^/?#\s]+@|://\S*[?&;]password=[^&;\s]")

HIDDEN = "..."
_KEY = r"(?:passw(?:or)?d|secret|token|credentials?|(?:access|api|private|secret)[-._]?key|[-._](?:pass|pwd))"
_OPTION = re.compile(rf"(?i:(?!--no-)-[\w.-]*{_KEY})")
_LITERAL = re.compile(r"""(?!<secret\sfrom\s|\{|(?-i:\$[{(A-Z_\d])|\d{1,3}(?![^\s"']))""")
"""Excludes a reference, a placeholder, a shell's variable, and a small number such as a fencing token."""
_IN_COMMAND = re.compile(
    rf"""(?: {_KEY}=                                        # --password=, PGPASSWORD=
           | (?<![^\s"']) {_OPTION.pattern} ["']? \s+ (?!-)  # --password, followed by its value
         )
         (?: \\?" (?P<double>{_LITERAL.pattern}[^"]+?) \\?"
           | ' (?P<single>{_LITERAL.pattern}[^']+) '
           | (?P<bare>{_LITERAL.pattern}[^\s"']+?) (?= ;?(?![^\s"']) | [&;]\w+= )
         )
       | ://[^/?\#\s:]*: (?P<url>{_LITERAL.pattern}[^/?\#\s]+) @  # ://USER:PASSWORD@
    """,
    re.IGNORECASE | re.VERBOSE,
)


def is_secret(name: str, value: str) -> bool:
    """Whether the name or the value marks an environment variable as a secret."""
    return bool(value and _NAME.search(name)) or bool(_ASSIGNED_PASSWORD.search(value)) or has_url_with_password(value)


def has_url_with_password(value: object) -> bool:
    """Searches a string, or the strings in a table or list."""
    if isinstance(value, Mapping):
        return has_url_with_password(list(value.items()))
    if isinstance(value, list | tuple):
        return any(map(has_url_with_password, value))
    return isinstance(value, str) and _URL_WITH_PASSWORD.search(value) is not None


def hide_secrets(command: str, replacement: Callable[[str], str] = lambda _: HIDDEN) -> str:
    """Replaces each secret in a command line: the value of an option such as `--password`, or the password in a URL."""

    def replace(found: re.Match[str]) -> str:
        start, end = found.span(found.lastgroup or 0)
        return command[found.start() : start] + replacement(command[start:end]) + command[end : found.end()]

    return _IN_COMMAND.sub(replace, command)


def hide_secrets_in_words(words: Sequence[str]) -> list[str]:
    """Like `hide_secrets`, for a command that is already split. Its quotes are gone, so a value ends with its word."""
    shown = []
    for previous, word in pairwise(["", *words]):
        option, _, value = word.partition("=")
        if _OPTION.fullmatch(previous) and not word.startswith("-") and _LITERAL.match(word):
            shown.append(HIDDEN)
        elif _OPTION.fullmatch(option) and value and _LITERAL.match(value):
            shown.append(f"{option}={HIDDEN}")
        else:
            shown.append(hide_secrets(word))
    return shown
