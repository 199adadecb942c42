"""A controller-only node's client listener. Simulated built-in nodes stand in for Kafka's brokers."""

import asyncio

import pytest

from pytest_kcontroller.controller.kafka_log_ends import read_kafka_log_ends
from pytest_kcontroller.model.cluster import Address, TopicPartition
from pytest_kcontroller.node.main import Node
from pytest_kcontroller.node.settings import NodeSettings
from pytest_kcontroller.plugin.manager import load_plugins
from pytest_kcontroller.runtime.ports import ConnectionClosedError
from pytest_kcontroller.runtime.scheduler import Scheduler
from pytest_kcontroller.sim.world import World
from pytest_kcontroller.wire import messages
from pytest_kcontroller.wire.client import RequestClient
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.frames import read_frame
from pytest_kcontroller.wire.headers import framed_request

CONTROLLER = 101
TOPIC = 2
BROKER = 4
LOGGERS = 8
CLIENTS = Address("127.0.0.1", 8000)
PLUGINS = load_plugins(installed=False)


class Cluster:
    """Brokers 1 and 2 under one controller, with a client of that controller."""

    def __init__(self, scheduler):
        self.scheduler = scheduler
        self.world = World(scheduler, seed=1)
        self.loops, self.nodes, self.tasks = {}, {}, {}
        self._start(CONTROLLER, controllers=(CONTROLLER,), client_listen=str(CLIENTS))
        for broker in (1, 2):
            self._start(broker, config={"message.max.bytes": 5000})
        self._loop = scheduler.process("client")
        self.transport = self.world.network.transport(self._loop)

    def _start(self, node, **more):
        address = f"127.0.0.1:{9000 + node}"
        listeners = {"PLAINTEXT": address, "CLIENT": more.get("client_listen", address)}
        settings = NodeSettings(node_id=node, zookeeper="zk:1", listen=address, listeners=listeners, **more)
        loop = self.loops[node] = self.scheduler.process(str(node))
        self.nodes[node] = Node(self.world.runtime(loop, str(node), session_timeout_ms=60_000), settings, PLUGINS)
        self.tasks[node] = loop.create_task(self.nodes[node].run(lambda _: None), name="node")
        self.pass_time()

    def pass_time(self):
        self.scheduler.run(self.scheduler.now_us + 1_000_000)

    def run(self, work):
        return self.scheduler.run_until_complete(self._loop.create_task(work, name="client"))

    def send(self, request):
        return self.run(RequestClient(self.transport, CLIENTS).request(request, timeout_us=30_000_000))

    def create(self, name, replication_factor=-1, replicas=None):
        explicit = [messages.CreatableReplicaAssignment(partition_index=0, broker_ids=replicas)] if replicas else []
        topic = messages.CreatableTopic(
            name=name,
            num_partitions=-1 if replicas else 3,
            replication_factor=replication_factor,
            assignments=explicit,
            configs=[],
        )
        return self.send(messages.CreateTopicsRequest(topics=[topic], timeout_ms=10_000)).topics[0]

    def describe_broker(self, node):
        """Only the broker itself describes its configs without an error."""
        resource = messages.DescribeConfigsResource(resource_type=4, resource_name=str(node), configuration_keys=None)
        request = messages.DescribeConfigsRequest(resources=[resource], include_documentation=False)
        return self.send(request).results[0].error_code

    def describe(self, *resources):
        named = [
            messages.DescribeConfigsResource(resource_type=kind, resource_name=str(name), configuration_keys=None)
            for kind, name in resources
        ]
        return self.send(messages.DescribeConfigsRequest(resources=named, include_documentation=False)).results

    def alter(self, kind, node, name, value):
        config = messages.AlterableConfig(name=name, config_operation=0, value=value)
        resource = messages.AlterConfigsResource(resource_type=kind, resource_name=str(node), configs=[config])
        return self.send(messages.IncrementalAlterConfigsRequest(resources=[resource], validate_only=False)).responses[
            0
        ]

    def send_raw(self, key, version, body=b""):
        async def exchange():
            stream = await self.transport.connect(CLIENTS)
            stream.write(framed_request(key, version, 7, b"", body))
            return await read_frame(stream)

        return self.run(exchange())


@pytest.fixture
def cluster():
    with Scheduler() as scheduler:
        yield Cluster(scheduler)


def test_topics_are_created_only_on_brokers(cluster):
    assert cluster.create("t", 2).error_code == ErrorCode.NONE
    for node in (1, 2):
        partitions = cluster.nodes[node].metadata()["partitions"].values()
        assert [sorted(partition["replicas"]) for partition in partitions] == [[1, 2]] * 3
    assert cluster.create("u", 3).error_code == ErrorCode.INVALID_REPLICATION_FACTOR
    added = [messages.CreatePartitionsAssignment(broker_ids=(1, CONTROLLER))]
    topic = messages.CreatePartitionsTopic(name="t", count=4, assignments=added)
    grown = cluster.send(messages.CreatePartitionsRequest(topics=[topic], timeout_ms=1000, validate_only=False))
    for rejected in (cluster.create("u", replicas=(1, CONTROLLER)), grown.results[0]):
        assert rejected.error_code == ErrorCode.INVALID_REPLICA_ASSIGNMENT
        assert "node 101 is a controller-only node" in rejected.error_message


def test_a_response_waits_for_a_slow_broker_but_not_forever(cluster):
    async def resume():
        await asyncio.sleep(1)
        cluster.scheduler.resume(cluster.loops[2])

    cluster.scheduler.pause(cluster.loops[2])
    resuming = cluster.loops[1].create_task(resume(), name="resume")
    assert cluster.create("t", replicas=(1,)).error_code == ErrorCode.NONE
    assert resuming.done()
    assert list(cluster.nodes[2].metadata()["partitions"]) == ["t-0"]
    cluster.scheduler.pause(cluster.loops[2])
    assert cluster.create("u", replicas=(1,)).error_code == ErrorCode.NONE


@pytest.mark.parametrize("fault", ["pause", "kill"])
def test_the_relay_skips_a_broker_that_does_not_respond(cluster, fault):
    inject = getattr(cluster.scheduler, fault)
    assert cluster.describe_broker(1) == ErrorCode.NONE
    inject(cluster.loops[1])
    assert cluster.describe_broker(2) == ErrorCode.NONE
    inject(cluster.loops[2])
    with pytest.raises(ConnectionClosedError, match="closed"):
        cluster.describe_broker(2)
    created = cluster.create("t", 1)
    assert (created.error_code, created.topic_config_error_code) == (ErrorCode.NONE, ErrorCode.BROKER_NOT_AVAILABLE)


def values(result):
    return {config.name: config.value for config in result.configs}


def test_a_controller_reports_the_settings_that_the_brokers_share(cluster):
    assert cluster.alter(BROKER, 1, "message.max.bytes", "6000").error_code == ErrorCode.NONE
    assert cluster.alter(BROKER, CONTROLLER, "leader.replication.throttled.rate", "9").error_code == ErrorCode.NONE
    assert values(cluster.create("t", 1))["max.message.bytes"] == "5000"
    own, topic = cluster.describe((BROKER, CONTROLLER), (TOPIC, "t"))
    assert own.resource_name == "101"
    assert values(own)["message.max.bytes"] == "5000"
    assert values(own)["leader.replication.throttled.rate"] == "9"
    assert [topic] == cluster.describe((TOPIC, "t"))


def test_settings_and_loggers_that_a_controller_lacks_get_the_reason(cluster):
    for result in (
        cluster.alter(BROKER, CONTROLLER, "num.replica.fetchers", "2"),
        cluster.alter(LOGGERS, CONTROLLER, "kafka", "DEBUG"),
        *cluster.describe((LOGGERS, CONTROLLER)),
    ):
        assert result.error_code == ErrorCode.INVALID_REQUEST
        assert "node 101 is a controller-only node" in result.error_message


@pytest.mark.parametrize(
    ("key", "version", "body", "start"),
    [
        (51, 0, "02 0261 01 00 02 0262 01 00001000 0273 0270 00 00", "03 0261 002a"),
        (57, 1, "", "002a"),
        (34, 2, "02 022f 02 0274 02 00000005 00 00 00", "02 0274 02 00000005 0009 00 00 00"),
    ],
    ids=["AlterUserScramCredentials", "UpdateFeatures", "AlterReplicaLogDirs"],
)
def test_what_no_node_can_serve_gets_a_final_error(cluster, key, version, body, start):
    response = cluster.send_raw(key, version, bytes.fromhex(body))
    assert response.startswith(bytes.fromhex(f"00000007 00 00000000 {start}"))


def test_log_ends_wait_for_a_replica_but_not_forever(cluster):
    late = TopicPartition("late", 0)
    client = RequestClient(cluster.world.network.transport(cluster.loops[2]), Address("127.0.0.1", 9001))
    read = read_kafka_log_ends(client, {late: 0, TopicPartition("never", 0): 0})
    reading = cluster.loops[2].create_task(read, name="log ends")
    cluster.pass_time()
    cluster.create("late", replicas=(1,))
    assert cluster.scheduler.run_until_complete(reading) == {late: (-1, 0)}


LOG_DIR = b"/controller-only".hex()


@pytest.mark.parametrize(
    ("key", "version", "expected"),
    [
        (16, 0, "0000 00000000"),
        (16, 2, "00000000 0000 00000000"),
        (16, 5, "00 00000000 0000 01 00"),
        (35, 1, f"00000000 00000001 0000 0010{LOG_DIR} 00000000"),
        (35, 2, f"00 00000000 02 0000 11{LOG_DIR} 01 00 00"),
        (35, 4, f"00 00000000 0000 02 0000 11{LOG_DIR} 01 {'ff' * 16} 00 00"),
        (66, 1, "00 00000000 0000 01 01 00"),
    ],
)
def test_groups_logs_and_transactions_are_empty(cluster, key, version, expected):
    assert cluster.send_raw(key, version) == bytes.fromhex(f"00000007 {expected}")


def test_produce_closes_the_connection(cluster):
    with pytest.raises(ConnectionClosedError):
        cluster.send_raw(messages.ApiKey.PRODUCE, 9)
    (why,) = [event["why"] for event in cluster.world.events if event["kind"] == "node.refused-request"]
    assert "Produce to a controller-only node" in why


def test_all_listeners_are_registered_again_in_a_new_session(cluster):
    node = cluster.nodes[CONTROLLER]
    cluster.world.zookeeper.expire(int(node.report().session, 16))
    cluster.pass_time()
    assert b'"CLIENT://127.0.0.1:8000"' in cluster.world.zookeeper.tree.znodes["/brokers/ids/101"].data
    assert cluster.describe_broker(1) == ErrorCode.NONE


def test_a_controller_stops_without_a_controlled_shutdown(cluster):
    cluster.loops[CONTROLLER].call_soon(cluster.nodes[CONTROLLER].stop, cluster.tasks[CONTROLLER])
    cluster.pass_time()
    assert cluster.tasks[CONTROLLER].done()
    assert "/brokers/ids/101" not in cluster.world.zookeeper.tree.znodes
    assert [event for event in cluster.world.events if "shutdown" in event["kind"]] == []
