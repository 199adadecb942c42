"""Lists the messages that an application lost, skipped, repeated or did not reach. No verdict depends on this."""

from collections.abc import Iterator
from typing import Literal, NamedTuple

from kcontroller_chaos.analysis.clients.applications.arrivals import arrivals
from kcontroller_chaos.analysis.clients.applications.consumer_verdicts import Judgement, consumer_verdicts
from kcontroller_chaos.analysis.clients.applications.skips import Trail
from kcontroller_chaos.analysis.clients.records.commands import applications
from kcontroller_chaos.analysis.clients.records.values import as_text
from kcontroller_chaos.checking import Outcome
from kcontroller_chaos.history.read import History


class Mishandled(NamedTuple):
    """`verb` says what happened at `times_us`."""

    state: Literal["lost", "skipped", "not handled", "repeated"]
    value: str
    partition: str | None = None
    offset: int | None = None
    verb: str = ""
    times_us: tuple[int, ...] = ()


def mishandled(history: History, workload: str) -> Iterator[Mishandled]:
    application = applications(history)[workload]
    for topic in application.outputs:
        for identity in arrivals(history).absent[topic]:
            yield Mishandled("lost", as_text(identity) if isinstance(identity, bytes) else str(identity))
    for result in consumer_verdicts(history).all:
        if result.consumer.name == workload:
            yield from _missing(result)
            yield from _repeated(result)


def _missing(result: Judgement) -> Iterator[Mishandled]:
    is_proven = result.verdict.verdict == Outcome.VIOLATED
    for lane in result.channel.lanes.values():
        trail = Trail(lane.trail)
        for message in result.consumer.missing(result.channel, lane):
            place = as_text(message.identity), str(lane.partition), message.offset
            is_skipped = is_proven and message.offset < lane.reached
            skip = trail.skip_of(message.offset) if is_skipped else None
            if skip is None:
                yield Mishandled(
                    "skipped" if is_skipped else "not handled", *place, "written at", (message.written_us,)
                )
            elif skip.is_start:
                yield Mishandled("skipped", *place, "passed before", (skip.to_us,))
            else:
                yield Mishandled("skipped", *place, "passed between", (skip.from_us, skip.to_us))


def _repeated(result: Judgement) -> Iterator[Mishandled]:
    channel = result.channel
    for identity, times_us in channel.handled.items():
        if len(times_us) > 1 and identity in channel.places:
            lane, message = channel.places[identity][0]
            place = as_text(identity), str(lane.partition), message.offset
            yield Mishandled("repeated", *place, "handled at", tuple(times_us[:2]))
