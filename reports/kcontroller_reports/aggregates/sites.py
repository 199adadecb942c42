"""Where a plugin failed, according to the witness of a violation.

A *site* is `PLUGIN|RULE|EXCEPTION TYPE|FUNCTION`, such as `spare||KeyError|rank`. It has no line and no message, because
those change while the bug stays. A part that the run did not record is empty. So is the site, if no plugin is named.
The text of the failing *line* in the user's code tells the bugs of one site apart.
"""

import re
from typing import NamedTuple

from kcontroller_chaos.analysis.failed_calls import WITNESS_KEY

#: For both Spark and Python. The groups are the frame's place, its code, the exception and the exception's type.
_LAST_FRAME = r"(?s)^.*\n  File ([^\n]*)(?:\n +([^\n]*))?(?:\n [^\n]*)*\n?(([^:\n]*).*)"
#: A comprehension has a frame only before Python 3.12. The stack of a call that hangs ends anywhere, so it has no match.
_LAST_FUNCTION = r"(?s)^Traceback.*\n  File [^\n]*, in ([^<\n][^\n]*)"
_PRODUCT_FRAME = r'\n  File "kcontroller_(?:plugins|chaos|reports)/[^\n]*(?:\n    [^\n]*)?'
#: The user's code is the package of the outermost frame or, if that has none, every module without a package.
#: Group 1 is that package, and group 2 is the code of its last frame. Here they are `team/` and `return load(file)`:
#:
#:     Traceback (most recent call last):
#:       File "team/policy.py", line 9, in rank
#:         return costs()[broker]
#:       File "team/costs.py", line 4, in costs
#:         return load(file)
#:       File "yaml/loader.py", line 7, in load
#:         raise ValueError(text)
#:     ValueError: no table
_OWN_LINE = (
    r'(?s)^(?=Traceback).*call last\):(?=\n  File "([^/"]*/|))'
    r'.*\n  File "\1(?:(?<=/)|[^/"]*")[^\n]*(?:\n    ([^\n]*))?'
)
_FRAME_CODE = r"\n  File [^\n]*\n    ([^\n]*)"
#: The exception, if the last frame's statement continues on a line that was not recorded, as `assert all(` does.
_AFTER_PARTIAL_LINE = r"\n    [^\n]*[(\[{,\\]\n(\w[^\n]*)"
#: An exception's type, and the explanation that pytest adds to an assertion.
_AROUND_MESSAGE = r"(?s)^AssertionError: assert .*|^[^:]*(?:: )?|\nassert .*"
_MESSAGE_LENGTH = 500


class Site(NamedTuple):
    plugin: str = ""
    rule: str = ""
    exception: str = ""
    function: str = ""


def parse_site(site: str) -> Site:
    return Site(*site.rsplit("|", 3))


def bug_key(site: str, line: str) -> str:
    """Identifies a bug across commits. A recorded line takes the place of the function, which may be renamed."""
    return f"{site.rpartition('|')[0]}|{line.replace('|', '¦')}" if site and line else site


def site_sql(witness: str) -> str:
    """Returns SQL for the site of the SQL expression `witness`."""
    parts = (
        f"get_json_object({witness}, '$.plugin')",
        f"coalesce(get_json_object({witness}, '$.rule'), '')",
        _extract(witness, _LAST_FRAME, 4),
        _extract_outside_product(witness, _LAST_FUNCTION, 1),
    )
    joined = " || '|' || ".join(parts)
    return f"coalesce({joined}, '')"


def line_sql(witness: str) -> str:
    """Returns SQL for the file, line and function of the last frame."""
    return _extract(witness, _LAST_FRAME, 1)


def own_line_sql(witness: str) -> str:
    """Returns SQL for the text of the failing line in the user's code."""
    return _extract_outside_product(witness, _OWN_LINE, 2)


def trace_sql(witness: str) -> str:
    """Returns SQL for what else can differ between two bugs that have one site and line.

    That is the code of all frames, such as the callers of a helper. If the line is only the start of its statement, it
    is also the message, without its numbers. Each frame has a line, and the last line is for the message.
    """
    code = f"regexp_extract_all({_outside_product(witness)}, r'{_FRAME_CODE}', 1)"
    message = f"regexp_replace({_extract_outside_product(witness, _AFTER_PARTIAL_LINE, 1)}, '[0-9, ]', '')"
    return f"if({_traceback(witness)} LIKE 'Traceback%', concat_ws('\\n', {code}, {message}), '')"


def message_sql(witness: str) -> str:
    """Returns SQL for the exception's message."""
    return f"left(regexp_replace({_extract(witness, _LAST_FRAME, 3)}, r'{_AROUND_MESSAGE}', ''), {_MESSAGE_LENGTH})"


def _traceback(witness: str) -> str:
    return f"coalesce(get_json_object({witness}, '$.{WITNESS_KEY}.traceback'), '')"


def _extract(witness: str, pattern: str, group: int) -> str:
    return f"regexp_extract({_traceback(witness)}, r'{pattern}', {group})"


def _outside_product(witness: str) -> str:
    return f"regexp_replace({_traceback(witness)}, r'{_PRODUCT_FRAME}', '')"


def _extract_outside_product(witness: str, pattern: str, group: int) -> str:
    return f"regexp_extract({_outside_product(witness)}, r'{pattern}', {group})"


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
