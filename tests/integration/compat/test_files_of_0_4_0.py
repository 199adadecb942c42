"""The other files in the archive of release 0.4.0 give the results that they gave then."""

from dataclasses import replace
from pathlib import Path

import pytest

from kcontroller_chaos.search import InProcessExecutor, RunSpec, StoredRun, regression, run
from pytest_kcontroller.cli import main
from tests.tools.stored_runs import unpacked


@pytest.fixture(autouse=True)
def released(tmp_path_factory: pytest.TempPathFactory, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(unpacked("0.4.0", tmp_path_factory.mktemp("released")))


@pytest.mark.slow
@pytest.mark.simulated
def test_the_regression_test_and_the_shrunk_campaign_still_violate() -> None:
    (found,) = Path("zombie").iterdir()
    test = regression.spec_in((found / "test_zombie_seed_1.py").read_text())
    for spec in (test, RunSpec.from_file(found / "shrunk.toml", backend="sim", mutant=test.mutant)):
        assert "no-stale-epoch-write" in run(replace(spec, keep=False), executor=InProcessExecutor())[0].violated


@pytest.mark.simulated
def test_the_recording_without_a_format_is_equal() -> None:
    assert main(["conform", "--scenarios", "conformance"]) == 0


@pytest.mark.slow
def test_the_run_of_a_program_replays_with_its_verdict() -> None:
    stored = StoredRun.load(next(Path("kazoo-election").iterdir()))
    assert stored.reproduced_by(run(replace(stored.spec, program_directory=str(Path.cwd())))[0])
