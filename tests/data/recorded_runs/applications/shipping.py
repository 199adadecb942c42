"""The consumer of the manual of release 2.1.0. With the flag `fixed`, it has the guide's correction."""

import json
import sys
import time

from confluent_kafka import Consumer


def ship(order):
    time.sleep(0.1)
    print(json.dumps({"type": "ok", "f": "consume", "topic": "orders", "value": order.value().decode()}), flush=True)


group = {"group.id": "shipping", "group.instance.id": "only"}  # a static member rejoins at once
offsets = {"auto.offset.reset": "earliest", "enable.auto.commit": False}
consumer = Consumer({"bootstrap.servers": sys.argv[1], "enable.metrics.push": False, **group, **offsets})
consumer.subscribe(["orders"])
while True:
    order = consumer.poll(1)
    if order is not None and not order.error():
        if "fixed" in sys.argv:
            ship(order)
            consumer.commit(order, asynchronous=False)
        else:
            consumer.commit(order, asynchronous=False)
            ship(order)
