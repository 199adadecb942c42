"""A small Kafka 4 cluster with KRaft on loopback, with the methods of `kcluster` that the tests of plans use."""

import asyncio
import contextlib
import json
import os
import shutil
import subprocess
import sys
from types import SimpleNamespace

from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from pytest_kcontroller.infra.jvm.downloads import Download, download_cache
from pytest_kcontroller.infra.kafka import JARS_VARIABLE
from pytest_kcontroller.infra.kafka.broker import JVM
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.infra.zookeeper.ports import ReservedPort
from tests.tools.required import skip_or_fail
from tests.tools.waiting import wait_until

VERSION = "4.4.0"
ARTIFACTS = (
    f"org.apache.kafka:kafka_2.13:{VERSION}",
    f"org.apache.kafka:kafka-tools:{VERSION}",
    "org.slf4j:slf4j-simple:1.7.36",
)
MAIN_CLASSES = {
    "kafka-cluster": "org.apache.kafka.tools.ClusterTool",
    "kafka-configs": "org.apache.kafka.tools.ConfigCommand",
}
CLUSTER_ID = "a2NvbnRyb2xsZXItdGVzdA"
REQUEST_S = 30.0
BARRIER = "barrier"
DIE_WITH_PARENT = ["setpriv", "--pdeathsig", "KILL"] if sys.platform == "linux" else []


def fetch_jars():
    """Returns the directory with the jars."""
    cache = download_cache() / "kraft"  # apart from the releases that the product can run
    download = Download(program="Kafka", version=VERSION, artifacts=ARTIFACTS, cache=cache, variable=JARS_VARIABLE)
    return asyncio.run(download.fetch())


@contextlib.contextmanager
def running_cluster(directory, racks, config):
    """Yields a cluster with a broker for each key of `racks`. The first one is also the only controller."""
    if shutil.which("java") is None:
        skip_or_fail("java", "Kafka 4 needs Java 17 on PATH")
    with contextlib.ExitStack() as stack:
        cluster = KraftCluster(directory, racks, stack)
        for broker in racks:
            cluster.format(broker, config)
        cluster.restart(*racks)
        yield cluster


class KraftCluster:
    def __init__(self, directory, racks, stack):
        self.release = SimpleNamespace(classpath=f"{fetch_jars()}/*", main_classes=MAIN_CLASSES)
        self._directory = directory
        self._racks = racks
        self._stack = stack
        self._ports = {broker: self._reserve_port() for broker in racks}
        self._quorum_port = self._reserve_port()
        self._processes = {}

    @property
    def bootstrap_servers(self):
        return ",".join(map(self._address, self._processes))

    def format(self, broker, config):
        """Writes a broker's settings, and creates its log directory."""
        controller = next(iter(self._racks))
        listener = f"PLAINTEXT://{self._address(broker)}"
        quorum = f"127.0.0.1:{self._quorum_port}"
        settings = {
            "node.id": broker,
            "process.roles": "broker,controller" if broker == controller else "broker",
            "listeners": f"{listener},CONTROLLER://{quorum}" if broker == controller else listener,
            "advertised.listeners": listener,
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
            "controller.listener.names": "CONTROLLER",
            "controller.quorum.voters": f"{controller}@{quorum}",
            "broker.rack": self._racks[broker],
            "broker.session.timeout.ms": round(scaled(9000)),
            "log.dirs": self._directory / str(broker),
            "log.cleaner.dedupe.buffer.size": 2097152,
            "auto.create.topics.enable": "false",
            **config,
        }
        file = self._settings_of(broker)
        file.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
        self._run("kafka.tools.StorageTool", "format", "-t", CLUSTER_ID, "--config", file)

    def restart(self, *brokers):
        """Starts these brokers, and waits until they serve clients."""
        for broker in brokers:
            command = [*DIE_WITH_PARENT, *self._java("kafka.Kafka", self._settings_of(broker))]
            with (self._directory / f"{broker}.log").open("ab") as log:
                process = self._stack.enter_context(subprocess.Popen(command, stdout=log, stderr=subprocess.STDOUT))
            self._stack.callback(process.kill)
            self._processes[broker] = process
        self._wait_for_membership()

    def kill(self, broker, *, end_session):
        """Kills a broker, and waits until the controller has fenced it."""
        assert end_session
        process = self._processes.pop(broker)
        process.kill()
        process.wait()
        self._wait_for_membership()

    def wait_until_converged(self):
        """Waits until every broker knows all earlier changes, and all live replicas are in sync."""

        def is_converged():
            for one in self.describe()["partitions"]:
                live = self._processes.keys() & one["replicas"]
                if live and (set(one["isr"]) != live or one["leader"] not in live):
                    return False
            return True

        self._wait_for_metadata()
        wait_until(is_converged, self.describe)
        self._wait_for_metadata()

    def describe(self):
        topics = self._metadata(next(iter(self._processes))).topics
        partitions = [
            {"topic": name, "partition": one.id, "leader": one.leader, "replicas": one.replicas, "isr": one.isrs}
            for name, topic in topics.items()
            for one in topic.partitions.values()
        ]
        return {"partitions": partitions}

    def leader(self, topic):
        return self._metadata(next(iter(self._processes))).topics[topic].partitions[0].leader

    def create_topic(self, topic, assignment, config=None):
        admin = AdminClient(self._client_settings())
        new = NewTopic(topic, len(assignment), replica_assignment=list(assignment.values()), config=config or {})
        admin.create_topics([new])[topic].result(scaled(REQUEST_S))
        self._wait_for_all(lambda metadata: topic in metadata.topics, f"the creation of {topic}")

    def delete_topic(self, topic):
        admin = AdminClient(self._client_settings())
        admin.delete_topics([topic])[topic].result(scaled(REQUEST_S))
        self._wait_for_all(lambda metadata: topic not in metadata.topics, f"the deletion of {topic}")

    def reassign(self, topic, partition, replicas):
        file = self._directory / "reassignment.json"
        entry = {"topic": topic, "partition": partition, "replicas": replicas}
        file.write_text(json.dumps({"version": 1, "partitions": [entry]}))
        options = ["--bootstrap-server", self.bootstrap_servers, "--reassignment-json-file", file, "--execute"]
        self._run("org.apache.kafka.tools.reassign.ReassignPartitionsCommand", *options)
        self.wait_until_converged()

    def produce(self, topic, values, partition=0):
        """Writes each value in a batch of its own, so that a throttle can slow down the copy."""
        producer = Producer(self._client_settings() | {"batch.num.messages": 1})
        errors = []
        for value in values:
            producer.produce(topic, value, partition=partition, on_delivery=lambda error, _: errors.append(error))
        producer.flush(scaled(REQUEST_S))
        assert errors == [None] * len(values)

    def consume(self, topic, partition=0):
        options = {"group.id": "unused", "enable.auto.commit": False, "enable.partition.eof": True}
        values = []
        with contextlib.closing(Consumer(self._client_settings() | options)) as consumer:
            consumer.assign([TopicPartition(topic, partition, 0)])
            while not (message := consumer.poll(scaled(REQUEST_S))).error():
                values.append(message.value())
        assert message.error().code() == KafkaError._PARTITION_EOF
        return values

    def _wait_for_metadata(self):
        """Brokers apply changes in order, so one that has seen a new change has seen all earlier ones."""
        self.create_topic(BARRIER, {0: [next(iter(self._processes))]})
        self.delete_topic(BARRIER)

    def _wait_for_membership(self):
        self._wait_for_all(lambda metadata: metadata.brokers.keys() == self._processes.keys(), "the live brokers")

    def _wait_for_all(self, condition, what):
        for broker, process in self._processes.items():
            wait_until(lambda one=broker: condition(self._metadata(one)), what, process=process)

    def _metadata(self, broker):
        """A new client sends its first request to the broker that it was given."""
        return AdminClient(self._client_settings(self._address(broker))).list_topics(timeout=scaled(3 * REQUEST_S))

    def _client_settings(self, servers=None):
        return {"bootstrap.servers": servers or self.bootstrap_servers, "log_level": 0}

    def _address(self, broker):
        return f"127.0.0.1:{self._ports[broker]}"

    def _settings_of(self, broker):
        return self._directory / f"{broker}.properties"

    def _reserve_port(self):
        port = ReservedPort()
        self._stack.callback(port.release)
        return port.number

    def _java(self, *arguments):
        return ["java", *JVM, "-Xmx320m", "-cp", self.release.classpath, *map(os.fspath, arguments)]

    def _run(self, *arguments):
        done = subprocess.run(self._java(*arguments), capture_output=True, text=True, timeout=scaled(120))
        assert done.returncode == 0, done.stdout + done.stderr
