"""Guesses the secrets that a user did not declare, because they must stay out of the files that CI uploads."""

import re
from collections.abc import Callable, Mapping, Sequence
from itertools import pairwise

from pytest_kcontroller.utils.secret_references import REFERENCE

HIDDEN = "..."

_WORD = r"(?:pass(?:w(?:or)?d|phrase)|requirepass|secret|token|credentials?|(?:access|api|private|secret)[-._]?key)"
"""Extends the default of Spark's `spark.redaction.regex`."""
_ENDING = r"(?:[-._](?:pass|pwd?)|_auth)"
_KEY = rf"(?:{_WORD}|{_ENDING})"
_VARIABLE = re.compile(rf"(?i){_WORD}|{_ENDING}$")
_OPTION = re.compile(rf"(?i:(?!--no-)-[\w.-]*{_KEY})")
_ACCOUNT = r"(?:admin|api|basic|database|db|http|keystore|login|proxy|root|sasl|smtp|truststore|user)"
_PLUGIN_OPTION = re.compile(rf"(?i)[\w.-]*(?:{_WORD}|[-._]pwd|{_ACCOUNT}{_ENDING})")
"""Stricter than `_OPTION`, because a plugin's option is refused, and an algorithm may have a `second_pass`."""

_SETTING = re.compile(r"(?i)true|false|yes|no|on|off|\d{1,3}|\{[a-z_]+(:\w+)?\}(/\S*)?|")
"""The values that are no secret, whatever their name."""
_ASSIGNED_PASSWORD = re.compile(r"""(?i)passw(or)?d=\\?["']?(?!\{sasl_password\})[^\s"'\\;&]""")
_URL_WITH_PASSWORD = re.compile(r"(?i)://[^/?#\s:]*:[^/?#\s]+@|://\S*[?&;]password=[^&;\s]")

_LOGIN_OPTION = re.compile(r"(?i:-u|--user|digest)")
_USER = re.compile(r"""(?!<secret\s)[^\s:"']+:(?!//)|<secret\sfrom\s\S+?>:""")
_LITERAL = re.compile(r"""(?!<secret\sfrom\s|\{|(?-i:\$[{(A-Z_\d])|\d{1,3}(?![^\s"']))""")
"""Excludes a reference, a placeholder, a shell's variable, and a small number such as a fencing token."""
_LOGIN = rf"""(?: (?<![^\s"']) {_LOGIN_OPTION.pattern} ["']? [\s=]+ | \b digest: )"""
_IN_COMMAND = re.compile(
    rf"""{_LOGIN} (?P<quote>["']) (?:{_USER.pattern}) (?P<login>{_LITERAL.pattern}.+?) (?P=quote)  # -u 'USER:A B'
       | (?: {_KEY}=                                        # --password=, PGPASSWORD=
           | (?<![^\s"']) {_OPTION.pattern} ["']? \s+ (?!-)  # --password, followed by its value
           | {_LOGIN} (?:{_USER.pattern})                    # -u USER:, digest:USER:
           | authorization: \s*+ (?: [\w-]+ [ ]+ (?![-"']) )?+  # with a scheme such as Bearer, or without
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
    """Whether the name or the value marks a whole environment variable as a secret. A reference declares its own."""
    if REFERENCE.search(value):
        return False
    if _VARIABLE.search(name) and not _SETTING.fullmatch(value):
        return True
    return bool(_ASSIGNED_PASSWORD.search(value) or _URL_WITH_PASSWORD.search(value) or _IN_COMMAND.search(value))


def is_secret_option(name: str, value: object) -> bool:
    """Whether a plugin's option has a URL with a password, or a string whose name ends like a secret's."""
    if isinstance(value, Mapping):
        return any(is_secret_option("", key) or is_secret_option(str(key), inner) for key, inner in value.items())
    if isinstance(value, list | tuple):
        return any(is_secret_option(name, item) for item in value)
    if not isinstance(value, str) or _SETTING.fullmatch(value):
        return False
    return bool(_PLUGIN_OPTION.fullmatch(name) or _URL_WITH_PASSWORD.search(value))


def hide_secrets(command: str, replacement: Callable[[str], str] = lambda _: HIDDEN) -> str:
    """Replaces each secret in a command line, such as the value of `--password`, or the password in a URL."""

    def replace(found: re.Match[str]) -> str:
        start, end = found.span(found.lastgroup or 0)
        return command[found.start() : start] + replacement(command[start:end]) + command[end : found.end()]

    return _IN_COMMAND.sub(replace, command)


def hide_secrets_in_words(words: Sequence[str], replacement: Callable[[str], str] = lambda _: HIDDEN) -> list[str]:
    """Like `hide_secrets`, for a command that is already split. Its quotes are gone, so a value ends with its word."""
    shown = []
    for previous, word in pairwise(["", *words]):
        option, _, value = word.partition("=")
        secret = "" if word.startswith("-") else _secret_after(previous, word)
        secret = secret or _secret_after(option, value)
        shown.append(word.removesuffix(secret) + replacement(secret) if secret else hide_secrets(word, replacement))
    return shown


def _secret_after(option: str, value: str) -> str:
    """Returns the end of an option's value that is a secret, or an empty string."""
    if _LOGIN_OPTION.fullmatch(option) and (user := _USER.match(value)):
        value = value[user.end() :]
    elif not _OPTION.fullmatch(option):
        return ""
    return value if _LITERAL.match(value) else ""
