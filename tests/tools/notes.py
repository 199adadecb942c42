"""A pytest plugin that keeps a passing run free of notes: a test that provokes a note calls `take_notes`.

Any other note fails the test. That of a `slow` test, which may be due to its tools, only stays in the summary.
"""

from collections.abc import Generator

import pytest

from pytest_kcontroller.fixtures.notes import SECTION, notes_for_run

TAKEN = pytest.StashKey[tuple[str, ...]]()


def take_notes(test: pytest.Item) -> tuple[str, ...]:
    """Returns the test's notes so far, for it to assert on. The summary does not show them."""
    test.stash[TAKEN] = notes_for_run(test)
    return test.stash[TAKEN]


def unexpected_notes(test: pytest.Item) -> list[str]:
    taken = test.stash.get(TAKEN, ())
    return [note for note in notes_for_run(test) if note not in taken]


@pytest.hookimpl(wrapper=True)
def pytest_runtest_teardown(item: pytest.Item) -> Generator[None]:
    yield
    notes = unexpected_notes(item)
    if notes and not item.get_closest_marker("slow"):
        hint = "remove the cause, or assert on take_notes(request.node) of tests/tools/notes.py"
        pytest.fail("\n".join(["unexpected notes:", *notes, f"  -> {hint}"]), pytrace=False)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Only the last report of a test has notes, because until then the test may take them."""
    report = yield
    shown = unexpected_notes(item) if report.when == "teardown" else []
    report.sections = [(title, text) for title, text in report.sections if SECTION not in title or text in shown]
    return report
