"""A plugin gets its options as they were written, also after they were stored as JSON."""

import copy
import json

import pytest

from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.node.settings import NodeSettings
from pytest_kcontroller.plugin.options import encode_choice, split_choice, with_exact_keys


def stored(choice):
    return json.loads(json.dumps(encode_choice(choice)))


@pytest.mark.parametrize(
    "value",
    [{2: 5}, {"2": 5}, {2: "a", "2": "b"}, (1, [2, ()]), [{"a": {-1: (0,)}}], {None: 1, 0.5: 2}, {"tuple": {1: 1}}],
)
def test_option_survives_json(value):
    choice = stored(stored({"name": "mine", "option": value}))
    assert repr(split_choice(choice)) == repr(("mine", {"option": value}))


def test_plain_json_is_stored_unchanged():
    choice = {"name": "mine", "weights": {"2": [5]}}
    assert stored(choice) == choice


def test_node_settings_keep_the_options(tmp_path):
    choice = {"name": "mine", "weights": {2: 5}}
    NodeSettings(node_id=0, zookeeper="127.0.0.1:1", selectors={"offline": choice}, assignment=choice).save(
        tmp_path / "s"
    )
    settings = NodeSettings.load(tmp_path / "s")
    assert split_choice(settings.selectors["offline"])[1] == {"weights": {2: 5}}
    assert split_choice(settings.assignment)[1] == {"weights": {2: 5}}


@pytest.mark.parametrize("written", [2, "2"])
@pytest.mark.parametrize("key", [2, "2"])
def test_either_spelling_finds_a_key(written, key):
    weights = split_choice({"name": "mine", "zones": [{"a": {written: 5}}]})[1]["zones"][0]["a"]
    assert list(weights) == [written]
    assert key in weights
    assert "02" not in weights
    assert weights[key] == weights.get(key) == weights.setdefault(key, 0) == 5
    assert weights.copy().pop(key) == copy.deepcopy(weights)[key] == 5


def test_exact_keys_have_one_spelling():
    _, options = split_choice(stored(with_exact_keys({"name": "mine", "weights": {"2": 5}})))
    assert options == {"weights": {"2": 5}}
    assert 2 not in options["weights"]


def test_edited_option_takes_effect():
    choice = stored({"name": "mine", "weights": {2: 5}}) | {"weights": {"2": 6}}
    assert split_choice(choice)[1]["weights"][2] == 6


@pytest.mark.parametrize("damaged", [1, {"weights": {}}, {"weights": {"dict": [1]}}])
def test_damaged_encoding_is_a_usage_error(damaged):
    with pytest.raises(UsageError, match="is damaged"):
        split_choice({"name": "mine", "$python": damaged})
