"""Which settings and releases the backend with Apache Kafka brokers takes, in markers, campaigns and options."""

from dataclasses import replace

import pytest

from kcontroller_chaos import backends
from kcontroller_chaos.runner.run import cluster_settings
from kcontroller_chaos.search import RunSpec
from pytest_kcontroller.cli import main
from pytest_kcontroller.cluster.nodes.kafka.internal_topics import TOPICS
from pytest_kcontroller.errors import NotOnThisBackend, UsageError
from pytest_kcontroller.infra.kafka import RELEASE_VARIABLE
from pytest_kcontroller.infra.kafka.broker import internal_topic_settings
from pytest_kcontroller.infra.kafka.config import find_ignored
from pytest_kcontroller.model.kafka_config import KAFKA_CONFIG
from tests.tools.required import needs_linux

KAFKA = backends.with_releases()
PLUGIN = {"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer"}
HEAD = '[campaign]\nname = "c"\nduration_s = 5\n'
PRODUCE = (
    '[[workload]]\nkind = "produce"\ntopic = "t"\n[[topics]]\nname = "t"\npartitions = 1\nreplication_factor = 1\n'
)


@pytest.mark.parametrize(
    "config",
    [
        {setting.name: setting.default for setting in KAFKA_CONFIG},
        {"log.cleanup.policy": ["compact", "delete"], "compression.type": "lz4"},
        {"listener.name.client.max.connections": 5},
        {"quota.producer.default": 1000},
        {**PLUGIN, "super.users": "User:ANONYMOUS", "authorizer.zookeeper.session.timeout.ms": 6000},
    ],
)
def test_accepted(config: dict[str, object]) -> None:
    assert KAFKA.find_invalid_config(config) is None


@pytest.mark.parametrize(
    ("config", "message"),
    [
        ({"log.dir": "/x"}, "the harness owns the Kafka setting 'log.dir': it manages"),
        ({"port": 1}, "must pass through its proxy"),
        ({"listener.name.client.advertised.listeners": ""}, "the harness owns"),
        ({"listener.name.external.max.connections": 1}, "no listener 'external'"),
        ({"log.retension.ms": 1}, "did you mean `log.retention.ms`?"),
        ({**PLUGIN, "log.retension.hours": 1, "num.io.thread": 1}, "did you mean"),
        ({"super.users": "User:a"}, "names the plugin's class"),
        ({"retention.ms": 1}, "use `log.retention.ms` for all topics"),
        ({**PLUGIN, "a\nlisteners": 1}, "is not a Kafka setting"),
        ({"min.insync.replicas": "two"}, "is not a positive integer"),
    ],
)
def test_rejected(config: dict[str, object], message: str) -> None:
    invalid = KAFKA.find_invalid_config(config)
    assert invalid is not None and message in f"{invalid.what} {invalid.hint}"


def test_setting_of_another_release() -> None:
    log = "[0] INFO KafkaConfig values: \n\tnum.io.threads = 8\n (kafka.server.KafkaConfig)\n"
    assert find_ignored({"num.io.threads": 2, **PLUGIN}, log, "1.0.2").name in PLUGIN  # type: ignore[union-attr]
    assert find_ignored({"num.io.threads": 2}, log, "1.0.2") is None
    assert find_ignored({"leader.imbalance.per.broker.percentage": 5}, log, "4.4.0") is not None
    assert find_ignored({"leader.replication.throttled.rate": 5}, log, "4.4.0") is None


@pytest.mark.parametrize(
    "text",
    [
        '[cluster.config]\n"num.io.threads" = 2\n',
        '[vary.threads.usual]\n[vary.threads.few]\ncluster.config."num.io.threads" = 2\n',
        '[[workload]]\nkind = "admin"\naction = "set_config"\nsetting = "num.io.threads"\nvalue = "4"\nat_s = 1\n',
    ],
)
def test_campaign_with_a_setting_of_kafka_alone(text: str) -> None:
    spec = RunSpec(campaign=HEAD + text, backend=backends.simulated().name)
    assert backends.supporting(spec.load_campaign()) == (KAFKA,)
    with pytest.raises(NotOnThisBackend, match=r"'num\.io\.threads'\n.*use backend kafka, which takes it"):
        spec.check()


@pytest.mark.parametrize(
    ("broker", "topic", "valid"),
    [
        ('"log.retention.ms" = 1000', "", False),
        ('"log.retention.minutes" = 1', "", False),
        ('"log.retention.bytes" = 1000', "", False),
        ('"log.cleanup.policy" = "compact"', "", False),
        ('"log.retention.check.interval.ms" = 100', '"retention.ms" = 1000', False),
        ('"log.retention.hours" = 24', "", True),
        ('"log.retention.minutes" = 1\n"log.retention.ms" = -1', "", True),
        ('"log.retention.ms" = 1000', '"retention.ms" = -1', True),
        ("", '"retention.ms" = 1000', True),  # earlier releases accepted it
    ],
)
def test_workload_needs_its_records(broker: str, topic: str, valid: bool) -> None:
    spec = RunSpec(campaign=f"{HEAD}[cluster.config]\n{broker}\n{PRODUCE}config = {{ {topic} }}\n")
    if valid:
        assert spec.load_campaign().client_workloads
    else:
        with pytest.raises(UsageError, match="Kafka can delete records of 't'"):
            spec.load_campaign()


@needs_linux("the kafka backend")
def test_option_overrides_campaign_key_and_environment(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(RELEASE_VARIABLE, "3.0.2")
    spec = RunSpec(campaign=f'{HEAD}[cluster]\nkafka_release = "2.8.2"\n', backend=KAFKA.name)
    specs = (replace(spec, kafka_release="2.4.1"), spec, replace(spec, campaign=HEAD))
    releases = [cluster_settings(one.load_campaign(), one).kafka_release for one in specs]
    assert [KAFKA.load().versions("image", one)["kafka"] for one in releases] == ["2.4.1", "2.8.2", "3.0.2"]
    with pytest.raises(UsageError, match=r"`cluster\.kafka_release`: '5\.0\.0' is too new"):
        replace(spec, campaign=spec.campaign.replace("2.8.2", "5.0.0")).load_campaign()


@pytest.mark.parametrize(
    "command",
    ["up", "campaign run builtin:smoke", "replay builtin:smoke", "compare builtin:smoke --b assignment=striped"],
)
def test_release_option_needs_its_backend(command: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main([*command.split(), "--backend", "process", "--kafka-release", "2.8.2"]) == 2
    assert "--kafka-release: backend 'process' runs no Apache Kafka brokers" in capsys.readouterr().err


def test_internal_topics_fit_the_cluster() -> None:
    values = ["".join(internal_topic_settings(brokers, {}).values()) for brokers in (1, 2, 3, 5)]
    assert values == ["11111333", "22121333", "33232333", "33232555"]
    single = internal_topic_settings(3, {"transaction.state.log.replication.factor": "1"})
    assert single["transaction.state.log.min.isr"] == "1"


def test_failure_of_an_old_broker_to_create_the_offsets_topic() -> None:
    log = "Number of alive brokers '2' does not meet the required replication factor '3' for the offsets topic"
    assert [topic.name for topic in TOPICS if topic.failed_in(log)] == ["__consumer_offsets"]
