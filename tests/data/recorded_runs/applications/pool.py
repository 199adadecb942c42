"""pool.py SERVERS DIR [FLAG...]: bills orders in a thread pool, and commits up to the oldest unfinished one.

The first process never finishes the third order, so that a kill finds it in progress.

static: it is a static member of its group.
early: it commits the newest finished order, which is a bug.
"""

import json
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from confluent_kafka import Consumer, Producer

servers, directory, *flags = sys.argv[1:]
marker = Path(directory, "working")
is_first_process = not marker.exists()
common = {"bootstrap.servers": servers, "enable.metrics.push": False}
group = {"group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False}
group["session.timeout.ms"] = 10_000
if "static" in flags:
    group["group.instance.id"] = "only"
consumer = Consumer(common | group)
producer = Producer(common)


def bill(order):
    if order.offset() == 2 and is_first_process:
        threading.Event().wait()
    producer.produce("invoices", order.value())
    producer.flush()
    step = {"type": "ok", "f": "consume", "topic": "orders", "value": order.value().decode()}
    print(json.dumps(step) + "\n", end="", flush=True)
    if order.offset() > 2:
        marker.touch()
    return order


consumer.subscribe(["orders"])
pool = ThreadPoolExecutor(8)
jobs = []
while True:
    order = consumer.poll(0.2)
    if order is not None and not order.error():
        jobs.append(pool.submit(bill, order))
    for job in list(jobs):
        if job.done():
            consumer.commit(job.result(), asynchronous=False)
            jobs.remove(job)
        elif "early" not in flags:
            break
