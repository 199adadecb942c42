"""Parses the metadata that `kcat -L` prints, as text or, with `-J`, as JSON. It has no configs and no racks."""

import json
import re
from pathlib import Path
from typing import Any

from kcontroller_chaos.layouts.describe_output import LEADERS, OFFLINE, SHRUNK
from kcontroller_chaos.layouts.listing import ListedPartition, Listing, TopicHeader
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.utils.text import short_repr
from pytest_kcontroller.utils.text_files import parse_json

TEXT = re.compile(r'^ *+topic "[^"\n]{1,1000}+" with [0-9]{1,10}+ partitions:', re.MULTILINE)
_JSON = re.compile(r'\{\s*+"(?:originating_broker|brokers|controllerid|query)"')
"""Matches the start of the document, also after a tool has sorted its keys."""

_REPLICA_OBJECTS = re.compile(r'"replicas"\s*+:\s*+\[\s*+\{')
_NUMBER = "[0-9]{1,10}+"
_IDS = f"(?:{_NUMBER}(?:,{_NUMBER})*+)?"
_COUNT = re.compile(f"({_NUMBER}) topics:")
_BROKER_COUNT = re.compile(f"({_NUMBER}) brokers:")
_BROKER = re.compile(f"broker ({_NUMBER}) at .*?( [(]controller[)])?")
_TOPIC = re.compile(f'topic "([^"]++)" with ({_NUMBER}) partitions: *+(.*)')
_PARTITION = re.compile(
    f"partition ({_NUMBER}), leader (-?{_NUMBER}), replicas: *+({_IDS}), isrs: *+({_IDS})(?:, *+(.*))?"
)
_INCOMPLETE = "Replica not available"
"""Brokers omit the offline replicas from old versions of the Metadata response, and set this error."""
_SAVE_AGAIN = "save the output of `kcat -L` again"


def is_json(text: str) -> bool:
    """Whether the text has output of `kcat -L -J`. Its replicas are objects, while reassignment JSON has numbers."""
    return bool(_JSON.search(text) and _REPLICA_OBJECTS.search(text))


def parse_kcat_text(text: str, path: Path) -> Listing:
    """Returns the brokers, topics and partitions, and skips other lines. Raises UsageError with the first error's line."""
    listing = Listing()
    topic = None
    announced = 0
    for number, line in enumerate(map(str.strip, text.split("\n")), start=1):
        where = f"{path}:{number}"
        if found := _COUNT.fullmatch(line):
            announced += int(found[1])
        elif found := _TOPIC.fullmatch(line):
            topic = found[1]
            _add_topic(listing, where, topic, int(found[2]), found[3])
        elif topic is not None and (found := _PARTITION.fullmatch(line)):
            partition = ListedPartition(
                where, topic, int(found[1]), _ids(found[3]), leader=int(found[2]), isr=_ids(found[4])
            )
            _add_partition(listing, partition, found[5] or "")
        elif line.startswith(("partition ", 'topic "')):
            raise UsageError(f"cannot parse {short_repr(line)}", where=where, hint="was the line wrapped or cut?")
    if len(listing.headers) < announced:
        what = f"announces {announced} topics, but lists {len(listing.headers)}"
        raise UsageError(what, where=str(path), hint=f"{_SAVE_AGAIN}, or delete the line with the count")
    _add_brokers(listing, text)
    return listing


def _add_brokers(listing: Listing, text: str) -> None:
    """Takes the last list of brokers, which is the newest. If it was shortened, the live brokers stay unknown."""
    announced = None
    brokers: list[int] = []
    for line in map(str.strip, text.split("\n")):
        if found := _BROKER_COUNT.fullmatch(line):
            announced = int(found[1])
            brokers = []
            listing.controller = None
        elif found := _BROKER.fullmatch(line):
            brokers.append(int(found[1]))
            if found[2]:
                listing.controller = brokers[-1]
    if brokers and len(brokers) == announced:
        listing.live_brokers = tuple(brokers)


def parse_kcat_json(text: str, path: Path) -> Listing:
    """Returns the topics of all documents and the brokers of the last, and skips other text. Raises UsageError."""
    listing = Listing()
    end = 0
    while found := _JSON.search(text, end):
        document, end = _decode(text, found.start(), path)
        topics = document.get("topics")
        if not isinstance(topics, list):
            raise UsageError('has no list "topics"', where=str(path), hint=f"{_SAVE_AGAIN}, with -J")
        for index, topic in enumerate(topics):
            _add_json_topic(listing, f"{path}: `topics[{index}]`", topic)
        _add_json_brokers(listing, document)
    return listing


def _add_json_brokers(listing: Listing, document: dict[str, Any]) -> None:
    """Takes the live brokers and the controller. They are optional, so an unexpected value leaves them unknown."""
    match document:
        case {"brokers": [_, *_] as brokers} if all(map(_is_broker, brokers)):
            listing.live_brokers = tuple(broker["id"] for broker in brokers)
    match document:
        case {"controllerid": int(controller)} if controller >= 0:
            listing.controller = controller


def _is_broker(value: object) -> bool:
    return isinstance(value, dict) and type(value.get("id")) is int


def _decode(text: str, start: int, path: Path) -> tuple[Any, int]:
    """Returns the JSON document at `start`, and the position after it."""
    try:
        return json.JSONDecoder().raw_decode(text, start)
    except ValueError, RecursionError:
        parse_json(text[start:], path, first_line=text.count("\n", 0, start) + 1)  # raises with the place
        raise


def _add_json_topic(listing: Listing, where: str, topic: Any) -> None:
    match topic:
        case {"topic": str(name), "partitions": list(partitions)}:
            _add_topic(listing, where, name, len(partitions), str(topic.get("error", "")))
        case _:
            raise UsageError(f"{short_repr(topic)} is not a topic", where=where, hint=_SAVE_AGAIN)
    for entry in partitions:
        match entry:
            case {"partition": int(number), "leader": int(leader), "replicas": list(replicas), "isrs": list(isr)}:
                ids = _json_ids(replicas, where)
                partition = ListedPartition(where, name, number, ids, leader=leader, isr=_json_ids(isr, where))
                _add_partition(listing, partition, str(entry.get("error", "")))
            case _:
                raise UsageError(f"{short_repr(entry)} is not a partition", where=where, hint=_SAVE_AGAIN)


def _json_ids(brokers: list[Any], where: str) -> tuple[int, ...]:
    ids = []
    for broker in brokers:
        if not _is_broker(broker):
            raise UsageError(f"{short_repr(broker)} is not a broker", where=where, hint=_SAVE_AGAIN)
        ids.append(broker["id"])
    return tuple(ids)


def _add_topic(listing: Listing, where: str, name: str, partitions: int, error: str) -> None:
    if error and not partitions:
        what = f"kcat got no partitions for the topic {name!r}: {error}"
        raise UsageError(what, where=where, hint="check the topic's name and your permissions")
    listing.headers.append(TopicHeader(where, name, partitions, None, None))


def _add_partition(listing: Listing, partition: ListedPartition, error: str) -> None:
    if _INCOMPLETE in error:
        what = f"the replicas of {partition.name} may be incomplete: {error}"
        raise UsageError(what, where=partition.where, hint="use the output of `kafka-topics.sh --describe`")
    if partition.leader is None or partition.leader < 0:
        listing.omit(OFFLINE, partition.name)
    elif partition.replicas[:1] != (partition.leader,):
        listing.omit(LEADERS, partition.name)
    if any(broker not in partition.isr for broker in partition.replicas):
        listing.omit(SHRUNK, partition.name)
    listing.partitions.append(partition)


def _ids(text: str) -> tuple[int, ...]:
    return tuple(map(int, text.split(","))) if text else ()
