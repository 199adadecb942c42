"""Finds the time in which a recovery waited for a node that was down (docs/4-internals/figures.md, Overlapping faults)."""

from bisect import bisect_left, bisect_right
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property
from itertools import accumulate
from operator import itemgetter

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
"""These faults declare all links unreliable, and do not record which ones they cut.

So their cuts are computed again here. Recording them would not replace this table, because stored runs need it.
"""


class _Latency:
    """The sum of the round trip times that faults add on some links, at each time."""

    def __init__(self, links: Iterable[Impairment]) -> None:
        delays = {(link.start_us, link.end_us, link.delay.round_trip_us(0)) for link in links if link.delay is not None}
        changes = Counter[int]()
        for start_us, end_us, delay_us in sorted(delays):
            if start_us < end_us:
                changes[start_us] += delay_us
                changes[end_us] -= delay_us
        self._edges_us = sorted(changes)
        self._sums_us = list(accumulate((changes[t_us] for t_us in self._edges_us), initial=0))

    def shorten(self, waits: Iterable[Span]) -> list[Span]:
        """Shortens each wait by the latency at its start, because a message in transit would have taken that long anyway."""
        shortened = []
        for start, end in waits:
            latency_us = self._sums_us[bisect_right(self._edges_us, start)]
            if start + latency_us < end:
                shortened.append((start + latency_us, end))
        return shortened


class Waits:
    """Only a fault that certainly prevents the work counts, so that latency or an unreliable link hides no slow recovery."""

    def __init__(self, history: History) -> None:
        self._history = history
        self._facts = facts_of(history)
        self._health = Health(history)
        self._by_leader: dict[int, list[Span]] = {}
        self._blocked: dict[tuple[int | None, tuple[Part, ...], int | None], list[Span]] = {}
        self._latencies: dict[tuple[tuple[int | None, ...], int], _Latency] = {}

    def for_controller(self, from_us: int, to_us: int) -> list[Span]:
        """Returns the parts of this period in which no controller could write to ZooKeeper."""
        return self._zookeeper_latency.shorten(_cut(self._no_writer, from_us, to_us))

    def controller_wait_start_us(self, at_us: int) -> int:
        """Returns since when no controller could write at this time, or the time itself if one could."""
        index = bisect_right(self._no_writer, at_us, key=itemgetter(1))
        if index == len(self._no_writer):
            return at_us
        start_us, _ = self._no_writer[index]
        return min(max(start_us, 0), at_us)

    def for_leader(self, broker: int, from_us: int, to_us: int) -> list[Span]:
        """Returns the parts of this period in which the controller and the broker could not exchange a request."""
        if broker not in self._by_leader:
            self._by_leader[broker] = self._unreachable(broker)
        spans = _cut(self._by_leader[broker], from_us, to_us)
        if not spans:
            return []

        terms = self._facts.controllers
        nodes = tuple(dict.fromkeys(term.node for term in terms if term.start_us <= to_us and from_us <= term.end_us))
        if (nodes, broker) not in self._latencies:
            links = (link for node in nodes for link in self._health.impairments(Part.CONTROL, node=node, peer=broker))
            self._latencies[nodes, broker] = _Latency(links)
        return self._latencies[nodes, broker].shorten(spans)

    def for_shutdown(self, broker: int, elected_us: int) -> list[Span]:
        """Returns the time before an election for a controlled shutdown that a healing began, at an unrecorded time."""
        injected = (fault for fault in fault_periods(self._history) if Exit(graceful=True) in fault.effects)
        asked = any(broker in fault.nodes and fault.asked_us <= elected_us <= fault.to_us for fault in injected)
        return [] if asked else [(0, elected_us)]

    @cached_property
    def _zookeeper_latency(self) -> _Latency:
        """The latency on each controller's link to ZooKeeper, limited to its term."""
        links = []
        for term in self._facts.controllers:
            for link in self._health.impairments(Part.ZOOKEEPER, node=term.node):
                start_us = max(link.start_us, term.start_us)
                end_us = min(link.end_us, term.end_us)
                if start_us < end_us:
                    links.append(link._replace(start_us=start_us, end_us=end_us))
        return _Latency(links)

    def _unreachable(self, broker: int) -> list[Span]:
        """Returns when the broker or the controller was down, or a fault blocked the link between them."""
        tenures = self._facts.brokers.get(broker, [])
        down = _gaps(tenures) + self._without_controller(Part.PROCESS)
        for tenure in tenures:
            down += self._halts(tenure, Part.PROCESS)
        for term in self._facts.controllers:
            if term.node not in (None, broker):
                down += _within(self._blocks(term.node, Part.CONTROL, peer=broker), term.start_us, term.end_us)
        return merged(down)

    @cached_property
    def _no_writer(self) -> list[Span]:
        return self._without_controller(Part.PROCESS, Part.ZOOKEEPER)

    def _without_controller(self, *parts: Part) -> list[Span]:
        """The owner of /controller lacks one of these parts, or there is no owner and no broker that could become one."""
        terms = self._facts.controllers
        candidates = self._history.controllers or self._facts.brokers
        registrations = [tenure for node in candidates for tenure in self._facts.brokers.get(node, ())]
        vacant = ALWAYS.within(_gaps(terms) if registrations else ())
        for registration in registrations:
            halts = self._halts(registration, Part.PROCESS, Part.ZOOKEEPER)
            able = ALWAYS.without(halts).within([(registration.start_us, registration.end_us)])
            vacant = vacant.without(able.spans)

        halted = [span for term in terms for span in self._halts(term, *parts)]
        return merged((*vacant.spans, *halted))

    def _halts(self, tenure: Tenure, *parts: Part) -> list[Span]:
        """Returns when the znode's owner had exited, or a fault blocked one of these parts."""
        if tenure.node is None:
            return []
        exits = (event["t_us"] for event in self._history.of(ProcessExited) if event["node"] == tenure.node)
        dead = ((t_us, FOREVER) for t_us in exits if t_us > tenure.start_us)
        return _within((*dead, *self._blocks(tenure.node, *parts)), tenure.start_us, tenure.end_us)

    def _blocks(self, node: int | None, *parts: Part, peer: int | None = None) -> list[Span]:
        if (node, parts, peer) not in self._blocked:
            self._blocked[node, parts, peer] = list(self._find_blocks(node, parts, peer))
        return self._blocked[node, parts, peer]

    def _find_blocks(self, node: int | None, parts: Sequence[Part], peer: int | None) -> Iterator[Span]:
        for impairment in self._health.impairments(*parts, node=node, peer=peer):
            fault = impairment.fault
            if fault is None or not fault.fired or impairment.delay is not None:
                continue
            if fault.has(Pause, LinkCut) or ZooKeeperDown() in fault.effects or self._separates(fault, node, peer):
                yield fault.applied_us, fault.to_us

    def _separates(self, fault: FaultPeriod, node: int | None, peer: int | None) -> bool:
        shape = _SHAPES.get(fault.kind)
        if shape is None:
            return False

        target = fault.nodes[0]
        others = []
        for broker, tenures in self._facts.brokers.items():
            if broker != target and any(tenure.start_us <= fault.asked_us for tenure in tenures):
                others.append(broker)
        return any({node, peer} == set(pair) for pair in shape(target, sorted(others)))


def waited_us(waits: Iterable[Span], from_us: int, to_us: int) -> int:
    """Returns how much of this period the waits cover."""
    return sum(end - start for start, end in merged(_within(waits, from_us, to_us)))


def _gaps(tenures: list[Tenure]) -> list[Span]:
    """Returns the periods without the znode, after it first existed."""
    next_starts_us = [tenure.start_us for tenure in tenures[1:]] + [FOREVER]
    gaps = []
    for tenure, next_start_us in zip(tenures, next_starts_us, strict=False):
        if tenure.end_us < next_start_us:
            gaps.append((tenure.end_us, next_start_us))
    return gaps


def _cut(spans: Sequence[Span], from_us: int, to_us: int) -> list[Span]:
    """Like `_within`, for sorted and disjoint spans."""
    first = bisect_right(spans, from_us, key=itemgetter(1))
    last = bisect_left(spans, to_us, key=itemgetter(0))
    return _within(spans[first:last], from_us, to_us)


def _within(spans: Iterable[Span], from_us: int, to_us: int) -> list[Span]:
    parts = ((max(start, from_us), min(end, to_us)) for start, end in spans if start < to_us and from_us < end)
    return [(start, end) for start, end in parts if start < end]
