"""Finds the time in which a recovery waited for a node that was down (docs/figures.md, Overlapping faults)."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from functools import cached_property

from kcontroller_chaos.analysis.facts.periods import Tenure
from kcontroller_chaos.analysis.facts.replay import facts_of
from kcontroller_chaos.analysis.faults import FaultPeriod, fault_periods
from kcontroller_chaos.analysis.health.impairments import Impairment, Part
from kcontroller_chaos.analysis.health.model import Health
from kcontroller_chaos.analysis.intervals import ALWAYS, FOREVER, Span, merged
from kcontroller_chaos.effects import Exit, LinkCut, Pause, ZooKeeperDown
from kcontroller_chaos.faults import _shapes
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.history import ProcessExited

_SHAPES = {
    "partition:halves": _shapes.halves,
    "partition:majority": _shapes.majority,
    "partition:minority": _shapes.minority,
    "partition:majorities-ring": _shapes.majorities_ring,
    "partition:bridge": _shapes.bridge,
}
"""These faults declare all links unreliable, and do not record which ones they cut."""


class Waits:
    """Only a fault that certainly prevents the work counts, so that latency or an unreliable link hides no slow recovery."""

    def __init__(self, history: History) -> None:
        self._history = history
        self._facts = facts_of(history)
        self._health = Health(history)
        self._by_leader: dict[int, list[Span]] = {}

    def for_controller(self, from_us: int, to_us: int) -> list[Span]:
        """Returns the parts of this period in which no controller could write to ZooKeeper."""
        links = (
            link._replace(start_us=start_us, end_us=end_us)
            for term in self._facts.controllers
            for link in self._health.impairments(Part.ZOOKEEPER, node=term.node)
            for start_us, end_us in _within([(link.start_us, link.end_us)], term.start_us, term.end_us)
        )
        return _after_round_trip(_within(self._no_writer, from_us, to_us), links)

    def for_leader(self, broker: int, from_us: int, to_us: int) -> list[Span]:
        """Returns the parts of this period in which the controller and the broker could not exchange a request."""
        if broker not in self._by_leader:
            tenures = self._facts.brokers.get(broker, [])
            down = [span for one in tenures for span in self._halts(one, Part.PROCESS)]
            down += _gaps(tenures) + self._without_controller(Part.PROCESS)
            for term in (one for one in self._facts.controllers if one.node not in (None, broker)):
                down += _within(self._blocks(term.node, Part.CONTROL, peer=broker), term.start_us, term.end_us)
            self._by_leader[broker] = merged(down)
        if not (spans := _within(self._by_leader[broker], from_us, to_us)):
            return []
        nodes = [term.node for term in self._facts.controllers if term.start_us <= to_us and from_us <= term.end_us]
        links = (link for node in nodes for link in self._health.impairments(Part.CONTROL, node=node, peer=broker))
        return _after_round_trip(spans, links)

    def for_shutdown(self, broker: int, elected_us: int) -> list[Span]:
        """Returns the time before an election for a controlled shutdown that a healing began, at an unrecorded time."""
        injected = (one for one in fault_periods(self._history) if Exit(graceful=True) in one.effects)
        asked = any(broker in one.nodes and one.asked_us <= elected_us <= one.to_us for one in injected)
        return [] if asked else [(0, elected_us)]

    @cached_property
    def _no_writer(self) -> list[Span]:
        return self._without_controller(Part.PROCESS, Part.ZOOKEEPER)

    def _without_controller(self, *parts: Part) -> list[Span]:
        """The owner of /controller lacks one of these parts, or there is no owner and no broker that could become one."""
        terms = self._facts.controllers
        registrations = [one for own in self._facts.brokers.values() for one in own]
        vacant = ALWAYS.within(_gaps(terms) if registrations else ())
        for one in registrations:
            able = ALWAYS.without(self._halts(one, Part.PROCESS, Part.ZOOKEEPER)).within([(one.start_us, one.end_us)])
            vacant = vacant.without(able.spans)
        return merged((*vacant.spans, *(span for term in terms for span in self._halts(term, *parts))))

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
            if fault.has(Pause, LinkCut) or ZooKeeperDown() in fault.effects or self._separates(fault, node, peer):
                yield fault.applied_us, fault.to_us

    def _separates(self, fault: FaultPeriod, node: int | None, peer: int | None) -> bool:
        if (shape := _SHAPES.get(fault.kind)) is None:
            return False
        target = fault.nodes[0]
        known = {broker for broker, own in self._facts.brokers.items() for one in own if one.start_us <= fault.asked_us}
        return any({node, peer} == set(pair) for pair in shape(target, sorted(known - {target})))


def waited_us(waits: Iterable[Span], from_us: int, to_us: int) -> int:
    """Returns how much of this period the waits cover."""
    return sum(end - start for start, end in merged(_within(waits, from_us, to_us)))


def _after_round_trip(waits: Iterable[Span], links: Iterable[Impairment]) -> list[Span]:
    """Shortens each wait by the latency on these links, because a message in transit would have taken that long anyway."""
    delays = {(one.start_us, one.end_us, one.delay.round_trip_us(0)) for one in links if one.delay is not None}
    shortened = (
        (start + sum(delay_us for from_us, to_us, delay_us in delays if from_us <= start < to_us), end)
        for start, end in waits
    )
    return [(start, end) for start, end in shortened if start < end]


def _gaps(tenures: list[Tenure]) -> list[Span]:
    """Returns the periods without the znode, after it first existed."""
    starts = [*(one.start_us for one in tenures[1:]), FOREVER]
    return [(one.end_us, start_us) for one, start_us in zip(tenures, starts, strict=False) if one.end_us < start_us]


def _within(spans: Iterable[Span], from_us: int, to_us: int) -> list[Span]:
    parts = ((max(start, from_us), min(end, to_us)) for start, end in spans)
    return [(start, end) for start, end in parts if start < end]
