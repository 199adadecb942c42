"""The example GitHub Actions workflow: its shell steps run as written, and its jobs fit together."""

import argparse
import fnmatch
import io
import os
import shutil
import subprocess
import sys
import tomllib
import zipfile
from pathlib import Path
from xml.etree import ElementTree

import pytest
import yaml
from examples import starter_files
from pages import ROOT, blocks

from kcontroller_chaos.checking import Outcome, Verdict
from kcontroller_chaos.search import RunSpec, RunSummary, describe
from pytest_kcontroller import __version__
from pytest_kcontroller.cli import arguments
from pytest_kcontroller.cli.campaigns import campaign
from pytest_kcontroller.cli.output.screen import Screen
from pytest_kcontroller.infra.timing import scaled
from tests.tools import cordon
from tests.tools.projects import install

WORKFLOW = yaml.safe_load((ROOT / "docs/examples/chaos.yml").read_text())
MANUAL = ROOT / "docs/1-manual/7-ci.md"
ENV = WORKFLOW["env"]


def yaml_in(page):
    """Returns the workflows, or parts of one, that this page tells the reader to add."""
    return [yaml.safe_load(block.text) for block in blocks(page) if block.language == "yaml"]


SMALLEST, ADDITION = yaml_in(MANUAL)
(HUNT,) = yaml_in(ROOT / "docs/2-other-uses/hunting.md")
JOBS = WORKFLOW["jobs"] | HUNT["jobs"]


def step_using(job, action):
    """Returns the job's last step with this action."""
    return [step for step in JOBS[job]["steps"] if step.get("uses", "").startswith(f"actions/{action}@")][-1]


def check_out(workspace):
    """The plugin and campaign of Getting started, and a wheel with this project's extras."""
    for block in starter_files("demote.py", "demote.toml", "pyproject.toml"):
        if not (workspace / block.title).exists():  # a test can bring its own version
            (workspace / block.title).write_text(block.text)
    (workspace / "_vendor").mkdir()
    extras = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["optional-dependencies"]
    metadata = ["Metadata-Version: 2.1", "Name: pytest-kcontroller", f"Version: {__version__}"]
    for extra, requirements in extras.items():
        metadata += [f"Provides-Extra: {extra}", *(f'Requires-Dist: {one}; extra == "{extra}"' for one in requirements)]
    with zipfile.ZipFile(workspace / f"_vendor/pytest_kcontroller-{__version__}-py3-none-any.whl", "w") as wheel:
        for name, lines in (("METADATA", metadata), ("WHEEL", ["Wheel-Version: 1.0", "Root-Is-Purelib: true"])):
            wheel.writestr(f"pytest_kcontroller-{__version__}.dist-info/{name}", "\n".join(lines))


def shell_command(script, hunted_seeds=1):
    """Returns the command with which GitHub runs a step for shard 1. A hunt ends after `hunted_seeds`."""
    script = script.replace("${{ matrix.shard }}", "1")
    return ["bash", "-ec", script.replace("kcontroller hunt ", f"kcontroller hunt --max-runs {hunted_seeds} ")]


def run_job(job, workspace, artifacts, *, jobs=JOBS, campaigns="success", report_status=0):
    """Runs the steps as GitHub does, for shard 1, which gets one seed. Only the plugin is really installed."""
    workspace.mkdir(exist_ok=True)
    env = {name: value for name, value in os.environ.items() if not name.startswith("PYTEST_")}
    env |= ENV | {"PYTHONPATH": str(workspace / "site")}
    env |= {"SEEDS": "1..2", "PIP_DRY_RUN": "1", "PIP_NO_INDEX": "1", "PIP_DISABLE_PIP_VERSION_CHECK": "1"}
    env |= {"PLUGIN": "demote:brokers=[0] --reason controlled_shutdown"}  # the smallest contract
    env |= {"GITHUB_RUN_NUMBER": "1"}
    env |= {"PATH": f"{Path(sys.executable).parent}{os.pathsep}{env['PATH']}"}
    env |= {"GITHUB_STEP_SUMMARY": str(workspace / "summary.md")}
    for step in jobs[job]["steps"]:
        if step.get("if") == f"needs.campaigns.result != '{campaigns}'":
            continue
        action, inputs = step.get("uses", "").partition("@")[0], step.get("with", {})
        if action == "actions/checkout":
            check_out(workspace)
        elif action == "actions/upload-artifact":
            artifacts[inputs["name"].replace("${{ matrix.shard }}", "1")] = workspace / inputs["path"]
        elif action == "actions/download-artifact":
            for name in fnmatch.filter(artifacts, inputs["pattern"]):
                shutil.copytree(artifacts[name], workspace / inputs["path"] / name)
        elif action in ("actions/cache", "actions/cache/restore"):  # the first night, so there is nothing to restore
            assert inputs["key"].startswith(inputs["restore-keys"])
        elif action == "actions/cache/save":
            artifacts["cache"] = workspace / inputs["path"]
        elif "GH_TOKEN" in step.get("env", {}):
            continue  # it needs GitHub, and has its own test
        elif step.get("run") == "pip install .":
            install(workspace, workspace / "site")
        elif action != "actions/setup-python":
            command = shell_command(step["run"])
            done = subprocess.run(
                command, cwd=workspace, env=env, capture_output=True, text=True, check=False, timeout=scaled(300)
            )
            status = report_status if step["run"].startswith("kcontroller report") else 0
            assert done.returncode == status, f"{step['run']}\n{done.stdout}\n{done.stderr}"
            assert "does not provide the extra" not in done.stderr


@pytest.mark.slow
@pytest.mark.jvm
def test_every_shell_step_runs_as_written(tmp_path):
    for module in ("pip", "pyspark", "matplotlib", "toxiproxy"):
        pytest.importorskip(module, reason=f"the workflow needs {module}")
    artifacts = {}
    (tmp_path / "tests").mkdir()
    (test,) = starter_files("test_demote.py")
    (tmp_path / "tests" / test.title).write_text(test.text)
    for job in JOBS:
        run_job(job, tmp_path / job, artifacts, campaigns="failure", report_status=4)  # three shards are lost
    assert ElementTree.parse(tmp_path / "tests/tests.xml").find(".//testsuite").get("tests") == "1"
    cases = ElementTree.parse(artifacts["report"] / "junit.xml").iter("testcase")
    missing = ["incomplete night"] * 2  # only shard 1 of each of the two batches ran
    assert sorted(case.get("classname") for case in cases) == ["demote", *missing, "plugins"]
    runs = (tmp_path / "campaigns").glob("runs/*/*/verdicts.json")
    assert ['"name": "demote"' in run.read_text() for run in runs] == [True, True]
    assert list(artifacts["runs-1"].glob("*.runs.jsonl.gz"))
    assert list(artifacts["cache"].rglob("*.parquet"))
    summary = (tmp_path / "report/summary.md").read_text()
    assert summary.index("A campaign job failed") < summary.index("held")
    assert "seconds since the start of the run</text>" in (artifacts["report"] / "report.html").read_text()


@pytest.mark.exhaustive
@pytest.mark.simulated
def test_the_smallest_workflow_runs_tests_and_seeds(tmp_path):
    pytest.importorskip("pip", reason="the workflow needs pip")
    campaigns = [block for block in blocks(ROOT / "docs/1-manual/6-campaigns.md") if block.title == "nightly.toml"]
    for block in (*starter_files("test_demote.py"), *campaigns):
        (tmp_path / block.title).write_text(block.text)

    run_job("tests", tmp_path, {}, jobs=SMALLEST["jobs"])

    assert ElementTree.parse(tmp_path / "junit.xml").find(".//testsuite").get("tests") == "5"
    assert (tmp_path / "runs").is_dir()


@pytest.mark.exhaustive
def test_a_failing_test_fails_its_job(tmp_path):
    pytest.importorskip("pip", reason="the workflow needs pip")
    (tmp_path / "test_service.py").write_text("def test_zookeeper(zk):\n    assert zk.create('/a') == '/b'\n")
    with pytest.raises(AssertionError, match="assert '/a' == '/b'"):
        run_job("tests", tmp_path, {})


@pytest.mark.exhaustive
def test_a_job_that_checks_nothing_fails(tmp_path):
    for module in ("pip", "pyspark", "matplotlib"):
        pytest.importorskip(module, reason=f"the workflow needs {module}")
    (tmp_path / "test_service.py").write_text(
        "import pytest\n@pytest.mark.kcontroller(backends=['sim'])\ndef test_it(): pass\n"
    )
    with pytest.raises(AssertionError, match="1 deselected"):
        run_job("tests", tmp_path, {})
    with pytest.raises(AssertionError, match="contains no runs"):
        run_job("report", tmp_path / "report", {})
    summary = (tmp_path / "report/summary.md").read_text()
    assert summary.startswith("**kcontroller report failed:**")  # no campaign job failed, so there is no warning
    assert "there is nothing to report" in summary


@pytest.mark.exhaustive
def test_a_hunt_that_finds_a_bug_fails_and_leaves_a_regression_test(tmp_path):
    pytest.importorskip("pip", reason="the workflow needs pip")
    (plugin,) = starter_files("demote.py")
    (tmp_path / plugin.title).write_text(plugin.text.replace("return broker in", "return broker not in"))
    with pytest.raises(AssertionError, match="a demoted broker leads"):
        run_job("hunt", tmp_path, {})
    uploaded = tmp_path / step_using("hunt", "upload-artifact")["with"]["path"]
    (run,) = uploaded.glob("explore/*/run.json")
    assert run.with_name("test_explore_seed_100000.py").exists()


@pytest.mark.parametrize("status", [0, 1, 4, 6])
def test_the_hunt_has_new_seeds_and_fails_only_for_the_plugin(status):
    (step,) = [step for step in JOBS["hunt"]["steps"] if step.get("name") == "hunt"]
    script = f'GITHUB_RUN_NUMBER=7; kcontroller() {{ echo "$@"; return {status}; }}\n{step["run"]}'
    done = subprocess.run(["bash", "-ec", script], capture_output=True, text=True, check=False)
    assert done.returncode == status
    assert " --only-plugins --from-seed 700000 " in done.stdout


@pytest.mark.exhaustive
def test_a_strategy_that_excludes_a_broker_passes_the_simulated_steps(tmp_path):
    """Seed 2 of `builtin:explore` has a topic with a replica on every broker."""
    (tmp_path / "cordon.py").write_text(Path(cordon.__file__).read_text())
    env = os.environ | ENV | {"PATH": f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"}
    env |= {"SIM_CAMPAIGNS": "builtin:explore", "SIM_PLUGINS": "--plugin cordon --assignment cordon", "SEEDS": "2"}
    env |= {"GITHUB_RUN_NUMBER": "0"}
    steps = [*JOBS["campaigns"]["steps"], *JOBS["hunt"]["steps"]]
    scripts = [step["run"] for step in steps if step.get("name") in ("simulation", "hunt")]
    assert len(scripts) == 2
    for script in scripts:
        command = shell_command(script, hunted_seeds=3)
        done = subprocess.run(
            command, cwd=tmp_path, env=env, capture_output=True, text=True, check=False, timeout=scaled(300)
        )
        assert done.returncode == 0, done.stdout + done.stderr
        assert "which the default strategy placed" in done.stdout


def test_every_line_of_plugins_is_checked_even_if_one_fails(tmp_path):
    (step,) = [step for step in JOBS["tests"]["steps"] if step.get("name") == "check the plugins"]
    command = shell_command(f'kcontroller() {{ echo "$@"; cat; [ "$3" != broken ]; }}\n{step["run"]}')
    env = os.environ | {"PLUGIN": 'broken --brokers 5 \n\nmine:racks=["a"]\n'}

    done = subprocess.run(command, cwd=tmp_path, env=env, capture_output=True, text=True, check=False)

    assert done.stdout.splitlines() == [
        "plugins check broken --brokers 5 --scenarios",
        'plugins check mine:racks=["a"] --scenarios',
    ]
    assert done.returncode == 1


def test_the_manuals_gate_and_options_pass_through_the_shell(tmp_path):
    (step,) = [step for step in JOBS["campaigns"]["steps"] if step.get("name") == "simulation"]
    command = shell_command(f'kcontroller() {{ printf "%s\\n" "$@"; }}\n{step["run"]}')
    env = os.environ | ENV | ADDITION["env"]

    done = subprocess.run(command, cwd=tmp_path, env=env, capture_output=True, text=True, check=True)

    parser = argparse.ArgumentParser()
    campaign.add_arguments(parser)
    args = parser.parse_args(done.stdout.splitlines()[1:])
    assert Path("gate.toml") in args.files
    assert arguments.overrides(args)["assignment"] == {"name": "mine", "brokers": [0, 1], "rack": "west"}


@pytest.mark.parametrize(("violated", "status"), [("max_records_lost", 1), ("selector-results-valid", 0)])
def test_the_manuals_bisection_fails_only_for_one_failure(violated, status):
    entry = Verdict.violated(1, seen="it broke", where="here", witness={}).entry(violated, "safety")
    details = {"invariants": [entry], "notes": ["not checked by max_records_lost: orders-0"]}
    run = RunSummary(spec=RunSpec(campaign=""), verdict=Outcome.VIOLATED, details=details, directory=Path("run"))
    Screen(output := io.StringIO()).print("gate seed 1: violated", describe.detail_lines(run))
    (line,) = [line for line in MANUAL.read_text().splitlines() if "COMMAND | grep" in line]

    command = ["sh", "-c", line.replace("COMMAND", "{ cat; exit 1; }")]
    done = subprocess.run(command, input=output.getvalue(), capture_output=True, text=True, check=False)

    assert done.returncode == status


def test_finds_are_uploaded_but_stay_out_of_the_store():
    upload = step_using("hunt", "upload-artifact")
    assert upload["if"] == "always()"
    assert not fnmatch.fnmatch(upload["with"]["name"], step_using("report", "download-artifact")["with"]["pattern"])


@pytest.mark.parametrize("job", JOBS)
def test_every_job_checks_out_the_wheel_of_this_version(job):
    assert JOBS[job]["steps"][0] == step_using(job, "checkout")
    assert ENV["WHEEL"].endswith(f"/pytest_kcontroller-{__version__}-py3-none-any.whl")


def test_every_shard_is_run_and_reported():
    shards = JOBS["campaigns"]["strategy"]["matrix"]["shard"]
    assert shards == list(range(1, len(shards) + 1))
    runs = [step["run"] for step in JOBS["campaigns"]["steps"] if "campaign run" in step.get("run", "")]
    assert [f"--shard ${{{{ matrix.shard }}}}/{len(shards)} " in run for run in runs] == [True, True]
    upload, download = step_using("campaigns", "upload-artifact"), step_using("report", "download-artifact")
    assert fnmatch.fnmatch(upload["with"]["name"], download["with"]["pattern"])
    assert upload["if"] == JOBS["report"]["if"] == "always()"
    assert JOBS["report"]["needs"] == "campaigns"


def test_no_report_is_lost_to_another_night_or_a_rerun():
    assert JOBS["report"]["concurrency"] == {"group": "chaos-store-${{ github.ref }}", "queue": "max"}
    assert all(step_using(job, "upload-artifact")["with"]["overwrite"] for job in JOBS)


def test_the_store_is_saved_whenever_the_report_was_written():
    steps = [step for step in JOBS["report"]["steps"] if step.get("with", {}).get("path") == "store"]
    restore, save, upload = steps
    assert save["with"]["key"] == restore["with"]["key"]
    assert save["if"] == upload["if"] == "${{ !cancelled() && hashFiles('report/summary.json') != '' }}"


GH = """gh() {
  if [ "$1 $2" = "$FAILING" ]; then return 1; fi
  case "$1 $2" in
    "api --paginate")
      if [ "$BRANCH" = "$UPLOADER" ]; then printf '2026-03-02\\t7\\n2026-03-03\\t5\\n2026-03-01\\t9\\n'; fi ;;
    "api repos/"*) echo main ;;
    "run download") mkdir -p "$9/v1/commits" && touch "$9/v1/commits/2026030$3.json" ;;
  esac
}
"""


@pytest.mark.parametrize(
    ("cached", "uploader", "failing", "expected"),
    [
        pytest.param("20260306", "topic", "", (0, ["20260306"]), id="failed upload"),
        pytest.param("20260304", "topic", "", (0, ["20260305"]), id="failed save"),
        pytest.param("20260304", "main", "", (0, ["20260304"]), id="newer on another branch"),
        pytest.param(None, "topic", "", (0, ["20260305"]), id="evicted"),
        pytest.param(None, "main", "", (0, ["20260305"]), id="new branch"),
        pytest.param(None, "", "", (0, []), id="first night"),
        pytest.param(None, "topic", "run download", (1, []), id="failed download"),
        pytest.param(None, "topic", "api --paginate", (1, []), id="failed listing"),
    ],
)
def test_the_report_starts_from_the_newest_store(tmp_path, cached, uploader, failing, expected):
    (step,) = [step for step in JOBS["report"]["steps"] if step.get("name") == "use the newest store"]
    if cached:
        (tmp_path / "store/v1/commits").mkdir(parents=True)
        (tmp_path / f"store/v1/commits/{cached}.json").touch()
    env = os.environ | {"GITHUB_REF_NAME": "topic", "UPLOADER": uploader, "FAILING": failing}

    done = subprocess.run(shell_command(GH + step["run"]), cwd=tmp_path, env=env, check=False)

    assert (done.returncode, [file.stem for file in tmp_path.glob("store/v1/commits/*")]) == expected


@pytest.mark.parametrize("job", JOBS)
def test_a_job_can_only_read_and_its_checkout_keeps_no_token(job):
    assert set(JOBS[job]["permissions"].values()) == {"read"}
    assert step_using(job, "checkout")["with"]["persist-credentials"] is False


@pytest.mark.parametrize("job", ["campaigns", "tests"])
def test_jobs_that_run_campaigns_fetch_the_history(job):
    assert step_using(job, "checkout")["with"]["fetch-depth"] == 0
