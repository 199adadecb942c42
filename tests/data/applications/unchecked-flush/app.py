"""Publishes an outbox with kafka-python. Each value is an Avro double behind the header of a schema registry.

The bug: the service marks a price as published once `flush` returns, but only the future of `send` reports an error.
The twin checks the future, and sends a rejected price again.
"""

import base64
import itertools
import json
import struct
import sys
import time

from kafka import KafkaProducer

VARIANT, SERVERS = sys.argv[1:]
HEADER = struct.pack(">bI", 0, 7)  # the magic byte and the schema's id


def mark_published(value):
    step = {"type": "ok", "f": "produce", "topic": "prices", "value_base64": base64.b64encode(value).decode()}
    print(json.dumps(step), flush=True)


def publish(value):
    future = producer.send("prices", value)
    producer.flush()
    return future.succeeded() if VARIANT == "correct" else True


producer = KafkaProducer(bootstrap_servers=SERVERS.split(","), acks="all", enable_idempotence=False)
for price in itertools.count(1568):  # consecutive prices often differ only in a byte that is not valid UTF-8
    value = HEADER + struct.pack("<d", price)
    while not publish(value):
        time.sleep(0.1)
    mark_published(value)
    time.sleep(0.1)
