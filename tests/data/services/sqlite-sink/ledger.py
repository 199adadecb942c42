"""Stores each order in SQLite: `ledger.py VARIANT DATABASE`. It holds each order back for two seconds.

`correct` commits only the orders that it has written. `commit-first` commits them when they arrive, so a kill loses
those that it holds.
"""

import json
import os
import sqlite3
import sys
import time
from collections import deque

from confluent_kafka import Consumer, KafkaException

VARIANT, DATABASE = sys.argv[1:]
HOLD_S = 2


def commit(order):
    try:
        consumer.commit(order, asynchronous=False)
    except KafkaException as error:  # the partition's next commit covers this order too
        print(error, file=sys.stderr)


def write(order):
    with database:
        database.execute("insert or ignore into orders values (:id, :amount)", json.loads(order.value()))


database = sqlite3.connect(DATABASE)
database.execute("create table if not exists orders (id integer primary key, amount integer)")
group = {"group.id": "ledger", "group.instance.id": "only"}  # a static member rejoins at once
offsets = {"auto.offset.reset": "earliest", "enable.auto.commit": False}
consumer = Consumer({"bootstrap.servers": os.environ["KAFKA_BROKERS"]} | group | offsets)
consumer.subscribe(["orders"])
held = deque()
while True:
    order = consumer.poll(0.1)
    if order is not None and not order.error():
        held.append((time.monotonic() + HOLD_S, order))
        if VARIANT == "commit-first":
            commit(order)
    if held and held[0][0] < time.monotonic():
        _, order = held.popleft()
        write(order)
        if VARIANT == "correct":
            commit(order)
