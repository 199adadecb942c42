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

pytestmark = pytest.mark.simulated

EXAMPLES = ROOT / "docs/examples/runner"
JOB = yaml.safe_load((EXAMPLES / "gitlab-ci.yml").read_text())["chaos"]
INSTALL, TEST, CAMPAIGN = JOB["script"]


def test_both_install_the_vendored_wheel_and_the_project(tmp_path):
    assert json.loads((EXAMPLES / "devcontainer.json").read_text())["postCreateCommand"] == INSTALL
    wheel = "vendor/pytest_kcontroller-1-py3-none-any.whl"
    (tmp_path / "vendor").mkdir()
    (tmp_path / wheel).touch()
    expanded = subprocess.check_output(["sh", "-c", f"echo {INSTALL}"], cwd=tmp_path, text=True)
    assert expanded == f"pip install {wheel}[all] -e .\n"


def test_the_job_keeps_its_runs_and_report():
    commands = [PARSER.parse_args(shlex.split(line)[1:]) for line in (CAMPAIGN, *JOB["after_script"])]
    assert [str(command.out) for command in commands] == JOB["artifacts"]["paths"]


def test_the_job_keeps_its_junit_file(tmp_path):
    (block,) = starter_files("test_leaders.py")
    (tmp_path / block.title).write_text(block.text)
    ran = run_pytest(*shlex.split(TEST)[1:], "--kc-backend=sim", cwd=tmp_path)
    assert ran.returncode == 0, ran.stdout + ran.stderr
    assert (tmp_path / JOB["artifacts"]["reports"]["junit"]).exists()
