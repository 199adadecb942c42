"""Publishes transfers with kafka-python. Each transfer must be in the log once.

The bug: the producer retries without idempotence, so it duplicates a transfer that the broker stored before the request
timed out. The twin enables idempotence.
"""

import json
import sys
import time

from kafka import KafkaProducer

VARIANT, SERVERS = sys.argv[1:]


def report(function, value, **fields):
    print(json.dumps({"type": "ok", "f": function, "topic": "transfers", "value": value, **fields}), flush=True)


producer = KafkaProducer(
    bootstrap_servers=SERVERS.split(","), acks="all", retries=10, enable_idempotence=VARIANT == "correct"
)
for number in range(40):
    transfer = f"transfer-{number}"
    report("expect", transfer)
    stored = producer.send("transfers", transfer.encode()).get()
    report("produce", transfer, partition=stored.partition, offset=stored.offset)
    time.sleep(0.1)
producer.close()
