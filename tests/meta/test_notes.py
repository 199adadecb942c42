"""A note is either expected by its test, or seen."""

from rules import ROOT

from tests.tools.programs import run_in

TESTS = """
import pytest
from pytest_kcontroller.fixtures.notes import add_note
from tests.tools.notes import take_notes

@pytest.fixture
def noting():
    add_note("provoked")

def test_expected(noting, request):
    assert take_notes(request.node) == ("provoked",)

def test_unexpected(request):
    take_notes(request.node)
    add_note("too late")

@pytest.mark.slow
def test_slow():
    add_note("of a tool")
"""


def test_only_a_note_that_was_not_taken_is_reported(pytester):
    pytester.makeini(f"[pytest]\nmarkers = slow\npythonpath = {ROOT}")
    pytester.makeconftest("pytest_plugins = ['tests.tools.notes']")
    pytester.makepyfile(TESTS)
    result = run_in(pytester)
    result.assert_outcomes(passed=3, errors=1)
    result.stdout.fnmatch_lines(["*teardown of test_unexpected*", "too late", "kcontroller: *test_slow: of a tool"])
    result.stdout.no_fnmatch_line("*provoked*")
