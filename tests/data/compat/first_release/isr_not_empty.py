"""A partition's in-sync replica set is never empty: even an unclean leader is in sync with itself."""

from __future__ import annotations

from kcontroller_chaos.checking import SAFETY, WRITES, Verdict, is_state, writes
from kcontroller_chaos.history import History

KIND = SAFETY
EXPECTED = "at least one replica in every ISR that is written"
SOURCE = "kafka.controller.PartitionLeaderElectionAlgorithms"


def check(history: History) -> Verdict:
    checks = 0
    for write in writes(history):
        if write.type not in WRITES or not is_state(write.path):
            continue
        checks += 1
        if not write.json["isr"]:
            witness = write.witness(isr=[])
            return Verdict(
                verdict="violated", checks=checks, expected=EXPECTED, seen="none", where=write.where, witness=witness
            )
    return Verdict.of(checks, EXPECTED)
