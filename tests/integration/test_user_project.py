"""A user's project with its own folders called chaos, plugins and reports. tox also runs it on other installs."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from pytest_kcontroller.infra.timing import scaled

PROJECT = Path(__file__).parents[1] / "data/user_project"


@pytest.mark.exhaustive
def test_fixtures_selector_and_campaign_of_a_user_project_pass(tmp_path):
    project = shutil.copytree(PROJECT, tmp_path / "user_project")
    environment = {name: value for name, value in os.environ.items() if not name.startswith("PYTEST_")}
    result = subprocess.run(
        [Path(sys.executable).with_name("pytest"), "-p", "no:asyncio"],
        cwd=project,
        env=environment | {"PYTHONPATH": str(project)},
        capture_output=True,
        text=True,
        timeout=scaled(300),
    )
    assert (result.returncode, "12 passed" in result.stdout) == (0, True), result.stdout + result.stderr
