"""The `offline` selector elects a leader whenever a live in-sync replica exists.

Detects an `offline` selector that returns `None` where the built-in selector would elect a live in-sync replica. The
partition stays offline until its next election. Declining an unclean election is no violation, nor is `None` for any
other election reason.

A selector that declines on purpose, for example below a minimum ISR size, also violates this invariant. To accept that
in a campaign, add an `[[expected]]` entry with `invariant = "offline-selector-elects"`.
"""

from kcontroller_chaos.analysis.choices import declines
from kcontroller_chaos.analysis.failed_calls import call_witness
from kcontroller_chaos.analysis.violations import Violation, first_of
from kcontroller_chaos.checking import SAFETY, Verdict
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants import Invariant
from pytest_kcontroller.model.election import ElectionReason
from pytest_kcontroller.model.history import PluginChosen, SelectorCalled, SelectorNoLeader
from pytest_kcontroller.utils.wording import pluralize

FIRST_SCHEMA = 3


class OfflineSelectorElects(Invariant):
    name = "offline-selector-elects"
    kind = SAFETY
    expected = "the offline selector leaves no partition without a leader while an in-sync replica is live"
    source = "kafka.controller.PartitionLeaderElectionAlgorithms.offlinePartitionLeaderElection"

    def check(self, history: History) -> Verdict:
        if history.schema < FIRST_SCHEMA:
            return Verdict.of(0, "the release that stored the run did not record `selector.no-leader`")
        checks = sum(
            event["calls"] for event in history.of(SelectorCalled) if event["reason"] == ElectionReason.OFFLINE
        )
        count = sum(event["affected"] for event in history.of(SelectorNoLeader))
        elections = f"{pluralize(count, 'election')} with a live in-sync replica"
        chosen = history.of(PluginChosen)
        found: list[Verdict] = []
        for choice in declines(history):
            event = choice.event
            witness = {"plugin": choice.plugin, "topic": choice.tp.topic, "partition": choice.tp.partition}
            candidate = "such a replica"
            if (event["topic"], event["partition"]) == (choice.tp.topic, choice.tp.partition):
                witness["candidate"] = event["candidate"]
                candidate = f"broker {event['candidate']}"
            witness |= {"t_us": event["t_us"], "writer": event["writer"]}
            witness |= call_witness(choice.breach or {}, chosen)

            example = f"{'one' if found else 'the first'}: {candidate} could have led {choice.tp}"
            seen = f"{choice.plugin} chose no leader in {elections}; {example}"
            where = f"{choice.tp}, on {event['writer']}"
            found.append(
                Violation(checks=checks, seen=seen, where=where, witness=witness, aspect=choice.rule, span=choice.span)
            )
        return first_of(found, checks)
