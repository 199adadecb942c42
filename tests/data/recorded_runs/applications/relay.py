"""relay.py SERVERS DIR: copies orders to invoices, at least once. It writes and commits at most every 30 s."""

import sys
import time
from pathlib import Path

from confluent_kafka import Consumer, Producer

servers, directory = sys.argv[1:]
common = {"bootstrap.servers": servers, "enable.metrics.push": False}
group = {
    "group.id": "relay",
    "group.instance.id": "relay-1",
    "auto.offset.reset": "earliest",
    "enable.auto.commit": False,
}
consumer = Consumer(common | group)
producer = Producer(common | {"enable.idempotence": True})
consumer.subscribe(["orders"])
batch = []
next_flush = 0
while True:
    order = consumer.poll(0.2)
    if order is not None and not order.error():
        batch.append(order)
    if batch and time.monotonic() >= next_flush:
        for order in batch:
            producer.produce("invoices", order.value())
        producer.flush()
        consumer.commit(batch[-1], asynchronous=False)
        batch.clear()
        next_flush = time.monotonic() + 30
        Path(directory, "worked").touch()
