"""Hooks of the site build: for the parts that only the site has, for tables, for the search, and for the Python API pages.

Each table cell is labelled with its column, and long names may wrap. On a small screen, extra.css then shows each row as
a block, so no column is cut off.
"""

from __future__ import annotations

import re
from itertools import count
from typing import Any

import griffe

from tests.tools.site_parts import with_site_parts

FIXTURES = "pytest_kcontroller.fixtures."
HARNESS_ONLY = {
    "Chaos": "reset_rng close",
    "ClusterHandle": "leaks begin_test heal_faults check_zookeeper close",
    "InjectedFault": "inject check_observed keeps_nodes_down lasts awaits_healing",
    "KCluster": "begin_test",
    "KStub": "where",
    "KStubBrokers": "session_ids close",
    "KafkaReleases": "start run new_directory logs close",
    "KcSettings": "environment",
    "Net": "cut_links heal_links",
    "ReleaseBroker": "end",
    "TestZooKeeper": "others leaks close",
    "ZkProxy": "close",
}
"""Members of the fixtures' types that tests have no use for."""
SEARCH_BOOSTS = {"1-manual": 2, "4-internals": 0.5, "api": 0.2}
"""The weight of each folder's pages in the search. The other pages have 1."""

_TABLE = re.compile(r"<table>.*?</table>", re.DOTALL)
_HEAD = re.compile(r"<th[^>]*>(.*?)</th>", re.DOTALL)
_ROW = re.compile(r"<tr>.*?</tr>", re.DOTALL)
_CODE = re.compile(r"<code>.*?</code>", re.DOTALL)
_SHORT_KEY = re.compile(r"(?<=<tr>\n<td>)<code>(?=\w{1,16}</code></td>)")
_TAG = re.compile(r"<[^>]*>")


def on_page_markdown(markdown: str, *, page: Any, **_: object) -> str:
    """Inserts the parts that only the site has. Ranks the manual first in the search, and the Python API last."""
    if boost := SEARCH_BOOSTS.get(page.file.src_uri.partition("/")[0]):
        page.meta["search"] = {"boost": boost}
    return with_site_parts(markdown, f"docs/{page.file.src_uri}")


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


class ForReaders(griffe.Extension):
    """Hides what only the harness uses from the Python API pages, and shows plain default values."""

    def on_class(self, *, cls: griffe.Class, **_: Any) -> None:
        if cls.path.startswith(FIXTURES):
            for name in ("__init__", *HARNESS_ONLY.get(cls.name, "").split()):
                cls.members.pop(name, None)

    def on_attribute(self, *, attr: griffe.Attribute, **_: Any) -> None:
        """Hides a value that is an expression of the constructor, or a dataclass's `field(...)`."""
        is_field = attr.parent is not None and "dataclass" in attr.parent.labels
        if str(attr.value).startswith("field(") if is_field else attr.labels == {"instance-attribute"}:
            attr.value = None

    def on_function(self, *, func: griffe.Function, **_: Any) -> None:
        """Replaces a default that names a constant with the constant's number or string."""
        for parameter in func.parameters:
            if isinstance(parameter.default, griffe.ExprName):
                try:
                    value = func.modules_collection[parameter.default.canonical_path].value
                except KeyError, AttributeError, griffe.AliasResolutionError:
                    continue  # not an attribute of a loaded package
                if isinstance(value, str):
                    parameter.default = value

    def on_object(self, *, obj: griffe.Object, **_: Any) -> None:
        """Links the pages that a docstring names. The API pages are one folder below them."""
        if obj.docstring:
            obj.docstring.value = re.sub(r"docs/([\w-]+/(?:\d-)?([\w-]+)\.md)", r"[\2](../\1)", obj.docstring.value)
