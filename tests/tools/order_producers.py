"""An application that sends orders with a third-party client: `python order_producers.py CLIENT SERVERS POLICY`.

With the policy `drop`, it gives up on an order that fails. With `resend`, it sends that order again.
"""

from __future__ import annotations

import asyncio
import json
import signal
import sys
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager

TOPIC = "orders"
TIMEOUT_S = 60

Send = Callable[[bytes], str | None]
"""Sends one record and waits. Returns the name of the error, or None."""


@contextmanager
def _confluent_kafka(servers: str, *, idempotent: bool) -> Iterator[Send]:
    import confluent_kafka

    producer = confluent_kafka.Producer({"bootstrap.servers": servers, "enable.idempotence": idempotent})

    def send(value: bytes) -> str | None:
        errors = []
        producer.produce(TOPIC, value, on_delivery=lambda error, _: errors.append(error))
        producer.flush(TIMEOUT_S)
        (error,) = errors
        return None if error is None else str(error.name())

    yield send


@contextmanager
def _kafka_python(servers: str, *, idempotent: bool) -> Iterator[Send]:
    import kafka.errors

    producer = kafka.KafkaProducer(bootstrap_servers=servers, acks="all", enable_idempotence=idempotent)

    def send(value: bytes) -> str | None:
        try:
            producer.send(TOPIC, value).get(TIMEOUT_S)
        except kafka.errors.KafkaError as error:
            return type(error).__name__
        return None

    with closing(producer):
        yield send


@contextmanager
def _aiokafka(servers: str, *, idempotent: bool) -> Iterator[Send]:
    import aiokafka

    async def start() -> aiokafka.AIOKafkaProducer:
        producer = aiokafka.AIOKafkaProducer(bootstrap_servers=servers, acks="all", enable_idempotence=idempotent)
        await producer.start()
        return producer

    def send(value: bytes) -> str | None:
        try:
            runner.run(producer.send_and_wait(TOPIC, value))
        except aiokafka.errors.KafkaError as error:
            return type(error).__name__
        return None

    with asyncio.Runner() as runner:
        producer = runner.run(start())
        try:
            yield send
        finally:
            runner.run(producer.stop())


CLIENTS = {"confluent-kafka": _confluent_kafka, "kafka-python": _kafka_python, "aiokafka": _aiokafka}


def _report(kind: str, function: str, value: str) -> None:
    print(json.dumps({"type": kind, "f": function, "topic": TOPIC, "value": value}), flush=True)


def main(client: str, servers: str, policy: str) -> None:
    stops: list[int] = []
    signal.signal(signal.SIGTERM, lambda number, _: stops.append(number))
    with CLIENTS[client](servers, idempotent=False) as send:
        number = 0
        while not stops:
            number += 1
            order = f"order-{number}"
            _report("ok", "expect", order)
            _report("invoke", "produce", order)
            error = send(order.encode())
            if error and policy == "resend":
                error = send(order.encode())
            _report("fail" if error else "ok", "produce", order)


if __name__ == "__main__":
    main(*sys.argv[1:])
