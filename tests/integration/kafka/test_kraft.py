"""Kafka 4 through the fixtures and in campaigns. tests/unit/chaos/test_kraft_history.py needs no broker."""

import asyncio
import re
from contextlib import closing
from pathlib import Path

import pytest
from confluent_kafka import Consumer, Producer

from kcontroller_chaos.campaign.file import load_campaign
from kcontroller_chaos.catalogue import load_catalogue
from kcontroller_chaos.faults._applications import ApplicationFault
from kcontroller_chaos.faults._requests import RequestFault
from kcontroller_chaos.runner.run import Options, run_once
from pytest_kcontroller.cluster.support import KRAFT
from pytest_kcontroller.errors import KControllerError, NotOnThisBackend

pytestmark = pytest.mark.jvm

SMALL_TOPICS = {"offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1}


def on_kafka_4(release="4.4.0", **settings):
    return pytest.mark.kcontroller(backend="kafka", kafka_release=release, session_timeout_ms=6000, **settings)


def described_by_kafka(kcluster, kafka_release, release):
    output = kafka_release(release).tool("kafka-topics", "--bootstrap-server", kcluster.bootstrap_servers, "--describe")
    rows = re.findall(r"Topic: (\S+)\s+Partition: (\d+)\s+Leader: (\d+)\s+Replicas: \S+\s+Isr: (\S+)", output)
    return {
        (topic, int(number)): (int(leader), sorted(map(int, isr.split(",")))) for topic, number, leader, isr in rows
    }


def in_history(kcluster):
    return {(p["topic"], p["partition"]): (p["leader"], sorted(p["isr"])) for p in kcluster.describe()["partitions"]}


def administer(kcluster):
    kcluster.create_topic("scratch", assignment={0: [0]}, config={"retention.ms": 600_000})
    kcluster.add_partitions("scratch", assignment={1: [1]})
    kcluster.set_config("retention.ms", 700_000, topic="scratch")
    kcluster.reassign("scratch", 0, [1, 0])
    kcluster.elect_preferred("scratch")
    assert [kcluster.leader("scratch", number) for number in (0, 1)] == [1, 1]
    kcluster.delete_topic("scratch")
    assert not any(topic == "scratch" for topic, _ in in_history(kcluster))


def assert_refusals(kcluster, chaos):
    for refused in (
        lambda: kcluster.zk,
        lambda: kcluster.controller,
        lambda: kcluster.expire_session(0),
        lambda: kcluster.kill(0, end_session=True),
        lambda: kcluster.net.cut(0, 1, plane="control"),
        lambda: chaos.inject("kill"),
        lambda: chaos.inject("partition", target=0),
        lambda: chaos.inject("session_expiry", target=0),
        lambda: chaos.inject("kill", target=0, when="znode.created:/later"),
    ):
        with pytest.raises(NotOnThisBackend, match="which Kafka 4 does not have"):
            refused()


@on_kafka_4(nodes=2, config={**SMALL_TOPICS, "num.partitions": 2, "group.consumer.regex.refresh.interval.ms": 60_000})
def test_an_application_runs_on_kafka_4(kcluster, chaos, kafka_release):
    assert_refusals(kcluster, chaos)
    administer(kcluster)
    kcluster.create_topic("orders", assignment={0: [0, 1]})
    orders = kcluster.track("orders")
    orders.expect(["first", "second"])
    servers = {"bootstrap.servers": kcluster.bootstrap_servers}

    producer = Producer({**servers, "transactional.id": "orders"})
    producer.init_transactions(60)
    producer.begin_transaction()
    producer.produce("orders", "first")
    producer.produce("created-on-first-use", "anything")
    producer.commit_transaction(60)
    assert ("created-on-first-use", 1) in in_history(kcluster), "the controller applies the defaults of topics"

    with chaos.fault("partition", mode="zookeeper", target="leader-of:orders-0"):
        kcluster.wait_for_partition("orders", leader=1, isr=[1])
    kcluster.wait_until_converged()
    kcluster.produce("orders", ["second"])

    group = {"group.id": "billing", "group.protocol": "consumer", "auto.offset.reset": "earliest"}
    with closing(Consumer(servers | group)) as consumer:
        consumer.subscribe(["orders"])
        assert [message.value() for message in consumer.consume(2, timeout=60)] == [b"first", b"second"]
    kcluster.wait_for_group("billing", "orders")
    kcluster.wait_until_converged()
    kcluster.check(nothing_lost=True, no_duplicates=True)
    assert in_history(kcluster) == described_by_kafka(kcluster, kafka_release, "4.4.0")


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    "release", [pytest.param(release, marks=on_kafka_4(release)) for release in ("4.0.0", "4.1.0", "4.2.0", "4.3.0")]
)
def test_the_history_has_kafkas_own_leaders(kcluster, chaos, kafka_release, release):
    kcluster.create_topic("orders", partitions=3, replication_factor=3, config={"min.insync.replicas": 2})
    for kind in ("kill", "pause", "graceful_stop"):
        kcluster.produce("orders", [kind])
        leader = kcluster.leader("orders")
        with chaos.fault(kind, target=leader):
            kcluster.wait_until(lambda leader=leader: kcluster.leader("orders") not in (leader, -1))
        kcluster.wait_until_converged(timeout_s=60)
    added = kcluster.add_node()
    kcluster.reassign("orders", 0, [added, 0, 1])
    kcluster.wait_until_converged(timeout_s=60)
    kcluster.check(nothing_lost=True)
    assert in_history(kcluster) == described_by_kafka(kcluster, kafka_release, release)


ON_KAFKA_4 = [
    fault
    for kind in load_catalogue().kinds.values()
    for fault in kind.classes
    if set(fault.needs) <= set(KRAFT)
    and fault.min_cluster_nodes <= 3
    and not (fault.needs_program or fault.on_zookeeper or issubclass(fault, RequestFault | ApplicationFault))
]


@pytest.mark.exhaustive
@pytest.mark.timeout(1800)
@on_kafka_4()
def test_every_fault_that_is_not_refused_is_observed_and_healed(kcluster, chaos):
    """After the first faults, node 0 leads nothing. Kafka's log then shows its shutdown like an expiry."""
    kcluster.create_topic("orders", partitions=3, replication_factor=3, config={"min.insync.replicas": 2})
    failures = {}
    for fault in ON_KAFKA_4:
        kcluster.produce("orders", ["a", "b", "c"])
        try:
            with chaos.fault(fault.kind, mode=fault.mode, target=0) as injected:
                injected.observed()
        except KControllerError as error:
            failures[fault.kind, fault.mode] = str(error)
        kcluster.wait_until_converged(timeout_s=90)
    assert not failures, str(failures)
    kcluster.check(nothing_lost=True)


LOSSY = """
campaign = { name = "lossy", duration_s = 20 }
cluster = { nodes = 2, session_timeout_ms = 6000, kafka_release = "4.4.0" }
workload = [{ kind = "produce", rate = 10 }]
"""
WIPED = """
topics = [{ name = "orders", replicas = [[0]] }]
faults = [{ kind = "disk_wipe", target = "node:0", at_s = 2 }]
"""
UNCLEAN = """
topics = [{ name = "orders", replicas = [[0, 1]], config = { "unclean.leader.election.enable" = true } }]
faults = [
  { id = "cut", kind = "partition", mode = "all", target = "node:1", at_s = 1, duration_s = 14 },
  { kind = "kill", target = "node:0", at_s = 12, duration_s = 16 },
]
"""


@pytest.mark.exhaustive
@pytest.mark.fixed_times("the records that are lost must be written first")
@pytest.mark.parametrize(
    ("faults", "cause"), [(WIPED, "last-replica-lost-data"), (UNCLEAN, "unclean-election")], ids=["wipe", "unclean"]
)
def test_a_loss_has_its_cause(tmp_path: Path, kafka_release, faults, cause):
    kafka_release("4.4.0")
    (tmp_path / "lossy.toml").write_text(LOSSY + faults)
    campaign = load_campaign(tmp_path / "lossy.toml")
    result = asyncio.run(run_once(campaign, 1, Options(out=tmp_path, backend="kafka")))
    (violated,) = [entry for entry in result.details["invariants"] if entry["verdict"] == "violated"]
    assert violated["name"] == "max_records_lost"
    assert list(result.details["records"]["lost_by_cause"]) == [cause]
