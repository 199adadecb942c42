"""Node settings are validated before anything starts, and errors name the key."""

import json
from pathlib import Path
from typing import Any

import pytest

from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.node.settings import NodeSettings


def test_settings_round_trip(tmp_path: Path) -> None:
    settings = NodeSettings(
        node_id=1,
        zookeeper="127.0.0.1:2181/kafka",
        links={"2/control": "127.2.2.3:9092"},
        plugins=("a.b",),
        kafka_compat=("KAFKA-9478",),
    )
    settings.save(tmp_path / "node.json")
    assert NodeSettings.load(tmp_path / "node.json") == settings
    assert settings.link("2", "control") == Address("127.2.2.3", 9092)
    assert settings.link("1", "control") is None


@pytest.mark.parametrize(
    ("changed", "message"),
    [
        ({"node_id": -1}, r"`node_id` must be an integer of at least 0, not -1"),
        ({"node_id": "0"}, r'`node_id` must be .*, not "0"'),
        ({"session_timeout_ms": 0}, r"`session_timeout_ms` must be .*, not 0"),
        ({"session_timeout_ms": 2**31}, r"`session_timeout_ms` must be an integer from 1 to \d+, not 2147483648"),
        ({"close_grace_s": 0}, r"`close_grace_s` must be a number of seconds above 0, not 0"),
        ({"log_dirs": 0}, r"`log_dirs` must be an integer from 1 to 16, not 0"),
        ({"log_dirs": 17}, r"`log_dirs` must be .*, not 17"),
        ({"zookeeper": "localhost"}, r'`zookeeper` must be HOST:PORT.*, not "localhost"'),
        ({"listen": "127.0.0.1:99999"}, r'`listen` must be HOST:PORT, not "127.0.0.1:99999"'),
        ({"links": {"zookeeper/zk": "nowhere"}}, r'`links\["zookeeper/zk"\]` must be HOST:PORT'),
        ({"selectors": "offline"}, r'`selectors` must be an object, not "offline"'),
        (
            {"config": {"controller.socket.timeout": 5}},
            r"setting `config`, controller\.socket\.timeout: unknown Kafka setting .*\n"
            r"  -> did you mean `controller\.socket\.timeout\.ms`\?",
        ),
        (
            {"config": {"controller.socket.timeout.ms": 0}},
            r"= 0 is not a positive integer \(milliseconds\)\n  -> timeout of requests",
        ),
        ({"colour": "red"}, r"node\.json: invalid node settings: .*colour"),
    ],
)
def test_error_names_invalid_setting(tmp_path: Path, changed: dict[str, Any], message: str) -> None:
    path = tmp_path / "node.json"
    path.write_text(json.dumps({"node_id": 0, "zookeeper": "127.0.0.1:2181"} | changed))
    with pytest.raises(UsageError, match=message) as raised:
        NodeSettings.load(path)
    assert str(path) in str(raised.value)


@pytest.mark.parametrize("text", ["", "{", "[1]", '"x"'])
def test_error_names_file_that_is_not_a_json_object(tmp_path: Path, text: str) -> None:
    path = tmp_path / "node.json"
    path.write_text(text)
    with pytest.raises(UsageError, match=r"node\.json(:1: is not valid JSON|: invalid node settings)"):
        NodeSettings.load(path)


def test_error_names_missing_file(tmp_path: Path) -> None:
    with pytest.raises(UsageError, match=r"absent\.json: cannot be read"):
        NodeSettings.load(tmp_path / "absent.json")
