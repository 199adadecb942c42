"""The declared Kafka settings match the code that reads them, and invalid settings get helpful errors."""

import ast
from functools import cache
from pathlib import Path
from typing import Any

import pytest

import pytest_kcontroller
from pytest_kcontroller.broker.shutdown import ShutdownLimits
from pytest_kcontroller.cluster.admin.configs import check_dynamic
from pytest_kcontroller.model import kafka_config
from pytest_kcontroller.model.kafka_config import KAFKA_CONFIG, MAX_INT, KafkaSetting, find_invalid
from pytest_kcontroller.model.kafka_names import KAFKA_NAMES
from pytest_kcontroller.model.topic_config import DYNAMIC_BROKER_KEYS, TOPIC_KEYS

PACKAGE = Path(pytest_kcontroller.__file__).parent
DECLARED = {name: value for name, value in vars(kafka_config).items() if isinstance(value, KafkaSetting)}


@cache
def sources() -> dict[Path, str]:
    return {file: file.read_text(encoding="utf-8") for file in sorted(PACKAGE.rglob("*.py"))}


def modules_that_read(constant: str) -> list[str]:
    """Returns the modules that call `CONSTANT.of(...)`."""
    found = []
    for file, source in sources().items():
        for node in ast.walk(ast.parse(source)) if constant in source else ():
            if isinstance(node, ast.Attribute) and node.attr == "of" and ast.unparse(node.value) == constant:
                found.append(".".join(file.relative_to(PACKAGE).with_suffix("").parts))
    return found


def test_every_declared_setting_is_listed_once() -> None:
    assert list(DECLARED.values()) == list(KAFKA_CONFIG)
    assert len({setting.name for setting in KAFKA_CONFIG}) == len(KAFKA_CONFIG)


@pytest.mark.slow
@pytest.mark.parametrize("constant", DECLARED)
def test_readers_match_the_code(constant: str) -> None:
    assert modules_that_read(constant) == sorted(DECLARED[constant].readers)


def test_setting_names_appear_in_no_other_module() -> None:
    """A literal elsewhere would be a second declaration. Code that configures real Kafka brokers is exempt."""
    names = {setting.name for setting in KAFKA_CONFIG}
    for file, source in sources().items():
        if (
            any(name in source for name in names)
            and file.name != "kafka_config.py"
            and not file.is_relative_to(PACKAGE / "infra" / "kafka")
            and not file.match("cluster/nodes/kafka/*")
        ):
            tree = ast.parse(source)
            literals = {node.value for node in ast.walk(tree) if isinstance(node, ast.Constant)}
            assert not names & {value for value in literals if isinstance(value, str)}, file


@pytest.mark.parametrize(
    ("config", "what", "hint"),
    [
        ({"unclean.leader.election": True}, "unknown Kafka setting", "`unclean.leader.election.enable`"),
        ({"unclean": {"leader": True}}, "a name with dots needs quotes", '"unclean.leader" = VALUE'),
        ({"controlled.shutdown.enable": 1}, "= 1 is not true or false", "move leadership away"),
        ({"controlled.shutdown.max.retries": True}, "= True is not a non-negative integer", "attempts"),
        ({"controlled.shutdown.max.retries": -1}, "= -1 is not a non-negative integer", "attempts"),
        ({"controlled.shutdown.max.retries": MAX_INT + 1}, f"(at most {MAX_INT})", "attempts"),
        ({"num.partitions": "0"}, "= '0' is not a positive integer", "number of partitions"),
        ({"controller.socket.timeout.ms": "1s"}, "= '1s' is not a positive integer (milliseconds)", "timeout of"),
        ({"delete.topic.enable": "1"}, "= '1' is not true or false", "topic deletion"),
        ({"zookeeper.session.timeout.ms": 6000}, "do not support the Kafka setting", "`session_timeout_ms`"),
        ({"replica.lag.time.max.ms": 400}, "replica.fetch.wait.max.ms = 500 exceeds", "lower replica.fetch.wait"),
        ({"zookeeper.session.timeout": 6000}, "unknown Kafka setting", "`session_timeout_ms`"),
    ],
)
def test_describes_an_invalid_setting(config: dict[str, Any], what: str, hint: str) -> None:
    found = find_invalid(config)
    assert found is not None
    assert found.name == next(iter(config))
    assert what in found.what
    assert hint in found.hint


def test_names_all_unsupported_settings() -> None:
    found = find_invalid({"num.partitions": 1, "retention.ms": 1, "log.dirs": "/a", "no.such": 1})
    assert found is not None
    assert found.name == "retention.ms"
    assert found.what.endswith("'retention.ms' (also unsupported: 'log.dirs', 'no.such')")


def test_defaults_are_valid_and_used() -> None:
    assert find_invalid({setting.name: setting.default for setting in KAFKA_CONFIG}) is None
    assert [setting.of({}) for setting in KAFKA_CONFIG] == [setting.default for setting in KAFKA_CONFIG]


@pytest.mark.parametrize(
    ("name", "written", "value"),
    [
        ("leader.imbalance.per.broker.percentage", 0, 0),
        ("controlled.shutdown.max.retries", "0", 0),
        ("controlled.shutdown.retry.backoff.ms", 0, 0),
        ("leader.imbalance.check.interval.seconds", str(2**63 - 1), 2**63 - 1),
        ("num.partitions", " 3 ", 3),
        ("delete.topic.enable", "false", False),
        ("unclean.leader.election.enable", "TRUE", True),
    ],
)
def test_values_are_read_as_kafka_reads_them(name: str, written: object, value: object) -> None:
    assert find_invalid({name: written}) is None
    read = next(setting for setting in KAFKA_CONFIG if setting.name == name).of({name: written})
    assert (read, type(read)) == (value, type(value))


def test_zero_retries_mean_no_controlled_shutdown() -> None:
    assert ShutdownLimits.of({"controlled.shutdown.max.retries": 0}) is None


def test_no_real_kafka_setting_gets_a_spelling_suggestion() -> None:
    supported = {setting.name for setting in KAFKA_CONFIG}
    assert supported | {"auto.create.topics.enable", "retention.ms"} < set(KAFKA_NAMES)
    for name in sorted(set(KAFKA_NAMES) - supported):
        found = find_invalid({name: 1})
        assert found is not None
        assert "do not support the Kafka setting" in found.what
        assert "did you mean" not in found.hint
        if name not in TOPIC_KEYS and name not in DYNAMIC_BROKER_KEYS:
            assert check_dynamic(name, "1")[1] == f"{name} cannot be changed while nodes run"
