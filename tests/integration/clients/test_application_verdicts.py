"""`check` passes each correct Kafka application, and names exactly the checks that its broken twins violate.

Each shape in the table returns the `expect` entry with which a campaign must reach the same verdict.
"""

import json
import re
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from functools import partial
from threading import Event, Timer

import confluent_kafka
import pytest

from kcontroller_chaos.analysis.clients.applications.expectation import Expectation, shorten_record
from kcontroller_chaos.analysis.clients.applications.stored_logs import dump_logs
from kcontroller_chaos.history.operations import CLIENT_CONSUME, TOPIC_READ, OperationLog
from kcontroller_chaos.invariants import named
from kcontroller_chaos.workloads.final_reads import WORKLOAD
from kcontroller_chaos.workloads.followers import TopicFollower
from kcontroller_chaos.workloads.process import OperationRecorder
from pytest_kcontroller.errors import InvariantError
from pytest_kcontroller.infra.timing import scaled
from tests.tools.histories.cluster_zxids import engine
from tests.tools.histories.record_runs import Run
from tests.tools.kafka_python import KafkaProducer
from tests.tools.leaked_sockets import IGNORED

SETTINGS = {"offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1}
pytestmark = [
    pytest.mark.slow,
    pytest.mark.jvm,
    pytest.mark.kcontroller(backend="kafka", nodes=1, session_timeout_ms=15_000, config=SETTINGS),
    pytest.mark.filterwarnings(IGNORED),
    pytest.mark.filterwarnings("ignore::DeprecationWarning"),
]
LIMIT_S = 30
HOUR_US = 3_600_000_000
LOST, DUPLICATED, REORDERED, UNEXPECTED = "nothing-lost", "no-duplicates", "in-order", "nothing-unexpected"
ORDERS = [b"a", b"b", b"c", b"d"]
COLUMNS = {
    "correct": ([0, 1, 2, 3], set()),
    "loses-one": ([0, 2, 3], {LOST}),
    "loses-the-last": ([0, 1, 2], {LOST}),
    "repeats-one": ([0, 1, 2, 1, 3], {DUPLICATED}),
    "swaps-two": ([0, 2, 1, 3], {REORDERED}),
}
"""The indexes of the orders that an application handles, and the checks that this violates."""


class Clients:
    """One test's topics and confluent-kafka clients."""

    def __init__(self, cluster, names):
        self.cluster, self._names = cluster, names

    def track(self, name, **declared):
        self.cluster.create_topic(topic := self._names.topic(name))
        return self.cluster.track(topic, **declared)

    def fill(self, topic, values):
        self.cluster.produce(topic.topic, values, keys=["customer"] * len(values))

    def producer(self, **settings):
        return confluent_kafka.Producer(self._settings() | settings)

    def transactional_producer(self):
        producer = self.producer(**{"transactional.id": self._names.group("transactions")})
        producer.init_transactions(scaled(LIMIT_S))
        return producer

    def write(self, topic, values, producer=None, key="customer", **options):
        if producer is None:
            producer = self.producer()
        for value in values:
            producer.produce(topic.topic, value, key, **options)
        assert producer.flush(scaled(LIMIT_S)) == 0

    def consumer(self, **settings):
        own = {"group.id": self._names.group("billing"), "enable.auto.commit": False, "fetch.wait.max.ms": 10}
        return closing(confluent_kafka.Consumer(self._settings() | own | settings))

    def read(self, topic, count, **settings):
        with self.consumer(**settings) as consumer:
            consumer.assign([confluent_kafka.TopicPartition(topic.topic, 0, 0)])
            return poll(consumer, count)

    def violated(self, in_order=True, catch_up_s=0.1):
        """Fails if a check has no verdict, as `in_order` has none unless two messages have the same key."""
        try:
            self.cluster.check(nothing_lost=True, no_duplicates=True, in_order=in_order, catch_up_s=catch_up_s)
        except InvariantError as error:
            assert "could not verify" not in str(error)
            assert str(error).startswith("violated: ")
            return set(re.findall(r"^violated: (\S+)", str(error), re.MULTILINE))
        return set()

    def violated_in_campaign(self, entry, **checks):
        """Stores the logs and the consumers' reports as a campaign does, and evaluates them.

        In this history, everything happens at the start, and the application is stopped long afterwards.
        """
        entry = {**entry, **checks}
        backend = self.cluster._tracking._backend
        steps = OperationLog(None)
        recorder = OperationRecorder(steps, backend.run.clock)
        consumed = [topic for topic in self.cluster._tracking.snapshot(0) if topic.consumers]
        for topic in consumed:
            for report in topic.consumers["billing"]:
                recorder.invoke("own", 0, CLIENT_CONSUME, {"topic": topic.name, "value": report.value.decode()}).ok()

        expectation = Expectation(**entry)
        for topic in expectation.topics:
            keep = partial(shorten_record, [expectation])
            follower = TopicFollower(topic, backend.run.clock, keep, backend.run.cluster, partitions=1)
            logs = backend.driver.call(follower.final_logs())
            recorder.invoke(WORKLOAD, 0, TOPIC_READ, {"topic": topic}).ok(logs=dump_logs(logs))

        run = Run().end((0, "a"))
        run.steps += steps
        arguments = {"expect": [entry], "consumes": [topic.name for topic in consumed]}
        started_us = min(step["t_us"] for step in steps)
        run.events.append(
            engine("workload.started", t_us=started_us, workload="own", name="command", arguments=arguments)
        )
        run.events.append(
            engine("workload.stopping", t_us=started_us + HOUR_US, workload="own", copies=1, exited_copies=[])
        )
        return violated_checks(run.history())

    def _settings(self):
        return {"bootstrap.servers": self.cluster.bootstrap_servers, "retry.backoff.ms": 10}


def violated_checks(history):
    """Fails if one of the two invariants has no verdict."""
    arrivals = named("expected-messages-arrive").evaluate(history)
    consumers = named("consumers-process-records").evaluate(history)
    assert arrivals["verdict"] in ("held", "violated"), arrivals
    assert consumers["verdict"] != "unknown", consumers
    violated = set(arrivals["witness"]["violated"]) if arrivals["verdict"] == "violated" else set()
    return violated | {LOST} if consumers["verdict"] == "violated" else violated


def poll(consumer, count):
    records = consumer.consume(count, scaled(LIMIT_S))
    assert [record.error() for record in records] == [None] * count
    return records


@pytest.fixture
def clients(kcluster_module, kc_names):
    return Clients(kcluster_module, kc_names)


def producer(clients, handled):
    orders = clients.track("orders")
    orders.expect(ORDERS)
    clients.write(orders, [ORDERS[index] for index in handled])
    return {"topic": orders.topic, "messages": list("abcd")}


def consumer(clients, handled):
    orders = clients.track("orders", identity="value")
    billing = orders.consumer("billing")
    clients.fill(orders, ORDERS)
    records = clients.read(orders, len(ORDERS))
    for index in handled:
        billing.processed(records[index])
    return {"topic": orders.topic, "messages": list("abcd")}


def consume_transform_produce(clients, handled):
    """Each invoice has a new number, so a repeated one has another value."""
    orders = clients.track("orders")
    invoices = clients.track("invoices", identity=lambda record: json.loads(record.value)["order"])
    invoices.expect([order.decode() for order in ORDERS])
    clients.fill(orders, ORDERS)
    records = clients.read(orders, len(ORDERS))
    bills = [{"number": number, "order": records[index].value().decode()} for number, index in enumerate(handled)]
    clients.write(invoices, map(json.dumps, bills))
    return {"topic": invoices.topic, "identity": "json:order", "source": orders.topic, "source_identity": "value"}


def transactional(clients, handled):
    """The first attempt writes every invoice, and is aborted."""
    orders, invoices = clients.track("orders"), clients.track("invoices")
    invoices.expect(ORDERS)
    clients.fill(orders, ORDERS)
    records, writer = clients.read(orders, len(ORDERS)), clients.transactional_producer()
    for indexes, end in ((range(len(ORDERS)), writer.abort_transaction), (handled, writer.commit_transaction)):
        writer.begin_transaction()
        clients.write(invoices, [records[index].value() for index in indexes], writer)
        end(scaled(LIMIT_S))
    return {"topic": invoices.topic, "source": orders.topic}


def concurrent(clients, handled):
    """Has a thread for each key. The thread of the later records finishes first."""
    orders, invoices, later = clients.track("orders", identity="value"), clients.track("invoices"), [b"y", b"z"]
    billing, overtaken = orders.consumer("billing"), Event()
    clients.cluster.produce(orders.topic, ORDERS + later, keys=["slow"] * len(ORDERS) + ["fast"] * len(later))
    invoices.expect(ORDERS + later)
    records = clients.read(orders, len(ORDERS + later))
    writer = clients.producer()

    def work(own):
        for record in own:
            clients.write(invoices, [record.value()], writer, record.key())
            billing.processed(record)
        overtaken.set()

    with ThreadPoolExecutor() as pool:
        slow = pool.submit(lambda: overtaken.wait(scaled(LIMIT_S)) and work(records[index] for index in handled))
        pool.submit(work, records[len(ORDERS) :]).result()
        slow.result()
    return {"topic": invoices.topic, "source": orders.topic}


def aggregation(clients, handled):
    """Writes a customer's running count. Each update has its order's event time, which is an hour before the last."""
    counts = clients.track("counts", identity=lambda record: json.loads(record.value)["count"])
    counts.expect([1, 2, 3, 4])
    writer = clients.producer()
    orders = clients.track("orders")
    clients.fill(orders, ORDERS)
    now_ms = clients.cluster.consume(orders.topic, at_least=1)[0].timestamp_ms
    for index in handled:
        clients.write(counts, [json.dumps({"count": index + 1})], writer, timestamp=now_ms - 500 - index * 3_600_000)
    return {"topic": counts.topic, "identity": "json:count", "messages": [1, 2, 3, 4]}


def ids_in_headers(clients, handled):
    """As in CloudEvents, only a header tells the invoices apart."""
    orders = clients.track("orders")
    invoices = clients.track("invoices", identity=lambda record: dict(record.headers)["ce_id"])
    invoices.expect(ORDERS)
    clients.cluster.produce(orders.topic, ["placed"] * len(ORDERS), headers=[{"ce_id": order} for order in ORDERS])
    records = clients.read(orders, len(ORDERS))
    writer = clients.producer()
    for index in handled:
        clients.write(invoices, ["billed"], writer, headers=records[index].headers())
    return {"topic": invoices.topic, "identity": "header:ce_id", "source": orders.topic}


SHAPES = [producer, consumer, consume_transform_produce, transactional, concurrent, aggregation, ids_in_headers]


@pytest.mark.parametrize("column", COLUMNS)
@pytest.mark.parametrize("application", SHAPES)
def test_each_shape_and_bug_has_the_right_verdict(clients, application, column):
    handled, violated = COLUMNS[column]
    entry = application(clients, handled)
    assert clients.violated() == violated
    assert clients.violated_in_campaign(entry, no_duplicates=True, in_order=True) == violated


@pytest.mark.parametrize(("dead", "violated"), [([], set()), ([b"b"], {UNEXPECTED})], ids=["empty", "not-empty"])
def test_a_dead_letter_topic(clients, dead, violated):
    dead_letters = clients.track("dead-letters")
    dead_letters.expect([])
    clients.write(dead_letters, dead)
    assert clients.violated(in_order=False) == violated
    assert clients.violated_in_campaign({"topic": dead_letters.topic, "messages": []}) == violated


@pytest.mark.parametrize(
    ("attempts", "violated"), [(1, set()), (0, {LOST}), (2, {DUPLICATED})], ids=["once", "never", "twice"]
)
@pytest.mark.parametrize("destination", ["requeued", "retry-topic"])
def test_a_message_that_is_put_off(clients, destination, attempts, violated):
    """The orders have different keys, so the others may overtake the one that is put off."""
    requeued = destination == "requeued"
    orders = clients.track("orders", identity="key", allow_duplicates=requeued)
    retries = orders if requeued else clients.track("retries", identity="key")
    billing = orders.consumer("billing")
    clients.cluster.produce(orders.topic, ["attempt 1"] * len(ORDERS), keys=ORDERS)
    first, *others = clients.read(orders, len(ORDERS))
    clients.write(retries, ["attempt 2"], key=first.key(), on_delivery=retries.acknowledged)
    again = clients.read(retries, len(ORDERS) + 1 if requeued else 1)[-1]
    for record in [*others, *[again] * attempts]:
        billing.processed(record)
    assert clients.violated(in_order=False) == violated


@pytest.mark.parametrize(
    ("handled", "violated"),
    [([0, 1, 3], set()), ([0, 1, 2, 3], {DUPLICATED}), ([0, 1], {LOST})],
    ids=["drops-the-copy", "keeps-the-copy", "drops-too-much"],
)
def test_a_consumer_that_drops_duplicates(clients, handled, violated):
    orders = clients.track("orders", identity="value", allow_duplicates=True)
    billing = orders.consumer("billing")
    clients.fill(orders, ["a", "b", "a", "c"])
    records = clients.read(orders, 4)
    for index in handled:
        billing.processed(records[index])
    assert clients.violated() == violated


@pytest.mark.parametrize(
    ("shift", "violated"), [(0, set()), (1, {LOST}), (-1, {UNEXPECTED})], ids=["latest", "later", "earlier"]
)
def test_a_consumer_that_starts_at_the_latest_offset(clients, shift, violated):
    orders = clients.track("orders", identity="value")
    dashboard = orders.consumer("dashboard")
    dashboard.expect(ORDERS)
    clients.fill(orders, ["oldest", "old"])
    with clients.consumer() as reader:
        _, latest = reader.get_watermark_offsets(confluent_kafka.TopicPartition(orders.topic, 0), scaled(LIMIT_S))
        clients.fill(orders, ORDERS)
        reader.assign([confluent_kafka.TopicPartition(orders.topic, 0, latest + shift)])
        for record in poll(reader, len(ORDERS) - shift):
            dashboard.processed(record)
    assert clients.violated() == violated


@pytest.mark.parametrize("values", [[{"order": 1}, {"order": 2}], ["a", "b"]], ids=["dict", "str"])
@pytest.mark.parametrize(("sent", "violated"), [([0, 1], set()), ([0, 1, 1], {DUPLICATED})], ids=["once", "twice"])
def test_kafka_python_with_a_serializer(clients, values, sent, violated):
    orders = clients.track("orders", identity="value")
    servers = clients.cluster.bootstrap_servers
    with closing(KafkaProducer(bootstrap_servers=servers, value_serializer=lambda v: json.dumps(v).encode())) as writer:
        for value in (values[index] for index in sent):
            writer.send(orders.topic, value).add_callback(orders.acknowledged, value)
        writer.flush(scaled(LIMIT_S))
    assert clients.violated(in_order=False) == violated


@pytest.mark.parametrize("value", [{"order": 1}, "a"], ids=["dict", "str"])
def test_kafka_python_with_a_serializer_and_no_identity(clients, value):
    orders, servers = clients.track("orders"), clients.cluster.bootstrap_servers
    with closing(KafkaProducer(bootstrap_servers=servers, value_serializer=lambda v: json.dumps(v).encode())) as writer:
        writer.send(orders.topic, value).add_callback(orders.acknowledged, value)
        writer.flush(scaled(LIMIT_S))
    clients.cluster.check(nothing_lost=True, no_duplicates=True)
    orders.consumer("idle")
    with pytest.raises(InvariantError, match=f"violated: {LOST}"):
        clients.cluster.check(nothing_lost=True, catch_up_s=0.1)


def test_read_committed_omits_aborted_records_and_stops_at_an_open_transaction(clients):
    orders, writer = clients.track("orders"), clients.transactional_producer()

    def values(**options):
        return [record.value for record in clients.cluster.consume(orders.topic, **options)]

    for value, end in (("aborted", writer.abort_transaction), ("committed", writer.commit_transaction)):
        writer.begin_transaction()
        clients.write(orders, [value], writer)
        end(scaled(LIMIT_S))
    writer.begin_transaction()
    clients.write(orders, ["open"], writer)
    clients.fill(orders, ["plain"])
    assert values(at_least=4) == [b"aborted", b"committed", b"open", b"plain"]
    assert values(isolation="read_committed", at_least=1) == [b"committed"]
    writer.abort_transaction(scaled(LIMIT_S))
    assert values(isolation="read_committed", at_least=2) == [b"committed", b"plain"]


@pytest.mark.parametrize("declared", [{}, {"identity": "value"}], ids=["default", "identity"])
def test_an_aborted_last_record_is_not_due(clients, declared):
    orders, writer = clients.track("orders", **declared), clients.transactional_producer()
    billing = orders.consumer("billing")
    for value, end in (("committed", writer.commit_transaction), ("aborted", writer.abort_transaction)):
        writer.begin_transaction()
        clients.write(orders, [value], writer, on_delivery=orders.acknowledged)
        end(scaled(LIMIT_S))
    clients.cluster.wait_until(lambda: [record.value for record in billing.missing] == [b"committed"])
    assert not billing.caught_up
    billing.processed(*clients.read(orders, 1))
    assert (billing.missing, billing.caught_up) == ([], True)
    clients.cluster.check(nothing_lost=True, no_duplicates=True)


@pytest.mark.parametrize("declared", [{}, {"identity": "value"}], ids=["default", "identity"])
def test_check_waits_for_a_consumer_that_is_still_working(clients, declared):
    """The consumer has finished the last record, but not the earlier ones."""
    orders = clients.track("orders", **declared)
    billing = orders.consumer("billing")
    clients.cluster.produce(orders.topic, ORDERS, keys=ORDERS)
    *earlier, last = clients.read(orders, len(ORDERS))
    billing.processed(last)
    assert [record.value for record in billing.missing] == ORDERS[:-1]
    with pytest.raises(InvariantError, match=f"violated: {LOST}"):
        clients.cluster.check(nothing_lost=True, catch_up_s=0.1)
    workers = [Timer(0.5, billing.processed, [record]) for record in earlier]
    for worker in workers:
        worker.start()
    clients.cluster.check(nothing_lost=True, no_duplicates=True)
    for worker in workers:
        worker.join()


def test_check_waits_for_an_expected_message(clients):
    invoices = clients.track("invoices")
    invoices.expect(ORDERS)
    (service := Timer(0.5, clients.write, [invoices, ORDERS])).start()
    assert clients.violated(catch_up_s=LIMIT_S) == set()
    service.join()
