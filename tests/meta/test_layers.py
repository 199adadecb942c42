"""The import contracts in pyproject.toml hold, and each of them can fail."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
PACKAGES = {
    "pytest_kcontroller": ".",
    "kcontroller_plugins": "plugins",
    "kcontroller_chaos": "chaos",
    "kcontroller_reports": "reports",
}
LINT = "from importlinter.cli import lint_imports_command; lint_imports_command()"

BAD_IMPORTS = {
    "Imports point downwards": (
        "pytest_kcontroller/model/cluster.py",
        "import pytest_kcontroller.cluster.admin.topics",
    ),
    "Inside the engine, imports point downwards": (
        "kcontroller_chaos/history/read.py",
        "import kcontroller_chaos.evaluation.verdict",
    ),
    "The analysis of records needs neither applications nor services": (
        "kcontroller_chaos/analysis/clients/records/ledger.py",
        "import kcontroller_chaos.analysis.clients.applications.progress",
    ),
    "The node, the faults and the core analysis import no optional folder": (
        "kcontroller_chaos/faults/kill.py",
        "import pytest_kcontroller.infra.kafka.releases",
    ),
    "No cycle between packages or modules": (
        "pytest_kcontroller/wire/frames.py",
        "import pytest_kcontroller.wire.server",
    ),
    "Time, randomness and I/O come only from the runtime": (
        "pytest_kcontroller/broker/replicas.py",
        "import time",
    ),
    "Only the report imports Spark and the plotting libraries": (
        "kcontroller_chaos/evaluation/verdict.py",
        "import matplotlib",
    ),
}
"""Contract name -> a module and an import in it that breaks the contract."""


def lint(directory: Path) -> subprocess.CompletedProcess[str]:
    """Checks the packages in `directory` against this repository's contracts."""
    folders = {str(directory / folder) for folder in PACKAGES.values()} if directory == ROOT else {str(directory)}
    return subprocess.run(
        [sys.executable, "-c", LINT, "--no-cache", "--no-logo", str(ROOT / "pyproject.toml")],
        cwd=directory,
        env=os.environ | {"PYTHONPATH": os.pathsep.join(sorted(folders)), "COLUMNS": "200"},
        capture_output=True,
        text=True,
    )


def broken(printed: str) -> set[str]:
    return {line.partition(" BROKEN")[0] for line in printed.splitlines() if " BROKEN" in line}


def test_every_contract_is_kept() -> None:
    result = lint(ROOT)
    assert result.returncode == 0, result.stdout + result.stderr


@pytest.fixture
def copy(tmp_path: Path) -> Path:
    for package, folder in PACKAGES.items():
        shutil.copytree(ROOT / folder / package, tmp_path / package, ignore=shutil.ignore_patterns("__pycache__"))
    return tmp_path


def test_each_contract_can_be_broken(copy: Path) -> None:
    for module, line in BAD_IMPORTS.values():
        with (copy / module).open("a", encoding="utf-8") as file:
            file.write(f"\n{line}\n")
    result = lint(copy)
    assert result.returncode == 1, result.stdout + result.stderr
    assert broken(result.stdout) == set(BAD_IMPORTS), result.stdout
