"""Publishes events from a background task with aiokafka. `app.py probe` is the service's liveness probe.

The bug: one failed send ends the task, and the process keeps running without it. The probe fails only once the
task's heartbeat file is 3 s old. The twin restarts the task.
"""

import asyncio
import itertools
import json
import sys
import time
from pathlib import Path

from aiokafka import AIOKafkaProducer
from aiokafka.errors import KafkaError

HEARTBEAT = Path("heartbeat")
numbers = itertools.count()


async def publish(producer):
    for number in numbers:
        event = f"event-{number}"
        stored = await producer.send_and_wait("events", event.encode())
        position = {"partition": stored.partition, "offset": stored.offset}
        print(json.dumps({"type": "ok", "f": "produce", "topic": "events", "value": event, **position}), flush=True)
        HEARTBEAT.touch()
        await asyncio.sleep(0.1)


async def supervise(producer):
    while True:
        try:
            await publish(producer)
        except KafkaError as error:
            print(f"restarting the task after {error!r}", file=sys.stderr)
            await asyncio.sleep(1)


async def main(variant, servers):
    async with AIOKafkaProducer(bootstrap_servers=servers, acks="all") as producer:
        task = asyncio.create_task(supervise(producer) if variant == "correct" else publish(producer))
        try:
            await asyncio.Event().wait()  # a real service would serve HTTP here
        finally:
            task.cancel()


def probe():
    age_s = time.time() - HEARTBEAT.stat().st_mtime
    if age_s > 3:
        sys.exit(f"the last heartbeat was {age_s:.1f} s ago")


if sys.argv[1] == "probe":
    probe()
else:
    asyncio.run(main(*sys.argv[1:]))
