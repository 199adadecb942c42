"""Publishes sensor readings with confluent-kafka, through a queue of limited size.

The bug: the queue fills while the broker is unreachable, and the service does not catch the BufferError. The twin waits
until the queue has space.
"""

import itertools
import json
import sys
import time

from confluent_kafka import Producer

VARIANT, SERVERS = sys.argv[1:]


def report(error, message):
    step = {"f": "produce", "topic": "readings", "value": message.value().decode()}
    if error:
        step |= {"type": "info", "error": error.name()}
    else:
        step |= {"type": "ok", "partition": message.partition(), "offset": message.offset()}
    print(json.dumps(step), flush=True)


def publish(reading):
    producer.produce("readings", reading, on_delivery=report)


def publish_with_backpressure(reading):
    while True:
        try:
            return publish(reading)
        except BufferError:
            producer.poll(0.5)


producer = Producer({"bootstrap.servers": SERVERS, "queue.buffering.max.messages": 100})
producer.list_topics("readings")
send = publish_with_backpressure if VARIANT == "correct" else publish
for number in itertools.count():
    send(f"reading-{number}")
    producer.poll(0)
    time.sleep(0.03)
