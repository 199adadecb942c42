"""Every recorded scenario of tests/data/twin, or of another directory (--kc-scenarios), on our controller, step by step."""

from __future__ import annotations

import asyncio
from copy import deepcopy
from dataclasses import replace
from pathlib import Path

import pytest

from kcontroller_chaos.mutants.preferred_election_loop import MUTANT
from pytest_kcontroller.seams import installed
from pytest_kcontroller.wire.errors import ErrorCode
from tests.fidelity.scenarios.explained import EXPLAINED_STEPS, explained, seen_in
from tests.fidelity.scenarios.real import play_real
from tests.fidelity.scenarios.records import Difference, Entry, Record, compare, differences, shared_records
from tests.fidelity.scenarios.simulated import play_simulated


def _unexplained(record: Record, log: list[Entry]) -> list[str]:
    return [str(difference) for difference in compare(record, log, explained(record))]


def test_in_simulated_time(simulated: Record, tmp_path: Path) -> None:
    log = play_simulated(simulated, tmp_path)
    assert _unexplained(simulated, log) == []
    if any(simulated is record for record in shared_records()):
        needed = {one.what: one.records[simulated.name] for one in EXPLAINED_STEPS if simulated.name in one.records}
        assert seen_in(simulated, differences(simulated, log)) == needed


@pytest.mark.parametrize("name", ["1001", "1018", "1031", "1033"])
def test_with_kafkas_own_rule_put_back_there_is_no_difference_to_explain(name: str, tmp_path: Path) -> None:
    """Not the ones in which it never ends: those have no end to be compared with."""
    record = next(record for record in shared_records() if record.name == name)
    with installed(MUTANT):
        log = play_simulated(record, tmp_path)
    others = [one for one in EXPLAINED_STEPS if one.mutant != MUTANT.name]
    assert len(others) < len(EXPLAINED_STEPS)
    found = differences(record, log)
    assert [d for d in found if not any(one.differs(record, d) for one in others)] == []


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
def test_for_real(real: Record, tmp_path: Path) -> None:
    assert _unexplained(real, asyncio.run(play_real(real, tmp_path))) == []
