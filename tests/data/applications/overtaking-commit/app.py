"""Ships orders concurrently with aiokafka. Every fourth order is slow.

The bug: each task commits its own order, and thereby also the earlier orders that are still in progress. A kill loses
those. The twin commits once all tasks of a batch have finished.
"""

import asyncio
import json
import sys

from aiokafka import AIOKafkaConsumer, TopicPartition
from aiokafka.errors import CommitFailedError, IllegalStateError

VARIANT, SERVERS = sys.argv[1:]


async def ship(order):
    await asyncio.sleep(3 if order.offset % 4 == 0 else 0.05)
    print(json.dumps({"type": "ok", "f": "consume", "topic": "orders", "value": order.value.decode()}), flush=True)


async def commit(consumer, orders):
    try:
        await consumer.commit({TopicPartition(order.topic, order.partition): order.offset + 1 for order in orders})
        print("committed", flush=True)
    except (CommitFailedError, IllegalStateError) as error:  # the group delivers these orders again
        print(f"the group has rebalanced: {error!r}", file=sys.stderr)


async def ship_and_commit(consumer, orders):
    await asyncio.gather(*map(ship, orders))
    await commit(consumer, orders)


async def main():
    group = {"group_id": "shipping", "session_timeout_ms": 6000, "heartbeat_interval_ms": 1000}
    offsets = {"auto_offset_reset": "earliest", "enable_auto_commit": False}
    tasks = set()
    async with AIOKafkaConsumer("orders", bootstrap_servers=SERVERS, **group, **offsets) as consumer:
        while True:
            batches = await consumer.getmany(timeout_ms=500)
            orders = [order for batch in batches.values() for order in batch]
            if VARIANT == "buggy":
                for order in orders:
                    task = asyncio.create_task(ship_and_commit(consumer, [order]))
                    tasks.add(task)
                    task.add_done_callback(tasks.discard)
            elif orders:
                await ship_and_commit(consumer, orders)


asyncio.run(main())
