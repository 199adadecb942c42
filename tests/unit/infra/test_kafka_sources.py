"""`kafka_release` names a release, jars, an image or a command, which is examined before anything starts."""

import zipfile
from pathlib import Path

import pytest

from kcontroller_chaos import backends
from kcontroller_chaos.search import RunSpec
from kcontroller_chaos.search.compared_variants import variant_spec
from pytest_kcontroller.cluster.capabilities import DATA_LINKS
from pytest_kcontroller.errors import EnvironmentFailure, NotOnThisBackend, UsageError
from pytest_kcontroller.infra.kafka import JARS_VARIABLE
from pytest_kcontroller.infra.kafka.broker import BrokerFiles
from pytest_kcontroller.infra.kafka.inspection import broker_jar, check_available, check_log_dirs, digest
from pytest_kcontroller.infra.kafka.sources import parse_source, with_properties
from pytest_kcontroller.node.properties import read_properties
from tests.tools.required import needs_linux

CAMPAIGN = """
[campaign]
name = "own"
duration_s = 1

[cluster]
kafka_release = "{}"

[[faults]]
kind = "pause"
at_s = 0
duration_s = 0.1
"""


def write_jar(folder: Path, version: str, **classes: str) -> Path:
    folder.mkdir(parents=True, exist_ok=True)
    with zipfile.ZipFile(jar := folder / f"kafka_2.13-{version}.jar", "w") as archive:
        for name, content in classes.items():
            archive.writestr(f"kafka/server/{name}.class", content)
    return jar


@pytest.mark.parametrize(
    ("text", "kind", "value"),
    [
        ("3.9.1", "release", "3.9.1"),
        ("kafka:2.8.2", "release", "2.8.2"),
        ("7.6.0-ccs", "release", "7.6.0-ccs"),
        ("jars:my libs", "jars", "my libs"),
        ("image:localhost:5000/kafka:1", "image", "localhost:5000/kafka:1"),
        ("command:sh -c 'a | b {properties}'", "command", "sh -c 'a | b {properties}'"),
    ],
)
def test_parses_each_form(text: str, kind: str, value: str) -> None:
    source = parse_source(text)
    assert (source.kind, source.value, str(source)) == (kind, value, text)


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("jar:libs", "is not a Kafka version or source"),
        ("kafka:5.0.0", "is too new"),
        ("3.9.1-../x", "is not a Kafka version"),
        ("jars:", "names no directory"),
        ("image: ", "names no image"),
        ("command:'broker", "cannot be parsed"),
        ("command:broker > log", "runs without a shell"),
    ],
)
def test_rejects_invalid_text(text: str, expected: str) -> None:
    with pytest.raises(UsageError, match=expected):
        parse_source(text)


def test_the_path_replaces_the_placeholder_or_is_appended() -> None:
    assert with_properties(["run", "--file={properties}", "{x}"], Path("/a b")) == ["run", "--file=/a b", "{x}"]
    assert with_properties(["run"], Path("/a b")) == ["run", "/a b"]


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("jars:libs", "jars:{}/libs"),
        ("command:./run node broker.py kafka.Kafka", "command:{0}/run node {0}/broker.py kafka.Kafka"),
        ("image:libs", "image:libs"),
        ("kafka:3.9.1", "3.9.1"),
    ],
)
def test_paths_are_relative_to_the_campaign(tmp_path: Path, text: str, expected: str) -> None:
    (tmp_path / "node").mkdir()
    (tmp_path / "broker.py").touch()
    (tmp_path / "own.toml").write_text(CAMPAIGN.format(text))
    assert RunSpec.from_file(tmp_path / "own.toml").load_campaign().cluster.kafka_release == expected.format(tmp_path)


def test_only_a_fork_may_have_unknown_settings() -> None:
    text = CAMPAIGN.replace("[cluster]", '[cluster]\nconfig."acme.turbo" = true')
    assert RunSpec(campaign=text.format("jars:libs")).load_campaign().cluster.config == {"acme.turbo": True}
    with pytest.raises(UsageError, match="unknown Kafka setting"):
        RunSpec(campaign=text.format("3.9.1")).load_campaign()
    assert backends.backend("kafka").find_invalid_config({"acme.turbo": True}, "jars:libs") is None
    assert backends.backend("kafka").find_invalid_config({"num.io.thread": 1}, "jars:libs") is not None


def test_finds_the_one_broker_jar(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with pytest.raises(UsageError, match=r"has no kafka_\*\.jar"):
        broker_jar(parse_source(f"jars:{tmp_path}"))
    jar = write_jar(tmp_path / "libs", "3.9.1-SNAPSHOT")
    write_jar(tmp_path / "libs", "3.9.1-SNAPSHOT-test-sources")
    assert broker_jar(parse_source(f"jars:{tmp_path}")) == jar
    monkeypatch.delenv(JARS_VARIABLE, raising=False)
    with pytest.raises(UsageError, match="cannot be fetched"):
        broker_jar(parse_source("3.9.1-SNAPSHOT"))
    monkeypatch.setenv(JARS_VARIABLE, str(tmp_path))
    assert broker_jar(parse_source("3.9.1-SNAPSHOT")) == jar
    with pytest.raises(EnvironmentFailure, match=r"available releases: 3\.9\.1-SNAPSHOT"):
        broker_jar(parse_source("3.9.1-acme1"))
    write_jar(tmp_path / "libs", "3.9.1")
    with pytest.raises(UsageError, match="several broker jars"):
        broker_jar(parse_source(f"jars:{tmp_path}"))


def test_features_follow_the_classes_and_not_the_version(tmp_path: Path) -> None:
    write_jar(tmp_path / "new", "0.1-acme", KafkaConfig="controlPlaneListenerName", ReplicaManager="LogDirFailure")
    write_jar(tmp_path / "old", "3.9.1", KafkaConfig="", ReplicaManager="")
    write_jar(tmp_path / "kraft", "3.9.1", KafkaRaftServer="x")
    backends.backend("kafka").check_has({DATA_LINKS: "a fault"}, release=f"jars:{tmp_path}/new")
    check_log_dirs(parse_source(f"jars:{tmp_path}/new"), 2)
    with pytest.raises(NotOnThisBackend, match="have no data links"):
        backends.backend("kafka").check_has({DATA_LINKS: "a fault"}, release=f"jars:{tmp_path}/old")
    with pytest.raises(NotOnThisBackend, match="halt when any log directory fails"):
        check_log_dirs(parse_source(f"jars:{tmp_path}/old"), 2)
    with pytest.raises(UsageError, match="has no ZooKeeper mode"):
        check_available(parse_source(f"jars:{tmp_path}/kraft"))


def test_a_release_has_a_digest_if_the_user_supplies_its_jars(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    write_jar(tmp_path, "3.9.1")
    monkeypatch.delenv(JARS_VARIABLE, raising=False)
    assert digest(parse_source("3.9.1")) is None
    monkeypatch.setenv(JARS_VARIABLE, str(tmp_path))
    before = digest(parse_source("3.9.1"))
    assert before is not None and before == digest(parse_source(f"jars:{tmp_path}"))
    (tmp_path / "patch.jar").touch()
    assert digest(parse_source("3.9.1")) != before


@needs_linux("the kafka backend")
def test_a_variant_chooses_the_source() -> None:
    spec, variant = RunSpec(campaign=CAMPAIGN.format("2.8.2"), backend="sim"), {"kafka_release": "command:true"}
    with pytest.raises(UsageError, match="no effect on backend sim"):
        variant_spec(spec, spec.load_campaign(), variant, "variant B")
    spec = RunSpec(campaign=spec.campaign, backend="kafka")
    assert variant_spec(spec, spec.load_campaign(), variant, "variant B").kafka_release == "command:true"
    with pytest.raises(UsageError, match="'no-such-broker' was not found"):
        variant_spec(spec, spec.load_campaign(), {"kafka_release": "command:no-such-broker"}, "variant B")


def test_a_builtin_node_reads_the_properties_of_the_harness(tmp_path: Path) -> None:
    config = {
        "listeners": "PLAINTEXT://127.0.0.1:1,CLIENT://127.0.0.1:2",
        "advertised.listeners": "PLAINTEXT://127.0.0.1:3",
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CLIENT:PLAINTEXT",
        "broker.rack": "row 😀",
        "num.partitions": "4",
    }
    files = BrokerFiles(id=7, zookeeper="127.0.0.1:4", directory=tmp_path, config=config, log_dirs=2)
    files.write()
    settings, ignored = read_properties(files.properties_file)
    assert settings.pop("config")["num.partitions"] == "4" and "offsets.topic.replication.factor" in ignored
    assert settings == {
        "node_id": 7,
        "zookeeper": "127.0.0.1:4",
        "session_timeout_ms": 10_000,
        "rack": "row 😀",
        "listen": "127.0.0.1:1",
        "advertise": "127.0.0.1:3",
        "also_listen": ("127.0.0.1:2",),
        "directory": str(tmp_path / "logs"),
        "log_dirs": 2,
    }
    files.properties_file.write_text(files.properties.replace("CLIENT:PLAINTEXT", "CLIENT:SSL"))
    with pytest.raises(UsageError, match="CLIENT is not PLAINTEXT"):
        read_properties(files.properties_file)
