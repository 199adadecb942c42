"""MkDocs hook: labels each table cell with its column and lets long names wrap.

On a small screen, extra.css then shows each row as a block, so no column is cut off.
"""

from __future__ import annotations

import re
from itertools import count

_TABLE = re.compile(r"<table>.*?</table>", re.DOTALL)
_HEAD = re.compile(r"<th[^>]*>(.*?)</th>", re.DOTALL)
_ROW = re.compile(r"<tr>.*?</tr>", re.DOTALL)
_CODE = re.compile(r"<code>.*?</code>", re.DOTALL)
_SHORT_KEY = re.compile(r"(?<=<tr>\n<td>)<code>(?=\w{1,16}</code></td>)")
_TAG = re.compile(r"<[^>]*>")


def on_page_content(html: str, **_: object) -> str:
    """Called by mkdocs for each page, after its Markdown has become HTML."""
    return _TABLE.sub(lambda table: _labelled(table.group()), html)


def _labelled(table: str) -> str:
    heads = [_TAG.sub("", head).strip().replace('"', "&quot;") for head in _HEAD.findall(table)]
    table = _SHORT_KEY.sub('<code style="white-space: nowrap">', table)  # or a long description squeezes the column
    return _CODE.sub(lambda code: _breakable(code.group()), _ROW.sub(lambda row: _cells(row.group(), heads), table))


def _cells(row: str, heads: list[str]) -> str:
    number = count()
    return re.sub(r"<td(?=[ >])", lambda _: f'<td data-label="{heads[next(number)]}"', row)


def _breakable(code: str) -> str:
    """Allows a line break after each separator in a name."""
    return re.sub(r"(?<=\w)([/._:-])(?=\w)", r"\1<wbr>", code)
