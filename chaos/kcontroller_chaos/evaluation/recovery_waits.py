"""Finds the time in which a recovery waited for a node that was down (docs/figures.md, Overlapping faults)."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from functools import cached_property

from kcontroller_chaos.analysis.facts.periods import Tenure
from kcontroller_chaos.analysis.facts.replay import facts_of
from kcontroller_chaos.analysis.faults import fault_periods
from kcontroller_chaos.analysis.health.impairments import Part
from kcontroller_chaos.analysis.health.model import Health
from kcontroller_chaos.analysis.intervals import ALWAYS, FOREVER, Span, merged
from kcontroller_chaos.effects import Exit, LinkCut, Pause, ZooKeeperDown
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.history import ProcessExited


class Waits:
    """Only a fault that certainly prevents the work counts, so that latency or an unreliable link hides no slow recovery."""

    def __init__(self, history: History) -> None:
        self._history, self._facts, self._health = history, facts_of(history), Health(history)
        self._by_leader: dict[int, list[Span]] = {}

    def waited_us(self, from_us: int, to_us: int, for_leaders: Iterable[Span] = ()) -> int:
        """Returns how much of this period was spent waiting for a controller, or in the periods `for_leaders`."""
        return sum(end - start for start, end in merged(_within((*self._controller, *for_leaders), from_us, to_us)))

    def for_leader(self, broker: int, from_us: int, to_us: int) -> list[Span]:
        """Returns the parts of this period in which the broker was down, or cut off from the controller."""
        if broker not in self._by_leader:
            tenures = self._facts.brokers.get(broker, [])
            down = [span for one in tenures for span in self._halts(one, Part.PROCESS)]
            down += _gaps(tenures)
            for term in (one for one in self._facts.controllers if one.node not in (None, broker)):
                down += _within(self._blocks(term.node, Part.CONTROL, peer=broker), term.start_us, term.end_us)
            self._by_leader[broker] = merged(down)
        return _within(self._by_leader[broker], from_us, to_us)

    def for_shutdown(self, broker: int, elected_us: int) -> list[Span]:
        """Returns the time before an election for a controlled shutdown that a healing began, at an unrecorded time."""
        injected = (one for one in fault_periods(self._history) if Exit(graceful=True) in one.effects)
        asked = any(broker in one.nodes and one.asked_us <= elected_us <= one.to_us for one in injected)
        return [] if asked else [(0, elected_us)]

    @cached_property
    def _controller(self) -> list[Span]:
        """The owner of /controller cannot work, or there is no owner and no broker that could become one."""
        terms, registrations = self._facts.controllers, [one for own in self._facts.brokers.values() for one in own]
        vacant = ALWAYS.within(_gaps(terms) if registrations else ())
        for one in registrations:
            able = ALWAYS.without(self._halts(one, Part.PROCESS, Part.ZOOKEEPER)).within([(one.start_us, one.end_us)])
            vacant = vacant.without(able.spans)
        halts = (span for term in terms for span in self._halts(term, Part.PROCESS, Part.ZOOKEEPER))
        return merged((*vacant.spans, *halts))

    def _halts(self, tenure: Tenure, *parts: Part) -> list[Span]:
        """Returns when the znode's owner had exited, or a fault blocked one of these parts."""
        if tenure.node is None:
            return []
        exits = (event["t_us"] for event in self._history.of(ProcessExited) if event["node"] == tenure.node)
        dead = ((t_us, FOREVER) for t_us in exits if t_us > tenure.start_us)
        return _within((*dead, *self._blocks(tenure.node, *parts)), tenure.start_us, tenure.end_us)

    def _blocks(self, node: int | None, *parts: Part, peer: int | None = None) -> Iterator[Span]:
        for one in self._health.impairments(*parts, node=node, peer=peer):
            if (fault := one.fault) is None or not fault.fired or one.delay is not None:
                continue
            if fault.has(Pause, LinkCut) or ZooKeeperDown() in fault.effects:
                yield fault.applied_us, fault.to_us


def _gaps(tenures: list[Tenure]) -> list[Span]:
    """Returns the periods without the znode, after it first existed."""
    starts = [*(one.start_us for one in tenures[1:]), FOREVER]
    return [(one.end_us, start_us) for one, start_us in zip(tenures, starts, strict=False) if one.end_us < start_us]


def _within(spans: Iterable[Span], from_us: int, to_us: int) -> list[Span]:
    parts = ((max(start, from_us), min(end, to_us)) for start, end in spans)
    return [(start, end) for start, end in parts if start < end]
