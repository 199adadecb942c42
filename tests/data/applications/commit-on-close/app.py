"""Sends an email for each order with kafka-python, and closes its consumer after SIGTERM.

The bug: with automatic commits, `close` commits every order that `poll` has returned, including the rest of an
interrupted batch. The twin commits only finished batches.
"""

import json
import signal
import sys
import time
from contextlib import closing
from threading import Event

from kafka import KafkaConsumer

VARIANT, SERVERS = sys.argv[1:]
stopping = Event()


def send_email(order):
    time.sleep(0.1)
    print(json.dumps({"type": "ok", "f": "consume", "topic": "orders", "value": order.value.decode()}), flush=True)


def serve(consumer):
    while not stopping.is_set():
        for batch in consumer.poll(timeout_ms=500).values():
            for order in batch:
                if stopping.is_set():
                    return
                send_email(order)
        if VARIANT == "correct":
            consumer.commit()


signal.signal(signal.SIGTERM, lambda *_: stopping.set())
offsets = {"auto_offset_reset": "earliest", "enable_auto_commit": VARIANT == "buggy"}
with closing(KafkaConsumer("orders", bootstrap_servers=SERVERS.split(","), group_id="mail", **offsets)) as consumer:
    serve(consumer)
