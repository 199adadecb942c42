"""A campaign's verdict as the outcome of a pytest item. Each session starts a worker process, so it has several runs."""

import pytest

from tests.tools.campaign_texts import EXPECTED, HEAD, HOLDS, SIM, VIOLATES

pytestmark = pytest.mark.simulated
MARKED = """
import pytest

@pytest.mark.chaos("held.toml")
def test_own_failure(khistory):
    pytest.fail(f"saw {len(khistory.of('fault.applied'))} fault", pytrace=False)

@pytest.mark.chaos("violated.toml")
def test_violated(khistory):
    pass
"""


@pytest.fixture(autouse=True)
def project(pytester, monkeypatch):
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    pytester.makeini("[pytest]\nfilterwarnings = always\naddopts = -p kcontroller --assert=plain")
    pytester.makepyfile(test_marked=MARKED)
    idle = '[[invariants]]\nkind = "one_owner"\npath = "{}"\n'
    pytester.makefile(
        ".toml",
        held=HOLDS + EXPECTED.format("epochs-grow") + idle.format("/controller") + idle.format("/idle"),
        known=VIOLATES + EXPECTED.format("exists-after-healing(/missing)"),
        violated=VIOLATES,
        unknown=HEAD,
        environment=HEAD + '[[faults]]\nkind = "kill"\nwhen = "epoch.changed"\n',
    )


def run(pytester, *arguments):
    return pytester.runpytest_inprocess(SIM, "-v", "-rPx", *arguments)


def kept(pytester):
    return {log.parent.name for log in pytester.path.glob("runs/pytest-*/*/campaign.log")}


def test_unexpected_verdicts_fail_and_only_failures_keep_their_runs(pytester):
    result = run(
        pytester, "held.toml", "known.toml", "violated.toml", "unknown.toml", "environment.toml", "test_marked.py"
    )
    result.stdout.fnmatch_lines(
        [
            "held.toml* PASSED*",
            "known.toml* XFAIL*",
            "violated.toml* FAILED*",
            "unknown.toml* FAILED*",
            "environment.toml* ERROR*",
            "*::test_own_failure* FAILED*",
            "*::test_violated* FAILED*",
        ]
    )
    result.stdout.fnmatch_lines(
        [
            "environment: *epoch.changed*",
            "exists-after-healing(/missing) is violated*",
            "*expected: *",
            "all failures, with more events and the logs of that time: *failures.txt",
            "run directory: *violated-seed-1/x/*",
            "output of the run:",
            "to reproduce: *kcontroller replay *violated-seed-1/x/*",
            "saw 1 fault",
            "*NeverExercisedWarning: test_marked.py::*one-owner(/idle)*",
            "*expected failure did not occur: epochs-grow: ISSUE-1*",
            "XFAIL known.toml::seed-1 - exists-after-healing(/missing): ISSUE-1*",
        ]
    )
    of_marked_tests = {"held-seed-1", "violated-seed-1.2"}
    assert kept(pytester) == {"violated-seed-1", "unknown-seed-1", "environment-seed-1"} | of_marked_tests
    (details,) = pytester.path.glob("runs/*/violated-seed-1/failures.txt")
    assert "exists-after-healing(/missing)" in details.read_text()


@pytest.mark.slow
def test_options_forgive_only_an_unknown_verdict_and_remove_every_run(pytester):
    result = run(pytester, "violated.toml", "unknown.toml", "--kc-unknown=warn", "--kc-keep=never")
    result.stdout.fnmatch_lines(
        [
            "violated.toml* FAILED*",
            "unknown.toml* PASSED*",
            "run directory: removed at the end, see --kc-keep",
            "to reproduce: *kcontroller campaign run *violated.toml*",
            "*UnknownVerdictWarning: unknown.toml::seed-1*",
        ]
    )
    result.stdout.no_fnmatch_line("*failures.txt*")
    assert not (pytester.path / "runs").exists()
