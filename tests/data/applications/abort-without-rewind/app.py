"""Writes an invoice for each order with confluent-kafka, in transactions that also commit the orders.

The bug: after an abort, the service continues at the consumer's position, so the aborted orders get no invoice. The
twin rewinds to the committed offsets.
"""

import sys

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaException, Producer

VARIANT, SERVERS = sys.argv[1:]


def retry(call, *arguments):
    while True:
        try:
            return call(*arguments)
        except KafkaException as error:
            if not error.args[0].retriable():
                raise


def bill(orders):
    producer.begin_transaction()
    for order in orders:
        producer.produce("invoices", order.value())
    producer.flush()
    positions = consumer.position(consumer.assignment())
    retry(producer.send_offsets_to_transaction, positions, consumer.consumer_group_metadata())
    retry(producer.commit_transaction)
    print(f"billed {len(orders)} orders", flush=True)


def rewind():
    for partition in consumer.committed(consumer.assignment()):
        if partition.offset < 0:
            partition.offset = OFFSET_BEGINNING
        consumer.seek(partition)


offsets = {"auto.offset.reset": "earliest", "enable.auto.commit": False}
consumer = Consumer({"bootstrap.servers": SERVERS, "group.id": "billing", **offsets})
consumer.subscribe(["orders"])
producer = Producer({"bootstrap.servers": SERVERS, "transactional.id": "billing", "message.timeout.ms": 3000})
producer.init_transactions()
while True:
    orders = [order for order in consumer.consume(500, timeout=2) if not order.error()]
    if not orders:
        continue
    try:
        bill(orders)
    except KafkaException as error:
        if not error.args[0].txn_requires_abort():
            raise
        print(f"aborting {len(orders)} orders: {error}", file=sys.stderr)
        retry(producer.abort_transaction)
        if VARIANT == "correct":
            rewind()
