"""Validates the entries of a `command` workload's key `expect` (docs/2-other-uses/service-workloads.md)."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Any

from pytest_kcontroller.utils.suggestions import nearest

_IDENTITY = re.compile(r"value|key|(header|json):.+")
_TYPES: Mapping[str, type] = {
    "topic": str,
    "alternatives": list,
    "source": str,
    "messages": list,
    "identity": str,
    "source_identity": str,
    "alternative_identity": str,
    "no_duplicates": bool,
    "in_order": bool,
    "order_without_keys": bool,
    "final_values": bool,
}
_TYPE_NAMES: Mapping[type, str] = {str: "a string", list: "a list", bool: "true or false"}
_EXAMPLE = 'write expect = [{topic = "invoices", source = "orders"}]'


def expect_problem(entries: Sequence[Any], topics: Collection[str]) -> tuple[str, str] | None:
    """Returns the message and hint of the first problem."""
    for entry in entries:
        if not isinstance(entry, Mapping) or "topic" not in entry:
            return "each entry must be a table with a `topic`", _EXAMPLE
        if problem := next(_key_problems(entry, topics), None) or next(_conflicts(entry), None):
            return problem
    if len({entry["topic"] for entry in entries}) < len(entries):
        return "a topic has two entries", "to merge several sources, print `expect` steps"
    outputs = [name for entry in entries for name in (entry["topic"], *entry.get("alternatives", ()))]
    if repeated := [name for name in outputs if outputs.count(name) > 1]:
        return f"the alternative {repeated[0]!r} is named twice", "give each entry dedicated alternatives"
    return None


def _key_problems(entry: Mapping[str, Any], topics: Collection[str]) -> Iterator[tuple[str, str]]:
    for key, value in entry.items():
        if key not in _TYPES:
            yield f"an entry has no key `{key}`", nearest(key, _TYPES)
        elif not isinstance(value, _TYPES[key]):
            is_topic_list = key == "topic" and isinstance(value, list)
            hint = "list further topics in `alternatives`" if is_topic_list else f"use {_TYPE_NAMES[_TYPES[key]]}"
            yield f"`{key}` has the wrong type", hint
        elif key == "alternatives":
            for name in entry[key]:
                if not isinstance(name, str) or name not in topics:
                    yield f"{name!r} is not one of [[topics]]", nearest(str(name), topics)
        elif key in ("topic", "source") and value not in topics:
            yield f"{value!r} is not one of [[topics]]", nearest(str(value), topics)
        elif key in ("identity", "source_identity", "alternative_identity") and not _IDENTITY.fullmatch(str(value)):
            yield f"{value!r} is not an identity", 'use "value", "key", "header:NAME" or "json:FIELD"'


def _conflicts(entry: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    messages = entry.get("messages", ())
    if "source" in entry and "messages" in entry:
        yield "an entry has both `source` and `messages`", "remove one of them"
    if entry.get("source") == entry["topic"]:
        yield "`source` is the entry's own topic", _EXAMPLE
    if entry.get("source") in entry.get("alternatives", ()):
        yield "`source` is one of the entry's `alternatives`", "list only output topics"
    if "alternative_identity" in entry and not entry.get("alternatives"):
        yield "`alternative_identity` needs `alternatives`", 'add alternatives = ["dead-letters"]'
    if "source_identity" in entry and "source" not in entry:
        yield "`source_identity` needs `source`", _EXAMPLE
    if entry.get("order_without_keys") and not entry.get("in_order"):
        yield "`order_without_keys` needs `in_order`", "add in_order = true"
    if any(type(message) not in (str, int) for message in messages):
        yield "`messages` has an invalid identity", "list strings or integers"
    if len(set(map(str, messages))) < len(messages):
        yield "`messages` lists a message twice", "use an `identity` that tells them apart"
