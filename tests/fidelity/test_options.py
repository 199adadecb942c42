"""Tests for --kc-vectors and --kc-scenarios."""

import json
import re
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from tests.fidelity.evaluation import observe, problems, unknown_key_errors, why_not_run
from tests.fidelity.vectors import DATA, load, shared
from tests.tools.programs import run_pytest

pytestmark = pytest.mark.simulated

ROOT = Path(__file__).parents[2]
PER_OPERATION = 3
"""The number of vectors to run per operation. Running all of them would double the time of the vector tests."""


def run_fidelity_tests(*arguments: str) -> subprocess.CompletedProcess[str]:
    return run_pytest("tests/fidelity", "-q", "-p", "no:cacheprovider", *arguments, cwd=ROOT)


def corrupted(tmp_path: Path) -> dict[str, list[dict[str, Any]]]:
    """Returns a few runnable vectors of each operation, each with one expected value altered."""
    groups = json.loads((DATA / "vectors.json").read_text(encoding="utf-8"))
    run = {vector.id for vector in shared() if why_not_run(vector) is None}
    sample = {
        operation: [entry for entry in entries if entry["id"] in run][:PER_OPERATION]
        for operation, entries in groups.items()
        if operation != "_meta"
    }
    (tmp_path / "some.json").write_text(json.dumps({"_meta": {}, **sample}))
    result = subprocess.run(
        [sys.executable, "-m", "tests.tools.corrupt", tmp_path / "some.json"],
        cwd=ROOT,
        capture_output=True,
        text=True,
        check=True,
    )
    bad: dict[str, list[dict[str, Any]]] = json.loads(result.stdout)
    assert bad.pop("_meta") == {}
    assert all(
        now["expected"] != before["expected"] for op in sample for now, before in zip(bad[op], sample[op], strict=True)
    )
    return bad


@pytest.mark.exhaustive
def test_corrupted_vectors_fail_and_unknown_ones_are_reported(tmp_path: Path) -> None:
    bad = corrupted(tmp_path)
    election = {"strategy": "offline", "assignment": [1], "isr": [1], "live": [1]}
    bad["leader_election"].append({"id": "odd", "inputs": {**election, "moon": 1}, "expected": {"leader": 1}})
    bad["astrology"] = [{"id": "stars", "inputs": {}, "expected": {}}]
    file = tmp_path / "bad.json"
    file.write_text(json.dumps(bad))
    result = run_fidelity_tests("--kc-vectors", str(file))
    count = sum(map(len, bad.values())) - len(bad["astrology"])
    assert re.search(rf"^{count} failed(, \d+ deselected)? in", result.stdout, re.MULTILINE), result.stdout[-2000:]
    assert "unknown key 'moon': no leader_election vector has it, so it would be ignored" in result.stdout
    assert (
        "stars: unknown operation astrology; expected one of "
        in result.stdout.partition("vectors that were not run")[2]
    )


def test_documented_vector_is_valid(tmp_path: Path) -> None:
    page = (ROOT / "tests/fidelity/README.md").read_text(encoding="utf-8")
    (vectors,) = re.findall(r"```json\n(.*?)```", page, re.DOTALL)
    (tmp_path / "mine.json").write_text(vectors)
    (vector,) = load(tmp_path / "mine.json")
    assert (why_not_run(vector), unknown_key_errors(vector), problems(vector, observe(vector))) == (None, [], [])


@pytest.mark.slow
def test_unreadable_input_is_a_usage_error(tmp_path: Path) -> None:
    result = run_fidelity_tests("--kc-vectors", str(tmp_path / "missing.json"))
    assert result.returncode == 4
    assert "missing.json: cannot read the vector file" in result.stderr
    result = run_fidelity_tests("--kc-scenarios", str(tmp_path))
    assert result.returncode == 4
    assert "no recorded scenarios (*.json.gz) found" in result.stderr
