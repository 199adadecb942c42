"""The records of third-party clients are checked, in tests and in campaigns."""

import asyncio
import json
from contextlib import closing
from pathlib import Path
from typing import Any

import aiokafka
import confluent_kafka
import confluent_kafka.admin
import pytest

from pytest_kcontroller import KafkaReleases, KCluster
from pytest_kcontroller.cli import main
from pytest_kcontroller.errors import InvariantError
from pytest_kcontroller.infra.timing import scaled
from tests.tools import kafka_application
from tests.tools.kafka_python import KafkaConsumer, KafkaProducer, TopicPartition
from tests.tools.leaked_sockets import IGNORED

pytestmark = [
    pytest.mark.slow,
    pytest.mark.filterwarnings(IGNORED),
    pytest.mark.filterwarnings("ignore::DeprecationWarning"),
]
LIMIT_S = 30
CAMPAIGN = """
[campaign]
name = "own"
duration_s = 2

[cluster]
nodes = 2
session_timeout_ms = 15000

[[topics]]
name = "orders"
replicas = [[0, 1], [1, 0]]

[[faults]]
kind = "latency"
mode = "data"
target = "node:1"
at_s = 0
duration_s = 1
"""


def command(mode: str) -> str:
    """A producer ignores SIGTERM from its start, so that it writes all its records on a busy machine too."""
    client = f"{{python}} {kafka_application.__file__} {mode} {{bootstrap}}"
    if mode in ("produce", "transact"):
        return f"kind = 'command'\ncommand = '''sh -c \"trap '' TERM; exec {client}\"'''\nstop_s = 90"
    return f"kind = 'command'\ncommand = '{client}'\nconsumes = ['orders']\ncatch_up_s = 90"


def run(directory: Path, backend: str, *workloads: str) -> Any:
    (directory / "own.toml").write_text(CAMPAIGN + "".join(f"[[workload]]\n{one}\n" for one in workloads))
    main(["campaign", "run", str(directory / "own.toml"), "--backend", backend, "--out", str(directory)])
    (path,) = directory.glob("own/*/verdicts.json")
    return json.loads(path.read_text())


@pytest.mark.exhaustive
def test_own_and_built_in_workloads_share_a_topic(tmp_path: Path) -> None:
    verdicts = run(tmp_path, "process", command("produce"), command("assigned"), 'kind = "produce"', 'kind = "consume"')
    assert verdicts["overall"] == "held", verdicts["parts"]
    checks = {one["name"]: one["checks"] for one in verdicts["invariants"]}
    acknowledged = verdicts["records"]["acknowledged"]
    assert checks["acknowledged-records-survive"] == checks["consumers-process-records"] == acknowledged
    assert '"own-0"' in next(tmp_path.glob("own/*/operations.jsonl")).read_text()
    assert [verdicts["figures"][f"records_{name}"] for name in ("lost", "duplicated", "skipped")] == [0, 0, 0]


@pytest.mark.exhaustive
def test_a_group_that_commits_first_skips_and_one_that_commits_last_repeats(
    kafka_release: KafkaReleases, tmp_path: Path
) -> None:
    kafka_release("3.9.1")  # skips the test if the release is unavailable
    verdicts = run(tmp_path, "kafka", command("transact"), command("at-least-once"), command("at-most-once"))
    (violated,) = (one for one in verdicts["invariants"] if one["verdict"] == "violated")
    assert (violated["name"], violated["witness"]["consumer"]) == ("consumers-process-records", "command-2")
    assert violated["witness"]["count"] == 1
    assert [one for one in verdicts["invariants"] if one["verdict"] == "unknown"] == []
    assert verdicts["figures"]["records_lost"] == verdicts["figures"]["records_duplicated"] == 0
    assert verdicts["figures"]["records_reprocessed"] > kafka_application.CRASH_AFTER


def consume(servers: str, topic: str, report: Any, count: int) -> None:
    """confluent-kafka reads only committed records by default."""
    with closing(confluent_kafka.Consumer({"bootstrap.servers": servers, "group.id": "unused"})) as consumer:
        consumer.assign([confluent_kafka.TopicPartition(topic, 0, 0)])
        while count:
            report(message := consumer.poll(scaled(LIMIT_S)))
            count -= message.error() is None


@pytest.mark.exhaustive
@pytest.mark.jvm
@pytest.mark.kcontroller(backend="kafka", nodes=1, session_timeout_ms=15_000)
def test_reports_of_three_clients_transactions_and_removed_records(
    kafka_release: KafkaReleases, kcluster: KCluster
) -> None:
    kcluster.create_topic("orders")
    orders = kcluster.track("orders", allow_duplicates=True)  # only their offsets tell three records apart
    servers = kcluster.bootstrap_servers
    producer = confluent_kafka.Producer(
        {"bootstrap.servers": servers, "transactional.id": "t", "compression.type": "gzip"}
    )
    producer.init_transactions(scaled(LIMIT_S))
    for end in (producer.abort_transaction, producer.commit_transaction):
        producer.begin_transaction()
        producer.produce("orders", b"x" * 500, on_delivery=orders.acknowledged)
        producer.produce("orders", None, key="k", on_delivery=orders.acknowledged)
        producer.flush(scaled(LIMIT_S))
        end(scaled(LIMIT_S))
    with closing(KafkaProducer(bootstrap_servers=servers)) as python:
        python.send("orders", b"a").add_callback(orders.acknowledged, b"a")
        python.send("orders", b"a").add_callback(orders.acknowledged)
        python.flush(scaled(LIMIT_S))

    async def with_aiokafka() -> None:
        async with aiokafka.AIOKafkaProducer(bootstrap_servers=servers) as sender:
            orders.acknowledged(b"a", await sender.send_and_wait("orders", b"a"))
        settings = {"isolation_level": "read_committed", "auto_offset_reset": "earliest"}
        async with aiokafka.AIOKafkaConsumer("orders", bootstrap_servers=servers, **settings) as receiver:
            while not orders.consumer("aiokafka").caught_up:
                orders.consumer("aiokafka").processed(await receiver.getone())

    asyncio.run(with_aiokafka())
    consume(servers, "orders", orders.consumer("confluent").processed, 5)
    with closing(
        KafkaConsumer(bootstrap_servers=servers, value_deserializer=repr, isolation_level="read_committed")
    ) as reader:
        reader.assign([tp := TopicPartition("orders", 0)])
        reader.seek_to_beginning(tp)
        while not orders.consumer("kafka-python").caught_up:
            orders.consumer("kafka-python").processed(next(reader))
    kcluster.check(nothing_lost=True, no_duplicates=True)

    admin = confluent_kafka.admin.AdminClient({"bootstrap.servers": servers})
    for future in admin.delete_records([confluent_kafka.TopicPartition("orders", 0, 7)]).values():
        future.result(scaled(LIMIT_S))
    assert kcluster.consume("orders")[0].offset >= 7
    orders.consumer("late")
    with pytest.raises(InvariantError, match=r"could not verify: .* DeleteRecords removed the records of orders-0"):
        kcluster.check(nothing_lost=True, catch_up_s=0)
