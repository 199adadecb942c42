"""Each campaign in this directory reproduces a bug or a false alarm that a hunt found. All must hold."""

from __future__ import annotations

import json
from dataclasses import replace
from pathlib import Path

import pytest

from kcontroller_chaos import search
from kcontroller_chaos.checking import Outcome
from kcontroller_chaos.search.describe import detail_lines

pytestmark = pytest.mark.simulated

PLUGINS = ("tests.tools.cordon", "docs.examples.demote.demote")


@pytest.mark.parametrize("file", sorted(Path(__file__).parent.glob("*.toml")), ids=lambda file: file.stem)
def test_fixed_bug_stays_fixed(file: Path) -> None:
    spec = search.RunSpec.from_file(file, backend="sim", keep=False)
    for run in search.run(spec, spec.load_campaign().seeds, executor=search.InProcessExecutor()):
        assert run.verdict == Outcome.HELD, "\n".join(detail_lines(run))


@pytest.mark.parametrize("file", sorted(Path(__file__).parent.glob("schedules/*.toml")), ids=lambda file: file.stem)
def test_shrunk_schedule_holds(file: Path) -> None:
    """These finds depend on exact times, so each campaign has its actions in a JSON Lines file of the same name."""
    spec = search.RunSpec.from_file(file, backend="sim", keep=False, plugins=PLUGINS)
    lines = file.with_suffix(".jsonl").read_text(encoding="utf-8").splitlines()
    schedule = search.StoredSchedule(spec.seed, tuple(map(json.loads, lines)))
    (run,) = search.run(replace(spec, schedule=schedule), [spec.seed], executor=search.InProcessExecutor())
    assert run.verdict == Outcome.HELD, "\n".join(detail_lines(run))
