"""Divides the expected messages among a topic and its alternatives, so that each topic can be checked alone."""

from collections import defaultdict
from collections.abc import Hashable, Sequence
from dataclasses import replace

from kcontroller_chaos.analysis.clients.applications.messages import Messages
from kcontroller_chaos.analysis.clients.applications.topic import Routing, Topic
from pytest_kcontroller.cluster.records import ConsumedRecord


def route(topics: Sequence[Topic]) -> list[Topic]:
    """Returns the topics, each expecting only the messages that reached it. The logs must have been read.

    A message that reached no topic stays with the one that declared it. Raises UsageError if an identity fails.
    """
    divided: dict[str, Topic] = {}
    for topic in topics:
        if alternatives := [other for other in topics if other.alternative_of == topic.name]:
            divided.update((member.name, member) for member in _divide(topic, alternatives))
    return [divided.get(topic.name, topic) for topic in topics]


def _divide(main: Topic, alternatives: Sequence[Topic]) -> list[Topic]:
    first_records = defaultdict[Hashable, dict[str, ConsumedRecord]](dict)
    for topic in (main, *alternatives):
        for message in Messages(topic).all:
            if message.expected and message.copies:
                first_records[message.identity][topic.name] = message.copies[0]
    routing = Routing(alternatives, dict(first_records))

    divided = []
    for topic in (main, *alternatives):
        own = [identity for identity in topic.expected or () if topic.name in first_records.get(identity, [main.name])]
        divided.append(replace(topic, expected=own, routing=routing) if topic.expected else topic)
    return divided
