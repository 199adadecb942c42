"""A plugin, a contract and the environment get notes on close misspellings and invalid values, and on nothing else."""

from __future__ import annotations

import re
import sys
from pathlib import Path
from types import ModuleType

import pytest

from pytest_kcontroller.model.variables import INTERNAL, KNOWN, variable_notes
from pytest_kcontroller.plugin.manager import load_plugins
from pytest_kcontroller.testing import AssignmentStrategyContract, ControllerContract, LeaderSelectorContract
from pytest_kcontroller.testing.attributes import attribute_notes

PLUGIN = """
from kcontroller_plugins.assignments.rack_aware import RackAwareStrategy
from kcontroller_plugins.selectors.offline import OfflineSelector
from pytest_kcontroller.hookspecs import hookimpl

class Mine({base}):
    name = "mine"
    {body}

@hookimpl
def {hook}():
    return [Mine]
"""


@pytest.fixture
def notes_on(monkeypatch):
    def notes_on(body, *, reason="offline", **options):
        base, hook = ("OfflineSelector", "kcontroller_leader_selectors")
        if reason is None:
            base, hook = ("RackAwareStrategy", "kcontroller_assignment_strategies")
        module = ModuleType("kct_declared")
        monkeypatch.setitem(sys.modules, module.__name__, module)
        exec(PLUGIN.format(base=base, hook=hook, body=body.replace(" | ", "\n    ")), vars(module))
        plugins = load_plugins([module.__name__], installed=False)
        choice = {"name": "mine", **options}
        if reason is None:
            return plugins.declaration_notes({}, choice)
        return plugins.declaration_notes({reason: choice}, None)

    return notes_on


@pytest.mark.parametrize(
    ("body", "expected"),
    [
        ("need_config = True", "did you mean `needs_config`?"),
        ("needs_configs = True", "did you mean `needs_config`?"),
        ("need_log_ends = True", "did you mean `needs_log_ends`?"),
        ("def __init__(self): self.needs_logends = True", "did you mean `needs_log_ends`?"),
        ("def __init__(self): self.needs_log_ends = True", "`needs_log_ends = True` on its instance"),
        ("needs_log_ends = True | def __init__(self): self.needs_log_ends = False", "which gives True"),
        ("needs_log_ends = 'false'", "which counts as True"),
        ("def needs_log_ends(self): return False", "a method as `needs_log_ends`"),
        ("needs_log_ends = property(lambda self: 'unclean')", "which gives True"),
        ("defines_prefered_leader = True", "did you mean `defines_preferred_leader`?"),
        ("def __init__(self): self.defines_preferred_leader = True", "on its instance"),
        ("reason = 'offline'", "did you mean `reasons`?"),
        ("kcontroller_waivers = []", "did you mean `kcontroller_waive`?"),
        ("def selct(self, partition, reason): pass", "did you mean `select`?"),
    ],
)
def test_a_selector_attribute_without_effect_gets_a_note(notes_on, body, expected):
    (note,) = notes_on(body)
    assert expected in note


def test_a_misspelt_method_of_a_strategy_gets_a_note(notes_on):
    (note,) = notes_on("def assignall(self, requests, draw): pass", reason=None)
    assert "did you mean `assign_all`?" in note


def test_a_helper_of_a_strategy_gets_no_note(notes_on):
    assert notes_on("def is_valid_target(self, broker, topic): pass", reason=None) == []


@pytest.mark.parametrize(
    ("body", "options"),
    [
        ("needs_log_ends = 'unclean' | reasons = ('offline',) | kcontroller_waive = ['unclean-election']", {}),
        ("needs_log_ends = True | def __init__(self): self.needs_log_ends = True", {}),
        ("def __init__(self): self.reasons = []", {}),
        ("defines_preferred_leader = True | needs_config = True", {}),
        ("def __init__(self): self.reason = 'offline'", {}),
        ("def need_config(self): pass", {}),
        ("__slots__ = ('needs_log_ends',) | def __init__(self): self.needs_log_ends = False", {}),
        ("keep_preferred = True | balanced = True | use_log_ends = True", {}),
        ("reason = 'maintenance' | REASONS = ('offline',) | selects = 0", {}),
        ("def check(self, a, b, c): pass | def _select(self, a, b): pass", {}),
        ("def __init__(self, **options): pass", {"ids": ["1"]}),
        ("defines_preferred_leader = property(lambda self: __import__('sys').exit(1))", {}),
    ],
)
def test_a_correct_selector_gets_no_note(notes_on, body, options):
    assert notes_on(body, **options) == []


@pytest.mark.parametrize(
    ("contract", "attributes", "expected"),
    [
        (LeaderSelectorContract, {"option": {}}, "did you mean `options`?"),
        (LeaderSelectorContract, {"reason": "offline"}, "did you mean `reasons`?"),
        (LeaderSelectorContract, {"kcontroller_waive": []}, "in the plugin's class"),
        (LeaderSelectorContract, {"needs_log_ends": True}, "in the plugin's class"),
        (LeaderSelectorContract, {"kcontroller_check": lambda *call: True}, "in the plugin's class"),
        (AssignmentStrategyContract, {"needs_config": True}, "in the plugin's class"),
        (AssignmentStrategyContract, {"need_config": True}, "`needs_config` in the plugin's class?"),
        (AssignmentStrategyContract, {"balanced": "no"}, "use True or False"),
        (ControllerContract, {"scenario": "recordings"}, "did you mean `scenarios`?"),
    ],
)
def test_a_contract_attribute_without_effect_gets_a_note(contract, attributes, expected):
    (note,) = attribute_notes(type("TestMine", (contract,), attributes))
    assert expected in note


def test_a_correct_contract_gets_no_note():
    @pytest.mark.usefixtures("view")
    class Mine(LeaderSelectorContract):
        selector = int
        reasons = ("offline",)
        CASES = (1, 2)
        leader = 2

        @pytest.fixture
        def view(self):
            return None

        def test_more(self):
            assert self.leader

    assert attribute_notes(Mine) == []


@pytest.mark.parametrize(
    ("name", "expected"),
    [
        ("KC_TIMEOUTSCALE", "did you mean KC_TIMEOUT_SCALE?"),
        ("kc_timeout_scale", "did you mean KC_TIMEOUT_SCALE?"),
        ("KCONTROLLER_TIMEOUT_SCALE", "did you mean KC_TIMEOUT_SCALE?"),
        ("KCONTROLER_JAVA", "did you mean KCONTROLLER_JAVA?"),
        ("KCONTROLLER_DEBUG", "neither 0 nor 1"),
    ],
)
def test_a_variable_without_effect_gets_a_note(name, expected):
    (note,) = variable_notes({name: "secret"})
    assert name in note
    assert expected in note
    assert "secret" not in note


def test_known_variables_and_those_of_other_programs_get_no_note():
    others = ("KC_DB_PASSWORD", "KC_REQUIRE", "KC_TEST_CACHE", "KC_ZOOKEEPER_IMAGE", "CONTROLLER_DEBUG", "HISTCONTROL")
    others += ("KC_BACKEND", "KC_KAFKA_RELEASE", "KCONTROLLER_COLOUR")
    assert variable_notes(dict.fromkeys((*KNOWN, *INTERNAL, *others), "1")) == []


def test_every_documented_variable_is_known():
    manual = (Path(__file__).parents[3] / "docs/3-reference/environment.md").read_text()
    assert set(re.findall(r"\bKC(?:ONTROLLER)?_[A-Z_]+", manual)) == {*KNOWN, *INTERNAL}
