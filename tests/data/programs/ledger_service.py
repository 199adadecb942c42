"""ledger_service.py SERVERS [FLAG...]: books each order in the file `ledger`, and prints nothing.

It needs no group, because it keeps its offset in a file.

crashes: it exits with an error after its first order.
database=PORT: it books through ledger_database.py.
even: it books only the orders with an even number.
hangs: it stops working once it has lost its broker, until it is restarted.
lossy: it omits the order at offset 4.
slow: an order takes 0.2 s.
slow-start: it connects only after 2 s.
"""

import signal
import socket
import sys
import time
from pathlib import Path

from confluent_kafka import Consumer, KafkaError, TopicPartition

servers, *words = sys.argv[1:]
flags = dict(word.partition("=")[::2] for word in words)
position = Path("offset")


def on_error(error):
    if "hangs" in flags and error.code() == KafkaError._ALL_BROKERS_DOWN:
        signal.pause()


def book(order):
    if "even" in flags and int(order.value()[-1:]) % 2:
        return
    if "lossy" in flags and order.offset() == 4:
        return
    if "slow" in flags:
        time.sleep(0.2)

    line = b"booked " + order.value() + b"\n"
    if "database" in flags:
        with socket.create_connection(("127.0.0.1", int(flags["database"]))) as connection:
            connection.sendall(line)
            connection.recv(1)
    else:
        with Path("ledger").open("ab") as ledger:
            ledger.write(line)


if "slow-start" in flags:
    time.sleep(2)
settings = {"group.id": "unused", "enable.auto.commit": False, "enable.metrics.push": False, "fetch.wait.max.ms": 50}
backoff = {"reconnect.backoff.max.ms": 200, "retry.backoff.max.ms": 200}
consumer = Consumer({"bootstrap.servers": servers, "error_cb": on_error, **settings, **backoff})
consumer.assign([TopicPartition("orders", 0, int(position.read_text()) if position.exists() else 0)])
while True:
    order = consumer.poll(0.1)
    if order is None or order.error():
        continue
    book(order)
    Path("next-offset").write_text(str(order.offset() + 1))
    Path("next-offset").replace(position)
    if "crashes" in flags:
        sys.exit("the ledger is full")
