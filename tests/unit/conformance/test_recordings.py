"""Reading, saving and generating scenarios."""

import gzip
import json
from collections import Counter

import pytest

from kcontroller_chaos.conformance.generator import generate
from kcontroller_chaos.conformance.recordings import DATA, MAX_BYTES, read_recording, read_recordings, save_recording
from kcontroller_chaos.conformance.validation import find_problem
from pytest_kcontroller.errors import UsageError

FILE = DATA / "short-moves.json.gz"
TEXT = gzip.decompress(FILE.read_bytes()).decode()


def edited(change):
    value = json.loads(TEXT)
    change(value)
    return json.dumps(value).encode()


@pytest.mark.parametrize(("name", "encoding"), [("short-moves.json.gz", "utf-8-sig"), ("short-moves.JSON", "utf-16")])
def test_a_decompressed_and_edited_file_is_the_same_recording(name, encoding, tmp_path):
    (tmp_path / name).write_text(json.dumps(json.loads(TEXT), indent=1), encoding=encoding, newline="\r\n")
    (tmp_path / f"._{name}").write_bytes(b"\0\5\26\7")
    assert read_recordings(tmp_path) == [read_recording(FILE)]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("data", "message"),
    [
        (lambda: FILE.read_bytes()[:-20], "is incomplete"),
        (lambda: FILE.read_bytes()[:-8] + bytes(8), "is damaged"),
        (lambda: gzip.compress(bytes(MAX_BYTES + 1), 1), "larger than the limit of 32 MiB"),
        (lambda: b'{"format": 2}', r"has format 2, but .* only recordings up to format 1\n  -> upgrade pytest-k"),
        (lambda: edited(lambda value: value.update(format="2")), "`format` must be an integer of at least 1"),
        (lambda: edited(lambda value: value.update(format=0)), "`format` must be an integer of at least 1"),
        (lambda: b"[]", "is not a valid recording: must be an object"),
        (lambda: edited(lambda value: value.update(steps=[], log=[])), "1 to 1000 steps"),
        (lambda: edited(lambda value: value["log"].pop()), "7 steps, but 6 log entries"),
        (lambda: edited(lambda value: value["log"][2].pop("got")), r"`log\[2\].got` is missing"),
        (lambda: edited(lambda value: value["log"][2].update(ans=["move", 0, [1]])), r"`log\[2\].ans` must be"),
        (lambda: edited(lambda value: value["log"][2]["znodes"].update(x=[])), r"`log\[2\].znodes.*` must be"),
        (lambda: TEXT.replace('"adding_replicas":', '"adding_replicas": 3, "x":').encode(), r"\.znodes.*` must be"),
        (lambda: edited(lambda value: value["log"][2].update(restless=True)), "only the last log entry"),
        (lambda: edited(lambda value: value["steps"].insert(1, ["stop", 104])), "step 1 is unknown or has wrong"),
        (lambda: edited(lambda value: value["steps"].insert(1, ["delete", "../x"])), "step 1 is unknown or has wrong"),
    ],
)
def test_a_damaged_recording_is_an_error(data, message, tmp_path):
    (tmp_path / "bad.json.gz").write_bytes(data())
    with pytest.raises(UsageError, match=message) as raised:
        read_recordings(tmp_path)
    assert raised.value.where == str(tmp_path / "bad.json.gz")


def test_a_recording_without_a_format_opens_and_is_saved_with_one(tmp_path):
    assert "format" not in json.loads(TEXT)
    saved = save_recording(read_recording(FILE), tmp_path)
    assert json.loads(gzip.decompress(saved.read_bytes()))["format"] == 1
    assert read_recording(saved) == read_recording(FILE)


def test_saving_overwrites_nothing(tmp_path):
    recording = read_recording(FILE)
    first, second = save_recording(recording, tmp_path), save_recording(recording.up_to(2), tmp_path)
    assert read_recording(first) == recording
    assert (second.name, len(read_recording(second).log)) == ("short-moves-2.json.gz", 3)


def test_generated_scenarios_are_valid_and_use_every_step():
    kinds, (entry, *_) = Counter(), read_recording(FILE).log
    for seed in range(100):
        scenario = generate(seed)
        value = {"stubs": scenario.stubs, "racks": scenario.racks, "steps": scenario.steps}
        assert find_problem(json.loads(json.dumps(value)) | {"log": [entry] * len(scenario.steps)}) is None
        assert scenario == generate(seed)
        kinds.update(step[0] for step in scenario.steps)
    assert len(kinds) == 18
