"""Writes exactly one invoice for each order, in transactions that also commit the orders.

It exits if a transaction fails or takes too long. The next start aborts that transaction, and reads its orders again.
"""

import faulthandler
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
    # send_offsets_to_transaction can hang beyond its timeout once the group's coordinator is killed.
    faulthandler.dump_traceback_later(20, exit=True)
    producer.begin_transaction()
    for order in orders:
        invoice = json.dumps({"order": json.loads(order.value())["id"]})
        producer.produce("invoices", invoice, order.key())
    positions = consumer.position(consumer.assignment())
    producer.send_offsets_to_transaction(positions, consumer.consumer_group_metadata())
    producer.commit_transaction()
    faulthandler.cancel_dump_traceback_later()
