"""Expands `[cluster] layout` into `[[topics]]` with explicit replicas, so that a campaign's text needs no other file.

The `layout` line is replaced in place and the topics are appended, so every line of the file keeps its number.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from kcontroller_chaos.campaign.keys import MAX_FILE_BYTES, MAX_PARTITIONS
from kcontroller_chaos.campaign.layout import Layout, read_layout
from kcontroller_chaos.campaign.tables import MAX_ENTRIES, InvalidEntryError
from kcontroller_chaos.campaign.toml_lines import Lines
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.model.text_files import MIB, decode, parse_toml
from pytest_kcontroller.model.topology import MAX_NODES

SMALLER = "remove some topics from the layout"


def expand_layout(data: bytes, path: Path) -> bytes:
    """Returns the contents of the campaign file `path` with its layout expanded, if it has one. Raises UsageError."""
    text = decode(data, path)
    document = parse_toml(text, path)
    if not isinstance(cluster := document.get("cluster"), dict) or "layout" not in cluster:
        return data
    try:
        return _expanded(text, document, path)
    except InvalidEntryError as error:
        raise error.located(text, path) from None


def _expanded(text: str, document: Mapping[str, Any], path: Path) -> bytes:
    name = document["cluster"]["layout"]
    if not isinstance(name, str) or not name or "\0" in name:
        raise _invalid(f"{name!r} is not a file name", "use a path relative to the campaign file")
    if "system" in document:
        raise _invalid("this key needs built-in nodes, not [system]", "remove it")
    try:
        layout = read_layout(path.parent / name)
    except UsageError as error:
        raise _invalid(f"{error.where}: {error.what}", error.hint) from None
    _check_size(layout, document.get("topics"))
    _check_names(layout, document.get("topics"))
    _check_brokers(layout, document["cluster"].get("nodes"))
    nodes = "" if "nodes" in document["cluster"] else f"nodes = {list(layout.brokers)}  "
    lines, number = text.split("\n"), Lines.of(text).keys.get(("cluster", 0, "layout"))
    if number is not None:
        lines[number - 1] = f"{nodes}# the layout {json.dumps(name)} is expanded at the end of this file"
    for topic, replicas in layout.topics.items():
        lines += ["[[topics]]", f'name = "{topic}"', f"replicas = {json.dumps(replicas)}", ""]
    expanded = "\n".join(lines)
    if number is None or not _is_expanded(expanded, path):
        hint = 'write `layout = "FILE"` on one line under [cluster], and other topics as [[topics]]'
        raise _invalid("a layout cannot be combined with inline tables, dotted keys or a multi-line name", hint)
    if len(data := expanded.encode()) > MAX_FILE_BYTES:
        raise _invalid(f"with its layout, the campaign exceeds the limit of {MAX_FILE_BYTES / MIB:g} MiB", SMALLER)
    return data


def _is_expanded(text: str, path: Path) -> bool:
    try:
        return "layout" not in parse_toml(text, path)["cluster"]
    except UsageError:
        return False


# These checks repeat some of the campaign's own, whose errors would point to appended lines that the file lacks.


def _check_size(layout: Layout, own_topics: object) -> None:
    topics = len(layout.topics) + (len(own_topics) if isinstance(own_topics, list) else 0)
    for count, limit, noun in (
        (len(layout.brokers), MAX_NODES, "brokers"),
        (topics, MAX_ENTRIES, "topics"),
        (max(map(len, layout.topics.values())), MAX_PARTITIONS, "partitions in one topic"),
    ):
        if count > limit:
            raise _invalid(f"the cluster would have {count:,} {noun}; the limit is {limit:,}", SMALLER)


def _check_names(layout: Layout, own_topics: object) -> None:
    by_metric_name: dict[str, str] = {}
    for name in layout.topics:
        if (earlier := by_metric_name.setdefault(name.replace(".", "_"), name)) != name:
            what = f"{name!r} collides with {earlier!r}: Kafka's metric names treat `.` and `_` as the same"
            raise _invalid(what, "rename one of them")
    for index, table in enumerate(own_topics if isinstance(own_topics, list) else ()):
        if isinstance(table, dict) and (same := by_metric_name.get(str(table.get("name")).replace(".", "_"))):
            raise InvalidEntryError(
                "topics", index, "name", f"the layout already has the topic {same!r}", "rename this one"
            )


def _check_brokers(layout: Layout, nodes: object) -> None:
    ids = range(nodes) if type(nodes) is int else nodes
    if isinstance(ids, range | list) and (missing := [broker for broker in layout.brokers if broker not in ids]):
        hint = "list its id in `nodes`, or remove `nodes` to use the layout's brokers"
        raise InvalidEntryError("cluster", 0, "nodes", f"the layout's broker {missing[0]} is not a node", hint)


def _invalid(what: str, hint: str) -> InvalidEntryError:
    return InvalidEntryError("cluster", 0, "layout", what, hint)
