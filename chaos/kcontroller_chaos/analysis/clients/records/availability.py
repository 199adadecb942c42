"""Measures what producers experienced: their latency and errors over time, and how long they were not served."""

from collections import Counter, defaultdict
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from statistics import median_low
from typing import NamedTuple, NotRequired, TypedDict

from kcontroller_chaos.analysis.clients.records.downtime import Sender, downtimes, without_downtime
from kcontroller_chaos.analysis.clients.records.fault_effects import WriteResult
from kcontroller_chaos.analysis.clients.records.stuck import LastOutage
from kcontroller_chaos.analysis.faults import FaultPeriod, applied_faults
from kcontroller_chaos.analysis.intervals import ALWAYS, Span, merged
from kcontroller_chaos.analysis.tolerances import MAX_SILENCE_US, SLOW_ACK_US
from kcontroller_chaos.history.operations import INVOKE, OK, STOPPED, Operation
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.history import ProduceDisturbed

MAX_BUCKETS = 200
MIN_BUCKET_US = 100_000


class ClientSpan(TypedDict):
    """The produce or write operations that completed in one period. The latencies are those of the acknowledged ones."""

    from_us: int
    to_us: int
    ok: int
    errors: int
    p50_ms: float | None
    max_ms: float | None
    rejected: NotRequired[int]
    """The requests that a fault on Produce rejected or left unanswered, if there are any."""


class Send(NamedTuple):
    """A completed produce operation. One that the harness stopped is neither acknowledged nor failed."""

    sender: Sender
    partition: int | None
    from_us: int
    to_us: int
    acknowledged: bool
    failed: bool
    acks: int | None
    """None if a command did not print it."""

    @property
    def workload(self) -> str:
        return self.sender[0]


@dataclass(slots=True)
class Wait:
    """The time of producers on one partition since their first invocation after an acknowledgement."""

    from_us: int
    to_us: int
    senders: Collection[Sender] = ()
    failed: bool = False

    @property
    def is_outage(self) -> bool:
        return self.failed or self.to_us - self.from_us > SLOW_ACK_US

    def outages(self, history: History) -> list[Wait]:
        """Returns the outages in this wait.

        A fault on the producer splits the wait, and may have caused its error. Only long parts count then.
        """
        span = self.from_us, self.to_us
        parts = without_downtime(history, span, self.senders)
        waits = [self] if parts == [span] else [Wait(*part) for part in parts]
        return [wait for wait in waits if wait.is_outage]


class Availability:
    """Receives the steps of the produce operations that expect an acknowledgement."""

    def __init__(self) -> None:
        self._waits: dict[tuple[str, int, str, int], Wait] = {}
        self._outages: list[Wait] = []
        self._latencies: list[tuple[int, int]] = []
        """The completion time and the latency of each acknowledged operation."""
        self._errors_us: list[int] = []
        self._observed = defaultdict[Sender, list[Span]](list)
        """When each completed operation was in progress."""
        self.sends = defaultdict[str, list[Send]](list)
        """By topic."""
        self.results: list[WriteResult] = []

    def add_result(self, step: Operation, invoked_us: int) -> None:
        """Takes any step of a send, also if the client printed no invoke."""
        if step["type"] != INVOKE and step.get("error") != STOPPED:
            error = None if step["type"] == OK else step.get("error") or ""
            self.results.append(WriteResult(invoked_us, step["t_us"], error, not step.get("implied")))

    def add(self, step: Operation, invoked_us: int, *, by_command: bool = False) -> None:
        """Adds a step of a send to its wait.

        A command has one wait for each topic, because it may learn the partition only from the acknowledgement.
        """
        self.add_result(step, invoked_us)
        sender = step["workload"], step["process"]
        key = (*sender, step["topic"], -1 if by_command else step["partition"])
        t_us = step["t_us"]
        wait = self._waits.setdefault(key, Wait(invoked_us, t_us, [sender]))
        wait.to_us = t_us
        if step["type"] != INVOKE:
            self._observed[sender].append((invoked_us, t_us))
            is_ok = step["type"] == OK
            failed = not is_ok and step.get("error") != STOPPED
            send = Send(sender, step.get("partition"), invoked_us, t_us, is_ok, failed, step.get("acks"))
            self.sends[step["topic"]].append(send)
        if step["type"] == OK:
            self._latencies.append((t_us, t_us - invoked_us))
            if self._waits.pop(key).is_outage:
                self._outages.append(wait)
        elif step["type"] != INVOKE:
            self._errors_us.append(t_us)
            wait.failed = True

    def unavailable_s(self, history: History, last_outages: Sequence[LastOutage]) -> float | None:
        """Returns the length of the union of all outages, or None if no operation completed."""
        if not self._latencies and not self._errors_us and not any(last.doubt for last in last_outages):
            return None

        waits = [*self._outages, *self._waits.values()]
        waits += [Wait(*last.span, last.senders) for last in last_outages]
        outages = [outage for wait in waits for outage in wait.outages(history)]

        total_us = 0
        covered_us = 0
        for outage in sorted(outages, key=lambda outage: outage.from_us):
            total_us += max(0, outage.to_us - max(outage.from_us, covered_us))
            covered_us = max(covered_us, outage.to_us)
        return total_us / 1e6

    def missed(self, from_us: int, to_us: int) -> bool:
        """Whether an outage in this period would have gone unnoticed, although producers report outages."""
        if not self._observed or to_us - from_us <= SLOW_ACK_US:
            return False
        return not any(start <= to_us and from_us <= end for spans in self._observed.values() for start, end in spans)

    def hidden_faults(self, history: History) -> list[FaultPeriod]:
        """Returns the faults that passed, wholly or for long, while a producer was down and no other one sent."""
        down = merged(span for sender in self._observed for span in downtimes(history).get(sender, ()))
        if not down:
            return []
        observed: list[Span] = []
        for sender, spans in self._observed.items():
            for span in spans:
                observed += without_downtime(history, span, [sender])
        silences = ALWAYS.within(down).without(observed)

        hidden = []
        for fault in applied_faults(history):
            parts = silences.within([(fault.applied_us, fault.to_us)]).spans
            missed_us = max((end - start for start, end in parts), default=0)
            is_whole = missed_us == fault.to_us - fault.applied_us
            if missed_us > (SLOW_ACK_US if is_whole else MAX_SILENCE_US):
                hidden.append(fault)
        return hidden

    def spans(self, history: History) -> list[ClientSpan]:
        untimed_errors_us = [
            result.to_us for result in self.results if result.error is not None and not result.is_timed
        ]
        spans = client_spans(self._latencies, [*self._errors_us, *untimed_errors_us])
        for event in history.of(ProduceDisturbed) if spans else ():
            span = spans[min(event["t_us"] // spans[0]["to_us"], len(spans) - 1)]
            span["rejected"] = span.get("rejected", 0) + 1
        return spans


def client_spans(latencies: Sequence[tuple[int, int]], errors_us: Sequence[int]) -> list[ClientSpan]:
    """Returns at most `MAX_BUCKETS` equal periods, from the start of the run to the last completion.

    `latencies` has the completion time and the latency of each acknowledged operation.
    """
    last_us = max((*errors_us, *(t_us for t_us, _ in latencies)), default=None)
    if last_us is None:
        return []
    width_us = (last_us // (MAX_BUCKETS * MIN_BUCKET_US) + 1) * MIN_BUCKET_US
    errors = Counter(t_us // width_us for t_us in errors_us)
    by_bucket = defaultdict[int, list[float]](list)
    for t_us, latency_us in latencies:
        by_bucket[t_us // width_us].append(latency_us / 1000)
    return [
        ClientSpan(
            from_us=bucket * width_us,
            to_us=(bucket + 1) * width_us,
            ok=len(by_bucket[bucket]),
            errors=errors[bucket],
            p50_ms=median_low(by_bucket[bucket]) if by_bucket[bucket] else None,
            max_ms=max(by_bucket[bucket], default=None),
        )
        for bucket in range(last_us // width_us + 1)
    ]
