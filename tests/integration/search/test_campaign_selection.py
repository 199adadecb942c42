"""Which campaigns and seeds become pytest items, and which uses of the `chaos` marker are errors. No campaign runs."""

import pytest

from tests.tools.campaign_texts import HEAD

pytestmark = pytest.mark.simulated
PLAIN = "tests/test_plain.py::test_plain"
LISTED = ["campaigns/listed.toml::seed-1", "campaigns/listed.toml::seed-2"]
MARKED = """
import pytest
from kcontroller_chaos.search import RunSpec
from pytest import mark

SPEC = RunSpec(campaign='[campaign]\\nname = "x"\\nduration_s = 2', seed=7)
"""


@pytest.fixture(autouse=True)
def project(pytester, monkeypatch):
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    pytester.makeini("[pytest]\nkc_campaigns = campaigns/*.toml\naddopts = -p kcontroller --assert=plain")
    files = {
        "campaigns/listed": HEAD.replace("[cluster]", 'seeds = "1..2"\n[cluster]'),
        "power": HEAD + '[[faults]]\nkind = "power_failure"\ntarget = "random"\nat_s = 1\nduration_s = 0.5\n',
        "other": "[tool]",
    }
    pytester.makefile(".toml", **files)
    pytester.makepyfile(**{"tests/test_plain": "def test_plain(): pass", "stored/test_left": "def test_left(): pass"})
    (pytester.path / "stored/run.json").touch()
    (pytester.path / "stored/schedule.jsonl").touch()


def collect(pytester, arguments):
    return pytester.runpytest_inprocess("--collect-only", "-q", *arguments.split())


@pytest.mark.parametrize(
    ("arguments", "items"),
    [
        ("", [*LISTED, PLAIN]),
        ("-o testpaths=tests -m chaos", LISTED),
        ("-o norecursedirs=[ct]*s", LISTED),
        ("--ignore=campaigns", [PLAIN]),
        (".", [PLAIN]),
        ("campaigns/listed.toml::seed-2 power.toml", [LISTED[1], "power.toml::seed-1"]),
        ("power.toml --kc-backend=process", []),
        ("builtin:smoke --kc-seed=9", ["builtin:smoke::seed-9"]),
        ("--kc-replay=stored", ["stored/run.json::replay-stored"]),
        ("tests --kc-replay=stored", [PLAIN, "stored/run.json::replay-stored"]),
    ],
)
def test_collects(pytester, arguments, items):
    result = collect(pytester, arguments)
    assert result.ret in (pytest.ExitCode.OK, pytest.ExitCode.NO_TESTS_COLLECTED)
    assert [line for line in result.outlines if "::" in line] == items


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ("-o kc_campaigns=/absolute.toml", "make it relative"),
        ("-o kc_campaigns=absent.toml", "no file matches absent.toml"),
        ("--kc-replay=tests", "there is no run.json in tests"),
        ("other.toml", "[campaign] is missing"),
        (
            "campaigns/listed.toml::seed-9",
            "are 1..2\n  -> to run another seed: pytest campaigns/listed.toml --kc-seed=9",
        ),
    ],
)
def test_rejects_a_selection_that_would_run_nothing(pytester, arguments, message):
    result = collect(pytester, arguments)
    assert result.ret != pytest.ExitCode.OK
    assert message in result.stdout.str() + result.stderr.str()


def set_up(pytester, tests):
    """Returns the setup report of each item. A test has its markers, one per line, and its arguments."""
    source = [MARKED]
    for number, (markers, arguments, _) in enumerate(tests):
        source += [f"@mark.{marker}" for marker in markers.splitlines()]
        source.append(f"def test_{number}({arguments}): pass")
    recorder = pytester.inline_run(pytester.makepyfile("\n".join(source)), "--setup-only")
    return [report for report in recorder.getreports("pytest_runtest_logreport") if report.when == "setup"]


def test_a_marker_gives_one_item_per_seed(pytester):
    tests = [
        ("chaos('campaigns/listed.toml')", "khistory", ["test_0[seed-1]", "test_0[seed-2]"]),
        ("chaos(campaign='power.toml', seeds=(4, 6))", "khistory", ["test_1[seed-4]", "test_1[seed-6]"]),
        ("chaos('builtin:smoke', seeds='3')\nkcontroller(backend='sim')", "khistory", ["test_2[seed-3]"]),
        ("chaos(SPEC)", "khistory", ["test_3[seed-7]"]),
        ("chaos('other.toml')", "", ["test_4"]),
    ]
    passed = [report.head_line for report in set_up(pytester, tests) if report.passed]
    assert passed == [name for _, _, names in tests for name in names]
    assert not (pytester.path / "runs").exists()


def test_a_marker_that_would_be_ignored_is_an_error(pytester):
    in_parameter = "parametrize('n', [pytest.param(1, marks=mark.chaos('power.toml'))])"
    tests = [
        ("chaos('power.toml')", "", "which this test does not use"),
        ("chaos('builtin:smoke')", "", "which this test does not use"),
        ("chaos(SPEC)\nparametrize('n', [1])", "n", "which this test does not use"),
        ("chaos('power.toml')", "khistory, kcluster", "before the test gets kcluster"),
        (in_parameter, "khistory, n", "cannot be used in pytest.param"),
        ("chaos('power.toml')\nkcontroller(nodes=2)", "khistory", "kcontroller(nodes=...) has no effect"),
        ("chaos(SPEC)\nkcontroller(backend='sim')", "khistory", "runs exactly its RunSpec"),
        ("chaos(SPEC, seeds='1')", "khistory", "has its own seed"),
        ("chaos('power.toml', seed=1)", "khistory", "only a campaign file and seeds"),
        ("chaos('power.toml', campaign='other.toml')", "khistory", "only a campaign file and seeds"),
        ("chaos('power.toml', seeds='many')", "khistory", "the chaos marker: seeds"),
    ]
    for report, (_, _, message) in zip(set_up(pytester, tests), tests, strict=True):
        assert report.failed
        assert message in report.longreprtext
