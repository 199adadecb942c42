"""Campaign files as pytest items. Each test runs pytest on a separate project, in a subprocess."""

import json
import os
import signal
import subprocess
import sys
from pathlib import Path

import psutil
import pytest

from pytest_kcontroller.infra.timing import scaled
from tests.tools.campaign_texts import EXPECTED, HEAD, HOLDS, SIM, VIOLATES
from tests.tools.programs import run_in
from tests.tools.tiers import exhaustive
from tests.tools.waiting import wait_until

ROOT = Path(__file__).parents[3]


@pytest.fixture(autouse=True)
def clean_environment(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in list(os.environ):
        if name.startswith(("PYTEST_ADDOPTS", "PYTEST_XDIST")):
            monkeypatch.delenv(name)


def project(pytester: pytest.Pytester, campaign: str = "smoke") -> None:
    """A project with tests/, chaos/campaigns/ and testpaths that names only tests/."""
    pytester.makeini("[pytest]\nkc_campaigns = chaos/campaigns/*.toml\ntestpaths = tests\n")
    folder = pytester.mkdir("chaos") / "campaigns"
    folder.mkdir()
    (folder / "smoke.toml").write_text((ROOT / "chaos/campaigns" / f"{campaign}.toml").read_text())
    tests = pytester.mkdir("tests")
    (tests / "test_plain.py").write_text("def test_plain(): pass\n")


def collected(pytester: pytest.Pytester, *arguments: str) -> list[str]:
    result = run_in(pytester, "--collect-only", "-q", *arguments)
    assert result.ret in (pytest.ExitCode.OK, pytest.ExitCode.NO_TESTS_COLLECTED), (
        result.stdout.str() + result.stderr.str()
    )
    return [line for line in result.outlines if "::" in line]


@pytest.mark.slow
def test_collects_campaigns_outside_testpaths(pytester: pytest.Pytester) -> None:
    project(pytester)
    items = collected(pytester)
    assert items[0] == "tests/test_plain.py::test_plain"
    assert items[1] == "chaos/campaigns/smoke.toml::seed-1"
    assert len(items) == len(set(items)) > 2
    assert collected(pytester, "-k", "seed-2") == ["chaos/campaigns/smoke.toml::seed-2"]
    assert collected(pytester, "-m", "chaos") == items[1:]
    assert collected(pytester, "--kc-seed=77") == [items[0], "chaos/campaigns/smoke.toml::seed-77"]


@pytest.mark.slow
def test_collects_once_without_testpaths(pytester: pytest.Pytester) -> None:
    project(pytester)
    pytester.makeini("[pytest]\nkc_campaigns = chaos/campaigns/*.toml\n")
    items = collected(pytester)
    assert "chaos/campaigns/smoke.toml::seed-1" in items
    assert len(items) == len(set(items))
    assert collected(pytester, "--ignore=chaos") == ["tests/test_plain.py::test_plain"]


@pytest.mark.parametrize("folder", ["chaos", "chaos/campaigns", "c*s"])
@pytest.mark.parametrize("paths", ["tests", "."])
def test_collects_only_campaigns_from_norecursedirs(pytester: pytest.Pytester, folder: str, paths: str) -> None:
    project(pytester)
    keys = f"kc_campaigns = chaos/campaigns/*.toml\nnorecursedirs = {folder} runpytest-*\ntestpaths = {paths}\n"
    pytester.makeini(f"[pytest]\n{keys}")
    for place in ("chaos/campaigns", "chaos/campaigns/below"):
        (pytester.path / place).mkdir(exist_ok=True)
        (pytester.path / place / f"test_{place[-1]}.py").write_text("def test_of_the_folder(): pass\n")
    items = sorted(collected(pytester, "--kc-seed=1"))
    assert items == ["chaos/campaigns/smoke.toml::seed-1", "tests/test_plain.py::test_plain"]


@pytest.mark.slow
def test_collects_symlinked_campaigns(pytester: pytest.Pytester) -> None:
    project(pytester)
    (pytester.path / "chaos/campaigns/linked.toml").symlink_to(ROOT / "chaos/campaigns/smoke.toml")
    (pytester.path / "named.toml").symlink_to("chaos/campaigns/smoke.toml")
    assert [item for item in collected(pytester) if "seed-1" in item] == [
        "chaos/campaigns/linked.toml::seed-1",
        "chaos/campaigns/smoke.toml::seed-1",
    ]
    assert collected(pytester, "named.toml::seed-2") == ["named.toml::seed-2"]
    assert collected(pytester, "chaos/campaigns/linked.toml::seed-2") == ["chaos/campaigns/linked.toml::seed-2"]


@pytest.mark.parametrize("option", ["--setup-plan", "--setup-only"])
def test_setup_only_runs_no_campaign(pytester: pytest.Pytester, option: str) -> None:
    project(pytester)
    result = run_in(pytester, "-k", "seed-2", "-p", "no:randomly", option)
    assert result.ret == pytest.ExitCode.OK
    assert not (pytester.path / "runs").exists()


def simulated_project(pytester: pytest.Pytester, *keys: str) -> None:
    """A violated campaign that only the sim backend supports, both listed and named in a marker."""
    fault = '[[faults]]\nkind = "power_failure"\ntarget = "random"\nat_s = 1\nduration_s = 0.5\n'
    pytester.makefile(".toml", power=VIOLATES + fault)
    pytester.makeini("\n".join(["[pytest]", "kc_campaigns = power.toml", *keys]))
    marked = "@pytest.mark.chaos('power.toml')\ndef test_marked(khistory): pass"
    pytester.makepyfile(test_it=f"import pytest\n{marked}\ndef test_plain(): pass")


@pytest.mark.slow
@pytest.mark.parametrize("key", ["", "kc_backend = docker"])
def test_a_campaign_runs_on_a_backend_that_supports_it(pytester: pytest.Pytester, key: str) -> None:
    simulated_project(pytester, key)
    run_in(pytester).assert_outcomes(passed=1, failed=2)
    assert [json.loads(file.read_text())["backend"] for file in pytester.path.rglob("run.json")] == ["sim", "sim"]


@pytest.mark.parametrize("workers", ["0", "1"])
def test_the_summary_names_the_campaigns_that_the_option_deselects(pytester: pytest.Pytester, workers: str) -> None:
    simulated_project(pytester)
    result = run_in(pytester, "-q", "--kc-backend=process", "-n", workers)
    assert result.ret == pytest.ExitCode.OK
    for name in ("power.toml", "test_it.py: test_marked"):
        assert f"kcontroller: campaign not run on backend process: {name} needs --kc-backend=sim" in result.outlines


def test_the_output_names_settings_without_effect(pytester: pytest.Pytester) -> None:
    project(pytester)
    result = run_in(pytester, "tests", "--kc-kafka-release=2.8.2")
    result.stdout.fnmatch_lines(["*its tests ignore --kc-kafka-release", "*kc_campaigns is not collected*"])
    assert "kcontroller: " not in run_in(pytester, "--collect-only", "--kc-seed=1").stdout.str()


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("kc_campaign = smoke.tml", "*there is no ini key kc_campaign; did you mean kc_campaigns?"),
        ("kc_campaigns = smoke.*", "*smoke.* matches no .toml file; rename smoke.tml"),
    ],
)
def test_rejects_an_ini_line_that_would_list_nothing(pytester: pytest.Pytester, line: str, message: str) -> None:
    pytester.makefile(".tml", smoke=HOLDS)
    pytester.makeini(f"[pytest]\nkc_realm = of another plugin\n{line}\n")
    result = run_in(pytester)
    assert result.ret in (pytest.ExitCode.INTERRUPTED, pytest.ExitCode.USAGE_ERROR)
    pytest.LineMatcher([*result.outlines, *result.errlines]).fnmatch_lines([message])
    result.stdout.no_fnmatch_line("*no ini key kc_realm*")


def test_rejects_absolute_glob(pytester: pytest.Pytester) -> None:
    pytester.makeini("[pytest]\nkc_campaigns = /campaigns/*.toml\n")
    result = run_in(pytester)
    result.stderr.fnmatch_lines(["*kc_campaigns: /campaigns/?.toml is absolute; make it relative to *"])
    assert "Traceback" not in result.stderr.str()


@pytest.mark.slow
def test_explicit_paths_collect_only_named_campaigns(pytester: pytest.Pytester) -> None:
    project(pytester)
    assert collected(pytester, "tests") == ["tests/test_plain.py::test_plain"]
    assert collected(pytester, "chaos") == []
    assert collected(pytester, ".") == ["tests/test_plain.py::test_plain"]
    assert collected(pytester, "chaos/campaigns/smoke.toml::seed-2") == ["chaos/campaigns/smoke.toml::seed-2"]
    assert "chaos/campaigns/smoke.toml::seed-1" in collected(pytester, "chaos/campaigns/smoke.toml")


@pytest.mark.slow
def test_named_campaign_needs_no_ini_key(pytester: pytest.Pytester) -> None:
    (pytester.path / "mine.toml").write_text((ROOT / "chaos/campaigns/smoke.toml").read_text())
    (pytester.path / "other.toml").write_text("[tool]\nname = 'x'\n")
    assert "mine.toml::seed-1" in collected(pytester, "mine.toml")
    assert collected(pytester, "mine.toml", "--kc-seed=99") == ["mine.toml::seed-99"]
    result = run_in(pytester, "--collect-only", "mine.toml::seed-99")
    assert result.ret != pytest.ExitCode.OK
    result.stdout.fnmatch_lines(
        [
            "*there is no item 'seed-99'; the seeds of the file are 1..*",
            "*-> to run another seed: pytest mine.toml --kc-seed=99*",
        ]
    )


@pytest.mark.parametrize(
    ("text", "message"),
    [
        (b"[tool]\nname = 'x'\n", "*x.toml:1: `tool`: unknown section `tool`, and [[]campaign] is missing: *"),
        (b"", "*x.toml:1: `campaign`: the section [[]campaign] is missing"),
        (b"[campaign]\n# caf\xe9\n", "*x.toml:2: is not UTF-8: byte 0xE9 in column 6"),
        (b"[ campaign ]\n", "*x.toml:1: `campaign.name`: the key `name` is missing*"),
    ],
)
def test_named_non_campaign_gets_an_explanation(pytester: pytest.Pytester, text: bytes, message: str) -> None:
    (pytester.path / "x.toml").write_bytes(text)
    result = run_in(pytester, "x.toml")
    result.assert_outcomes(errors=1)
    result.stdout.fnmatch_lines(["*ERROR collecting x.toml*", message])


@pytest.mark.parametrize("head", ["[ campaign ]\n", '["campaign"]\n', "campaign.", "campaign = {"])
def test_recognises_every_toml_spelling(pytester: pytest.Pytester, head: str) -> None:
    """Another plugin collects TOML files too."""
    between, end = (", ", "}\n") if head.endswith("{") else ("\ncampaign." if head.endswith(".") else "\n", "\n")
    (pytester.path / "x.toml").write_text(f'{head}name = "x"{between}duration_s = 3{end}')
    pytester.makeconftest(OTHER_PLUGIN)
    assert collected(pytester, "x.toml") == ["x.toml::theirs", "x.toml::seed-1"]


def test_leaves_other_toml_files_to_other_plugins(pytester: pytest.Pytester) -> None:
    (pytester.path / "x.toml").write_text("[tool]\n")
    pytester.makeconftest(OTHER_PLUGIN)
    assert collected(pytester, "x.toml") == ["x.toml::theirs"]


OTHER_PLUGIN = """
import pytest

class Theirs(pytest.File):
    def collect(self):
        yield Item.from_parent(self, name="theirs")

class Item(pytest.Item):
    def runtest(self):
        pass

def pytest_collect_file(file_path, parent):
    return Theirs.from_parent(parent, path=file_path) if file_path.suffix == ".toml" else None
"""


@pytest.mark.parametrize(
    ("text", "message"),
    [("[campaign\n", "*smoke.toml*"), ('[campaign]\nname = "x"\nduratoin_s = 3\n', "*duratoin_s*")],
)
def test_invalid_campaign_is_a_clean_collection_error(pytester: pytest.Pytester, text: str, message: str) -> None:
    project(pytester)
    (pytester.path / "chaos/campaigns/smoke.toml").write_text(text)
    result = run_in(pytester)
    assert result.ret == pytest.ExitCode.INTERRUPTED
    result.stdout.fnmatch_lines(["*ERROR collecting chaos/campaigns/smoke.toml*", message])
    result.assert_outcomes(errors=1)
    assert "Traceback" not in result.stdout.str()


@pytest.mark.parametrize(
    ("glob", "message"),
    [
        ("chaos/*.tmol", "no file matches chaos/[*].tmol in */*"),
        ("chaos/**.toml", "*chaos/[*][*].toml*"),  # from Python 3.13 on this is a valid glob that matches nothing
    ],
)
def test_rejects_glob_without_matches(pytester: pytest.Pytester, glob: str, message: str) -> None:
    """Another glob matches, which must not hide the error."""
    project(pytester)
    pytester.makeini(f"[pytest]\nkc_campaigns =\n  chaos/campaigns/*.toml\n  {glob}\n")
    result = run_in(pytester)
    assert result.ret == pytest.ExitCode.USAGE_ERROR
    result.stderr.fnmatch_lines([f"ERROR: kc_campaigns: {message}"])
    assert run_in(pytester, "--help").ret == 0


@pytest.mark.slow
@pytest.mark.parametrize(("keep", "kept"), [("never", 0), exhaustive("always", 1)])
def test_unwritable_runs_directory_falls_back_to_basetemp(pytester: pytest.Pytester, keep: str, kept: int) -> None:
    pytester.makefile(".toml", holds=HOLDS)
    (pytester.path / "runs").write_text("a user's file")  # permissions would not stop root
    temporary = pytester.path / "temporary"
    options = ["--kc-backend=sim", "--kc-seed=1", f"--kc-keep={keep}", f"--basetemp={temporary}"]
    run_in(pytester, "holds.toml", *options).assert_outcomes(passed=1)
    assert temporary.is_dir()
    assert len(list(temporary.rglob("run.json"))) == kept
    assert (pytester.path / "runs").read_text() == "a user's file"


@pytest.mark.exhaustive
def test_items_use_the_selected_backend(pytester: pytest.Pytester) -> None:
    project(pytester)
    result = run_in(pytester, "--kc-backend=sim", "--kc-keep=always", "-k", "seed-2")
    result.assert_outcomes(passed=1, deselected=len(collected(pytester)) - 1)
    (metadata,) = pytester.path.glob("runs/*/chaos/campaigns/smoke-seed-2/**/run.json")
    assert json.loads(metadata.read_text())["backend"] == "sim"


@pytest.mark.exhaustive
def test_items_run_under_xdist_and_are_in_junit_xml(pytester: pytest.Pytester) -> None:
    project(pytester)
    result = run_in(pytester, "-n", "2", SIM, "--junitxml=out.xml")
    result.assert_outcomes(passed=len(collected(pytester)))
    assert 'name="seed-2"' in (pytester.path / "out.xml").read_text()


@pytest.mark.slow
def test_unsupported_campaign_fails_with_the_reason(pytester: pytest.Pytester) -> None:
    """Deselecting the item would let pytest pass without running it."""
    faults = '[[faults]]\nkind = "kill"\ntarget = "any"\nat_s = 1\nwhen = "write:1"\n'
    text = f'[campaign]\nname = "x"\nduration_s = 5\n[cluster]\nzookeeper = 3\n{faults}'
    (pytester.path / "x.toml").write_text(text)
    result = run_in(pytester, "x.toml")
    result.assert_outcomes(errors=1)
    result.stdout.fnmatch_lines(["*x.toml: backend 'process' does not support crash points*"])


PLUGIN = """
import os, pathlib, time
from dataclasses import dataclass
from kcontroller_chaos.faults import Fault
from pytest_kcontroller.hookspecs import hookimpl

@dataclass(frozen=True, kw_only=True)
class Scripted(Fault):
    kind = "scripted"
    action: str = "none"

    def declared_effects(self):
        return []

    async def inject(self, on):
        print("printed by the fault")
        with open("pids", "a") as pids:
            print(os.getpid(), file=pids)
        if self.action == "exit":
            os._exit(0)
        while self.action == "hang":
            time.sleep(0.01)

    async def observe(self, on):
        return {}

@hookimpl
def kcontroller_faults():
    return [Scripted]
"""


def scripted(action: str) -> str:
    return f'{HEAD}[[faults]]\nkind = "scripted"\naction = "{action}"\nat_s = 0.5\n'


def write_campaigns(pytester: pytest.Pytester, **campaigns: str) -> list[str]:
    """Returns the pytest arguments that run these campaigns in order."""
    pytester.makeini("[pytest]\npythonpath = .\nkc_plugins = scripted\n")
    pytester.makepyfile(scripted=PLUGIN)
    pytester.makefile(".toml", **campaigns)
    return [*(f"{name}.toml" for name in campaigns), SIM, "-p", "no:randomly"]


def worker_pids(pytester: pytest.Pytester) -> list[int]:
    file = pytester.path / "pids"
    return [int(line) for line in file.read_text().split()] if file.exists() else []


@pytest.mark.slow
def test_passing_verdicts_leave_no_run_directory(pytester: pytest.Pytester) -> None:
    arguments = write_campaigns(
        pytester,
        held=HOLDS,
        missing=HOLDS + EXPECTED.format("epochs-grow"),
        idle=HOLDS
        + "".join(f'[[invariants]]\nkind = "one_owner"\npath = "{path}"\n' for path in ("/controller", "/x")),
        known=VIOLATES + EXPECTED.format("exists-after-healing(/missing)"),
    )
    result = run_in(pytester, *arguments, "-rPx")
    result.assert_outcomes(passed=3, xfailed=1, warnings=0)
    assert result.ret == pytest.ExitCode.TESTS_FAILED
    for line in (
        "*expected failure did not occur: epochs-grow: ISSUE-1*",
        "*the session fails, because no run of *idle.toml exercised the invariant one-owner(/x) (*",
        "XFAIL known.toml::seed-1 - exists-after-healing(/missing): ISSUE-1*",
    ):
        result.stdout.fnmatch_lines([line])
    assert not list(pytester.path.glob("runs/**/run.json"))


@pytest.mark.slow
def test_failing_verdicts_become_failures_and_errors(pytester: pytest.Pytester) -> None:
    never = HEAD + '[[faults]]\nkind = "kill"\nwhen = "epoch.changed"\n'
    arguments = write_campaigns(pytester, crash=scripted("exit"), never=never, violated=VIOLATES, unknown=HEAD)
    result = run_in(pytester, *arguments)
    result.assert_outcomes(failed=2, errors=2)
    result.stdout.fnmatch_lines(
        [
            "x seed 1: the worker process exited with status 0*",
            "*printed by the fault",
            "environment: *epoch.changed*",
            "to reproduce: *kcontroller replay *never-seed-1/x/*",
            "exists-after-healing(/missing) is violated*",
            "*violated: exists-after-healing(/missing)*",
            "*expected: *",
            "to reproduce: *kcontroller replay *violated-seed-1/x/*",
            "unknown: *",
            "FAILED violated.toml::seed-1 - *exists-after-healing*",
        ]
    )
    assert "Traceback" not in result.stdout.str() and "campaigns/run.py" not in result.stdout.str()
    assert len(list(pytester.path.glob("runs/*/*/campaign.log"))) == 4


@pytest.mark.simulated
def test_unknown_verdict_fails_the_test(pytester: pytest.Pytester) -> None:
    result = run_in(pytester, *write_campaigns(pytester, unknown=HEAD))
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["unknown: *"])


@pytest.mark.slow
def test_unknown_verdict_can_be_a_warning(pytester: pytest.Pytester) -> None:
    result = run_in(pytester, *write_campaigns(pytester, unknown=HEAD), "--kc-unknown=warn")
    result.assert_outcomes(passed=1, warnings=1)
    result.stdout.fnmatch_lines(["*UnknownVerdictWarning*"])


@pytest.mark.exhaustive
def test_each_execution_has_its_own_directory(pytester: pytest.Pytester) -> None:
    """Two files have the same name, and two sessions have the same pid, as in a container."""
    for folder, text in (("a", VIOLATES), ("b", HOLDS)):
        (pytester.mkdir(folder) / "c.toml").write_text(text)
    pytester.makeconftest("import os\nos.getpid = lambda: 1")
    for _ in range(2):
        outcomes = run_in(pytester, "a/c.toml", "b/c.toml", SIM, "-p", "no:pytester").parseoutcomes()
        assert (outcomes["failed"], outcomes["passed"]) == (1, 1)
    kept = sorted(str(path.relative_to(pytester.path)) for path in pytester.path.glob("runs/*/*/*"))
    assert kept == ["runs/pytest-1.2/a/c-seed-1", "runs/pytest-1/a/c-seed-1"]


@pytest.mark.slow
def test_simulated_items_share_one_worker_that_exits_with_pytest(pytester: pytest.Pytester) -> None:
    arguments = write_campaigns(pytester, first=scripted("none"), second=scripted("none"))
    run_in(pytester, *arguments).assert_outcomes(passed=2)
    first, second = worker_pids(pytester)
    assert first == second and not psutil.pid_exists(first)


@pytest.mark.slow
@pytest.mark.parametrize("number", [signal.SIGINT, exhaustive(signal.SIGKILL)])
def test_no_worker_outlives_an_interrupted_pytest(pytester: pytest.Pytester, number: signal.Signals) -> None:
    command = [sys.executable, "-m", "pytest", *write_campaigns(pytester, hangs=scripted("hang"))]
    with subprocess.Popen(command, cwd=pytester.path, stdout=subprocess.PIPE, text=True) as process:
        wait_until(lambda: bool(worker_pids(pytester)), process=process)
        worker = psutil.Process(worker_pids(pytester)[0])
        process.send_signal(number)
        process.communicate(timeout=scaled(60))
    assert not psutil.wait_procs([worker], timeout=scaled(10))[1]
    if number == signal.SIGINT:
        assert process.returncode == pytest.ExitCode.INTERRUPTED
        (verdicts,) = pytester.path.glob("runs/**/verdicts.json")
        assert json.loads(verdicts.read_text())["overall"] == "unknown"
