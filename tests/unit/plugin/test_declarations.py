"""A contract and the environment get notes on close misspellings and invalid values, and on nothing else."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from pytest_kcontroller.model.variables import INTERNAL, KNOWN, variable_notes
from pytest_kcontroller.testing import AssignmentStrategyContract, ControllerContract, LeaderSelectorContract
from pytest_kcontroller.testing.attributes import attribute_notes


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
