"""Topic configs, broker settings, share groups and Java's properties follow the chosen release."""

from contextlib import closing

import pytest
from confluent_kafka import ShareConsumer

from kcontroller_chaos import search
from pytest_kcontroller.errors import UsageError

CAMPAIGN = '[campaign]\nname = "c"\nduration_s = 1\n[cluster]\nlayout = "layout.txt"\nsession_timeout_ms = 6000\n'
LAYOUT = """\
Topic: t PartitionCount: 1 ReplicationFactor: 1 Configs: {}
    Topic: t Partition: 0 Leader: 0 Replicas: 0 Isr: 0
"""
OLD = "message.format.version=2.8,segment.bytes=1000,message.downconversion.enable=false"
NEW = "max.decompressed.message.bytes=5000000"


def on_kafka(release, **settings):
    return pytest.mark.kcontroller(backend="kafka", kafka_release=release, nodes=1, session_timeout_ms=9000, **settings)


@pytest.mark.parametrize(
    ("backend", "release", "left_out"),
    [("sim", None, NEW), pytest.param("kafka", "4.4.0", OLD, marks=[pytest.mark.exhaustive, pytest.mark.jvm])],
)
def test_a_run_leaves_out_the_layouts_configs_of_another_release(backend, release, left_out, tmp_path, request):
    if release:
        request.getfixturevalue("kafka_release")(release)  # skips the test if the release is unavailable
    (tmp_path / "layout.txt").write_text(LAYOUT.format(f"{OLD},{NEW},retention.ms=9000000"))
    (tmp_path / "c.toml").write_text(CAMPAIGN)
    spec = search.RunSpec.from_file(tmp_path / "c.toml", backend=backend, kafka_release=release, out=tmp_path / "runs")
    (summary,) = search.run(spec, seeds=[1])
    (note,) = (note for note in summary.notes if "release does not take" in note)
    assert set(note.rpartition(": ")[2].split(", ")) == set(left_out.split(","))


@pytest.mark.kcontroller(backend="sim")
def test_built_in_nodes_refuse_a_config_of_kafka_4(kcluster):
    with pytest.raises(UsageError, match="is a topic config of Kafka 4"):
        kcluster.create_topic("t", config={"remote.copy.lag.ms": 1})


@pytest.mark.exhaustive
@pytest.mark.jvm
@on_kafka("4.4.0", config={"offsets.topic.num.partitions": 1, "share.coordinator.state.topic.num.partitions": 1})
def test_kafka_4_has_share_groups_and_its_own_configs(kcluster, chaos):
    kcluster.create_topic("jobs", config={"max.decompressed.message.bytes": 5_000_000})
    kcluster.create_topic("small", config={"internal.segment.bytes": 1000, "cleanup.policy": ["compact", "delete"]})
    kcluster.set_config("errors.deadletterqueue.group.enable", True, topic="small")
    kcluster.set_config("group.share.assignment.interval.ms", 500)
    kcluster.set_config("log.retention.ms", 9_000_000)
    kcluster.set_config("leader.replication.throttled.rate", 9_000_000)
    for config, error in [
        ({"retension.ms": 1}, "did you mean `retention.ms`"),
        ({"retention.ms": 1, "segment.bytes": 1000}, "rejects segment.bytes = 1000.*1048576"),
        ({"message.format.version": "2.8"}, "rejects message.format.version"),
    ]:
        with pytest.raises(UsageError, match=error):
            kcluster.create_topic("refused", config=config)
    for setting, error in [
        ("num.io.thread", "did you mean `num.io.threads`"),
        ("retention.ms", "specify `topic`"),
        ("log.message.timestamp.difference.max.ms", "choose a release that has it"),
    ]:
        with pytest.raises(UsageError, match=error):
            kcluster.set_config(setting, 4)

    with closing(ShareConsumer(kcluster.client_config() | {"group.id": "workers"})) as consumer:
        consumer.subscribe(["jobs"])

        def has_received():
            kcluster.produce("jobs", ["job"])  # a share group starts at the end of the log
            return bool(list(consumer.poll(1) or []))

        kcluster.wait_until(has_received, timeout_s=60)
        with pytest.raises(UsageError, match="'workers': it is a share group"):
            kcluster.wait_for_group("workers", "jobs")
        with chaos.fault("latency", mode="client", target="coordinator-of:workers") as delay:
            assert delay.nodes == (0,)


@pytest.mark.exhaustive
@pytest.mark.jvm
@on_kafka("2.8.2", security="SSL", config={"ssl.client.auth": "required"})
def test_kafka_2_8_has_its_own_configs_and_reads_the_java_properties(kcluster, kafka_release):
    kcluster.create_topic("orders", config={"segment.bytes": 1000, "message.format.version": "2.8", "flush.ms": 10})
    kcluster.set_config("retention.ms", 9_000_000, topic="orders")
    kcluster.set_config("num.io.threads", 6)
    with pytest.raises(UsageError, match=r"has no topic config 'compression\.gzip\.level'"):
        kcluster.create_topic("refused", config={"compression.gzip.level": 3})
    with pytest.raises(UsageError, match=r"has no topic config 'compression\.gzip\.level'"):
        kcluster.set_config("compression.gzip.level", 3, topic="orders")

    servers = kcluster.bootstrap_servers
    file = kcluster._cluster.security.write_client_files(servers) / "java.properties"
    arguments = ("--bootstrap-server", servers, "--command-config", str(file), "--list")
    assert "orders" in kafka_release("2.8.2").tool("kafka-topics", *arguments)
