"""Writes an invoice for each order, at least once: it stores an order's offset after the invoice is acknowledged."""

import json
import os
import sys

from confluent_kafka import Consumer, KafkaException, Producer


def store_offset_of(order):
    def on_delivery(error, _):
        if error is not None:
            raise KafkaException(error)
        try:
            consumer.store_offsets(order)
        except KafkaException as refusal:  # another copy has the partition now, and repeats the order
            print(refusal, file=sys.stderr)

    return on_delivery


servers = {"bootstrap.servers": os.environ["KAFKA_BROKERS"]}
offsets = {"auto.offset.reset": "earliest", "enable.auto.offset.store": False}
consumer = Consumer(servers | offsets | {"group.id": "billing"})
consumer.subscribe(["orders"])
producer = Producer(servers)
while True:
    order = consumer.poll(1)
    if order is None or order.error():
        continue
    invoice = json.dumps({"order": json.loads(order.value())["id"]})
    producer.produce("invoices", invoice, order.key(), on_delivery=store_offset_of(order))
    producer.flush()
