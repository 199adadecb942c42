"""Recognises secrets, which must stay out of the files that CI uploads."""

from __future__ import annotations

import re
from collections.abc import Mapping

_NAME = re.compile(r"(?i)secret|passw(or)?d|token|credential|(access|api|private)[._]?key|[._](pass|pwd)$")
"""Extends the default of Spark's `spark.redaction.regex`."""
_ASSIGNED_PASSWORD = re.compile(r"""(?i)passw(or)?d=\\?["']?[^\s"'\\;&]""")
_URL_WITH_PASSWORD = re.compile(r"(?i)://[^/?#\s:]*:[^/?#\s]+@|://\S*[?&;]password=[^&;\s]")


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
