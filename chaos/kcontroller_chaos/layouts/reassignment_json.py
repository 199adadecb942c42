"""Parses Kafka's reassignment JSON, with any text around it, as in the output of `kafka-reassign-partitions.sh`."""

import json
import re
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from typing import Any

from kcontroller_chaos.layouts.listing import ListedPartition, Listing, observers_error
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.utils.text import short_repr
from pytest_kcontroller.utils.text_files import parse_json

CURRENT = "current"
"""The word that marks the title of the current assignment in the output of `--generate`."""
PROPOSED = "proposed"
"""The word that marks the title of the proposed assignment."""
EXAMPLE = '{"version": 1, "partitions": [{"topic": "orders", "partition": 0, "replicas": [1, 2]}]}'
LOG_DIRS = "`log_dirs` is ignored, so brokers choose the directory"

OBJECT = re.compile(r"""^ *+\{|\{\s*+["'\u201c\u201d]""", re.MULTILINE)
"""Matches the start of a JSON object, but not the braces in a log message."""
_TITLE = re.compile(rf"\b(?:{CURRENT}|{PROPOSED})\b", re.IGNORECASE)
_FENCE = re.compile(r"(?:```|~~~)\w*")
_PROPOSAL = re.compile("Proposed partition reassignment", re.IGNORECASE)
_KEYS = ("topic", "partition", "replicas", "log_dirs", "observers")


def parse_reassignment(text: str, path: Path, title: str) -> Listing:
    """Returns the file's only document or, of several, the one with `title`. Raises UsageError."""
    documents = list(_documents(text, path))
    if not documents:
        raise UsageError('has no list "partitions"', where=str(path), hint=f"expected JSON such as {EXAMPLE}")
    chosen = [document for name, document in documents if name == title] or [document for _, document in documents]
    if any(document != chosen[0] for document in chosen):
        what = f"has {len(documents)} JSON documents, and their titles do not identify one as the {title} assignment"
        raise UsageError(what, where=str(path), hint="keep only one")
    listing = Listing()
    if all(name not in (title, "") for name, _ in documents):
        if title == PROPOSED and _PROPOSAL.search(text):
            raise UsageError("has no JSON after the title `Proposed`", where=str(path), hint="was the file cut?")
        listing.omit(f"it has no {title} assignment, so another is used", f"the {documents[0][0]} one")
    for key in chosen[0]:
        if key not in ("version", "partitions"):
            listing.omit("unknown keys are ignored", short_repr(key))
    for index, entry in enumerate(chosen[0]["partitions"]):
        listing.partitions.append(_partition(entry, f"{path}: `partitions[{index}]`", listing, title))
    return listing


def _documents(text: str, path: Path) -> Iterator[tuple[str, dict[str, Any]]]:
    """Yields each object that lists partitions, and its title. Skips other objects, such as log messages."""
    decoder = json.JSONDecoder(object_pairs_hook=partial(_object, path))
    end = 0
    while found := OBJECT.search(text, end):
        start = text.index("{", found.start())
        title = _title(text[end:start])
        try:
            document, end = decoder.raw_decode(text, start)
        except ValueError, RecursionError:
            indent = " " * (start - text.rfind("\n", 0, start) - 1)
            parse_json(indent + text[start:], path, first_line=text.count("\n", 0, start) + 1)  # raises with the place
            raise
        if isinstance(document.get("partitions"), list):
            yield title, document
        elif "replicas" in document or "partitions" in document:
            line = text.count("\n", 0, start) + 1
            what = f'{short_repr(document)} is outside of a list "partitions"'
            raise UsageError(what, where=f"{path}:{line}", hint=f"expected JSON such as {EXAMPLE}")


def _object(path: Path, pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    values = dict(pairs)
    if len(values) < len(pairs) and (twice := [key for key, value in pairs if values[key] != value]):
        raise UsageError(f"an object has the key {short_repr(twice[0])} twice", where=str(path), hint="remove one")
    return values


def _title(before: str) -> str:
    """Returns the one title word in the last line of `before` that has any letters, or else an empty string."""
    lines = [line for line in _FENCE.sub("", before).split("\n") if any(map(str.isalpha, line))]
    words = sorted({word.lower() for word in _TITLE.findall(lines[-1])}) if lines else []
    return words[0] if len(words) == 1 else ""


def _partition(entry: object, where: str, listing: Listing, title: str) -> ListedPartition:
    match entry:
        case {"topic": str(topic), "partition": int(number), "replicas": list(replicas)} if all(
            type(identifier) is int and identifier >= 0 for identifier in (number, *replicas)
        ):
            partition = ListedPartition(where, topic, number, tuple(replicas))
        case _:
            hint = 'write {"topic": "orders", "partition": 0, "replicas": [1, 2]}'
            raise UsageError(f"{short_repr(entry)} is not a partition", where=where, hint=hint)
    assert isinstance(entry, dict)
    if entry.get("observers"):
        raise observers_error(partition.name, short_repr(entry["observers"]), where)
    if log_dirs := entry.get("log_dirs"):
        if title == PROPOSED and (not isinstance(log_dirs, list) or len(log_dirs) != len(replicas)):
            what = f"`log_dirs` of {partition.name} does not have one entry per replica, so Kafka rejects the plan"
            raise UsageError(what, where=where, hint="correct it, or remove it")
        if not isinstance(log_dirs, list) or any(log_dir != "any" for log_dir in log_dirs):
            listing.omit(LOG_DIRS, partition.name)
    for key in entry:
        if key not in _KEYS:
            listing.omit("unknown keys are ignored", short_repr(key))
    return partition
