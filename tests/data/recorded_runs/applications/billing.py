"""billing.py SERVERS DIR [FLAG...]: writes an invoice for each order, and then commits the order.

assign: it reads without a group.
static: it is a static member of its group.
early: it commits first, which is a bug.
stall: the first process hangs before its third invoice, so that a kill finds it there.
report: it prints `consume` steps.
slow: an order takes 0.2 s.
batches: from the third order on, it prepares for 20 s before every fourth.
copy-time: an invoice has the timestamp of its order.
short-session, long-session: its session lasts 10 s or 90 s, instead of 45 s.
latest: a new group starts at the end of the log.
hang: a restarted process hangs at once, which is a bug.
hang-later: it hangs at the fifth order, which is a bug.
hang-in-one: a restarted process ignores partition 1, which is a bug.
"""

import json
import signal
import sys
import time
from pathlib import Path

from confluent_kafka import Consumer, Producer, TopicPartition

servers, directory, *flags = sys.argv[1:]
marker = Path(directory, "working")
is_restarted = marker.exists()
common = {"bootstrap.servers": servers, "enable.metrics.push": False}
group = {"group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False}
if "static" in flags:
    group["group.instance.id"] = "only"
if "latest" in flags:
    group["auto.offset.reset"] = "latest"
if "short-session" in flags:
    group["session.timeout.ms"] = 10_000
if "long-session" in flags:
    group["session.timeout.ms"] = 90_000
if "hang" in flags and is_restarted:
    signal.pause()
consumer = Consumer(common | group)
producer = Producer(common)


def bill(order):
    if "slow" in flags:
        time.sleep(0.2)
    if "batches" in flags and order.offset() % 4 == 2:
        time.sleep(20)
    if "hang-later" in flags and order.offset() == 4:
        signal.pause()
    errors = []
    timestamp = order.timestamp()[1] if "copy-time" in flags else 0
    producer.produce("invoices", order.value(), timestamp=timestamp, on_delivery=lambda error, _: errors.append(error))
    producer.flush()
    assert errors == [None]
    if "report" in flags:
        step = {"type": "ok", "f": "consume", "topic": "orders", "value": order.value().decode()}
        print(json.dumps(step), flush=True)


if "assign" in flags:
    consumer.assign([TopicPartition("orders", 0, 0)])
else:
    consumer.subscribe(["orders"])
while True:
    order = consumer.poll(0.2)
    if order is None or order.error():
        continue
    if "hang-in-one" in flags and is_restarted and order.partition() == 1:
        continue
    if "early" in flags:
        consumer.commit(order, asynchronous=False)
    if order.offset() == 2 and not marker.exists():
        marker.touch()
        if "stall" in flags:
            signal.pause()
    bill(order)
    if "assign" not in flags:
        consumer.commit(order, asynchronous=False)
