"""CI leaves out only single tests, and runs another test of the same feature for each."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

from pytest_kcontroller.infra.timing import scaled
from tests.tools.exhaustive import names_of, read_entries

ROOT = Path(__file__).parents[2]
ENTRIES = read_entries()


def collect_names(files: set[str], markers: str) -> set[str]:
    command = [sys.executable, "-m", "pytest", "--collect-only", "-q", "-p", "no:cacheprovider", "-m", markers]
    done = subprocess.run([*command, *sorted(files)], cwd=ROOT, capture_output=True, text=True, timeout=scaled(120))
    assert done.returncode == 0, done.stdout + done.stderr
    return {name for line in done.stdout.splitlines() if "::" in line for name in names_of(line)}


def test_each_entry_names_two_tests() -> None:
    assert [test for test, covering in ENTRIES.items() if "::" not in test or "::" not in covering] == []


@pytest.mark.slow
def test_each_entry_exists_and_ci_runs_its_covering_test() -> None:
    files = {name.partition("::")[0] for name in (*ENTRIES, *ENTRIES.values())}
    left_out, in_ci = collect_names(files, "exhaustive"), collect_names(files, "not exhaustive")
    assert set(ENTRIES) - left_out == set(), "these entries name no slow test"
    assert set(ENTRIES.values()) - in_ci == set(), "these covering tests do not exist, or CI leaves them out"
