"""Where a plugin failed, according to the witness of a violation.

A *site* is `PLUGIN|RULE|EXCEPTION TYPE|FUNCTION`, such as `spare||KeyError|rank`. It has no line and no message, because
those change while the bug stays. A part that the run did not record is empty. So is the site, if no plugin is named.
"""

from __future__ import annotations

import re
from typing import NamedTuple

from kcontroller_chaos.analysis.failed_calls import WITNESS_KEY

#: For both Spark and Python. The groups are the frame's place, its code, the exception and the exception's type.
_LAST_FRAME = r"(?s)^.*\n  File ([^\n]*)(?:\n +([^\n]*))?(?:\n [^\n]*)*\n?(([^:\n]*).*)"
#: A comprehension has a frame only before Python 3.12. The stack of a call that hangs ends anywhere, so it has no match.
_LAST_FUNCTION = r"(?s)^Traceback.*\n  File [^\n]*, in ([^<\n][^\n]*)"


class Site(NamedTuple):
    plugin: str = ""
    rule: str = ""
    exception: str = ""
    function: str = ""


def parse_site(site: str) -> Site:
    return Site(*site.rsplit("|", 3))


def site_sql(witness: str) -> str:
    """Returns SQL for the site of the SQL expression `witness`."""
    parts = (
        f"get_json_object({witness}, '$.plugin')",
        f"coalesce(get_json_object({witness}, '$.rule'), '')",
        _extract(witness, _LAST_FRAME, 4),
        _extract(witness, _LAST_FUNCTION, 1),
    )
    joined = " || '|' || ".join(parts)
    return f"coalesce({joined}, '')"


def line_sql(witness: str) -> str:
    """Returns SQL for the file, line and function of the last frame."""
    return _extract(witness, _LAST_FRAME, 1)


def _extract(witness: str, pattern: str, group: int) -> str:
    traceback = f"coalesce(get_json_object({witness}, '$.{WITNESS_KEY}.traceback'), '')"
    return f"regexp_extract({traceback}, r'{pattern}', {group})"


def exception_text(traceback: str) -> str:
    """Returns `KeyError: 3 (File "mine.py", line 9, in rank)`. Without a message, it adds the line of code."""
    frame = re.match(_LAST_FRAME, traceback)
    if frame is None:
        return ""
    place, code, message, _ = frame.groups()
    exception = " ".join(line.strip() for line in message.split("\n") if line)
    if ":" not in exception:
        exception = ": ".join(filter(None, (exception, code)))
    return f"{exception} (File {place})"
