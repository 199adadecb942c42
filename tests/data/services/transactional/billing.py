"""Writes exactly one invoice for each order, in transactions that also commit the orders.

It exits after any error of a transaction. The next start aborts that transaction, and reads its orders again.
"""

import json
import os

from confluent_kafka import Consumer, Producer

servers = {"bootstrap.servers": os.environ["KAFKA_BROKERS"]}
producer = Producer(servers | {"transactional.id": "billing"})
producer.init_transactions()
offsets = {"auto.offset.reset": "earliest", "enable.auto.commit": False}
consumer = Consumer(servers | offsets | {"group.id": "billing"})
consumer.subscribe(["orders"])
while True:
    orders = [order for order in consumer.consume(100, timeout=0.5) if not order.error()]
    if not orders:
        continue
    producer.begin_transaction()
    for order in orders:
        invoice = json.dumps({"order": json.loads(order.value())["id"]})
        producer.produce("invoices", invoice, order.key())
    positions = consumer.position(consumer.assignment())
    producer.send_offsets_to_transaction(positions, consumer.consumer_group_metadata(), 20)
    producer.commit_transaction(20)
