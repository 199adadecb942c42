"""The `offline` selector elects a leader whenever a live in-sync replica exists."""

from __future__ import annotations

from kcontroller_chaos.checking import SAFETY, Verdict
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants import Invariant
from pytest_kcontroller.model.election import ElectionReason
from pytest_kcontroller.model.history import SelectorCalled, SelectorNoLeader

FIRST_SCHEMA = 3


class OfflineSelectorElects(Invariant):
    name = "offline-selector-elects"
    kind = SAFETY
    expected = "the offline selector leaves no partition without a leader while an in-sync replica is live"
    source = "kafka.controller.PartitionLeaderElectionAlgorithms.offlinePartitionLeaderElection"

    def check(self, history: History) -> Verdict:
        if history.schema < FIRST_SCHEMA:
            return Verdict.of(0, "the release that stored the run did not record `selector.no-leader`")
        checks = sum(one["calls"] for one in history.of(SelectorCalled) if one["reason"] == ElectionReason.OFFLINE)
        missed = history.of(SelectorNoLeader)
        if not missed:
            return Verdict.of(checks)
        first, count = missed[0], sum(event["affected"] for event in missed)
        partition = f"{first['topic']}-{first['partition']}"
        seen = (
            f"{first['plugin']} chose no leader in {count} election{'' if count == 1 else 's'} with a live in-sync "
            f"replica; the first: broker {first['candidate']} could have led {partition}"
        )
        witness = {key: first[key] for key in ("plugin", "topic", "partition", "candidate", "t_us", "writer")}
        return Verdict.violated(checks, seen=seen, where=f"{partition}, on {first['writer']}", witness=witness)
