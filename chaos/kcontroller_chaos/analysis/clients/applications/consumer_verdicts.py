"""Decides at the end of a run whether each consumer has handled its input, lost records, stalled, or was still working."""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from functools import lru_cache
from typing import NamedTuple

from kcontroller_chaos.analysis.clients.applications.activity import relayed_activity
from kcontroller_chaos.analysis.clients.applications.channels import Channel, Input, Lane, Stall
from kcontroller_chaos.analysis.clients.applications.consumers import FIRST_SCHEMA, replay
from kcontroller_chaos.analysis.clients.applications.expectation import records_of
from kcontroller_chaos.analysis.clients.applications.progress import Progress
from kcontroller_chaos.analysis.clients.applications.skips import Trail
from kcontroller_chaos.analysis.clients.records.commands import missing_feature
from kcontroller_chaos.analysis.clients.records.values import (
    as_text,
    describe_misprint,
    is_misprinted,
    quote_value,
    with_base64,
)
from kcontroller_chaos.analysis.faults import all_fault_periods, describe_faults
from kcontroller_chaos.analysis.intervals import FOREVER, seconds
from kcontroller_chaos.checking import Outcome, Verdict
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.history import TrafficProduced, TrafficRequests, WorkloadRespawned
from pytest_kcontroller.utils.text import printable
from pytest_kcontroller.utils.wording import abridge, pluralize

MAX_EXAMPLE_CHARS = 80
BEGAN_LATE = "began to read after that"
_BUFFER_HINT = "if it only buffers its steps, flush stdout after each line"


class Judgement(NamedTuple):
    """The result of one channel."""

    consumer: Progress
    channel: Channel
    verdict: Verdict
    missing: int = 0
    """The due messages that it has not handled."""
    passed: int = 0
    """Those of them that it went past."""
    not_due: frozenset[bytes] = frozenset()
    """The other messages that it has not handled."""


@lru_cache(maxsize=1)  # the invariants and the figures use the same history
def consumer_verdicts(history: History) -> ConsumerVerdicts:
    return ConsumerVerdicts(history)


def combine(verdicts: Sequence[Verdict], idle: str) -> Verdict:
    """Returns the first violation, or else the first doubt. `idle` is the reason if nothing was checked."""
    checks = sum(verdict.checks for verdict in verdicts)
    unchecked = [note for verdict in verdicts for note in verdict.unchecked]
    for outcome in (Outcome.VIOLATED, Outcome.UNKNOWN):
        if found := [verdict for verdict in verdicts if verdict.verdict == outcome]:
            more = further_findings(len(found) - 1)
            return replace(found[0], checks=checks, seen=found[0].seen + more).except_for(unchecked)
    return Verdict.of(checks, idle).except_for(unchecked)


def further_findings(count: int) -> str:
    """Returns what follows the first finding. That often ends in a list of faults, which a bare number would continue."""
    return f" ({pluralize(count, 'further finding')})" if count else ""


class ConsumerVerdicts:
    def __init__(self, history: History) -> None:
        self.consumers, self.logs = replay(history)
        self.has_times = history.schema >= FIRST_SCHEMA
        self.all = []
        for consumer in self.consumers.all.values():
            for channel in filter(consumer.is_checked, consumer.channels):
                self.all.append(_Judge(history, self, consumer, channel).judge())
        self.of_steps = [judgement for judgement in self.all if judgement.channel.entry is None]
        """Those of the topics in `consumes`."""


class _Judge:
    def __init__(self, history: History, run: ConsumerVerdicts, consumer: Progress, channel: Channel) -> None:
        self._history = history
        self._run = run
        self._consumer = consumer
        self._channel = channel
        self._who = f"the consumer {consumer.application.describe(consumer.name)}"
        self._lanes = [lane for _, lane in sorted(channel.lanes.items())]
        self._missing = {lane: consumer.missing(channel, lane) for lane in self._lanes}
        self._passed = {
            lane: [message for message in missing if message.offset < lane.reached]
            for lane, missing in self._missing.items()
        }

    def judge(self) -> Judgement:
        channel = self._channel
        too_early = {lane: self._consumer.too_early(lane) for lane in self._lanes}
        missing = _identities(self._missing.values())
        not_due = (_identities(too_early.values()) | (channel.late.keys() - channel.handled.keys())) - missing
        checks = len(channel.places.keys() - not_due)

        verdict = self._verdict(checks)
        if begins := [
            f"{lane.partition} up to offset {early[-1].offset}" for lane, early in too_early.items() if early
        ]:
            verdict = verdict.except_for([f"{abridge(begins)}, because {self._consumer.name} {BEGAN_LATE}"])
        if late := len(channel.late.keys() & not_due):
            what = f"{pluralize(late, 'message')} of {channel.source!r} from after the wait for {self._consumer.name}"
            verdict = verdict.except_for([what])
        passed = len(_identities(self._passed.values()))
        return Judgement(self._consumer, channel, verdict, len(missing), passed, frozenset(not_due))

    def _verdict(self, checks: int) -> Verdict:
        consumer = self._consumer
        if why := self._why_unreadable() or self._why_output_elsewhere():
            return Verdict.unknown(why)
        is_late = (consumer.first_us or 0) > self._run.consumers.faults.first_us
        if consumer.first_us is None or (is_late and not consumer.has_start):  # at `latest`, it may skip the rest
            return Verdict.unknown(self._explain_no_start())
        if any(self._missing.values()) and (why := self._why_unreadable_alternative()):
            return Verdict.unknown(why)
        if violation := self._violation(checks):
            return violation

        if behind := next((lane for lane in self._lanes if self._missing[lane]), None):
            state = "had exited" if consumer.has_exited else "was still working when the run's time ended"
            hint = "" if consumer.has_exited else "; lower the input's `rate`, or increase `overtime_s`"
            lacks = self._lack(behind, self._missing[behind][0], sum(map(len, self._missing.values())) - 1)
            return Verdict.unknown(f"{self._who} {state}: {lacks}; {self._story(consumer.last_us)}{hint}")
        if is_late:
            return Verdict.unknown(self._explain_no_start())
        if why := self._why_unfollowed():
            return Verdict.unknown(why)
        if not checks:
            return Verdict.unknown(f"no record of {self._channel.source!r} was due for {self._who}")
        return Verdict.of(0 if consumer.shows_only_commits(self._channel) else checks)

    def _why_unreadable(self) -> str:
        channel = self._channel
        logs = self._run.logs.get(channel.source)
        if not logs or self._consumer.stopped_us == FOREVER:
            return f"the run ended before it had read {channel.source!r}"
        for log in logs.values():
            if log.doubt and not log.end:  # what follows an open transaction is not due
                return log.doubt
        if self._consumer.shows_only_commits(channel):
            if len(groups := self._run.consumers.groups_of(self._consumer)) > 1:
                what = f"several groups read {channel.source!r} ({abridge(sorted(groups))})"
                return f"{what}, so commits do not show the progress of {self._who}; set its `group`, or add `expect`"
        elif channel.entry is None:
            records = [record for log in logs.values() for record in (*log.records, *log.aborted)]
            stored = {None if record.value is None else as_text(record.value) for record in records}
            printed: set[str | None] = set(map(as_text, channel.handled))
            if is_misprinted(printed, stored, stored - printed - {None}):
                return describe_misprint(self._who, channel.source)
        elif channel.outputs and channel.places and not channel.has_match:
            if self._history.of(TrafficRequests) and channel.source not in self._run.consumers.fetched:
                return self._explain_no_start()  # the output is older, or from another input
            remedy = "give `produce` a `value` with {n}, or set the entry's `identity`"
            if channel.entry.by_number:
                remedy = "put {n} in a field that the service passes on as text"
            return f"no message in {self._output} matches a record of {channel.source!r}; {remedy}"
        return ""

    def _why_output_elsewhere(self) -> str:
        """An output topic that stays empty may be misnamed, if a topic that nothing checks got records."""
        entry = self._channel.entry
        if entry is None or entry.command or self._channel.outputs or not any(self._missing.values()):
            return ""
        unchecked = relayed_activity(self._history.of(TrafficProduced)).acknowledged_topics
        for consumer in self._run.consumers.all.values():
            unchecked -= {*consumer.application.input_topics, *consumer.application.outputs}
        if not unchecked:
            return ""
        topics = abridge([repr(topic) for topic in sorted(unchecked)])
        return f"nothing arrived in {self._output}, but a client wrote to {topics}; check the name of the output topic"

    def _why_unfollowed(self) -> str:
        """Nothing has waited for a record that only the final read returned."""
        channel = self._channel
        final_us = self._run.consumers.final_reads_us.get(channel.source, FOREVER)
        for identity, (seen_us, tp) in channel.late.items():
            if self._run.has_times and seen_us >= final_us and identity not in channel.handled:
                what = f"{self._who} lacks a record of {tp}, which the run could not follow"
                return f"{what}: the partition was unreadable, or was added during the run"
        return ""

    def _why_unreadable_alternative(self) -> str:
        """The missing messages may be in a topic that has them in another form, such as Base64."""
        entry = self._channel.entry
        if entry is None or not entry.by_number:
            return ""
        for topic in entry.outputs:
            records = records_of(self._run.logs.get(topic, {}))
            if records and not any(entry.identities(record, self._run.consumers.numbers) for record in records):
                what = f"none of the {pluralize(len(records), 'message')} in {topic!r} has the number of an input"
                return f"{what}, so they may be the missing ones; keep the key or a header with {{n}} as text"
        return ""

    def _explain_no_start(self) -> str:
        consumer = self._consumer
        channel = self._channel
        if why := missing_feature(self._history, has_consumed=consumer.has_start):
            return f"{self._who} processed nothing, and {why}"
        inputs = records_of(self._run.logs[channel.source])
        if not channel.places and inputs and channel.entry is not None and channel.entry.where:
            example = printable(as_text(inputs[0].value or b""), MAX_EXAMPLE_CHARS)
            return f"no record of {channel.source!r} matches `where` ({channel.entry.where!r}); the first is {example}"
        if not channel.places:
            why = f"{channel.source!r} got no message"
        elif consumer.has_exited:
            why = "it exited"
        elif not consumer.has_start:
            why = "check its Kafka address and its topic; if it needs longer to start, increase `ready_s`"
        elif consumer.application.group and not self._run.consumers.groups_of(consumer):
            readers = abridge(sorted(self._run.consumers.groups[channel.source])) or "no group"
            why = f"its `group` is {consumer.application.group!r}, but {channel.source!r} was read by {readers}"
        elif channel.entry is not None:
            why = f"it fetched, but nothing arrived in {self._output}"
        else:
            why = f"it fetched, but printed no `consume` step; add `expect`, or set its `group`; {_BUFFER_HINT}"
        return f"{self._who} showed no progress before the faults: {why}; {self._log}"

    def _violation(self, checks: int) -> Verdict | None:
        has_exited = self._consumer.has_exited
        stalls = {lane: lane.stall for lane in self._lanes if lane.stall and not self._was_flushed(lane, lane.stall)}
        is_final = has_exited or self._consumer.had_its_time  # an output that the run has seen can be gone in the end
        for lane in self._lanes if is_final else stalls:
            if self._passed[lane]:
                return self._lost(lane, checks)
        for lane, stall in stalls.items():
            return self._stalled(lane, stall, checks)
        for lane in self._lanes:
            if has_exited and self._missing[lane] and self._channel.entry is not None:
                others = sum(map(len, self._missing.values())) - 1
                seen = f"{self._who} exited, and {self._lack(lane, self._missing[lane][0], others)}"
                last_us = self._consumer.last_us
                seen += f"; {self._story(last_us)}"
                return self._violated(checks, seen, lane, self._missing[lane][0], last_us, last_us)
        return None

    def _was_flushed(self, lane: Lane, stall: Stall) -> bool:
        """Whether it wrote all the rest when the run stopped it, as a sink does that waits for a full batch."""
        if self._consumer.restarted_us >= stall.t_us:  # the next process did that
            return False
        handled_us = self._channel.handled.get(stall.waiting.identity) or [FOREVER]
        return not self._missing[lane] and handled_us[0] > self._consumer.stopped_us

    def _lost(self, lane: Lane, checks: int) -> Verdict:
        first = self._passed[lane][0]
        count = len(_identities(self._passed.values()))
        trail = Trail(lane.trail)
        skip = trail.skip_of(first.offset)
        if not self._channel.outputs:
            how = f"it committed its input, but no output appeared at all; {self._log}"
        elif skip is None:
            last_us = lane.trail[-1][0] if lane.trail else 0
            went = "committed a later offset" if first.offset < lane.position.committed else "handled a later message"
            how = f"it has {went}; {self._story(last_us)}"
        else:
            went = f"{'started' if skip.is_start else 'went on'} at offset {skip.offset} at {seconds(skip.to_us)}"
            how = f"it {went}; before that, {self._story(skip.from_us, skip.to_us)}"
        seen = f"{self._who} lost {pluralize(count, 'message')}: {self._lack(lane, first)}; {how}"
        if self._channel.entry is None and self._consumer.restarts:
            seen += f"; {_BUFFER_HINT}"
        if skip is None:
            return self._violated(checks, seen, lane, first, first.written_us, None)
        return self._violated(checks, seen, lane, first, skip.to_us, skip.from_us or None)

    def _stalled(self, lane: Lane, stall: Stall, checks: int) -> Verdict:
        what = f"{self._who} stalled: at {seconds(stall.t_us)}, {self._lack(lane, stall.waiting)}"
        patience = f"it made no progress there for {stall.patience_us / 1e6:.0f} s without a fault"
        story = self._story(stall.progress_us or 0, stall.t_us)
        hint = "if it may pause for that long, increase `catch_up_s`"
        if self._channel.entry is None and self._consumer.prints_steps:
            hint += f"; {_BUFFER_HINT}"
        respawns = [event for event in self._history.of(WorkloadRespawned) if event["workload"] == self._consumer.name]
        if exits := [event for event in respawns if (stall.progress_us or 0) <= event["t_us"] <= stall.t_us]:
            hint = f"meanwhile it exited {pluralize(len(exits), 'time')}, and {exits[-1]['log']} may say why"
        seen = f"{what}; {patience}; {story}; {hint}"
        return self._violated(checks, seen, lane, stall.waiting, stall.t_us, stall.progress_us)

    def _violated(
        self, checks: int, seen: str, lane: Lane, first: Input, t_us: int, progress_us: int | None
    ) -> Verdict:
        tp = lane.partition
        witness = {
            "consumer": self._consumer.name,
            "topic": tp.topic,
            "partition": tp.partition,
            "offset": first.offset,
            "value": as_text(first.identity),
            "count": len(_identities(self._missing.values())),
            "t_us": t_us,
            "progress_us": progress_us,
        }
        return Verdict.violated(checks, seen=seen, where=f"{tp}, offset {first.offset}", witness=with_base64(witness))

    def _lack(self, lane: Lane, first: Input, others: int = 0) -> str:
        more = f" and {others:,} more" if others else ""
        message = f"{quote_value(as_text(first.identity))} from {lane.partition} offset {first.offset}{more}"
        if self._channel.entry is not None:
            return f"{self._output} lacks {message}"
        return f"it has not {'processed' if self._consumer.prints_steps else 'committed'} {message}"

    def _story(self, last_us: int, until_us: int = FOREVER) -> str:
        """Names the last progress, the faults since, and the log."""
        periods = all_fault_periods(self._history)
        since = dict.fromkeys(str(fault) for fault in periods if fault.to_us >= last_us and fault.asked_us <= until_us)
        last = f"its last progress was at {seconds(last_us)}" if last_us else "it had no progress there"
        faults = describe_faults(self._history, last_us, last_us)
        if any(last_us < fault.asked_us <= until_us for fault in periods):
            faults = f"followed by {abridge(list(since), ' and ', limit=5)}"
        return f"{last}, {faults}; {self._log}"

    @property
    def _log(self) -> str:
        return f"see logs/{self._consumer.name}-*.log"

    @property
    def _output(self) -> str:
        entry = self._channel.entry
        assert entry is not None
        return f"the output of `{printable(entry.command)}`" if entry.command else " or ".join(map(repr, entry.outputs))


def _identities(groups: Iterable[Iterable[Input]]) -> set[bytes]:
    return {message.identity for messages in groups for message in messages}
