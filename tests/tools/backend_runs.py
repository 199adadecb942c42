"""Runs pytest in a separate process, on the `sim` or the `kafka` backend."""

import os
import subprocess
import sys
from pathlib import Path

from pytest_kcontroller.infra.kafka import RELEASE_VARIABLE
from pytest_kcontroller.infra.timing import VARIABLE, scaled
from tests.tools.programs import run_pytest

ROOT = Path(__file__).parents[2]
PROGRAM = "import sys; from pytest_kcontroller.cli import main; sys.exit(main())"


def run_on_sim(directory: Path, *arguments: str, **environment: str) -> subprocess.CompletedProcess[str]:
    """Runs pytest with --kc-backend=sim."""
    outside = {name: value for name, value in os.environ.items() if not name.startswith("PYTEST_")}
    options = ["-p", "no:cacheprovider", "--kc-backend=sim", *arguments]
    if "PYTHONHASHSEED" not in environment:
        return run_pytest(*options, cwd=directory, env=outside | environment, timeout=scaled(300))
    command = [sys.executable, "-m", "pytest", "-p", "no:hypothesispytest", *options]
    return subprocess.run(
        command, cwd=directory, env=outside | environment, capture_output=True, text=True, timeout=scaled(300)
    )


def run_on_kafka(tests: str, tmp_path: Path, release: str = "3.9.1") -> subprocess.CompletedProcess[str]:
    (tmp_path / "test_it.py").write_text(tests, encoding="utf-8")
    excluded = [name for name in os.environ if name.startswith(("PYTEST_", "KC_")) and name != VARIABLE]
    outside = {name: value for name, value in os.environ.items() if name not in excluded} | {"PYTHONPATH": str(ROOT)}
    command = [sys.executable, "-m", "pytest", "-c", os.devnull, "--rootdir", ".", "-p", "no:cacheprovider", "-ra"]
    return subprocess.run(
        [*command, "--kc-backend=kafka", "test_it.py"],
        cwd=tmp_path,
        env={**outside, RELEASE_VARIABLE: release},
        capture_output=True,
        text=True,
        timeout=scaled(300),
    )
