"""Parses the output of `kafka-topics.sh --describe` of Kafka 0.8 to 4.x.

Records are found by their labels, so lines may be joined, or wrapped between words. Text between records is rejected if
it is part of a record, named in a note if it shares a line with one, and otherwise skipped as a prompt or log message.
"""

import re
from collections.abc import Iterator
from pathlib import Path

from kcontroller_chaos.layouts.listing import ListedPartition, Listing, TopicHeader, observers_error
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.model.cluster import NO_LEADER
from pytest_kcontroller.utils.text import short_repr

_FLAGS = re.IGNORECASE | re.MULTILINE  # Kafka 0.8.0 prints the labels in lower case
_NUMBER = r"[0-9]{1,10}+(?![0-9])"
_TOPIC = r"(?<![a-z])Topic:\s*+(?P<topic>\S{1,1000}+)\s++"
# Requiring `Isr:` detects a line that was cut within its replicas.
_PARTITION = (
    rf"Partition:\s*+(?P<number>{_NUMBER})\s++Leader:\s*+(?P<leader>\S{{1,20}}+)\s++"
    rf"Replicas:\s*+(?P<replicas>{_NUMBER}(?:, ?{_NUMBER})*+)\s++(?=Isr:)"
)
_HEADER = (
    rf"(?:TopicId:\s*+\S{{1,100}}+\s++)?PartitionCount:\s*+(?P<count>{_NUMBER})"
    rf"(?:\s++ReplicationFactor:\s*+(?P<factor>{_NUMBER}))?"
)
PARTITION = re.compile(_TOPIC + _PARTITION, _FLAGS)
_RECORD = re.compile(rf"{_TOPIC}(?:{_PARTITION}|{_HEADER})", _FLAGS)

_LABELS = (
    *("Isr", "Adding Replicas", "Removing Replicas", "Elr", "LastKnownElr", "MarkedForDeletion"),
    *("Offline", "Observers", "LiveObservers"),  # Confluent Server
)
_LABEL = "|".join(label.replace(" ", r"\s++") for label in _LABELS)
_IDS = rf"{_NUMBER}(?:\s*+,\s*+{_NUMBER})*+"
_VALUE = rf"(?:{_IDS}|N/A|true|false)"
_FIELD = re.compile(rf"\s*+({_LABEL}):(?: *+({_VALUE})|\s++({_VALUE})(?= *+(?:$|(?:{_LABEL}):)))?", _FLAGS)
_UNKNOWN_FIELD = re.compile(r" ++(?!(?:Topic|Partition|Leader|Replicas):)([a-z]\w*+):(?: *+[^\s:]++(?!:))?", _FLAGS)
_CONFIGS = re.compile(
    r"\s++Configs:((?:(?! Topic:| MarkedForDeletion:).)*+(?:\n(?!Topic:|MarkedForDeletion:)\S++(?= *+$| Topic:))*+)",
    re.MULTILINE,
)
_CONFIG_START = re.compile(r", ?(?=[a-z][\w.-]*+=)")  # values contain commas too
_FRAGMENT = re.compile(
    r"^ *+Topic:|Replicas: *+[0-9]|Observers: *+[0-9]|PartitionCount: *+[0-9]|Partition: *+[0-9]++ ++Leader:", _FLAGS
)
_RECORD_LABEL = re.compile(r"(?:Topic|Partition|Leader|Replicas|Isr):", _FLAGS)
_CUT_RECORD = re.compile(r"Topic: *+\S{1,1000}+ ++(?:Part|TopicId)")
_END_OF_FILE = re.compile(r" *+\Z")
_EXPECTED = "expected `Topic: T Partition: N Leader: N Replicas: N,N Isr: N,N`; was the line wrapped or cut?"
_CUT = "save the output again; if the line is complete, end it with a line break"

LEADERS = "partitions start on their preferred leader, not on the listed one"
SHRUNK = "shrunk ISRs are not reproduced, so these partitions start in sync"
OFFLINE = "offline replicas and partitions start online"
DELETIONS = "pending deletions are not reproduced, so these topics stay"
MOVING = "reassignments in progress count as completed"


def parse_describe(text: str, path: Path) -> Listing:
    """Returns the headers and partitions. Raises UsageError with the line of the first error."""
    listing = Listing()
    line = 1
    counted = 0
    end = 0

    def where(position: int) -> str:
        nonlocal line, counted
        line += text.count("\n", counted, position)
        counted = position
        return f"{path}:{line}"

    while True:
        record = _RECORD.search(text, end)
        for position, piece, shares_line in _pieces(text, end, record.start() if record else len(text)):
            is_last = position + len(piece) == len(text)
            _check_other_text(piece, where(position), listing, shares_line=shares_line, is_last=is_last)
        if record is None:
            return listing
        read = _read_header if record["count"] else _read_partition
        end = read(record, where(record.start()), listing)


def _pieces(text: str, start: int, end: int) -> Iterator[tuple[int, str, bool]]:
    """Yields the lines between two records: position, text, and whether a record is on the same line."""
    pieces = text[start:end].split("\n")
    position = start
    for index, piece in enumerate(pieces):
        if piece.strip():
            yield position, piece, (index == 0 and start > 0) or (index == len(pieces) - 1 and end < len(text))
        position += len(piece) + 1


def _check_other_text(piece: str, where: str, listing: Listing, *, shares_line: bool, is_last: bool) -> None:
    words = piece.strip()
    if _FRAGMENT.search(piece) or (shares_line and _RECORD_LABEL.match(words)):
        raise UsageError(f"cannot parse {short_repr(words)}", where=where, hint=_EXPECTED)
    starts = ("Topic:", *(f"{label}:" for label in (*_LABELS, "ReplicationFactor", "Configs")), ",", "N/A", "true")
    if is_last and (_CUT_RECORD.search(piece) or any(label.startswith(words) for label in starts)):
        raise UsageError(f"the file ends within a line, at {short_repr(words)}", where=where, hint=_CUT)
    if shares_line:
        listing.omit("text beside a topic or partition is ignored", short_repr(words))


def _read_fields(text: str, position: int, where: str, listing: Listing) -> tuple[dict[str, str], int]:
    """Returns the fields from `position` on, by their label in lower case, and the position after them."""
    fields: dict[str, str] = {}
    while found := _FIELD.match(text, position) or _UNKNOWN_FIELD.match(text, position):
        position = found.end()
        label = " ".join(found[1].lower().split())
        if found.re is _UNKNOWN_FIELD:
            listing.omit("unknown fields are ignored", found[1])
        elif label in fields:
            raise UsageError(f"`{found[1]}:` occurs twice for one partition", where=where, hint=_EXPECTED)
        else:
            fields[label] = found[2] or found[3] or ""
    return fields, position


def _read_header(record: re.Match[str], where: str, listing: Listing) -> int:
    found = _CONFIGS.match(record.string, record.end())
    configs = None
    if found:
        items = (item.partition("=") for item in _CONFIG_START.split(found[1].replace("\n", "").strip()) if item)
        configs = {name: value for name, _, value in items}
    fields, end = _read_fields(record.string, (found or record).end(), where, listing)
    if fields.get("markedfordeletion", "").lower() == "true":
        listing.omit(DELETIONS, record["topic"])
    factor = int(record["factor"]) if record["factor"] else None
    listing.headers.append(TopicHeader(where, record["topic"], int(record["count"]), factor, configs))
    return end


def _read_partition(record: re.Match[str], where: str, listing: Listing) -> int:
    fields, end = _read_fields(record.string, record.end(), where, listing)
    isr, adding, removing = (_ids(fields.get(label, "")) for label in ("isr", "adding replicas", "removing replicas"))
    has_leader = record["leader"].isdecimal()
    leader = int(record["leader"]) if has_leader else NO_LEADER
    replicas = _ids(record["replicas"])
    partition = ListedPartition(where, record["topic"], int(record["number"]), replicas, adding, removing, leader, isr)
    if observers := _ids(fields.get("observers", "")) or _ids(fields.get("liveobservers", "")):
        raise observers_error(partition.name, list(observers), where)
    if unknown := [broker for broker in (*adding, *removing) if broker not in partition.replicas]:
        raise UsageError(
            f"{partition.name} adds or removes {unknown[0]}, which is no replica", where=where, hint=_EXPECTED
        )
    if "adding replicas" in fields and "removing replicas" not in fields:
        raise UsageError(
            f"{partition.name} has `Adding Replicas:` but no `Removing Replicas:`", where=where, hint=_EXPECTED
        )
    if _END_OF_FILE.match(record.string, end):  # Kafka ends each line with a line break
        last = next(reversed(fields))
        cut_isr = last == "isr" and (isr[-1] not in partition.replicas if isr else has_leader)
        if cut_isr or (last == "removing replicas" and len(removing) < len(adding)):
            raise UsageError(f"the file seems to end within the line of {partition.name}", where=where, hint=_CUT)
    offline = _ids(fields.get("offline", ""))
    listing.offline.update(offline)
    for what, applies, occurrence in (
        (OFFLINE, not has_leader or offline, partition.name),
        (LEADERS, has_leader and record["leader"] != str(partition.replicas[0]) and not adding, partition.name),
        (SHRUNK, any(broker not in isr and broker not in adding for broker in partition.replicas), partition.name),
        (MOVING, adding or removing, partition.name),
        (DELETIONS, fields.get("markedfordeletion", "").lower() == "true", partition.topic),
    ):
        if applies:
            listing.omit(what, occurrence)
    listing.partitions.append(partition)
    return end


def _ids(value: str) -> tuple[int, ...]:
    return tuple(map(int, value.split(","))) if value[:1].isdigit() else ()
