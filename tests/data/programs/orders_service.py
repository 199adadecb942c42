"""orders_service.py BOOTSTRAP MODE: writes binary orders with librdkafka, at the pace and with the flaw of its mode.

steady     an order every 0.1 s
slow       an order every 12 s
bursty     50 orders every 15 s
batch      60 orders at the steady pace, and then it exits
idle       one order, and then nothing
relay      copies the topic `inbox` to `orders`
fragile    raises when it loses its broker
quitter    exits with status 0 when it loses its broker
impatient  exits with status 0 once a send has timed out, after 2 s
broken     sends only oversized orders once it has lost its broker
lopsided   writes to two partitions in turn; once it has lost its broker, the second one's orders are too long
"""

import base64
import json
import signal
import sys
import time
import uuid

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

servers, mode = sys.argv[1:]
PAUSE_S = {"slow": 12, "bursty": 15, "idle": 3600}.get(mode, 0.1)
BURST = 50 if mode == "bursty" else 1
signals = []
errors = []
signal.signal(signal.SIGTERM, lambda number, _: signals.append(number))
timeouts = []
settings = {"bootstrap.servers": servers, "enable.idempotence": True, "error_cb": errors.append}
producer = Producer(settings | ({"message.timeout.ms": 2000} if mode == "impatient" else {}))


def say(outcome, f, topic, value, **fields):
    step = {"type": outcome, "f": f, "topic": topic, "value_base64": base64.b64encode(value).decode()}
    print(json.dumps(step | fields), flush=True)


def send(value, padding=b"", partition=-1):
    if mode != "impatient":  # it prints only acknowledgements
        say("invoke", "produce", "orders", value)
    try:
        producer.produce("orders", value + padding, key=value, partition=partition, on_delivery=report)
    except KafkaException as error:
        say("fail", "produce", "orders", value, error=str(error))


def report(error, message):
    if error and mode == "impatient":
        timeouts.append(error)
        return
    place = {"partition": message.partition()} if mode == "lopsided" else {}
    say("info" if error else "ok", "produce", "orders", message.value(), **place)


def write():
    count = 0
    while not signals and not timeouts and not (mode == "batch" and count == 60):
        if errors and mode == "fragile":
            raise RuntimeError("the broker went away")
        if errors and mode == "quitter":
            sys.exit(0)
        padding = bytes(2_000_000 if errors and mode == "broken" else 0)
        partition = count % 2 if mode == "lopsided" else -1
        if errors and partition == 1:
            padding = bytes(20_000)
        for _ in range(BURST):
            send(b"\0\xff" + uuid.uuid4().bytes, padding, partition)
            count += 1
        next_s = time.monotonic() + PAUSE_S
        while not signals and time.monotonic() < next_s:
            producer.poll(0.05)


def relay():
    consumer = Consumer({"bootstrap.servers": servers, "group.id": "unused", "enable.auto.commit": False})
    consumer.assign([TopicPartition("inbox", 0, 0)])
    while not signals:
        message = consumer.poll(0.05)
        if message is not None and not message.error():
            send(message.value())
        producer.poll(0)


if mode == "relay":
    relay()
else:
    write()
producer.flush(60)
print("flushed", file=sys.stderr)
