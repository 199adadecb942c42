"""Reads brokers and topics from ZooKeeper and watches them. A corrupt znode is reported and skipped."""

import base64
import hashlib
from collections.abc import Sequence
from dataclasses import replace

from pytest_kcontroller.controller.fences import fence_of_topics
from pytest_kcontroller.controller.placement import move_off_controllers
from pytest_kcontroller.controller.term import Term
from pytest_kcontroller.model.cluster import Broker, TopicState
from pytest_kcontroller.runtime.holds import BEFORE_TOPIC_WRITE
from pytest_kcontroller.utils.turns import Yielder
from pytest_kcontroller.zookeeper.session import SetData
from pytest_kcontroller.zookeeper.znodes import (
    BROKER_IDS,
    DELETE_TOPICS,
    TOPICS,
    CorruptZnodeError,
    broker_of,
    broker_path,
    decode_broker,
    decode_topic,
    encode_topic,
    topic_path,
)


async def registered_brokers(term: Term) -> dict[int, Broker]:
    """Reads and watches all brokers, sorted by id. Only the broker epoch reveals a bounce, so every znode is read."""
    children = await term.store.children(BROKER_IDS, watch=True)
    ids: list[int] = []
    for name in sorted(children.names if children else ()):
        if (broker := broker_of(name)) is None:
            term.skipped.report(f"{BROKER_IDS}/{name}", "ignored: its name is not a broker id")
        else:
            ids.append(broker)
    return await read_brokers(term, sorted(ids))


async def read_brokers(term: Term, ids: Sequence[int]) -> dict[int, Broker]:
    """Reads and watches the registered brokers among `ids`."""
    brokers: dict[int, Broker] = {}
    nodes = await term.store.get_watched([broker_path(broker) for broker in ids])
    for broker, node in zip(ids, nodes, strict=True):
        if node is None:
            continue  # unregistered meanwhile; a BrokerChange will follow
        try:
            brokers[broker] = decode_broker(broker, node.data, node.stat.czxid)
        except CorruptZnodeError as error:
            term.skipped.unreadable(error, node)
    return brokers


async def topic_names(term: Term) -> Sequence[str]:
    """Lists and watches the topic names, including those whose znode is corrupt."""
    children = await term.store.children(TOPICS, watch=True)
    return children.names if children else ()


async def topics_to_delete(term: Term) -> Sequence[str]:
    """Lists and watches the topics marked for deletion."""
    children = await term.store.children(DELETE_TOPICS, watch=True)
    return children.names if children else ()


async def existing_topics(term: Term, names: Sequence[str]) -> list[str]:
    """Returns the topics among `names` that have a znode, readable or not."""
    nodes = await term.store.get_many([topic_path(name) for name in names])
    return [name for name, node in zip(names, nodes, strict=True) if node is not None]


async def read_topics(term: Term, names: Sequence[str]) -> list[TopicState]:
    """Reads and watches the readable topics among `names`, and assigns missing topic ids (KIP-516). Raises FencedError.

    A known topic gets its id back if a tool older than Kafka 2.8 dropped it while adding partitions (KAFKA-14190).
    New replicas on controller-only nodes are moved to brokers.
    """
    topics: list[TopicState] = []
    without_id: list[TopicState] = []
    yielder = Yielder()
    nodes = await term.store.get_watched([topic_path(name) for name in names])
    for name, node in zip(names, nodes, strict=True):
        if node is None:
            continue
        try:
            topic = decode_topic(name, node.data)
        except CorruptZnodeError as error:
            term.skipped.unreadable(error, node)
            continue
        if term.context.controllers:
            if (moved := await move_off_controllers(term, topic, node.stat.version)) is None:
                continue  # changed meanwhile; a PartitionModifications will follow
            topic = moved
        if topic.topic_id is None:
            topic = replace(topic, topic_id=term.context.topic_id(name) or _new_id(name, node.stat.czxid))
            without_id.append(topic)
        topics.append(topic)
        await yielder.after(len(topic.partitions))
    if without_id:
        await term.runtime.holds.reach(BEFORE_TOPIC_WRITE)
        # As in Kafka, the write is fenced but does not check the znode's version.
        ops = [SetData(topic_path(topic.name), encode_topic(topic)) for topic in without_id]
        await term.store.write_each(ops, fence=fence_of_topics(term.context))
    return topics


def _new_id(topic: str, czxid: int) -> str:
    """Derives a unique 16-byte topic id from the name and czxid, so that a retry after a lost response is idempotent."""
    digest = hashlib.sha256(f"{topic}/{czxid}".encode()).digest()[:16]
    return base64.urlsafe_b64encode(digest).rstrip(b"=").decode()
