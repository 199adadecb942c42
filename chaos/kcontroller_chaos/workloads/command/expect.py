"""Validates the entries of a `command` workload's key `expect` (docs/3-reference/applications.md)."""

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import chain
from typing import Any

from pytest_kcontroller.utils.suggestions import nearest

_IDENTITY = re.compile(r"value|key|(header|json):.+")
_TYPES: Mapping[str, type] = {
    "topic": str,
    "command": str,
    "alternatives": list,
    "source": str,
    "where": str,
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
_ONLY_OF_TOPICS = ("alternatives", "alternative_identity", "in_order", "order_without_keys", "final_values")


def output_topics(entries: Sequence[Mapping[str, Any]]) -> list[str]:
    """Returns the topics in which messages are expected. An entry with `command` has none."""
    return [name for entry in entries if "topic" in entry for name in (entry["topic"], *entry.get("alternatives", ()))]


def expect_problem(entries: Sequence[Any], topics: Collection[str]) -> tuple[str, str] | None:
    """Returns the message and hint of the first problem."""
    for entry in entries:
        if not isinstance(entry, Mapping) or ("topic" in entry) == ("command" in entry):
            return "each entry must be a table with either `topic` or `command`", _EXAMPLE
        if problem := next(chain(_key_problems(entry, topics), _command_problems(entry), _conflicts(entry)), None):
            return problem
    named = [entry["topic"] for entry in entries if "topic" in entry]
    if len(set(named)) < len(named):
        return "a topic has two entries", "to merge several sources, print `expect` steps"
    outputs = output_topics(entries)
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
        elif key == "where":
            yield from _pattern_problems(entry[key])


def _pattern_problems(pattern: str) -> Iterator[tuple[str, str]]:
    try:
        re.compile(pattern)
    except (re.PatternError, OverflowError, RecursionError) as error:
        yield f"`where` is not a regular expression: {error}", "put a backslash before a literal ( [ { * + or ?"


def _command_problems(entry: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    if "command" not in entry:
        return
    if "source" not in entry and "messages" not in entry:
        yield "an entry with `command` needs `source` or `messages`", 'name its input topic, as in source = "orders"'
    for key in _ONLY_OF_TOPICS:
        if key in entry:
            yield f"`{key}` needs `topic`, because a command's lines have no partitions or keys", f"remove `{key}`"
    if (identity := entry.get("identity", "value")).partition(":")[0] in ("key", "header"):
        hint = f'for the input, write source_identity = "{identity}"'
        yield f"a command's lines have no keys or headers, so `identity` cannot be {identity!r}", hint


def _conflicts(entry: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    messages = entry.get("messages", ())
    if "source" in entry and "messages" in entry:
        yield "an entry has both `source` and `messages`", "remove one of them"
    if "topic" in entry and entry.get("source") == entry["topic"]:
        yield "`source` is the entry's own topic", _EXAMPLE
    if entry.get("source") in entry.get("alternatives", ()):
        yield "`source` is one of the entry's `alternatives`", "list only output topics"
    if "alternative_identity" in entry and not entry.get("alternatives"):
        yield "`alternative_identity` needs `alternatives`", 'add alternatives = ["dead-letters"]'
    for key in ("source_identity", "where"):
        if key in entry and "source" not in entry:
            yield f"`{key}` needs `source`", _EXAMPLE
    if entry.get("order_without_keys") and not entry.get("in_order"):
        yield "`order_without_keys` needs `in_order`", "add in_order = true"
    if any(type(message) not in (str, int) for message in messages):
        yield "`messages` has an invalid identity", "list strings or integers"
    if len(set(map(str, messages))) < len(messages):
        yield "`messages` lists a message twice", "use an `identity` that tells them apart"
