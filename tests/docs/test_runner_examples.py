"""The GitLab job and the devcontainer have valid commands, and the job keeps what its commands write."""

import json
import shlex
import subprocess

import pytest
import yaml
from examples import starter_files
from pages import ROOT

from tests.tools.cli_parsers import PARSER
from tests.tools.programs import run_pytest
from tests.tools.projects import install
from tests.tools.required import require_from_ci_group

pytestmark = pytest.mark.simulated

EXAMPLES = ROOT / "docs/examples/runner"
JOB = yaml.safe_load((EXAMPLES / "gitlab-ci.yml").read_text())["chaos"]
INSTALL, TEST, CAMPAIGN, REPORT, _ = (line.partition(" || ")[0] for line in JOB["script"])


def test_both_install_the_vendored_wheel_and_the_project(tmp_path):
    assert json.loads((EXAMPLES / "devcontainer.json").read_text())["postCreateCommand"] == INSTALL
    wheel = "_vendor/pytest_kcontroller-1-py3-none-any.whl"
    (tmp_path / "_vendor").mkdir()
    (tmp_path / wheel).touch()
    expanded = subprocess.check_output(["sh", "-c", f"echo {INSTALL}"], cwd=tmp_path, text=True)
    assert expanded == f"pip install {wheel}[all] -e .\n"


def test_the_job_keeps_its_runs_and_report():
    commands = [PARSER.parse_args(shlex.split(line)[1:]) for line in (CAMPAIGN, REPORT)]
    assert [str(command.out) for command in commands] == JOB["artifacts"]["paths"]


def test_the_job_keeps_its_junit_file(tmp_path):
    (block,) = starter_files("test_leaders.py")
    (tmp_path / block.title).write_text(block.text)
    ran = run_pytest(*shlex.split(TEST)[1:], "--kc-backend=sim", cwd=tmp_path)
    assert ran.returncode == 0, ran.stdout + ran.stderr
    assert (tmp_path / JOB["artifacts"]["reports"]["junit"]).exists()


@pytest.mark.parametrize("failing", ["nothing", "pytest", "campaign", "report"])
def test_a_failed_step_fails_the_job_and_skips_no_other(failing):
    programs = [f'kcontroller() {{ echo "$1"; test "$1" != {failing}; }}', "pytest() { kcontroller pytest; }"]
    script = "\n".join([*programs, *JOB["script"][1:]])
    done = subprocess.run(["sh", "-ec", script], capture_output=True, text=True, check=False)
    assert done.stdout.split() == ["pytest", "campaign", "report"]
    assert (done.returncode == 0) == (failing == "nothing")


@pytest.mark.exhaustive
def test_a_flat_setuptools_project_installs_beside_the_wheel(tmp_path):
    require_from_ci_group("setuptools>=70.1")
    workflow = yaml.safe_load((ROOT / "docs/examples/chaos.yml").read_text())
    wheel = tmp_path / workflow["env"]["WHEEL"]
    assert f" {wheel.parent.name}/" in INSTALL
    for file in (wheel, tmp_path / "team/__init__.py"):
        file.parent.mkdir()
        file.touch()
    (tmp_path / "pyproject.toml").write_text('project = { name = "team", version = "1" }')
    install(tmp_path, tmp_path / "site")
    assert (tmp_path / "site/team/__init__.py").exists()
