"""Pasted lists lose their invisible characters, and racks that look the same never count as two."""

import json
from pathlib import Path

import pytest

from kcontroller_chaos.campaign.seeds import parse_seeds
from pytest_kcontroller.cli import main
from pytest_kcontroller.cli.catalogues.view_file import parse_view
from pytest_kcontroller.cli.environment.up import _topology
from pytest_kcontroller.cli.placement.brokers import parse_brokers, parse_racks
from pytest_kcontroller.cli.placement.log_dirs import read_log_dirs
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.model.election import ElectionReason
from pytest_kcontroller.model.topology import topology_of
from pytest_kcontroller.testing.names import Names

INVISIBLE = ["\u200b", "\ufeff", "\u00ad", "\u202c", "\u2069", "\ufe0f", "\u3164", "\U000e0001", "\x1b[0m"]
BLANKS = ["\u00a0", "\u202f", "\u3000", "\u2800"]
LAYOUT = "Topic: orders  Partition: 0  Leader: 1  Replicas: 1,3,6  Isr: 1,3,6\n"


def test_an_invisible_character_does_not_put_two_replicas_into_one_rack(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("layout.txt").write_text(LAYOUT)
    Path("racks.txt").write_text("1=east\n2=east\u200b\n3=west\n4=west\n5=north\n6=north\n", encoding="utf-8")
    command = "rebalance layout.txt --assignment fewest-moves --brokers 1-5 --racks racks.txt -o plan.json"
    assert main(command.split()) == 0
    plan = json.loads(Path("plan.json").read_text())
    assert plan["partitions"][0]["replicas"] == [1, 3, 5]


@pytest.mark.parametrize("mark", INVISIBLE + BLANKS, ids=ascii)
def test_every_list_is_cleaned(mark):
    racks = {1: "east", 2: "east"}
    pairs = f"{mark}1=east,2=east{mark}"
    assert parse_racks([pairs]).by_broker == racks
    assert parse_racks([f'{{"1": "east", "2": "east{mark}"}}']).by_broker == racks
    assert parse_racks([f"a:1 (id: 1 rack: east) -> (\nb:1 (id: 2 rack: east{mark}) -> ("]).by_broker == racks
    assert _topology(f"1,2{mark}", [pairs]).racks == racks
    assert parse_brokers(f"{mark}1,2{mark}") == [1, 2]
    assert parse_seeds(f"1,2{mark}") == (1, 2)


def test_sizes_are_cleaned(tmp_path):
    directory = {"logDir": "/data", "partitions": [{"partition": "orders-0", "size": 7}]}
    text = json.dumps({"brokers": [{"broker": 1, "logDirs": [directory]}]})
    clean = tmp_path / "clean"
    clean.write_text(text)
    pasted = tmp_path / "pasted"
    pasted.write_text(text.replace(" ", "\u00a0").replace("orders", "orders\u200b"), encoding="utf-8")
    assert read_log_dirs([pasted]) == read_log_dirs([clean])


def read_view(first, second):
    brokers = [{"id": 1, "rack": first}, {"id": 2, "rack": second}]
    view = {"assignment": {"replicas": [1, 2]}, "isr": [1], "brokers": brokers}
    return parse_view(json.dumps(view), Path("view.json"), ElectionReason.OFFLINE)


READERS = {
    "--racks": lambda first, second: parse_racks([f'1="{first}"', f'2="{second}"']),
    "racks": lambda first, second: topology_of(2, {0: first, 1: second}),
    "rack_names": lambda first, second: Names.given([], [first, second], None, str),
    "view": read_view,
}


@pytest.mark.parametrize("read", READERS.values(), ids=READERS)
@pytest.mark.parametrize(
    "racks",
    [("s\u00fcd", "su\u0308d"), ("eu-1", "eu\u20111"), ("east", "e\u0430st"), ("a1", "a\uff11"), ("a b", "a  b")],
    ids=ascii,
)
def test_racks_that_look_the_same_are_rejected(read, racks):
    with pytest.raises(UsageError, match="look the same") as raised:
        read(*racks)
    assert ascii(racks[1]) in raised.value.what


@pytest.mark.parametrize("read", READERS.values(), ids=READERS)
@pytest.mark.parametrize("racks", [("s\u00fcd", "sud"), ("a", "A"), ("\u6771", "\u897f"), ("a", "a")], ids=ascii)
def test_other_racks_are_accepted(read, racks):
    read(*racks)


@pytest.mark.parametrize("name", ["racks", "rack_names", "view"])
@pytest.mark.parametrize("mark", INVISIBLE + BLANKS, ids=ascii)
def test_a_string_with_an_invisible_character_is_not_another_rack(name, mark):
    with pytest.raises(UsageError):
        READERS[name]("east", f"east{mark}")
