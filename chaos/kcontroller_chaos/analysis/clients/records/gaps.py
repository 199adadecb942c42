"""Divides a partition's time into the gaps between its acknowledgements, and finds the outage in each.

    ack     send----error     send--------ack
     |<------------------ gap ------------->|
     | idle |<----------- outage ---------->|
                        | idle |

The partition cannot have been unserved for longer than the gap. Nothing is known about it while its producers are idle.
"""

from bisect import bisect_right
from collections import defaultdict, deque
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from operator import attrgetter

from kcontroller_chaos.analysis.clients.records.availability import Send, Wait
from kcontroller_chaos.analysis.clients.records.downtime import downtimes, without_downtime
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


class _Backlog:
    """Selects the sends that decide each gap. A producer can have thousands under way during thousands of gaps.

    `sends` are in the order of their starts, and the gaps must be asked for in order too. Senders with equal
    downtime form one group, because a command can have thousands of threads.
    """

    def __init__(self, history: History, sends: Sequence[Send]) -> None:
        self._downtimes = downtimes(history)
        self._unsent = deque(sends)
        self._under_way = defaultdict[tuple[Span, ...], deque[Send]](deque)
        """Only the sends that outlast all later ones of their group, so the first one ends last."""

    def during(self, span: Span, served_us: int) -> list[Send]:
        """Returns each group's last send to end, and the sends that start in the span.

        Only the sends from `served_us` on count.
        """
        from_us, to_us = span
        self._start_until(from_us)
        earlier = []
        for downtime, sends in list(self._under_way.items()):
            while sends and sends[0].from_us < served_us:
                sends.popleft()
            if sends and sends[0].to_us > from_us:
                earlier.append(sends[0])
            else:
                del self._under_way[downtime]
        return earlier + self._start_until(to_us)

    def _start_until(self, t_us: int) -> list[Send]:
        started = []
        while self._unsent and self._unsent[0].from_us <= t_us:
            send = self._unsent.popleft()
            downtime = tuple(self._downtimes.get(send.sender, ()))
            sends = self._under_way[downtime]
            while sends and sends[-1].to_us <= send.to_us:
                sends.pop()
            sends.append(send)
            started.append(send)
        return started


def find_gaps(history: History, partition: str, sends: Sequence[Send], period: Span) -> Iterator[Gap]:
    """Yields the gaps of one partition in `period`. The last one includes the sends that end after the period."""
    sends = sorted(_without_abandoned(sends), key=attrgetter("from_us"))
    backlog = _Backlog(history, sends)
    errors = sorted((send for send in sends if send.failed), key=attrgetter("to_us"))
    errors_us = [send.to_us for send in errors]
    acks = sorted((send for send in sends if send.acknowledged), key=attrgetter("to_us"))

    from_us, end_us = period
    served_us = -FOREVER  # a send no longer shows an outage once a later one is acknowledged
    for ack in acks:
        failed = errors[bisect_right(errors_us, from_us) : bisect_right(errors_us, ack.to_us)]
        if failed or ack.to_us - from_us > SLOW_ACK_US:
            recent = backlog.during((from_us, ack.to_us), served_us)
            recent += [send for send in failed if send.from_us >= served_us]
            yield _gap(history, partition, recent, (from_us, ack.to_us), is_last=False)
        else:
            yield Gap(partition, from_us, ack.to_us, idle=[(from_us, ack.to_us)])
        from_us = ack.to_us
        served_us = max(served_us, ack.from_us)

    recent = [send for send in sends if send.from_us >= served_us]
    end_us = max(end_us, from_us, *(send.to_us for send in recent))
    yield _gap(history, partition, recent, (from_us, end_us), is_last=True)


def _without_abandoned(sends: Sequence[Send]) -> list[Send]:
    """Returns the sends that were not abandoned.

    A send that got no result was abandoned, and did not hang, if a later one was acknowledged.
    """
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
        from_us=max(from_us, min(send.from_us for send in waiting)),
        to_us=min(to_us, max(send.to_us for send in waiting)),
        senders={send.sender for send in waiting},
        failed=any(send.failed and send.to_us <= to_us for send in waiting),
    )
    outages = []
    for part in wait.outages(history):
        idle_in_part = idle.within([(part.from_us, part.to_us)]).spans
        outages.append(Outage(partition, part.from_us, part.to_us, idle_in_part, unfinished=is_last))
    return Gap(partition, from_us, to_us, idle.spans, outages)
