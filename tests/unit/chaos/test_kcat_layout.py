"""The output of `kcat -L` as a layout."""

import json
from pathlib import Path

import pytest

from kcontroller_chaos.layouts.layout import read_layout
from pytest_kcontroller.errors import UsageError

CAPTURED = Path(__file__).parents[2] / "data/layouts/kcat"
TEXT = (CAPTURED / "stopped-broker.txt").read_text()
JSON = (CAPTURED / "stopped-broker.json").read_text()
WARNING = "%3|1700000000.000|FAIL|rdkafka#producer-1| [thrd:kafka-7:9092/7]: Connect to ipv4#127.0.0.1:9092 failed\n"
SAVED = {
    "text": TEXT,
    "JSON": JSON,
    "text with a prompt and a warning": f"$ kcat -L\n{WARNING}{TEXT}$ ",
    "JSON with a prompt and a warning": f"$ kcat -L -J\n{WARNING}{JSON}$ ",
    "text from Windows": "\ufeff" + TEXT.replace("\n", "\r\n"),
    "sorted and indented JSON": json.dumps(json.loads(JSON), indent=2, sort_keys=True),
}


def read(tmp_path, text):
    (tmp_path / "layout").write_bytes(text.encode())
    return read_layout(tmp_path / "layout")


@pytest.mark.parametrize("text", SAVED.values(), ids=SAVED)
def test_both_formats_give_the_replicas_and_the_stopped_broker(tmp_path, text):
    layout = read(tmp_path, text)

    assert layout.brokers == (7, 1001, 1002)
    assert layout.topics == {"offline": ((7,),), "orders": ((1002, 7), (7, 1001))}
    assert [note.rpartition(": ")[2] for note in layout.plan_notes] == ["offline-0", "orders-0, orders-1"]
    assert sorted(layout.live_brokers) == [1001, 1002]
    assert layout.controller in layout.live_brokers
    assert layout.states["orders", 1] == (1001, (1001,))


def test_a_shortened_list_of_brokers_proves_nothing(tmp_path):
    lines = [line for line in TEXT.splitlines() if not line.strip().startswith("broker 1002 at")]

    assert read(tmp_path, "\n".join(lines)).live_brokers is None


@pytest.mark.parametrize("text", [TEXT, JSON], ids=["text", "JSON"])
def test_appended_outputs_are_all_read(tmp_path, text):
    layout = read(tmp_path, text + text.replace("orders", "carts").replace("offline", "logs"))

    assert sorted(layout.topics) == ["carts", "logs", "offline", "orders"]


def test_reassignment_json_with_kcats_key_names_is_still_read(tmp_path):
    partition = {"topic": "t", "partition": 0, "replicas": [1, 2], "isrs": [1]}

    assert read(tmp_path, json.dumps({"brokers": [], "partitions": [partition]})).topics == {"t": ((1, 2),)}


@pytest.mark.parametrize(
    ("text", "message"),
    [
        (TEXT[: TEXT.index('  topic "orders"')], "announces 2 topics, but lists 1"),
        (TEXT[: TEXT.index("    partition 1")], "orders"),
        (TEXT[: TEXT.rindex(", isrs")], "layout:10: cannot parse"),
        (TEXT.replace("Leader not available", "Replica not available"), "may be incomplete"),
        (f"Topic: t Partition: 0 Leader: 1 Replicas: 1 Isr: 1\n{TEXT}", "cannot parse"),
        (JSON[:-30], "layout:1"),
        (JSON.replace('{"id":7}', "7"), "7 is not a broker"),
    ],
    ids=["missing topic", "missing partition", "cut line", "omitted replicas", "two tools", "cut JSON", "edited JSON"],
)
def test_incomplete_output_is_an_error(tmp_path, text, message):
    with pytest.raises(UsageError, match=message):
        read(tmp_path, text)
