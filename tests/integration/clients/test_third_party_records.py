"""kafka-python, confluent-kafka, kcat and Kafka's Java producer write to and read from one running cluster."""

import json
import shutil
import socket
import subprocess
import threading
import warnings
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from functools import partial
from itertools import count
from pathlib import Path
from typing import Any

import confluent_kafka
import pytest
from confluent_kafka.admin import AdminClient, ConfigResource

from pytest_kcontroller import KCluster
from pytest_kcontroller.infra.jvm.java import find_java
from pytest_kcontroller.infra.kafka.broker import JVM
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.wire.frames import MAX_FRAME
from tests.tools.kafka_python import BOOTSTRAP_S, KafkaConsumer, KafkaProducer, TopicPartition
from tests.tools.leaked_sockets import IGNORED, leaked_sockets  # noqa: F401 (the second is a fixture)
from tests.tools.required import skip_or_fail

pytestmark = [
    pytest.mark.slow,
    pytest.mark.kcontroller(nodes=3, backends=["process"]),
    pytest.mark.filterwarnings(IGNORED),
]
LIMIT_S = 30
PACE_S = 0.01
RECORDS = 30
"""How many records each producer writes before the kill, and again after the election."""

Log = list[tuple[int, str]]
"""Offsets and values."""


def values_until(stop: threading.Event) -> Iterator[str]:
    for number in count():
        if stop.wait(PACE_S):
            return
        yield f"{number:0100}"


def write_with_kafka_python(servers: str, topic: str, stop: threading.Event) -> Log:
    producer = KafkaProducer(acks="all", enable_idempotence=True, compression_type="gzip", **python_settings(servers))
    with closing(producer):
        sent = [(producer.send(topic, value.encode()), value) for value in values_until(stop)]
        return [(future.get(scaled(LIMIT_S)).offset, value) for future, value in sent]


def write_with_confluent_kafka(servers: str, topic: str, stop: threading.Event) -> Log:
    producer = confluent_kafka.Producer({"bootstrap.servers": servers, "enable.idempotence": True})
    reports: list[Any] = []
    for value in values_until(stop):
        producer.produce(topic, value.encode(), on_delivery=lambda _, message: reports.append(message))
    assert producer.flush(scaled(LIMIT_S)) == 0
    assert [each.error() for each in reports if each.error()] == []
    return [(each.offset(), each.value().decode()) for each in reports]


def write_with_kcat(servers: str, topic: str, stop: threading.Event) -> Log:
    """kcat exits with 0 if all records were acknowledged. It is idempotent, so the offsets follow the input."""
    command = kcat(servers, "-P", "-t", topic, "-X", "enable.idempotence=true")
    written: Log = []
    with running(command, stdin=subprocess.PIPE) as process:
        for offset, value in enumerate(values_until(stop)):
            print(value, file=process.stdin, flush=True)
            written.append((offset, value))
        process.communicate(timeout=scaled(LIMIT_S))
    assert process.returncode == 0
    return written


def write_with_java(classpath: str, directory: Path, servers: str, topic: str, stop: threading.Event) -> Log:
    config, output = directory / "producer.properties", directory / "producer.jsonl"
    config.write_text("retries=1000\nenable.idempotence=true\n", encoding="utf-8")  # the tool's default is no retries
    command = [str(find_java()), *JVM, "-Xmx128m", "-cp", classpath, "org.apache.kafka.tools.VerifiableProducer"]
    command += ["--bootstrap-server", servers, "--topic", topic, "--throughput", "100"]
    with output.open("w") as file, running([*command, "--producer.config", str(config)], stdout=file) as process:
        stop.wait()
        process.terminate()  # it flushes before it exits
        process.wait(scaled(LIMIT_S))
    events = [json.loads(line) for line in output.read_text(encoding="utf-8").splitlines()]
    return [(each["offset"], each["value"]) for each in events if each["name"] == "producer_send_success"]


def read_with_kafka_python(servers: str, topic: str) -> Log:
    with closing(KafkaConsumer(consumer_timeout_ms=scaled(LIMIT_S) * 1000, **python_settings(servers))) as consumer:
        consumer.assign([tp := TopicPartition(topic, 0)])
        consumer.seek_to_beginning(tp)
        records = [next(consumer) for _ in range(consumer.end_offsets([tp])[tp])]
    return [(each.offset, each.value.decode()) for each in records]


def read_with_confluent_kafka(servers: str, topic: str) -> Log:
    """The client requires a group id, and reports the rejection of that group among the records."""
    settings = {"bootstrap.servers": servers, "group.id": "unused", "enable.auto.commit": False}
    log: Log = []
    with closing(confluent_kafka.Consumer({**settings, "enable.partition.eof": True, "check.crcs": True})) as consumer:
        consumer.assign([confluent_kafka.TopicPartition(topic, 0, confluent_kafka.OFFSET_BEGINNING)])
        while (message := consumer.poll(scaled(LIMIT_S))) is not None:
            if (error := message.error()) is None:
                log.append((message.offset(), message.value().decode()))
            elif error.code() == confluent_kafka.KafkaError._PARTITION_EOF:
                break
    return log


def read_with_kcat(servers: str, topic: str) -> Log:
    command = kcat(servers, "-C", "-t", topic, "-e", "-f", "%o %s\n", "-X", "fetch.wait.max.ms=10")
    output = subprocess.run(command, stdout=subprocess.PIPE, text=True, timeout=scaled(LIMIT_S), check=True).stdout
    return [(int(offset), value) for offset, value in map(str.split, output.splitlines())]


def python_settings(servers: str) -> dict[str, Any]:
    return {"bootstrap_servers": servers.split(","), "bootstrap_timeout_ms": round(scaled(BOOTSTRAP_S) * 1000)}


def kcat(servers: str, *arguments: str) -> list[str]:
    if (command := shutil.which("kcat")) is None:
        skip_or_fail("kcat", "kcat is not installed (Debian: kcat)")
    return [command, "-b", servers, *arguments]


@contextmanager
def running(command: Sequence[str], **streams: Any) -> Iterator[subprocess.Popen[str]]:
    with subprocess.Popen(command, text=True, **streams) as process:
        try:
            yield process
        finally:
            process.kill()


def rejections(kcluster: KCluster) -> list[str]:
    return [event["why"] for event in kcluster.history if event["kind"] == "node.refused-request"]


@pytest.fixture
def cluster(kcluster_module: KCluster) -> Iterator[KCluster]:
    kcluster_module.wait_until_converged()
    with warnings.catch_warnings():
        warnings.filterwarnings("ignore", category=DeprecationWarning, module="kafka|importlib")
        yield kcluster_module


@pytest.mark.parametrize("codec", ["gzip", "snappy", "lz4", "zstd"])
def test_librdkafka_compresses(cluster: KCluster, codec: str) -> None:
    """librdkafka silently disables a codec unless certain API versions are advertised. Only compressed, this fits."""
    cluster.create_topic(codec, config={"max.message.bytes": 5000})
    cluster.wait_until_converged()
    producer = confluent_kafka.Producer({"bootstrap.servers": cluster.bootstrap_servers, "compression.type": codec})
    errors: list[Any] = []
    producer.produce(codec, b"x" * 50_000, on_delivery=lambda error, _: errors.append(error))
    producer.flush(scaled(LIMIT_S))
    assert errors == [None]
    assert read_with_kcat(cluster.bootstrap_servers, codec) == [(0, "x" * 50_000)]
    assert [record.value for record in cluster.consume(codec)] == [b"x" * 50_000]


@pytest.mark.filterwarnings("ignore:alter_configs has been deprecated:DeprecationWarning")
def test_librdkafka_replaces_a_config(cluster: KCluster) -> None:
    cluster.create_topic("altered", config={"segment.ms": 70_000})
    cluster.wait_until_converged()
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap_servers})
    (future,) = admin.alter_configs([ConfigResource("topic", "altered", {"retention.ms": "60000"})]).values()
    future.result(scaled(LIMIT_S))
    assert json.loads(cluster.zk.get("/config/topics/altered")[0])["config"] == {"retention.ms": "60000"}


def test_groups_and_transactions_fail_at_once(cluster: KCluster) -> None:
    servers = {"bootstrap.servers": cluster.bootstrap_servers}
    with closing(confluent_kafka.Consumer({**servers, "group.id": "readers"})) as consumer:
        cluster.create_topic("subscribed")
        cluster.wait_until_converged()
        consumer.subscribe(["subscribed"])
        assert "use the kafka backend" in consumer.poll(scaled(LIMIT_S)).error().str()
    with pytest.raises(confluent_kafka.KafkaException, match="use the kafka backend") as raised:
        confluent_kafka.Producer({**servers, "transactional.id": "payments"}).init_transactions(scaled(LIMIT_S))
    assert raised.value.args[0].fatal()
    for name in ("group 'readers'", "transactional id 'payments'"):
        assert any(name in why for why in rejections(cluster))


def test_oversized_and_truncated_requests_affect_only_their_connection(cluster: KCluster) -> None:
    cluster.create_topic("served", assignment={0: (0,)})
    cluster.wait_until_converged()
    host, port = cluster.bootstrap_servers.split(",")[0].split(":")
    connect = partial(socket.create_connection, (host, int(port)), scaled(LIMIT_S))
    with connect() as oversized, connect() as truncated:
        truncated.sendall((1000).to_bytes(4, "big") + b"\0\0")
        oversized.sendall((MAX_FRAME + 1).to_bytes(4, "big"))
        assert oversized.recv(1) == b""
        command = kcat(cluster.bootstrap_servers, "-P", "-t", "served")
        subprocess.run(command, input=b"one\n", timeout=scaled(LIMIT_S), check=True)
    assert read_with_kcat(cluster.bootstrap_servers, "served") == [(0, "one")]
    assert any(f"frame length {MAX_FRAME + 1}" in why for why in rejections(cluster))


@pytest.mark.exhaustive
def test_acknowledged_records_survive_a_leader_kill(cluster: KCluster, kafka_release: Any, tmp_path: Path) -> None:
    clients: dict[str, tuple[Callable[[str, str, threading.Event], Log], Callable[[str, str], Log]]] = {
        "kafka-python": (write_with_kafka_python, read_with_kafka_python),
        "confluent-kafka": (write_with_confluent_kafka, read_with_confluent_kafka),
        "kcat": (write_with_kcat, read_with_kcat),
        "java": (partial(write_with_java, kafka_release("3.9.1").classpath, tmp_path), read_with_kcat),
    }
    leader = cluster.controller
    replicas = [(leader + n) % 3 for n in range(3)]
    for topic in clients:
        cluster.create_topic(topic, assignment={0: replicas}, config={"min.insync.replicas": 2})
    cluster.wait_until_converged()
    stop = threading.Event()

    def wait_for_more_records() -> None:
        """Waits until every topic has RECORDS more committed records than now."""
        for topic in clients:
            command = kcat(cluster.bootstrap_servers, "-C", "-t", topic, "-o", "end", "-c", str(RECORDS))
            subprocess.run(command, stdout=subprocess.DEVNULL, timeout=scaled(LIMIT_S), check=True)

    with ThreadPoolExecutor(len(clients)) as pool:
        try:
            writers = {
                topic: pool.submit(write, cluster.bootstrap_servers, topic, stop)
                for topic, (write, _) in clients.items()
            }
            wait_for_more_records()
            cluster.kill(leader)
            cluster.wait_for_controller(other_than=leader)
            cluster.wait_until_converged()
            wait_for_more_records()
        finally:
            stop.set()
    cluster.restart(leader)
    cluster.wait_until_converged()
    for topic, (_, read) in clients.items():
        acknowledged, log = sorted(writers[topic].result()), read(cluster.bootstrap_servers, topic)
        assert len(acknowledged) >= 2 * RECORDS, topic
        assert log == acknowledged, topic
    cluster.check()
