"""Publishes payments with an idempotent aiokafka producer.

The bug: a failed send leaves a gap in the producer's sequence numbers, and the service keeps that producer. The broker
then rejects every later send. The twin replaces the producer.
"""

import asyncio
import itertools
import json
import sys

from aiokafka import AIOKafkaProducer
from aiokafka.errors import KafkaError

VARIANT, SERVERS = sys.argv[1:]


def report(outcome, value, **fields):
    print(json.dumps({"type": outcome, "f": "produce", "topic": "payments", "value": value, **fields}), flush=True)


async def start_producer():
    producer = AIOKafkaProducer(bootstrap_servers=SERVERS, enable_idempotence=True)
    await producer.start()
    return producer


async def main():
    producer = await start_producer()
    for number in itertools.count():
        payment = f"payment-{number}"
        report("invoke", payment)
        try:
            stored = await producer.send_and_wait("payments", payment.encode())
            report("ok", payment, partition=stored.partition, offset=stored.offset)
        except KafkaError as error:
            report("info", payment, error=repr(error))
            if VARIANT == "correct":
                await producer.stop()
                producer = await start_producer()
        await asyncio.sleep(0.1)


asyncio.run(main())
