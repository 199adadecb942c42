"""billing.py SERVERS DIR [FLAG...]: writes an invoice for each order, and then commits the order.

assign: it reads without a group.
static: it is a static member of its group.
early: it commits first, which is a bug.
stall: the first process hangs before its third invoice, so that a kill finds it there.
report: it prints `consume` steps.
"""

import json
import signal
import sys
from pathlib import Path

from confluent_kafka import Consumer, Producer, TopicPartition

servers, directory, *flags = sys.argv[1:]
marker = Path(directory, "working")
common = {"bootstrap.servers": servers, "enable.metrics.push": False}
group = {"group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False}
if "static" in flags:
    group["group.instance.id"] = "only"
consumer = Consumer(common | group)
producer = Producer(common)


def bill(order):
    errors = []
    producer.produce("invoices", order.value(), on_delivery=lambda error, _: errors.append(error))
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
    if "early" in flags:
        consumer.commit(order, asynchronous=False)
    if order.offset() == 2 and not marker.exists():
        marker.touch()
        if "stall" in flags:
            signal.pause()
    bill(order)
    if "assign" not in flags:
        consumer.commit(order, asynchronous=False)
