"""Plays every built-in recording (or those of --kc-scenarios) on the built-in controller."""

from pathlib import Path

import pytest

from kcontroller_chaos.conformance import describe
from kcontroller_chaos.conformance.checking import Controller, Outcome, check_recording
from kcontroller_chaos.conformance.deliberate import DELIBERATE
from kcontroller_chaos.conformance.recordings import Recording, read_recordings


def causes_in(recording: Recording, controller: Controller, directory: Path) -> set[str]:
    """Asserts that the results are equal, and returns the situations of the deliberate differences."""
    result = check_recording(recording, controller, directory)
    assert result.outcome is Outcome.EQUAL, "\n".join([describe.headline(result), *describe.detail_lines(result)])
    return {one.cause.situation for one in result.comparison.excused.values()}


@pytest.mark.simulated
def test_in_simulated_time(simulated: Recording, tmp_path: Path) -> None:
    cited = {one.situation for one in DELIBERATE if simulated.name in one.recordings}
    assert causes_in(simulated, Controller(), tmp_path) >= cited


@pytest.mark.slow
@pytest.mark.simulated
@pytest.mark.parametrize("name", ["1001", "1018", "1033"])
def test_mutant_reproduces_kafkas_preferred_election_bug(name: str, tmp_path: Path) -> None:
    (recording,) = read_recordings(names=[name])
    assert causes_in(recording, Controller(mutant="PREFERRED-ELECTION-LOOP"), tmp_path) == set()


@pytest.mark.slow
def test_with_real_processes(real: Recording, tmp_path: Path) -> None:
    causes_in(real, Controller(processes=True), tmp_path)
