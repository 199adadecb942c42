"""A user's project with its own folders called chaos, plugins and reports. tox also runs it on other installs."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

from pytest_kcontroller.cluster.timing import scaled

PROJECT = Path(__file__).parents[1] / "data/stranger"


def test_fixtures_a_selector_a_campaign_and_its_report(tmp_path):
    project = shutil.copytree(PROJECT, tmp_path / "stranger")
    outside = {name: value for name, value in os.environ.items() if not name.startswith(("PYTEST_", "GITHUB_"))}

    def run(program, *arguments):
        done = subprocess.run(
            [Path(sys.executable).with_name(program), *arguments],
            cwd=project,
            env=outside | {"PYTHONPATH": str(project)},
            capture_output=True,
            text=True,
            timeout=scaled(300),
        )
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    assert "skipped" not in run("pytest", "-p", "no:asyncio", "--kc-require=java,toxiproxy", "--kc-keep=always")
    assert "runs held" in run("kcontroller", "report", "runs", "-o", "report")
    assert "last-in-sync" in (project / "report/report.html").read_text()
