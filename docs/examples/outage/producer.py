"""Sends two records per second with librdkafka, and prints the steps of each send.

Usage: python producer.py BOOTSTRAP_SERVERS TOPIC
"""

import json
import sys
import time
from itertools import count

from confluent_kafka import KafkaError, Message, Producer

INTERVAL_S = 0.5


def print_step(kind: str, topic: str, value: str, **more: object) -> None:
    step = {"type": kind, "f": "produce", "topic": topic, "partition": 0, "value": value}
    print(json.dumps(step | more), flush=True)


def print_result(error: KafkaError | None, message: Message) -> None:
    topic = str(message.topic())
    value = (message.value() or b"").decode()
    if error is None:
        print_step("ok", topic, value, offset=message.offset())
    else:
        print_step("info", topic, value, error=error.name())


def main(servers: str, topic: str) -> None:
    producer = Producer({"bootstrap.servers": servers})  # add your own settings here
    for number in count():
        value = f"record-{number}"
        print_step("invoke", topic, value)
        producer.produce(topic, value.encode(), partition=0, on_delivery=print_result)
        next_send = time.monotonic() + INTERVAL_S
        while (left_s := next_send - time.monotonic()) > 0:
            producer.poll(left_s)


if __name__ == "__main__":
    main(*sys.argv[1:])
