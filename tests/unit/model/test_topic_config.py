"""The topic configs and throttles match Kafka 3.9.1's definitions, and invalid ones get helpful errors."""

import re
from pathlib import Path

import pytest

from pytest_kcontroller.cluster.admin.configs import check_dynamic
from pytest_kcontroller.model.kafka_config import DYNAMIC, MAX_INT, MAX_LONG
from pytest_kcontroller.model.topic_config import (
    BROKER_KEYS,
    NO_EFFECT,
    THROTTLES,
    TOPIC_KEYS,
    find_invalid_topic_config,
)

TESTS = Path(__file__).parents[2]
KAFKA = [line.split("|") for line in (TESTS / "data/kafka_3_9_1_configs.txt").read_text("utf-8").splitlines()[2:]]
TOPICS = {row[1]: row for row in KAFKA if row[0] == "T"}


def test_names_types_defaults_and_synonyms_are_kafkas() -> None:
    assert list(TOPIC_KEYS) == list(TOPICS)
    assert set(THROTTLES) == {name for kind, name, *_ in KAFKA if kind == "Q"}
    for row, after in zip(KAFKA, [*KAFKA[1:], [""]], strict=True):
        if row[0] == "T":
            assert TOPIC_KEYS[row[1]].synonym == (after[1] if after[0] == "B" else "")
        if (key := (TOPIC_KEYS if row[0] == "T" else BROKER_KEYS).get(row[1])) is not None:
            assert [key.values.type.name, "null" if key.default is None else key.default] == row[2:4], key.name


def test_ranges_and_choices_are_kafkas() -> None:
    for name, (_, _, kind, default, validator) in TOPICS.items():
        valid, invalid = [default], ["no such value"]
        if limits := re.match(r"\[(-?\d+),\.\.\.(?:,(\d+))?\]", validator):
            least, most = int(limits[1]), int(limits[2] or (MAX_INT if kind == "INT" else MAX_LONG))
            valid, invalid = [*valid, str(least), str(most)], [*invalid, str(least - 1), str(most + 1)]
        elif ", " in validator:
            valid += validator.strip("[]").split(", ")
        assert [text for text in valid + invalid if TOPIC_KEYS[name].accepts(text)] == valid, name


def test_configs_with_an_effect_override_the_dynamic_settings() -> None:
    effective = {key.synonym for key in TOPIC_KEYS.values() if key.help != NO_EFFECT}
    rules = {name for name in effective if name == "log.cleanup.policy" or name.startswith("log.message.timestamp.")}
    assert len(rules) == 5 and effective - rules == {setting.name for setting in DYNAMIC}


def test_accepts_python_values() -> None:
    config = {"cleanup.policy": ["compact", "delete"], "preallocate": True, "min.cleanable.dirty.ratio": 0.1}
    assert find_invalid_topic_config(config | {"leader.replication.throttled.replicas": "*"}) is None


@pytest.mark.parametrize(
    ("config", "what", "hint"),
    [
        ({"min.insync.replica": 2}, "unknown topic config", "`min.insync.replicas`"),
        ({"min": {"insync": {"replicas": 2}}}, "needs quotes", '"min.insync.replicas" = VALUE'),
        ({"message.max.bytes": 2}, "is a broker setting", "`max.message.bytes`"),
        ({"min.insync.replicas": True}, "= True is not an integer from 1", "the default is 1"),
        ({"leader.replication.throttled.replicas": "0:1,*"}, "PARTITION:BROKER", "empty"),
        ({"min.compaction.lag.ms": 2, "max.compaction.lag.ms": 1}, "= 2 exceeds", "lower"),
        ({"remote.storage.enable": True}, "needs tiered storage", "remove"),
    ],
)
def test_describes_an_invalid_config(config: dict[str, object], what: str, hint: str) -> None:
    found = find_invalid_topic_config(config)
    assert found is not None
    assert (found.name, what in found.what, hint in found.hint) == (next(iter(config)), True, True)


def test_set_config_names_the_config_of_the_other_level() -> None:
    assert check_dynamic("retention.ms", "1", of_topic=True) is None
    assert check_dynamic("log.retention.ms", "1") is None
    assert "`log.retention.ms`" in str(check_dynamic("retention.ms", "1"))
    assert "`retention.ms`" in str(check_dynamic("log.retention.ms", "1", of_topic=True))
