"""A consumer that hangs at its first lost connection. Its last line says why, with markup and its password."""

import json
import os
import sys
import threading

from confluent_kafka import Consumer, KafkaException


def hang(error):
    print(f"<b>lost</b> the broker; waiting for a lock, as {os.environ['DB_PASSWORD']}", file=sys.stderr, flush=True)
    threading.Event().wait()


group = {
    "group.id": "shipping",
    "session.timeout.ms": 6000,
    "auto.offset.reset": "earliest",
    "enable.auto.commit": False,
}
timeouts = {"socket.timeout.ms": 1500, "fetch.wait.max.ms": 100}
consumer = Consumer({"bootstrap.servers": sys.argv[1], "error_cb": hang, "log_level": 0, **group, **timeouts})
consumer.subscribe(["orders"])
while True:
    order = consumer.poll(1)
    if order is not None and not order.error():
        print(
            json.dumps({"type": "ok", "f": "consume", "topic": "orders", "value": order.value().decode()}), flush=True
        )
        try:
            consumer.commit(order, asynchronous=False)
        except KafkaException as error:
            print(f"a commit failed: {error}", file=sys.stderr, flush=True)
