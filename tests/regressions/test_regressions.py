"""Each campaign in this directory reproduces a bug or a false alarm that a hunt found. All must hold."""

from __future__ import annotations

from pathlib import Path

import pytest

from kcontroller_chaos import search
from kcontroller_chaos.checking import Outcome
from kcontroller_chaos.search.describe import detail_lines

pytestmark = pytest.mark.simulated


@pytest.mark.parametrize("file", sorted(Path(__file__).parent.glob("*.toml")), ids=lambda file: file.stem)
def test_fixed_bug_stays_fixed(file: Path) -> None:
    spec = search.RunSpec.from_file(file, backend="sim", keep=False)
    for run in search.run(spec, spec.load_campaign().seeds, executor=search.InProcessExecutor()):
        assert run.verdict == Outcome.HELD, "\n".join(detail_lines(run))
