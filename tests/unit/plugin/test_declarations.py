"""A contract and the environment get notes on close misspellings and invalid values, and on nothing else."""

import re
from pathlib import Path

import pytest

from pytest_kcontroller.utils.variables import INTERNAL, KNOWN, variable_notes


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
