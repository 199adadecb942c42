"""Writes untrusted text into Markdown, such as the summary of a CI job."""

import re

from pytest_kcontroller.utils.text import printable

_SPECIAL = re.compile(r"([\\`*_\[\]<>|~&$#@])")
_LINK = re.compile(r"(?i)(:)(?=//)|(?<=www)(\.)")


def escape(text: object, max_length: int = 500) -> str:
    """Escapes text so that Markdown shows it literally, on one line, and makes no link or mention of it."""
    shown = _SPECIAL.sub(r"\\\1", printable(str(text).replace("\n", " "), max_length))
    return _LINK.sub(lambda match: f"\\{match.group()}", shown)
