"""The `offline` selector elects a leader whenever a live in-sync replica exists.

Detects an `offline` selector that returns `None` where the built-in selector would elect a live in-sync replica. The
partition stays offline until its next election. Declining an unclean election is no violation, nor is `None` for any
other election reason.

A selector that declines on purpose, for example below a minimum ISR size, also violates this invariant. To accept that
in a campaign, add an `[[expected]]` entry with `invariant = "offline-selector-elects"`.
"""

from __future__ import annotations

from kcontroller_chaos.checking import SAFETY, Verdict
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants import Invariant
from pytest_kcontroller.model.election import ElectionReason
from pytest_kcontroller.model.history import SelectorCalled, SelectorNoLeader


class OfflineSelectorElects(Invariant):
    name = "offline-selector-elects"
    kind = SAFETY
    expected = "the offline selector leaves no partition without a leader while an in-sync replica is live"
    source = "kafka.controller.PartitionLeaderElectionAlgorithms.offlinePartitionLeaderElection"

    def check(self, history: History) -> Verdict:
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
