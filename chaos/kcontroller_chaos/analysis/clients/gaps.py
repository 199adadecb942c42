"""Divides a partition's time into the gaps between its acknowledgements, and finds the outage in each.

    ack     send----error     send--------ack
     |<------------------ gap ------------->|
     | idle |<----------- outage ---------->|
                        | idle |

The partition cannot have been unserved for longer than the gap. Nothing is known about it while its producers are idle.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from operator import attrgetter

from kcontroller_chaos.analysis.clients.availability import Send, Wait
from kcontroller_chaos.analysis.clients.downtime import without_downtime
from kcontroller_chaos.analysis.intervals import ALWAYS, FOREVER, Span
from kcontroller_chaos.analysis.tolerances import SLOW_ACK_US
from kcontroller_chaos.history.read import History


@dataclass(frozen=True, slots=True)
class Period:
    """A time in which a partition acknowledged nothing."""

    partition: str
    from_us: int
    to_us: int
    idle: Sequence[Span]
    """The parts in which no send was under way. A gap that is too short for an outage is idle as a whole."""

    @property
    def length_us(self) -> int:
        return self.to_us - self.from_us

    @property
    def idle_us(self) -> int:
        return sum(end - start for start, end in self.idle)

    @property
    def longest_idle_us(self) -> int:
        return max((end - start for start, end in self.idle), default=0)


@dataclass(frozen=True, slots=True)
class Outage(Period):
    unfinished: bool
    """Whether no acknowledgement followed."""


@dataclass(frozen=True, slots=True)
class Gap(Period):
    outages: Sequence[Outage] = ()
    """There are several only if a fault on the producer has split its wait."""


def find_gaps(history: History, partition: str, sends: Sequence[Send], period: Span) -> Iterator[Gap]:
    """Yields the gaps of one partition in `period`. The last one includes the sends that end after the period."""
    sends = sorted(_without_abandoned(sends), key=attrgetter("from_us"))
    starts_us = [send.from_us for send in sends]
    errors_us = sorted(send.to_us for send in sends if send.failed)
    acks = sorted((send for send in sends if send.acknowledged), key=attrgetter("to_us"))

    from_us, end_us = period
    served_us = -FOREVER  # a send no longer shows an outage once a later one is acknowledged
    for ack in acks:
        has_error = bisect_right(errors_us, ack.to_us) > bisect_right(errors_us, from_us)
        if has_error or ack.to_us - from_us > SLOW_ACK_US:
            recent = sends[bisect_left(starts_us, served_us) : bisect_right(starts_us, ack.to_us)]
            yield _gap(history, partition, recent, (from_us, ack.to_us), is_last=False)
        else:
            yield Gap(partition, from_us, ack.to_us, idle=[(from_us, ack.to_us)])
        from_us = ack.to_us
        served_us = max(served_us, ack.from_us)

    recent = sends[bisect_left(starts_us, served_us) :]
    end_us = max(end_us, from_us, *(send.to_us for send in recent))
    yield _gap(history, partition, recent, (from_us, end_us), is_last=True)


def _without_abandoned(sends: Sequence[Send]) -> list[Send]:
    """A send that got no result was abandoned, and did not hang, if a later one was acknowledged."""
    last_served_us = max((send.from_us for send in sends if send.acknowledged), default=-FOREVER)
    return [send for send in sends if send.acknowledged or send.failed or send.from_us >= last_served_us]


def _gap(history: History, partition: str, sends: Sequence[Send], span: Span, *, is_last: bool) -> Gap:
    from_us, to_us = span
    waiting = [send for send in sends if send.to_us > from_us]
    if not waiting:
        return Gap(partition, from_us, to_us, idle=[span])

    busy: list[Span] = []
    for send in waiting:
        busy += without_downtime(history, (send.from_us, send.to_us), [send.sender])
    idle = ALWAYS.within([span]).without(busy)

    wait = Wait(
        from_us=max(from_us, waiting[0].from_us),
        to_us=min(to_us, max(send.to_us for send in waiting)),
        senders={send.sender for send in waiting},
        failed=any(send.failed and send.to_us <= to_us for send in waiting),
    )
    outages = []
    for part in wait.outages(history):
        idle_in_part = idle.within([(part.from_us, part.to_us)]).spans
        outages.append(Outage(partition, part.from_us, part.to_us, idle_in_part, unfinished=is_last))
    return Gap(partition, from_us, to_us, idle.spans, outages)
