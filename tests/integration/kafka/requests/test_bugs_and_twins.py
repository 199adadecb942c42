"""Each application has a bug that only a fault on one request shows, and a correct twin that survives the same fault."""

import asyncio
from contextlib import closing, nullcontext, suppress

import aiokafka
import kafka
import pytest
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

from tests.tools.java_applications import JavaError
from tests.tools.relayed_clusters import KAFKA_3, KAFKA_4, committed_values, events_of, on_kafka
from tests.tools.tiers import exhaustive

pytestmark = [pytest.mark.jvm, pytest.mark.slow]

ORDERS = ["first", "second", "last"]
GROUP = {"auto.offset.reset": "earliest", "enable.auto.commit": False, "heartbeat.interval.ms": 200}


@pytest.fixture(params=["buggy", "correct", exhaustive("buggy-without-fault")])
def case(request):
    return request.param


@pytest.fixture
def buggy(case):
    return case != "correct"


@pytest.fixture
def shows_bug(case):
    return case == "buggy"


@pytest.fixture
def fault(chaos, case):
    return (lambda *_, **__: nullcontext()) if case == "buggy-without-fault" else chaos.fault


class Pairs:
    protocol = "classic"

    def test_a_failed_commit_crashes_confluent_kafka(self, cluster, fault, new_topic, buggy, shows_bug):
        orders = new_topic("orders", ORDERS)
        shipped = set()

        def ship():
            with closing(Consumer(cluster.client_config() | GROUP | {"group.id": orders})) as consumer:
                consumer.subscribe([orders])
                while shipped != set(ORDERS):
                    if (order := consumer.poll(0.2)) is not None:
                        shipped.add(order.value().decode())
                        with nullcontext() if buggy else suppress(KafkaException):
                            consumer.commit(order, asynchronous=False)

        crash = pytest.raises(KafkaException, match="REBALANCE_IN_PROGRESS") if shows_bug else nullcontext()
        with (
            fault("request_error", request="OffsetCommit", error="REBALANCE_IN_PROGRESS", group=orders, count=1),
            crash,
        ):
            ship()
        assert shipped == ({"first"} if shows_bug else set(ORDERS))

    def test_an_abort_without_a_rewind_loses_with_confluent_kafka(self, cluster, fault, new_topic, buggy, shows_bug):
        orders = new_topic("orders", ORDERS)
        invoices = new_topic("invoices")
        producer = Producer(cluster.client_config() | {"transactional.id": invoices})
        producer.list_topics(invoices, 30)
        producer.init_transactions()

        def bill(consumer, order):
            producer.begin_transaction()
            try:
                producer.produce(invoices, order.value())
                offsets = [TopicPartition(orders, 0, order.offset() + 1)]
                producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata())
                producer.commit_transaction()
            except KafkaException:
                producer.abort_transaction()
                if not buggy:
                    consumer.seek(TopicPartition(orders, 0, order.offset()))

        with (
            fault("produce_error", error="TRANSACTION_ABORTABLE", topic=invoices, count=1),
            closing(Consumer(cluster.client_config() | GROUP | {"group.id": orders})) as consumer,
        ):
            consumer.subscribe([orders])
            order = None
            while order is None or order.value() != b"last":
                if (order := consumer.poll(0.2)) is not None:
                    bill(consumer, order)

        cluster.wait_until(lambda: "last" in committed_values(cluster, invoices))  # the marker follows the response
        billed = committed_values(cluster, invoices)
        assert "first" not in billed if shows_bug else billed == ORDERS
        cluster.wait_until(lambda: events_of(cluster, "traffic.committed", group=orders, offsets={f"{orders}-0": 3}))
        assert events_of(cluster, "traffic.assigned", group=orders, partitions=[f"{orders}-0"])

    def test_a_lost_produce_reply_duplicates_with_kafka_python(self, cluster, fault, new_topic, buggy, shows_bug):
        invoices = new_topic("invoices")
        settings = {"client_id": invoices, "acks": "all", "retries": 5, "enable_idempotence": not buggy}
        with (
            fault("drop_reply", request="Produce", topic=invoices),
            closing(kafka.KafkaProducer(**cluster.client_config("kafka-python"), **settings)) as producer,
        ):
            cluster.produce(invoices, ["spared"])
            producer.send(invoices, b"invoice").get(60)

        assert committed_values(cluster, invoices) == ["spared", *["invoice"] * (2 if shows_bug else 1)]
        acknowledged = {f"{invoices}-0": 1}
        writes = {"client_id": invoices, "acks": -1, "idempotent": not buggy, "acknowledged": acknowledged}
        cluster.wait_until(lambda: events_of(cluster, "traffic.produced", **writes))

    def test_an_eviction_ends_the_task_of_aiokafka(self, cluster, fault, new_topic, buggy, shows_bug):
        orders = new_topic("orders", ORDERS)
        shipped = set()

        async def ship():
            settings = {"group_id": orders, "auto_offset_reset": "earliest", "enable_auto_commit": False}
            async with aiokafka.AIOKafkaConsumer(orders, **settings, **cluster.client_config("aiokafka")) as consumer:
                while shipped != set(ORDERS):
                    shipped.add((await consumer.getone()).value.decode())
                    with nullcontext() if buggy else suppress(aiokafka.errors.CommitFailedError):
                        await consumer.commit()

        crash = pytest.raises(aiokafka.errors.CommitFailedError) if shows_bug else nullcontext()
        with fault("request_error", request="OffsetCommit", error="UNKNOWN_MEMBER_ID", group=orders, count=1), crash:
            asyncio.run(ship())
        assert shipped == ({"first"} if shows_bug else set(ORDERS))

    def test_a_slow_produce_is_sent_again_with_aiokafka(self, cluster, fault, new_topic, buggy, shows_bug):
        invoices = new_topic("invoices")

        async def bill():
            settings = cluster.client_config("aiokafka")
            async with aiokafka.AIOKafkaProducer(enable_idempotence=True, **settings) as producer:
                sent = await producer.send(invoices, b"invoice")
                done, _ = await asyncio.wait([sent], timeout=2)  # noqa: TID251 - a user's code
                if buggy and not done:  # idempotence covers only the library's own retries
                    await producer.send_and_wait(invoices, b"invoice")
                await sent

        with fault("hold_request", request="Produce", topic=invoices, delay_ms=2500):
            asyncio.run(bill())
        assert committed_values(cluster, invoices) == ["invoice"] * (2 if shows_bug else 1)

    def test_lost_end_txn_replies_pay_twice_with_java(self, cluster, fault, java, new_topic, buggy, shows_bug):
        payments = new_topic("payments")
        # Each attempt backs off for at least 100 ms, so these outlast the application's max.block.ms.
        with fault("drop_reply", request="EndTxn", count=16):
            java("pay", payments, buggy)
        expected = ["payment"] * (2 if shows_bug else 1)
        cluster.wait_until(lambda: len(committed_values(cluster, payments)) >= len(expected))
        assert committed_values(cluster, payments) == expected

    def test_a_denied_fetch_skips_a_record_with_java(self, cluster, fault, java, new_topic, buggy, shows_bug):
        orders = new_topic("orders", ORDERS)
        loss = pytest.raises(JavaError, match="skipped") if shows_bug else nullcontext()
        with fault("request_error", request="Fetch", error="TOPIC_AUTHORIZATION_FAILED", topic=orders, count=1), loss:
            java("read", orders, self.protocol, buggy)
        assert events_of(cluster, "traffic.assigned", group=orders, partitions=[f"{orders}-0"])


@on_kafka(KAFKA_4, "SASL_SSL")
class TestOnKafka4(Pairs):
    protocol = "consumer"


@pytest.mark.exhaustive
@on_kafka(KAFKA_3, "SASL_SSL")
class TestOnKafka3(Pairs):
    pass
