"""A team's test module for Kafka's brokers under built-in controllers. The tests share one cluster, in this order.

It is also the plugin of its selector, which extends `demote` of Getting started.
"""

import asyncio
import json
from collections import Counter
from contextlib import closing

import pytest
from confluent_kafka import Consumer, ElectionType, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import (
    AdminClient,
    ConfigResource,
    NewPartitions,
    NewTopic,
    ScramCredentialInfo,
    ScramMechanism,
    UserScramCredentialUpsertion,
)
from demote import Demote
from selector_inputs import record, run_scenario

from pytest_kcontroller.errors import InvariantError, NotOnThisBackend, UsageError
from pytest_kcontroller.hookspecs import hookimpl
from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.runtime.real import SocketTransport
from pytest_kcontroller.wire.client import RequestClient
from pytest_kcontroller.wire.messages import CreatableTopic, CreateTopicsRequest

REASONS = ("offline", "reassigned", "preferred", "controlled_shutdown")
LIMIT_S = 60
SETTINGS = {
    "racks": {0: "a", 1: "b", 2: "c"},
    "plugins": ["test_scenario"],
    "selectors": {reason: {"name": "fragile", "brokers": [0]} for reason in REASONS},
    "session_timeout_ms": 6000,
}

pytestmark = pytest.mark.kcontroller(
    backend="kafka",
    controllers=2,
    **SETTINGS,
    config={
        "offsets.topic.num.partitions": 1,
        "transaction.state.log.num.partitions": 3,
        "num.partitions": 5,
        "log.retention.hours": 24,
        "default.replication.factor": 2,
    },
)


class Fragile(Demote):
    name = "fragile"
    needs_log_ends = True
    needs_config = True

    def select(self, partition, reason):
        record(partition, reason)
        if partition.topic == "broken":
            raise RuntimeError("no rule for this topic")
        return super().select(partition, reason)


@hookimpl
def kcontroller_leader_selectors():
    return [Fragile]


@pytest.fixture
def cluster(kcluster_module):
    return kcluster_module


@pytest.fixture
def java(cluster, kafka_release):
    """Runs a tool, and so Kafka's Java clients."""
    release = kafka_release("3.9.1")
    return lambda tool, *arguments: release.tool(tool, "--bootstrap-server", cluster.bootstrap_servers, *arguments)


def client_config(cluster, **more):
    return {"bootstrap.servers": cluster.bootstrap_servers, "log_level": 0, **more}


def partitions_in_kafka(cluster, topic):
    """Returns the partitions as a client sees them."""
    cluster.wait_until_converged()
    return AdminClient(client_config(cluster)).list_topics(timeout=LIMIT_S).topics[topic].partitions


def leader_in_kafka(cluster, topic):
    return partitions_in_kafka(cluster, topic)[0].leader


def test_record_the_inputs(cluster):
    run_scenario(cluster, "kafka")


def test_controllers_are_no_brokers(cluster):
    assert (cluster.nodes, cluster.controllers) == ((0, 1, 2), (101, 102))
    assert len(cluster.bootstrap_servers.split(",")) == 3
    assert cluster.metrics(cluster.controller)["ActiveControllerCount"] == 1
    with pytest.raises(NotOnThisBackend, match="node 0 is a Kafka broker"):
        cluster.metrics(0)

    cluster.create_topic("placed", partitions=3, replication_factor=3)
    for node in cluster.nodes:
        metadata = cluster.backend.driver.call(cluster.backend.run.cluster.broker_metadata(node))
        assert sorted(metadata["partitions"]["placed-2"]["replicas"]) == [0, 1, 2]
    with pytest.raises(UsageError, match="node 101 only controls"):
        cluster.create_topic("misplaced", assignment={0: [0, 101]})
    with pytest.raises(UsageError, match="node 102 only controls"):
        cluster.add_partitions("placed", assignment={3: [0, 1, 102]})
    with pytest.raises(UsageError, match="node 101 only controls"):
        cluster.reassign("placed", 0, [101])

    producer = Producer(client_config(cluster))
    producer.produce("automatic", b"first")
    assert producer.flush(LIMIT_S) == 0
    partitions = partitions_in_kafka(cluster, "automatic").values()
    assert sorted(Counter(partition.replicas[0] for partition in partitions).values()) == [1, 2, 2]
    for partition in partitions:
        assert len({*partition.replicas} & {*cluster.nodes}) == len(partition.replicas) == 2


def test_the_controller_reports_the_settings_of_the_cluster(cluster):
    admin = AdminClient(client_config(cluster))

    def describe(kind, name):
        (future,) = admin.describe_configs([ConfigResource(kind, str(name))]).values()
        return {entry.name: entry.value for entry in future.result().values()}

    async def create(node):
        """librdkafka does not return a new topic's configs."""
        topic = CreatableTopic(name="inheriting", num_partitions=1, replication_factor=1, assignments=[], configs=[])
        with closing(RequestClient(SocketTransport(), Address(node.host, node.port))) as client:
            response = await client.request(CreateTopicsRequest(topics=[topic], timeout_ms=LIMIT_S * 1000))
        return {config.name: config.value for config in response.topics[0].configs}

    controller = admin.describe_cluster().result().controller
    settings = describe("broker", controller.id)
    ids = dict.fromkeys(("broker.id", "node.id"), str(controller.id))
    assert settings in [describe("broker", node) | ids for node in cluster.nodes]
    assert settings["auto.leader.rebalance.enable"] == "false"

    configs = asyncio.run(create(controller))
    cluster.wait_until_converged()
    assert configs["retention.ms"] == "86400000"
    assert configs == describe("topic", "inheriting")
    cluster.delete_topic("inheriting")

    user = UserScramCredentialUpsertion("app", ScramCredentialInfo(ScramMechanism.SCRAM_SHA_256, 4096), b"example")
    with pytest.raises(KafkaException, match="needs Kafka's own controller"):
        admin.alter_user_scram_credentials([user])["app"].result()


def test_librdkafka_administers(cluster):
    admin = AdminClient(client_config(cluster))
    admin.create_topics([NewTopic("native", 2, 3)])["native"].result()
    cluster.wait_until_online("native")
    admin.create_partitions([NewPartitions("native", 3)])["native"].result()
    assert len(partitions_in_kafka(cluster, "native")) == 3
    with pytest.raises(KafkaException, match="INVALID_REPLICA_ASSIGNMENT"):
        admin.create_topics([NewTopic("misplaced", 1, replica_assignment=[[101]])])["misplaced"].result()
    with pytest.raises(KafkaException, match="INVALID_REPLICATION_FACTOR"):
        admin.create_topics([NewTopic("wide", 1, 4)])["wide"].result()
    changed = ConfigResource("topic", "native", set_config={"retention.ms": "7200000"})
    with pytest.warns(DeprecationWarning):
        admin.alter_configs([changed])[changed].result()
    assert admin.describe_configs([changed])[changed].result()["retention.ms"].value == "7200000"
    admin.delete_topics(["native"])["native"].result()
    cluster.wait_until_converged()
    assert "native" not in admin.list_topics(timeout=LIMIT_S).topics


def test_java_creates_alters_and_reassigns(cluster, java, tmp_path):
    java("kafka-topics", "--create", "--topic", "moved", "--replica-assignment", "1")
    cluster.wait_until_online("moved")
    java("kafka-topics", "--alter", "--topic", "moved", "--partitions", "2")
    plan = tmp_path / "plan.json"
    plan.write_text(json.dumps({"version": 1, "partitions": [{"topic": "moved", "partition": 0, "replicas": [0, 2]}]}))
    java("kafka-reassign-partitions", "--execute", "--reassignment-json-file", str(plan))
    partitions = partitions_in_kafka(cluster, "moved")
    assert len(partitions) == 2
    assert (partitions[0].replicas, partitions[0].leader) == ([0, 2], 2), "Kafka's rule for `reassigned` elects 0"


def copy_in_a_transaction(consumer, producer, count, during):
    """Copies `count` orders to `invoices`, and calls `during` while the transaction is open."""
    producer.begin_transaction()
    for _ in range(count):
        message = consumer.poll(LIMIT_S)
        assert message is not None and message.error() is None
        producer.produce("invoices", message.value())
    assert producer.flush(LIMIT_S) == 0
    during()
    positions = consumer.position(consumer.assignment())
    producer.send_offsets_to_transaction(positions, consumer.consumer_group_metadata(), LIMIT_S)
    producer.commit_transaction(LIMIT_S)


def test_transactions_survive_a_leader_and_the_controller(cluster, kafka_release):
    """The group's coordinator stays up: librdkafka's `send_offsets_to_transaction` hangs while a former one is down."""
    cluster.create_topic("__consumer_offsets", assignment={0: [2, 0, 1]})
    for topic in ("orders", "invoices", "copies"):
        cluster.create_topic(topic, assignment={0: [1, 0, 2]}, config={"min.insync.replicas": 2})
    for topic in ("by-java", "by-librdkafka"):
        cluster.create_topic(topic, assignment={0: [0, 1, 2]})
    orders = [f"order-{number}" for number in range(40)]
    cluster.track("invoices").expect(orders)
    cluster.track("copies").expect(orders)
    cluster.produce("orders", orders)
    consumer = Consumer(client_config(cluster, **{"group.id": "billing", "auto.offset.reset": "earliest"}))
    consumer.subscribe(["orders"])
    producer = Producer(client_config(cluster, **{"transactional.id": "billing"}))
    producer.init_transactions(LIMIT_S)
    epoch = cluster.controller_epoch

    copy_in_a_transaction(consumer, producer, 10, cluster.wait_until_converged)
    copy_in_a_transaction(consumer, producer, 10, lambda: cluster.kill(1))
    copy_in_a_transaction(consumer, producer, 10, lambda: cluster.expire_session(cluster.controller))
    copy_in_a_transaction(consumer, producer, 10, cluster.wait_until_converged)
    consumer.close()
    assert cluster.controller_epoch > epoch
    assert leader_in_kafka(cluster, "invoices") == 2, "Kafka's rule for `offline` elects 0"
    cluster.wait_for_group("billing", "orders")

    kafka_release("3.9.1").tool(
        "org.apache.kafka.tools.TransactionalMessageCopier",
        *("--broker-list", cluster.bootstrap_servers, "--input-topic", "orders", "--input-partition", "0"),
        *("--output-topic", "copies", "--consumer-group", "copier", "--transactional-id", "copier"),
        *("--transaction-size", "10", "--group-mode", "--use-group-metadata"),
    )
    groups = AdminClient(client_config(cluster))
    listed = groups.list_consumer_groups().result().valid
    assert sorted(group.group_id for group in listed) == ["billing", "copier"]
    cluster.check(nothing_lost=True, no_duplicates=True)


def test_clients_elect(cluster, java):
    """Broker 1 is back. Kafka's rule for `preferred` elects 0."""
    assert leader_in_kafka(cluster, "by-java") == leader_in_kafka(cluster, "by-librdkafka") == 2
    java("kafka-leader-election", "--election-type", "preferred", "--topic", "by-java", "--partition", "0")
    admin = AdminClient(client_config(cluster))
    elected = admin.elect_leaders(ElectionType.PREFERRED, [TopicPartition("by-librdkafka", 0)]).result()
    assert list(elected.values()) == [None]
    assert leader_in_kafka(cluster, "by-java") == leader_in_kafka(cluster, "by-librdkafka") == 1


def test_only_controllers_control(cluster):
    first = cluster.controller
    with cluster.chaos.fault("partition", mode="all", target="controller"):
        second = cluster.wait_for_controller(other_than=first)
    assert {first, second} == {101, 102}
    cluster.wait_until_converged()

    def failed_elections():
        logs = (cluster.directory / "logs").glob("node-0*.log")
        return sum(log.read_text().count("Error while electing or becoming controller") for log in logs)

    cluster.stop(first)
    before = failed_elections()
    cluster.stop(second)
    cluster.wait_until(lambda: failed_elections() > before)
    assert cluster.describe()["controller"] is None
    cluster.check()  # with a note
    cluster.restart(first)
    assert cluster.wait_for_controller() == first
    cluster.wait_until_converged()
    cluster.check()


def test_the_waits_ask_kafka(cluster):
    cluster.net.slow(cluster.controller, 2, 300, plane="control")
    cluster.create_topic("delayed", assignment={0: [1, 0, 2]})
    metadata = cluster.backend.driver.call(cluster.backend.run.cluster.broker_metadata(2))
    assert metadata["partitions"]["delayed-0"]["leader"] == 1
    cluster.net.heal()


def test_faults_fit_the_role(cluster):
    with pytest.raises(UsageError, match="needs a built-in node"):
        cluster.chaos.inject("clock_jump", target=0, by_s=60)
    with pytest.raises(UsageError, match="needs a broker's disk"):
        cluster.chaos.inject("log_dir_failure", target=101)
    with cluster.chaos.fault("clock_jump", target=101, by_s=60) as jump:
        assert jump.nodes == (101,)


def test_a_selector_fails(cluster):
    """The built-in selector decides, and the test fails."""
    cluster.create_topic("broken", assignment={0: [0, 2]})
    assert leader_in_kafka(cluster, "broken") == 0


def test_a_controlled_shutdown(cluster):
    cluster.stop(1)
    assert leader_in_kafka(cluster, "delayed") == 2, "Kafka's rule for `controlled_shutdown` elects 0"
    with pytest.raises(InvariantError, match="no rule for this topic") as raised:  # of the previous test
        cluster.check()
    assert "also" not in str(raised.value)
