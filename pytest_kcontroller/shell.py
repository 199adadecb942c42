"""Formats commands for the user to paste: into a POSIX shell, or on Windows into PowerShell 7.

A Windows command also works in cmd.exe, unless it has `$`, a backtick or `%`, or both variables and quoted words.
"""

import re
import shlex
import sys
from collections.abc import Iterable, Mapping

_WINDOWS = sys.platform == "win32"
_PLAIN_WORD = re.compile(r"[\w+=:./\\-]+", re.ASCII)
_EXPANDED_BY_POWERSHELL = re.compile("[$`\u201c-\u201e]")  # it treats typographic quotes as quotes
_SPECIAL_INSIDE_CMD = re.compile("[\"'$`%!^&|<>\n\u201c-\u201e]")
_SINGLE_QUOTE = re.compile("['\u2018-\u201b]")


def quote(word: str, *, windows: bool = _WINDOWS) -> str:
    """Returns `word` as one argument of a command."""
    if not windows:
        return shlex.quote(word)
    if _PLAIN_WORD.fullmatch(word):
        return word
    if _EXPANDED_BY_POWERSHELL.search(word) or '\\"' in f'{word}"':  # programs read \" as an escaped quote
        return _powershell_literal(word)
    return '"' + word.replace('"', '""') + '"'


def join(words: Iterable[str], variables: Mapping[str, str] | None = None, *, windows: bool = _WINDOWS) -> str:
    """Returns the command line that runs `words` with the environment `variables`."""
    command = " ".join(quote(word, windows=windows) for word in words)
    if not variables:
        return command
    if not windows:
        return "".join(f"{name}={shlex.quote(value)} " for name, value in variables.items()) + command
    if any(map(_SPECIAL_INSIDE_CMD.search, (command, *variables.values()))):
        return "".join(f"$env:{name}={_powershell_literal(value)}; " for name, value in variables.items()) + command
    assignments = "".join(f"set {name}={value}&& " for name, value in variables.items())
    return f'cmd /c "{assignments}{command}"'  # the variables do not stay set in the user's shell


def export(name: str, value: str) -> str:
    """Returns the command that sets an environment variable for later commands."""
    return f"$env:{name}={_powershell_literal(value)}" if _WINDOWS else f"export {name}={shlex.quote(value)}"


def _powershell_literal(text: str) -> str:
    return "'" + _SINGLE_QUOTE.sub(r"\g<0>\g<0>", text) + "'"
