"""What a violation shows of a plugin's failed call."""

import pytest

from kcontroller_chaos.analysis.failed_calls import call_lines, call_witness, without_call

FAILURE = {"reason": "offline", "input": "{}", "traceback": "in select\nKeyError"}
CHOSEN = {"plugin": "mine", "reason": "offline"}
REPEAT = "to repeat the call with its input: kcontroller run-selector mine '{}' --reason offline"
CHOICES = {
    "by name": (CHOSEN, REPEAT),
    "from a module": (CHOSEN | {"module": "my_plugin"}, f"{REPEAT} --plugin my_plugin"),
    "with options": (CHOSEN | {"choice": '{"name": "mine", "limit": 3}'}, f"{REPEAT} --option limit=3"),
    "for another reason": (CHOSEN | {"reason": "preferred"}, "input: {}"),
}


@pytest.mark.parametrize(("choice", "last_line"), CHOICES.values(), ids=CHOICES)
def test_the_command_repeats_the_call_of_the_chosen_selector(choice, last_line):
    assert call_lines(call_witness(FAILURE, [choice]), local=False) == ["in select", "KeyError", last_line]


@pytest.mark.parametrize("local", [True, False])
def test_only_a_local_command_sets_the_import_path(local, tmp_path, monkeypatch):
    (tmp_path / "my_local_selector.py").touch()
    monkeypatch.syspath_prepend(tmp_path)
    witness = call_witness(FAILURE, [CHOSEN | {"module": "my_local_selector"}])
    assert (str(tmp_path) in call_lines(witness, local=local)[-1]) is local


@pytest.mark.parametrize(
    ("exception", "remedy"),
    [
        ("ModuleNotFoundError: No module named 'numpy'", "install the module"),
        ("ImportError: cannot load the extension\nReinstall it.", "name the module's distribution"),
        ("PackageNotFoundError: team", "name the module's distribution"),
        ("FileNotFoundError", "name the file"),
        ("FileNotFoundError: a.json\nThat exception led to this one:\nValueError: no table", "name the file"),
    ],
)
def test_a_missing_module_or_file_gets_a_hint_outside_the_witness(exception, remedy):
    witness = call_witness(FAILURE | {"traceback": f"in select\n{exception}"}, [CHOSEN])
    *_, hint, command = call_lines(witness)
    assert "node-requirements" not in str(witness)
    assert remedy in hint
    assert "--kc-node-requirements" in hint
    assert command == REPEAT


def test_a_mere_mention_of_such_an_exception_gets_no_hint():
    lines = ["    raise KeyError(ImportError.__name__)", "KeyError: 'ImportError'"]
    assert call_lines(call_witness(FAILURE | {"traceback": "\n".join(lines)}, [CHOSEN])) == [*lines, REPEAT]


def test_a_plugin_that_is_no_selector_gets_only_its_input():
    assert call_lines(call_witness({"input": "{}"}, [CHOSEN | {"reason": None}])) == ["input: {}"]


def test_a_failure_without_an_input_adds_nothing_to_the_witness():
    assert call_witness({"reason": "offline"}, [CHOSEN]) == {}


def test_the_rest_of_a_witness_omits_the_call():
    assert without_call({"node": 1, **call_witness(FAILURE, [])}) == {"node": 1}


@pytest.mark.parametrize("witness", [None, [1], {"failed_call": "input"}, {"failed_call": {"mine": 1}}])
def test_a_witness_of_another_shape_stays_whole(witness):
    assert call_lines(witness) == []
    assert without_call(witness) == witness


def test_a_witness_shows_a_partition_only_if_it_has_one():
    assert without_call({"topic": "t", "partition": None}) == {"topic": "t"}
    assert without_call({"topic": "t", "partition": 0}) == {"topic": "t", "partition": 0}
