"""Three client libraries and Kafka's Java tools use each security protocol, through faults on their broker."""

import asyncio
import gc
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import closing

import aiokafka
import kafka
import pytest
import trustme
from confluent_kafka import Consumer, KafkaError, KafkaException, Producer
from confluent_kafka.admin import (
    AclBinding,
    AclOperation,
    AclPermissionType,
    AdminClient,
    ResourcePatternType,
    ResourceType,
)

from pytest_kcontroller.infra.timing import scaled
from tests.tools.programs import run_kcontroller

pytestmark = [
    pytest.mark.jvm,
    pytest.mark.exhaustive,
    pytest.mark.filterwarnings("ignore::ResourceWarning"),  # kafka-python leaks the socket of a refused connection
]

SEND_S = 120
QUIET = {"log_level": 0}
MUTUAL_TLS = {"ssl.client.auth": "required"}
SCRAM_FIRST = {"sasl.enabled.mechanisms": "SCRAM-SHA-512,SCRAM-SHA-256,PLAIN"}


@pytest.fixture(autouse=True)
def collect_leaked_sockets():
    """Otherwise a later test would get their warnings."""
    yield
    gc.collect()


def cluster(security, release, config, nodes=2):
    config = {"offsets.topic.num.partitions": 1, **config}
    settings = {"kafka_release": release, "nodes": nodes, "session_timeout_ms": 8000, "config": config}
    return pytest.mark.kcontroller(backend="kafka", security=security, **settings)


class Clients:
    """Each `send` opens a new connection, so it repeats the handshakes."""

    def __init__(self, kcluster, release, mechanisms, directory):
        self.kcluster = kcluster
        self.release = release
        self.directory = directory
        self.rdkafka = kcluster.client_config(mechanism=mechanisms[0]) | QUIET
        self.python = kcluster.client_config("kafka-python", mechanism=mechanisms[1])
        self.aio = kcluster.client_config("aiokafka", mechanism=mechanisms[2])
        self.servers = kcluster.bootstrap_servers
        self.java = kcluster._cluster.security.write_client_files(self.servers) / "java.properties"

    def send_with_rdkafka(self, value):
        errors = []
        producer = Producer(self.rdkafka)
        producer.produce("orders", value, on_delivery=lambda error, _: errors.append(error))
        producer.flush(SEND_S)
        assert errors == [None]

    def send_with_python(self, value):
        with closing(kafka.KafkaProducer(**self.python, acks="all")) as producer:
            producer.send("orders", value.encode()).get(SEND_S)

    def send_with_aiokafka(self, value):
        async def send():
            async with aiokafka.AIOKafkaProducer(**self.aio, acks="all") as producer:
                await producer.send_and_wait("orders", value.encode())

        asyncio.run(send())

    def send_with_java(self, value):
        payload = self.directory / value
        payload.write_text(value)
        arguments = ["--topic", "orders", "--num-records", "1", "--throughput", "-1", "--payload-file", str(payload)]
        self.release.tool("org.apache.kafka.tools.ProducerPerformance", *arguments, "--producer.config", str(self.java))

    def send_with_all(self, pool, stage):
        senders = (self.send_with_rdkafka, self.send_with_python, self.send_with_aiokafka, self.send_with_java)
        return {pool.submit(send, value := f"{stage}-{send.__name__}"): value for send in senders}

    def read_with_all(self, count):
        with closing(Consumer(self.rdkafka | {"group.id": "first", "auto.offset.reset": "earliest"})) as consumer:
            consumer.subscribe(["orders"])
            yield {message.value().decode() for message in consumer.consume(count, timeout=SEND_S)}
        with closing(kafka.KafkaConsumer("orders", **self.python, auto_offset_reset="earliest")) as consumer:
            yield {next(consumer).value.decode() for _ in range(count)}

        async def read():
            async with aiokafka.AIOKafkaConsumer("orders", **self.aio, auto_offset_reset="earliest") as consumer:
                return {(await consumer.getone()).value.decode() for _ in range(count)}

        yield asyncio.run(read())
        options = ["--topic", "orders", "--from-beginning", "--max-messages", str(count)]
        connection = ["--bootstrap-server", self.servers, "--consumer.config", str(self.java)]
        output = self.release.tool("org.apache.kafka.tools.consumer.ConsoleConsumer", *connection, *options)
        yield {line for line in output.splitlines() if "-send_with_" in line}


def wrong_settings(right, directory):
    yield {"bootstrap.servers": right["bootstrap.servers"], **QUIET}
    if "sasl.password" in right:
        yield right | {"sasl.password": "wrong"}
    else:
        yield {name: value for name, value in right.items() if "client.pem" not in str(value)}
    if "ssl.ca.location" in right:
        trustme.CA().cert_pem.write_to_path(directory / "other.pem")
        yield right | {"ssl.ca.location": str(directory / "other.pem")}


SASL = ("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512")
PROTOCOLS = [
    ("SASL_SSL", SASL, MUTUAL_TLS),
    ("SASL_PLAINTEXT", SASL[::-1], SCRAM_FIRST),
    ("SSL", [None] * 3, MUTUAL_TLS),
]


@pytest.mark.parametrize(
    ("release", "mechanisms"),
    [
        pytest.param(release, mechanisms, id=f"{security}-{release}", marks=cluster(security, release, config))
        for security, mechanisms, config in PROTOCOLS
        for release in ("3.9.1", "4.4.0")
    ],
)
def test_secure_clients_feel_the_faults(kcluster, chaos, kafka_release, tmp_path, release, mechanisms):
    kcluster.create_topic("orders", assignment={0: [0, 1]})
    kcluster.wait_until_converged()
    clients = Clients(kcluster, kafka_release(release), mechanisms, tmp_path)
    with ThreadPoolExecutor() as pool:
        with chaos.fault("partition", mode="client", target="leader-of:orders-0") as cut:
            cut.observed()
            sends = clients.send_with_all(pool, "cut")
            assert not wait(sends, timeout=6, return_when="FIRST_COMPLETED").done
        wait(sends)
        with chaos.fault("kill", target="leader-of:orders-0"):
            kcluster.wait_for_partition("orders", leader=1)
            sends |= clients.send_with_all(pool, "kill")
            wait(sends)
    kcluster.wait_until_converged(timeout_s=60)

    stored = [record.value.decode() for record in kcluster.consume("orders")]
    acknowledged = {value for send, value in sends.items() if send.exception() is None}
    assert acknowledged <= set(stored)
    assert {value for value in sends.values() if value.startswith("kill")} <= acknowledged
    assert list(clients.read_with_all(len(stored))) == [set(stored)] * 4

    for settings in wrong_settings(clients.rdkafka, tmp_path):
        with pytest.raises(KafkaException):
            Producer(settings).list_topics(timeout=2)


def with_authorizer(security, release, class_name):
    config = {"authorizer.class.name": class_name, "allow.everyone.if.no.acl.found": True}
    return pytest.param(id=f"{security}-{release}", marks=cluster(security, release, config))


@pytest.mark.parametrize(
    (),
    [
        with_authorizer("SSL", "3.9.1", "kafka.security.authorizer.AclAuthorizer"),
        with_authorizer("SASL_PLAINTEXT", "4.4.0", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
    ],
)
def test_an_acl_denies_a_topic(kcluster, chaos):
    kcluster.create_topic("orders", assignment={0: [0, 1]})
    settings = kcluster.client_config() | QUIET
    topic = (ResourceType.TOPIC, "orders", ResourcePatternType.LITERAL)
    denial = AclBinding(*topic, "User:app", "*", AclOperation.WRITE, AclPermissionType.DENY)
    admin = AdminClient(settings)
    admin.create_acls([denial])[denial].result(SEND_S)

    def is_denied():
        errors = []
        producer = Producer(settings)
        producer.produce("orders", "denied", on_delivery=lambda error, _: errors.append(error))
        producer.flush(SEND_S)
        return errors[0] is not None and errors[0].code() == KafkaError.TOPIC_AUTHORIZATION_FAILED

    kcluster.wait_until(is_denied)
    with chaos.fault("pause", target=0):
        kcluster.wait_for_partition("orders", leader=1)
    kcluster.wait_until_converged(timeout_s=60)
    kcluster.produce("orders", ["the harness may write"])
    kcluster.check(nothing_lost=True)


CAMPAIGN = """
campaign = { name = "secure", duration_s = 6 }
cluster = { nodes = 1, session_timeout_ms = 8000, security = "SASL_SSL", kafka_release = "4.4.0" }
topics = [{ name = "orders" }]
workload = [{ kind = "command", command = "{python} app.py {security}" }]
faults = [{ kind = "partition", mode = "client", target = "node:0", at_s = 2, duration_s = 2 }]
invariants = [{ kind = "healthy_after_healing", command = "test -s {security}/java.properties" }]
"""
TALKATIVE_APPLICATION = """
import itertools, json, pathlib, sys, time
from confluent_kafka import Producer

lines = pathlib.Path(sys.argv[1], "librdkafka.properties").read_text().splitlines()
settings = dict(line.split("=", 1) for line in lines)
key = pathlib.Path(settings["ssl.key.location"]).read_text().split("-----")[2]
secrets = settings["sasl.password"] + key.rstrip()
pathlib.Path("secrets.txt").write_text(secrets)
print(secrets, file=sys.stderr)

def report(error, message):
    if error is None:
        step = {"type": "ok", "f": "produce", "topic": "orders", "partition": 0, "offset": message.offset()}
        print(json.dumps({**step, "value": message.value().decode()}), flush=True)

producer = Producer({**settings, "enable.idempotence": True})
for number in itertools.count():
    producer.produce("orders", f"order-{number}", on_delivery=report)
    producer.flush()
    time.sleep(0.1)
"""


@pytest.mark.fixed_times("the application must write before the cut")
def test_a_secure_campaign_replays_and_stores_no_secret(tmp_path, kafka_release):
    kafka_release("4.4.0")
    (tmp_path / "secure.toml").write_text(CAMPAIGN)
    (tmp_path / "app.py").write_text(TALKATIVE_APPLICATION)
    done = run_kcontroller("campaign", "run", "secure.toml", "--backend", "kafka", cwd=tmp_path, timeout=scaled(200))
    assert done.returncode == 0, done.stdout + done.stderr

    (run,) = tmp_path.glob("runs/secure/*")
    stored = b"".join(path.read_bytes() for path in run.rglob("*") if path.is_file())
    for secret in [*(tmp_path / "secrets.txt").read_bytes().splitlines(), b"PRIVATE KEY"]:
        assert secret not in stored

    replayed = run_kcontroller("replay", run, cwd=tmp_path, timeout=scaled(200))
    assert replayed.returncode == 0, replayed.stdout + replayed.stderr
