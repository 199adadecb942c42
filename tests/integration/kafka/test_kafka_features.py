"""Groups, transactions and compaction work through the loss of a broker, and Kafka's settings reach the brokers."""

import json
import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import pytest
from confluent_kafka.admin import AdminClient, ConfigResource

from kcontroller_chaos import search
from pytest_kcontroller import KafkaReleases
from pytest_kcontroller.infra.timing import scaled
from tests.tools.backend_runs import PROGRAM, run_on_kafka
from tests.tools.tiers import exhaustive

FEATURES = """
import asyncio

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, ConfigResource

from pytest_kcontroller.errors import EnvironmentFailure, UsageError, WaitTimeoutError
from pytest_kcontroller.infra.timing import scaled
from tests.tools.group_consumers import coordinator_of
from tests.tools.waiting import wait_until

CONFIG = {"log.cleaner.backoff.ms": 200, "log.cleanup.policy": ["compact"], "replica.lag.time.max.ms": 10000}
CONFIG |= {"offsets.topic.num.partitions": 3, "transaction.state.log.num.partitions": 3}
TIMEOUT_S = scaled(60)


@pytest.mark.kcontroller(nodes=3, session_timeout_ms=6000, config=CONFIG)
def test_features(kcluster, chaos, monkeypatch):
    servers = {"bootstrap.servers": kcluster.bootstrap_servers, "log_level": 0}
    reading = {**servers, "group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False}
    kcluster.create_topic("orders", replication_factor=3, config={"cleanup.policy": "delete"})
    kcluster.create_topic("prices", replication_factor=3, config={"segment.ms": 1, "min.cleanable.dirty.ratio": 0})
    kcluster.produce("orders", ["first"], headers=[{"id": "1"}])

    def next_order():
        consumer = Consumer(reading)
        try:
            consumer.subscribe(["orders"])
            message = consumer.poll(TIMEOUT_S)
            consumer.commit(message, asynchronous=False)
            return message.value()
        finally:
            consumer.close()

    def assert_behind(group, reason):
        def times_out_with_reason():
            with pytest.raises(WaitTimeoutError) as raised:
                kcluster.wait_for_group(group, "orders", timeout_s=0)
            return reason in str(raised.value)

        wait_until(times_out_with_reason, timeout_s=TIMEOUT_S)

    assert next_order() == b"first"
    assert_behind("biling", "the group has no offsets at all")
    with pytest.raises(UsageError, match="odrers"):
        kcluster.wait_for_group("billing", ["orders", "odrers"], timeout_s=0)

    async def create_during_the_wait():
        waiting = asyncio.ensure_future(kcluster.aio.wait_for_group("billing", ["orders", "retries"], timeout_s=60))
        await kcluster.aio.wait_until_converged()
        assert not waiting.done()
        await kcluster.aio.create_topic("retries", replication_factor=3)
        await waiting

    asyncio.run(create_during_the_wait())
    kcluster.wait_until_converged()
    coordinator = coordinator_of(kcluster, "billing")
    with chaos.fault("latency", mode="client", target="coordinator-of:billing") as delay:
        assert delay.nodes == (coordinator,)
    monkeypatch.setattr("pytest_kcontroller.fixtures.cluster.chaos.TARGET_S", 0)
    with pytest.raises(EnvironmentFailure, match="the group 'biling' has no committed offsets"):
        chaos.inject("kill", target="coordinator-of:biling")
    kcluster.kill(coordinator, end_session=True)
    kcluster.wait_for_group("billing", ["orders", "prices"], timeout_s=60)  # the coordinator moves; "prices" is empty
    kcluster.wait_until_converged()

    producer = Producer({**servers, "transactional.id": "shop"})  # the first transaction comes while a broker is down
    producer.init_transactions(TIMEOUT_S)
    for value, end in ((b"aborted", producer.abort_transaction), (b"second", producer.commit_transaction)):
        producer.begin_transaction()
        producer.produce("orders", value, headers={"id": "2"})
        assert producer.flush(TIMEOUT_S) == 0
        end(TIMEOUT_S)
    assert_behind("billing", "offset 1 of orders-0, which ends at 5")
    assert next_order() == b"second"
    assert [dict(record.headers)["id"] for record in kcluster.consume("orders")] == [b"1", b"2", b"2"]

    producer.begin_transaction()
    producer.produce("orders", b"undecided")
    assert producer.flush(TIMEOUT_S) == 0
    assert_behind("billing", "at offset 5, a transaction is open")
    producer.abort_transaction(TIMEOUT_S)
    kcluster.wait_for_group("billing", "orders")  # two markers and an aborted record follow its offset

    prices, reader = Producer(servers), Consumer(reading)

    def compacted():
        prices.produce("prices", b"1", key=b"tea")
        assert prices.flush(TIMEOUT_S) == 0
        reader.assign([TopicPartition("prices", 0, 0)])
        return reader.poll(TIMEOUT_S).offset() > 0

    wait_until(compacted, timeout_s=TIMEOUT_S)
    reader.close()

    kcluster.set_config("log.cleaner.backoff.ms", 300)
    admin, broker = AdminClient(servers), ConfigResource("broker", str(kcluster.controller))
    wait_until(lambda: admin.describe_configs([broker])[broker].result(TIMEOUT_S)["log.cleaner.backoff.ms"].value == "300")
    with pytest.raises(UsageError, match="Invalid value many for configuration num.io.threads"):
        kcluster.set_config("num.io.threads", "many")

    kcluster.restore()
    internal = [one for one in kcluster.describe()["partitions"] if one["topic"].startswith("__")]
    assert len(internal) == 6 and {len(one["isr"]) for one in internal} == {3}
    kcluster.check()
"""

INVALID = """
import pytest

@pytest.mark.kcontroller(nodes=1, config={"num.io.threads": 0})
def test_value(kcluster):
    pass

@pytest.mark.kcontroller(nodes=1, config={"zookeeper.sync.time.ms": 2000})
def test_removed_setting(kcluster):
    pass
"""


@pytest.mark.parametrize("version", [exhaustive("2.8.2"), "3.9.1"])
def test_features_survive_a_kill(kafka_release: KafkaReleases, version: str, tmp_path: Path) -> None:
    kafka_release(version)
    ran = run_on_kafka(FEATURES, tmp_path, version)
    assert ran.returncode == 0 and "1 passed" in ran.stdout, ran.stdout + ran.stderr


@pytest.mark.exhaustive
def test_up_runs_a_release(kafka_release: KafkaReleases) -> None:
    kafka_release("2.8.2")
    options = "up --json --nodes 1 --session-timeout-ms 10000 --kafka-release 2.8.2 --config num.io.threads=3"
    with subprocess.Popen([sys.executable, "-c", PROGRAM, *options.split()], stdout=subprocess.PIPE) as up:
        try:
            assert up.stdout is not None
            admin = AdminClient({"bootstrap.servers": json.loads(up.stdout.readline())["bootstrap_servers"][0]})
            broker = ConfigResource("broker", "0")
            found = admin.describe_configs([broker])[broker].result(scaled(60))
            assert (found["num.io.threads"].value, found["inter.broker.protocol.version"].value) == ("3", "2.8-IV1")
        finally:
            up.terminate()
            up.communicate()


@pytest.mark.exhaustive
def test_settings_that_the_release_rejects_or_ignores(kafka_release: KafkaReleases, tmp_path: Path) -> None:
    kafka_release("3.9.1")
    ran = run_on_kafka(INVALID, tmp_path)
    assert "status 1: ConfigException: Invalid value 0 for configuration num.io.threads" in ran.stdout, ran.stdout
    assert "Kafka 3.9.1 has no setting 'zookeeper.sync.time.ms'" in ran.stdout, ran.stdout


@pytest.mark.exhaustive
def test_a_stored_schedule_replays_with_a_setting_that_its_release_ignores(kafka_release, tmp_path):
    """Release 2.1.0 accepted this on Kafka 4."""
    kafka_release("4.4.0")
    campaign = """
    campaign = { name = "ignored", duration_s = 1 }
    cluster = { nodes = 1, kafka_release = "4.4.0", config."leader.imbalance.per.broker.percentage" = 10 }
    topics = [{ name = "orders" }]
    workload = [{ kind = "produce", ready_s = 30 }]
    thresholds = { faults_applied = 0, operations_ok = 0 }
    """
    new = search.RunSpec(campaign=campaign, out=tmp_path)
    (refused,) = search.run(new)
    (replayed,) = search.run(replace(new, schedule=search.StoredSchedule(1, ())))
    assert "Kafka 4.4.0 has no setting" in refused.error
    assert replayed.verdict == "held"
