"""Writes an invoice for each order, at least once."""

import os
import signal
import threading
from contextlib import closing, suppress

from confluent_kafka import Consumer, KafkaException, Producer

stopping = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stopping.set())

kafka = {"bootstrap.servers": os.environ["KAFKA"]}
group = {"group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.offset.store": False}
producer = Producer(kafka | {"enable.idempotence": True})


def write_invoice(order):
    errors = []
    producer.produce("invoices", order.value(), order.key(), on_delivery=lambda error, _: errors.append(error))
    producer.flush()
    if errors[0] is not None:
        raise KafkaException(errors[0])


with closing(Consumer(kafka | group)) as consumer:
    consumer.subscribe(["orders"])
    while not stopping.is_set():
        order = consumer.poll(0.2)
        if order is not None and not order.error():
            write_invoice(order)
            with suppress(KafkaException):  # another copy has the partition now
                consumer.store_offsets(order)
