"""Replays every recording in tests/data/twin (or --kc-scenarios) and compares each step."""

from __future__ import annotations

import asyncio
from copy import deepcopy
from dataclasses import replace
from pathlib import Path

import pytest

from kcontroller_chaos.mutants.preferred_election_loop import MUTANT
from pytest_kcontroller.seams import installed
from pytest_kcontroller.wire.errors import ErrorCode
from tests.fidelity.scenarios.explained import EXPLAINED_STEPS, explained, first_steps
from tests.fidelity.scenarios.real import replay_real
from tests.fidelity.scenarios.records import Difference, Entry, Record, compare, differences, shared_records
from tests.fidelity.scenarios.simulated import replay_simulated


def _unexplained(record: Record, log: list[Entry]) -> list[str]:
    return [str(difference) for difference in compare(record, log, explained(record))]


def test_in_simulated_time(simulated: Record, tmp_path: Path) -> None:
    log = replay_simulated(simulated, tmp_path)
    assert _unexplained(simulated, log) == []
    if any(simulated is record for record in shared_records()):
        needed = {
            known.what: known.records[simulated.name] for known in EXPLAINED_STEPS if simulated.name in known.records
        }
        assert first_steps(simulated, differences(simulated, log)) == needed


@pytest.mark.parametrize("name", ["1001", "1018", "1031", "1033"])
def test_mutant_reproduces_kafkas_preferred_election_bug(name: str, tmp_path: Path) -> None:
    """Excludes recordings in which Kafka never settles, because they have no final state to compare."""
    record = next(record for record in shared_records() if record.name == name)
    with installed(MUTANT):
        log = replay_simulated(record, tmp_path)
    others = [known for known in EXPLAINED_STEPS if known.mutant != MUTANT.name]
    assert len(others) < len(EXPLAINED_STEPS)
    found = differences(record, log)
    assert [d for d in found if not any(known.differs(record, d) for known in others)] == []


def test_stale_offline_replicas_are_explained_only_after_a_rejected_alter_partition() -> None:
    accepted = next(record for record in shared_records() if record.name == "9009")
    rejected = deepcopy(accepted)
    rejected.log[21]["ans"][2][0][1][0][1] = int(ErrorCode.INELIGIBLE_REPLICA)
    theirs = accepted.log[21]["cache"]["101"]["t2-0"]
    offline = Difference(21, "metadata of 101 t2-0", theirs, theirs | {"offline": [103]})
    assert explained(rejected)(offline)
    assert not explained(accepted)(offline)
    assert not explained(rejected)(replace(offline, ours=theirs | {"leader": 103}))


@pytest.mark.slow
def test_with_real_processes(real: Record, tmp_path: Path) -> None:
    assert _unexplained(real, asyncio.run(replay_real(real, tmp_path))) == []
