"""Shared code of faults that hit a number of requests, and then end by themselves.

A fault on Produce affects only clients. Each has its own hold point, so that overlapping ones keep their own counts.
"""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Sequence
from typing import TypeGuard

from kcontroller_chaos import effects
from kcontroller_chaos.faults._hold_points import HoldPointFault, has_exited, is_point_event, point_evidence
from kcontroller_chaos.feed import Event, writer_is
from kcontroller_chaos.injection import Evidence, Injection
from pytest_kcontroller.cluster.capabilities import HOLDS
from pytest_kcontroller.model.history import AnswerLost, ProduceDisturbed
from pytest_kcontroller.runtime.holds import produce_point

PRODUCE_WAIT_S = 30.0
"""How long a fault without a duration waits for Produce requests, before KC_TIMEOUT_SCALE."""
MAX_COUNT = 1_000_000_000
"""More requests than a run can send."""
_POLL_US = 20_000


class CountedFault(HoldPointFault):
    """Hits the next `count` requests that pass a hold point."""

    __slots__ = ()

    count: int

    @property
    @abstractmethod
    def on_produce(self) -> bool:
        """Whether the requests are those of producers."""

    def declared_effects(self) -> Sequence[effects.Effect]:
        return (effects.ProduceFailure(),) if self.on_produce else ()

    def armed_point(self, on: Injection) -> str:
        return produce_point(self.hold_point, _named_partition(on), on.fault) if self.on_produce else self.hold_point

    async def inject(self, on: Injection) -> None:
        await on.cluster.capability(HOLDS, on.node).lose(on.node, self.armed_point(on), self.count)

    async def observe(self, on: Injection) -> Evidence:
        """Waits for the node's event that the fault has hit a request."""
        return point_evidence(await on.feed.wait(lambda event: self._is_hit(event, on), since=on.since))

    async def verify_active(self, on: Injection) -> None:
        """Checks nothing: the fault ends by itself after `count` requests."""

    def within_s(self, on: Injection) -> float:
        least_s = HoldPointFault.within_s(self, on)
        if not self.on_produce:
            return least_s
        return PRODUCE_WAIT_S if on.duration_s is None else max(least_s, on.duration_s)

    async def wait_until_spent(self, on: Injection) -> None:
        """Waits until `count` requests are hit, or the fault has ended with the node's process."""
        hits = 0
        position = on.since
        while hits < self.count and not has_exited(on):
            await on.clock.sleep_us(_POLL_US)
            events = on.feed.events[position:]
            position += len(events)
            hits += sum(self._is_hit(event, on) for event in events)

    def explain_no_produce(self, members: Sequence[Injection]) -> str:
        """Says why a fault on Produce has hit no request."""
        partition = _named_partition(members[0])
        for on in members:
            for event in on.feed.events[on.since :]:
                if event["kind"] != ProduceDisturbed.kind or not writer_is(event["writer"], on.node):
                    continue
                other = event["point"].rpartition(":")[2]
                if other != on.fault and partition in (None, *event["partitions"]):
                    advice = "lower its `count`, or start this fault later"
                    return f"the overlapping fault {other} took the Produce requests, so {advice}"
        missed = ", so run a producer and target its leader, as in `leader-of:orders-0`"
        if partition is not None:
            missed = f" for {partition}, so name a partition that is written, or use `node:N` for all of a broker"
        return (
            f"the fault hit no Produce request{missed}; the fault does not follow a new leader, "
            "a restart of the broker ends it, an error after the append needs a successful write, "
            "and `acks=0` has no response to drop"
        )

    def _is_hit(self, event: Event, on: Injection) -> bool:
        kind = ProduceDisturbed.kind if self.on_produce else AnswerLost.kind
        return is_point_event(event, kind, self.armed_point(on), on.node)


def _named_partition(on: Injection) -> str | None:
    """Returns the partition of the target `leader-of:TOPIC-N`, without any leading zeros."""
    name, _, partition = on.target.partition(":")
    topic, _, number = partition.rpartition("-")
    return f"{topic}-{int(number)}" if name == "leader-of" else None


def is_on_produce(fault: object) -> TypeGuard[CountedFault]:
    """Whether this is a fault on Produce. Without a duration or `until`, it lasts until its `count` is spent."""
    return isinstance(fault, CountedFault) and fault.on_produce
