"""Whatever a plugin, a contract or the environment declares is used, or named in a note."""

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
SELECT = "def select(self, partition, reason): "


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
        ("need_log_ends = True", "did you mean `needs_log_ends`?"),
        ("NEEDS_LOG_ENDS = True", "did you mean `needs_log_ends`?"),
        ("log_ends = 'unclean'", "did you mean `needs_log_ends`?"),
        ("def __init__(self): self.needs_logends = True", "did you mean `needs_log_ends`?"),
        ("def __init__(self): self.needs_log_ends = True", "`needs_log_ends = True` on its instance"),
        ("needs_log_ends = True | def __init__(self): self.needs_log_ends = False", "which gives True"),
        ("needs_log_ends = 'false'", "which counts as True"),
        ("def needs_log_ends(self): return False", "a method as `needs_log_ends`"),
        ("needs_log_ends = property(lambda self: 'unclean')", "which gives True"),
        ("needs_log_ends: True", "annotates `needs_log_ends` without a value"),
        (f"{SELECT}pass | select.needs_log_ends = True", "on its method"),
        ("\nneeds_log_ends = True", "in its module"),
        ("defines_prefered_leader = True", "did you mean `defines_preferred_leader`?"),
        ("def __init__(self): self.defines_preferred_leader = True", "on its instance"),
        ("defines_preferred_leader = True | reasons = ('offline',)", "unless its `reasons` include `preferred`"),
        ("reason = 'offline'", "did you mean `reasons`?"),
        ("def __init__(self): self.reasons = ('preferred',)", "`reasons` that nothing reads"),
        ("def reasons(self): return ['preferred']", "`reasons` that nothing reads"),
        ("waive = ['unclean-election']", "did you mean `kcontroller_waive`?"),
        ("kcontroller_waivers = []", "did you mean `kcontroller_waive`?"),
        ("kcontroller_priority = 3", "has `kcontroller_priority`, which nothing reads"),
        ("def check(self, partition, reason, choice): pass", "did you mean `kcontroller_check`?"),
        ("def selct(self, partition, reason): pass", "did you mean `select`?"),
        ("def choose_leader(self, partition, reason): pass", "did you mean `select`?"),
        ("strict_policies = True", "set it in the contract's test class"),
    ],
)
def test_a_selector_attribute_without_effect_gets_a_note(notes_on, body, expected):
    (note,) = notes_on(body)
    assert expected in note


@pytest.mark.parametrize(
    ("body", "reason", "options", "expected"),
    [
        ("def __init__(self, ids: list[int]): self.ids = ids", "offline", {"ids": ["1"]}, "gets '1' as a string"),
        ("needs_log_ends = True", None, {}, "only a selector can declare"),
        ("def assignall(self, requests, draw): pass", None, {}, "did you mean `assign_all`?"),
        ("def place(self, request, draw): pass", None, {}, "did you mean `assign`?"),
        ("def verify(self, request, placement): pass", None, {}, "did you mean `kcontroller_check`?"),
        ("def __init__(self, ids=()): self.ids = ()", "offline", {"ids": [1]}, "ignores its option `ids`"),
        ("def __init__(self, **options): pass", None, {"ids": [1]}, "ignores its option `ids`"),
        ("def __init__(self, **options): self.ids = options.get('nodes')", "offline", {"node": 1}, "mean `nodes`?"),
    ],
)
def test_other_declarations_without_effect_get_a_note(notes_on, body, reason, options, expected):
    (note,) = notes_on(body, reason=reason, **options)
    assert expected in note


@pytest.mark.parametrize(
    ("body", "options"),
    [
        ("needs_log_ends = 'unclean' | reasons = ('offline',) | kcontroller_waive = ['unclean-election']", {}),
        ("needs_log_ends = True | def __init__(self): self.needs_log_ends = True", {}),
        ("def __init__(self): self.reasons = []", {}),
        ("defines_preferred_leader = True | needs_config = True", {}),
        ("def __init__(self, ids: dict[str, int]): self.ids = ids", {"ids": {"1": 2}}),
        ("def __init__(self, ids: list[int|str]): self.ids = ids", {"ids": ["1"]}),
        ("def __init__(self, racks): self.racks = racks", {"racks": ["1"]}),
        (f"use_log_ends = True | {SELECT}return self.use_log_ends", {}),
        (f"def check(self, a, b, c): pass | {SELECT}return self.check(1, 2, 3)", {}),
        ("def __init__(self, ids): self.rank = lambda broker: broker in ids", {"ids": [1]}),
        ("def __init__(self, **options): self.options = options", {"ids": [1]}),
        ("def __init__(self, **options): self.ids = options['node'] + options.get('nodes', 0)", {"node": 1}),
    ],
)
def test_a_correct_selector_gets_no_note(notes_on, body, options):
    assert notes_on(body, **options) == []


def set_options(self):
    self.options = {}


@pytest.mark.parametrize(
    ("contract", "attributes", "expected"),
    [
        (LeaderSelectorContract, {"option": {}}, "did you mean `options`?"),
        (LeaderSelectorContract, {"OPTIONS": {}}, "did you mean `options`?"),
        (LeaderSelectorContract, {"reason": "offline"}, "did you mean `reasons`?"),
        (LeaderSelectorContract, {"brokers": [7]}, "did you mean `broker_ids`?"),
        (LeaderSelectorContract, {"kcontroller_waive": []}, "did you mean `waive`?"),
        (LeaderSelectorContract, {"balanced": True}, "balanced has no effect; this contract reads"),
        (LeaderSelectorContract, {"needs_log_ends": True}, "in the plugin's class"),
        (LeaderSelectorContract, {"kcontroller_check": lambda *call: True}, "in the plugin's class"),
        (LeaderSelectorContract, {"setup_method": set_options}, "is set in a method"),
        (LeaderSelectorContract, {"__annotations__": {"options": dict}}, "is annotated without a value"),
        (AssignmentStrategyContract, {"selector": int}, "selector has no effect"),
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
        ("KC_TIMEOUT", "did you mean KC_TIMEOUT_SCALE?"),
        ("kc_timeout_scale", "did you mean KC_TIMEOUT_SCALE?"),
        ("KCONTROLLER_TIMEOUT_SCALE", "did you mean KC_TIMEOUT_SCALE?"),
        ("KCONTROLER_JAVA", "did you mean KCONTROLLER_JAVA?"),
        ("KC_KAFKA_RELEASE", "did you mean KCONTROLLER_KAFKA_RELEASE?"),
        ("KC_BACKEND", "use --backend"),
        ("KCONTROLLER_PLUGIN", "use --plugin"),
        ("KCONTROLLER_COLOUR", "lists the variables"),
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
    assert variable_notes(dict.fromkeys((*KNOWN, *INTERNAL, *others), "1")) == []


def test_every_documented_variable_is_known():
    manual = (Path(__file__).parents[3] / "docs/install.md").read_text()
    assert set(re.findall(r"\bKC(?:ONTROLLER)?_[A-Z_]+", manual)) == {*KNOWN, *INTERNAL}
