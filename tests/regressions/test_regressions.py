"""Each campaign in this directory reproduces a bug or a false alarm that a hunt found.

All must hold, and each must prove that it still reaches its bug (proofs.py).
"""

import json
from dataclasses import replace
from pathlib import Path

import pytest

from kcontroller_chaos import search
from kcontroller_chaos.checking import Outcome
from kcontroller_chaos.search.describe import detail_lines
from tests.regressions.proofs import PROOFS, NotChecked, Violates

pytestmark = pytest.mark.simulated

PLUGINS = ("tests.tools.cordon", "docs.examples.demote.demote")
FILES = sorted(Path(__file__).parent.rglob("*.toml"))
MISSED = "the run no longer reaches its bug; adjust its times, or find a schedule that does"


def cases(kind: type) -> list:
    """Returns the campaign files whose proof is of this kind, as parameters."""
    return [pytest.param(file, id=file.stem) for file in FILES if isinstance(PROOFS.get(file.stem), kind)]


def run_case(file: Path) -> list[search.RunSummary]:
    """Returns a run for each seed. A find in `schedules` depends on exact times, so a JSON Lines file has its actions."""
    if file.parent.name == "schedules":
        spec = search.RunSpec.from_file(file, backend="sim", keep=False, plugins=PLUGINS)
        lines = file.with_suffix(".jsonl").read_text(encoding="utf-8").splitlines()
        spec = replace(spec, schedule=search.StoredSchedule(spec.seed, tuple(map(json.loads, lines))))
    else:
        spec = search.RunSpec.from_file(file, backend="sim", keep=False)
    return list(search.run(spec, spec.load_campaign().seeds, executor=search.InProcessExecutor()))


def test_each_campaign_has_a_proof() -> None:
    assert sorted(file.stem for file in FILES) == sorted(PROOFS), "give each campaign one entry in proofs.py"


@pytest.mark.parametrize("file", FILES, ids=lambda file: file.stem)
def test_fixed_bug_stays_fixed(file: Path) -> None:
    for run in run_case(file):
        assert run.verdict == Outcome.HELD, "\n".join(detail_lines(run))


@pytest.mark.parametrize("file", cases(Violates))
def test_reintroduced_bug_is_found(file: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    proof = PROOFS[file.stem]
    proof.mutant(monkeypatch)
    for run in run_case(file):
        assert proof.invariant in run.violated, "\n".join([MISSED, *detail_lines(run)])


@pytest.mark.parametrize("file", cases(NotChecked))
def test_run_needs_its_excuse(file: Path) -> None:
    proof = PROOFS[file.stem]
    for run in run_case(file):
        (result,) = (entry for entry in run.invariants if entry["name"] == proof.invariant)
        assert any(entry.startswith(proof.entry) for entry in result.get("unchecked", ())), MISSED
