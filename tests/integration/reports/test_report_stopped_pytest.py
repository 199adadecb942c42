"""A pytest session that stops between two seeds gives an incomplete night."""

import pytest

from kcontroller_reports.inputs.read import find_sources
from kcontroller_reports.report import write_report

pytestmark = pytest.mark.slow

CAMPAIGN = """
campaign = { name = "NAME", duration_s = 2, seeds = "1..3" }
faults = [{ kind = "kill", target = "node:1", at_s = 0.5, duration_s = 1 }]
"""
STOP = """
import pytest

def pytest_collection_modifyitems(items):
    for item in items:
        if item.nodeid == "skipped.toml::seed-2":
            item.add_marker(pytest.mark.skip)

def pytest_runtest_logfinish(nodeid):
    if "stopped" in nodeid and "seed-2" in nodeid:
        pytest.exit("the job's time limit")
"""
MARKED = """
import pytest

@pytest.mark.chaos("stopped-marker.toml")
def test_history(khistory):
    assert khistory.events
"""
SESSIONS = {
    "stopped-file": ["stopped-file.toml"],
    "stopped-marker": ["test_stopped.py"],
    "deselected": ["deselected.toml", "-k", "not seed-2"],
    "skipped": ["skipped.toml"],
    "parallel": ["parallel.toml", "-n", "2"],
}


@pytest.mark.exhaustive
def test_only_selected_seeds_that_did_not_run_are_missing(spark, pytester):
    pytester.makeconftest(STOP)
    pytester.makepyfile(test_stopped=MARKED)
    for name, arguments in SESSIONS.items():
        (pytester.path / f"{name}.toml").write_text(CAMPAIGN.replace("NAME", name))
        pytester.runpytest_subprocess("--kc-backend=sim", *arguments)

    report = write_report(spark, find_sources(spark, [pytester.path / "runs"]), pytester.path / "report")

    assert report.summary.total == 11
    lacking = sorted(shortfall.lacking for shortfall in report.shortfalls)
    assert lacking == [(("stopped-file", 1),), (("stopped-marker", 1),)]
