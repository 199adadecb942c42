"""A correct copier in each Python library. It may raise, and must then be started again.

Each copies `count` records from the only partition of `source` to `sink`, which is also its group and its client id.
With `atomic`, it uses transactions.
"""

# ruff: noqa: TID251 - these stand for users' programs
import asyncio
import time
from contextlib import closing

import aiokafka
import confluent_kafka
import kafka

LIMIT_S = 60
WORK_S = 0.15
"""Long enough for a heartbeat."""
GROUP = {
    "auto_offset_reset": "earliest",
    "enable_auto_commit": False,
    "fetch_max_wait_ms": 100,
    "heartbeat_interval_ms": 100,
    "session_timeout_ms": 6000,
    "max_poll_records": 2,
}


def turns():
    deadline = time.monotonic() + LIMIT_S
    while time.monotonic() < deadline:
        yield
    raise TimeoutError("the copier has stalled")


def with_confluent_kafka(cluster, source, sink, count, atomic, protocol):
    base = cluster.client_config() | {"client.id": sink, "log_level": 0, "enable.metrics.push": False}
    group = {"group.id": sink, "group.protocol": protocol, "auto.offset.reset": "earliest"}
    group |= {"enable.auto.commit": False, "fetch.wait.max.ms": 100}
    if protocol == "classic":
        group |= {"heartbeat.interval.ms": 100, "session.timeout.ms": 6000}
    producer = confluent_kafka.Producer(base | ({"transactional.id": sink} if atomic else {"enable.idempotence": True}))
    producer.list_topics(sink, LIMIT_S)
    if atomic:
        producer.init_transactions(LIMIT_S)

    with closing(confluent_kafka.Consumer(base | group)) as consumer:
        consumer.subscribe([source])
        for _ in turns():
            if not (records := consumer.consume(2, 0.2)):
                assigned = consumer.assignment()
                if assigned and consumer.committed(assigned, LIMIT_S)[0].offset == count:
                    return
                continue
            time.sleep(WORK_S)
            if atomic:
                producer.begin_transaction()
            _write_all(producer, sink, records)
            offsets = [confluent_kafka.TopicPartition(source, 0, records[-1].offset() + 1)]
            if atomic:
                producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata(), LIMIT_S)
                producer.commit_transaction(LIMIT_S)
            else:
                consumer.commit(offsets=offsets, asynchronous=False)


def _write_all(producer, sink, records):
    errors = [record.error() for record in records]
    if not any(errors):
        for record in records:
            producer.produce(sink, record.value(), on_delivery=lambda error, _: errors.append(error))
        producer.flush()
    if error := next(filter(None, errors), None):
        raise confluent_kafka.KafkaException(error)


def with_kafka_python(cluster, source, sink, count, atomic, _protocol):
    base = cluster.client_config("kafka-python") | {"client_id": sink}
    partition = kafka.TopicPartition(source, 0)
    producer = kafka.KafkaProducer(**base, enable_idempotence=True, transactional_id=sink if atomic else None)
    try:
        if atomic:
            producer.init_transactions()
        with closing(kafka.KafkaConsumer(source, group_id=sink, **base, **GROUP)) as consumer:
            for _ in turns():
                # kafka-python 3.0 can stall for good if a poll times out during a rejoin.
                if not (records := consumer.poll(2000).get(partition)):
                    if consumer.assignment() and consumer.position(partition) == count:
                        return
                    continue
                time.sleep(WORK_S)
                if atomic:
                    producer.begin_transaction()
                for record in records:
                    producer.send(sink, record.value).get(LIMIT_S)
                offsets = {partition: kafka.OffsetAndMetadata(records[-1].offset + 1, "", -1)}
                if atomic:
                    producer.send_offsets_to_transaction(offsets, consumer.group_metadata())
                    producer.commit_transaction()
                else:
                    consumer.commit(offsets)
    finally:
        producer.close(timeout=1)


def with_aiokafka(cluster, source, sink, count, atomic, _protocol):
    base = cluster.client_config("aiokafka") | {"client_id": sink}
    partition = aiokafka.TopicPartition(source, 0)
    transaction = {"transactional_id": sink} if atomic else {}

    async def copy():
        async with (
            aiokafka.AIOKafkaProducer(**base, enable_idempotence=True, **transaction) as producer,
            aiokafka.AIOKafkaConsumer(source, group_id=sink, **base, **GROUP) as consumer,
        ):
            for _ in turns():
                if not (records := (await consumer.getmany(timeout_ms=200)).get(partition)):
                    if consumer.assignment() and await consumer.position(partition) == count:
                        return
                    continue
                await asyncio.sleep(WORK_S)
                if atomic:
                    await producer.begin_transaction()
                for record in records:
                    await producer.send_and_wait(sink, record.value)
                offsets = {partition: records[-1].offset + 1}
                if atomic:
                    await producer.send_offsets_to_transaction(offsets, sink)
                    await producer.commit_transaction()
                else:
                    await consumer.commit(offsets)

    asyncio.run(asyncio.wait_for(copy(), LIMIT_S))
