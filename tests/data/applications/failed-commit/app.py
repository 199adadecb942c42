"""Stores batches of orders with confluent-kafka, and commits after each batch.

The bug: a commit fails while the group's coordinator is down, and the service does not catch the exception. The twin
continues, because a later commit covers the batch, or the group delivers the batch again.
"""

import json
import sys

from confluent_kafka import Consumer, KafkaException

VARIANT, SERVERS = sys.argv[1:]


def store(order):
    print(json.dumps({"type": "ok", "f": "consume", "topic": "orders", "value": order.value().decode()}), flush=True)


def commit():
    consumer.commit(asynchronous=False)
    print("committed", flush=True)


def try_to_commit():
    try:
        commit()
    except KafkaException as error:
        if error.args[0].fatal():
            raise
        print(f"the commit failed: {error}", file=sys.stderr)


group = {"group.id": "archive", "session.timeout.ms": 6000, "heartbeat.interval.ms": 1000}
offsets = {"auto.offset.reset": "earliest", "enable.auto.commit": False}
consumer = Consumer({"bootstrap.servers": SERVERS, **group, **offsets})
consumer.subscribe(["orders"])
finish_batch = try_to_commit if VARIANT == "correct" else commit
while True:
    batch = [order for order in consumer.consume(500, timeout=1) if not order.error()]
    for order in batch:
        store(order)
    if batch:
        finish_batch()
