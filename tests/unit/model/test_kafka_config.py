"""Kafka's settings: what is declared is what is read, and a wrong one is named with what would be right."""

from __future__ import annotations

import ast
from pathlib import Path
from typing import Any

import pytest

import pytest_kcontroller
from pytest_kcontroller.broker.shutdown import ShutdownLimits
from pytest_kcontroller.cluster.admin.configs import check_dynamic
from pytest_kcontroller.model import kafka_config
from pytest_kcontroller.model.kafka_config import KAFKA_CONFIG, MAX_INT, KafkaSetting, find_invalid
from pytest_kcontroller.model.kafka_names import KAFKA_NAMES

PACKAGE = Path(pytest_kcontroller.__file__).parent
DECLARED = {name: value for name, value in vars(kafka_config).items() if isinstance(value, KafkaSetting)}


def modules_that_ask(constant: str) -> list[str]:
    """Those with a call of `CONSTANT.of(...)`."""
    found = []
    for file in sorted(PACKAGE.rglob("*.py")):
        source = file.read_text(encoding="utf-8")
        for node in ast.walk(ast.parse(source)) if constant in source else ():
            if isinstance(node, ast.Attribute) and node.attr == "of" and ast.unparse(node.value) == constant:
                found.append(".".join(file.relative_to(PACKAGE).with_suffix("").parts))
    return found


def test_every_declared_setting_is_listed_once() -> None:
    assert list(DECLARED.values()) == list(KAFKA_CONFIG)
    assert len({setting.name for setting in KAFKA_CONFIG}) == len(KAFKA_CONFIG)


@pytest.mark.parametrize("constant", DECLARED)
def test_a_setting_is_read_where_it_says(constant: str) -> None:
    assert modules_that_ask(constant) == sorted(DECLARED[constant].readers)


def test_no_other_place_names_a_setting_in_its_code() -> None:
    """A literal elsewhere would be a second declaration; prose in docstrings and help texts may name them. What is written
    for Apache Kafka's own brokers (infra/kafka) is theirs to read."""
    names = {setting.name for setting in KAFKA_CONFIG}
    for file in sorted(PACKAGE.rglob("*.py")):
        if (
            file.name != "kafka_config.py"
            and not file.is_relative_to(PACKAGE / "infra" / "kafka")
            and not file.match("cluster/nodes/kafka*")
        ):
            tree = ast.parse(file.read_text(encoding="utf-8"))
            literals = {node.value for node in ast.walk(tree) if isinstance(node, ast.Constant)}
            assert not names & {value for value in literals if isinstance(value, str)}, file


@pytest.mark.parametrize(
    ("config", "what", "hint"),
    [
        ({"unclean.leader.election": True}, "nodes do not know Kafka's setting", "`unclean.leader.election.enable`"),
        ({"unclean": {"leader": True}}, "a name with dots needs quotes", '"unclean.leader" = VALUE'),
        ({"controlled.shutdown.enable": 1}, "= 1 is not true or false", "hands its leaders over first"),
        ({"controlled.shutdown.max.retries": True}, "= True is not a whole number, 0 or more", "how often"),
        ({"controlled.shutdown.max.retries": -1}, "= -1 is not a whole number, 0 or more", "how often"),
        ({"controlled.shutdown.max.retries": MAX_INT + 1}, f"(at most {MAX_INT})", "how often"),
        ({"num.partitions": "0"}, "= '0' is not a whole number above 0", "how many"),
        ({"controller.socket.timeout.ms": "1s"}, "= '1s' is not a whole number of milliseconds above 0", "how long"),
        ({"delete.topic.enable": "1"}, "= '1' is not true or false", "topics are deleted"),
        ({"zookeeper.session.timeout.ms": 6000}, "is a Kafka setting that nodes do not have", "`session_timeout_ms`"),
        ({"zookeeper.session.timeout": 6000}, "nodes do not know Kafka's setting", "`session_timeout_ms`"),
    ],
)
def test_what_is_wrong_is_named(config: dict[str, Any], what: str, hint: str) -> None:
    found = find_invalid(config)
    assert found is not None
    assert found.name == next(iter(config))
    assert what in found.what
    assert hint in found.hint


def test_defaults_are_accepted_and_are_what_is_read() -> None:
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
        assert "is a Kafka setting that nodes do not have" in found.what
        assert "did you mean" not in found.hint
        assert check_dynamic(name, "1")[1] == found.what
