"""Collects the outages of all partitions, and gives each fault the longest (docs/4-internals/figures.md)."""

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from itertools import chain
from operator import attrgetter
from typing import NotRequired, TypedDict

from kcontroller_chaos.analysis.clients.records.availability import Send
from kcontroller_chaos.analysis.clients.records.gaps import Gap, Outage, find_gaps
from kcontroller_chaos.analysis.clients.records.lifetimes import clip_sends, find_lifetimes
from kcontroller_chaos.analysis.clients.records.timeouts import request_timeouts_s, session_timeout_s
from kcontroller_chaos.analysis.facts.replay import facts_of
from kcontroller_chaos.analysis.faults import FaultPeriod, all_fault_periods
from kcontroller_chaos.analysis.intervals import ALWAYS, Span
from kcontroller_chaos.analysis.tolerances import MAX_SILENCE_US, RECORD_SLACK_US, RESUMPTION_US, SLOW_ACK_US
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.history import AdminInvoke


class LongestOutage(TypedDict):
    """The longest outage during a fault, or outside all faults if `fault` is None."""

    fault: str | None
    kind: str | None
    mode: str | None
    outage_us: int | None
    """0 if the producers had no outage, and None if they could have missed a longer one."""
    partition: str | None
    from_us: int | None
    unfinished: bool
    until_healed: NotRequired[bool]
    """Present if the outage ended with the healing of this fault, so that a longer fault may cause a longer one."""


class OutageSummary(TypedDict):
    """`outages` in verdicts.json."""

    longest: list[LongestOutage]
    resolution_us: int
    topics_without_producer: list[str]
    request_timeouts_s: NotRequired[list[float | None]]
    """The distinct request timeouts of the producers. None stands for one that is not known, as for a `command`."""
    session_timeout_s: NotRequired[float | None]


class PartitionOutages:
    """What the producers of a run show about each partition. `sends` has at least one send for each of its topics."""

    def __init__(self, history: History, sends: Mapping[str, Sequence[Send]]) -> None:
        self._history = history
        self._faults = [fault for fault in all_fault_periods(history) if fault.fault is not None]
        self._period = self._measured_period(sends)
        self._workloads = {send.workload for of_topic in sends.values() for send in of_topic}
        self.gaps: list[Gap] = []
        """The gaps that have or could hide an outage, and the longest of each partition."""
        self.outages: list[Outage] = []
        self.by_workload = defaultdict[str, list[Outage]](list)
        """For partitions with several workloads: the outages that each would have measured alone."""
        self.acks_all_gaps: list[Gap] = []
        """For partitions with mixed `acks`: the gaps of the sends with acks=all alone."""
        self.undivided: list[str] = []
        """The topics whose producers did not report partitions, so that one partition's outage can go unnoticed."""

        partitions = defaultdict[str, set[int]](set)
        for change in facts_of(history).topics:
            partitions[change.name].update(change.partitions)
        self.without_producer = sorted(name for name in partitions if name not in sends and not name.startswith("__"))
        """Topics, and single partitions of the other topics."""
        lifetimes = find_lifetimes(history)
        self._lifetimes = {topic: lifetimes.get(topic, ALWAYS.spans) for topic in sends}
        for topic in sorted(sends):
            self._add_topic(topic, sends[topic], partitions[topic])
        self._idle = [span for gap in self.gaps for span in gap.idle]
        self._idle.sort(key=lambda span: span[1] - span[0], reverse=True)

    @property
    def longest(self) -> Outage | None:
        return _longest(self.outages)

    @property
    def longest_s(self) -> float | None:
        """The length of the longest outage, or None if the producers could have missed a longer one."""
        longest_us = self.longest.length_us if self.longest else 0
        on_cluster = [fault for fault in self._faults if not fault.on_workload]
        return None if self._may_have_missed(on_cluster, self.longest) else longest_us / 1e6

    @property
    def resolution_us(self) -> int:
        """The longest time for which the producers of a partition were idle."""
        return max((end - start for start, end in self._idle), default=0)

    def faults_during(self, outage: Outage) -> list[FaultPeriod]:
        return [fault for fault in self._faults if fault.asked_us < outage.to_us and outage.from_us <= fault.to_us]

    def summary(self) -> OutageSummary:
        during = defaultdict[str | None, list[Outage]](list)
        for outage in self.outages:
            names = [fault.fault for fault in self.faults_during(outage)]
            for name in names or [None]:
                during[name].append(outage)

        by_name = defaultdict[str | None, list[FaultPeriod]](list)  # a fault has a period for each of its nodes
        for fault in self._faults:
            by_name[fault.fault].append(fault)

        entries = []
        for name, periods in by_name.items():
            longest = _longest(during[name])
            entry = _entry(periods[0], longest)
            if longest is not None and any(self._ended_with_healing(longest, period) for period in periods):
                entry["until_healed"] = True
            if self._may_have_missed(periods, longest) or not any(map(self._had_topic, periods)):
                entry = _entry(periods[0], None)
                entry["outage_us"] = None
            entries.append(entry)
        if during[None]:
            entries.append(_entry(None, _longest(during[None])))
        return OutageSummary(
            longest=entries,
            resolution_us=self.resolution_us,
            topics_without_producer=self.without_producer,
            request_timeouts_s=request_timeouts_s(self._history, self._workloads),
            session_timeout_s=session_timeout_s(self._history),
        )

    def _ended_with_healing(self, outage: Outage, fault: FaultPeriod) -> bool:
        if outage.unfinished or not -RECORD_SLACK_US <= outage.to_us - fault.end_us <= RESUMPTION_US:
            return False
        # A broker that restarts early is ready only once its old session expires. That expiry then ends the outage.
        brokers = facts_of(self._history).brokers
        expiries_us = [tenure.end_us for node in fault.nodes for tenure in brokers.get(node, ())]
        return not any(0 <= outage.to_us - expiry_us <= SLOW_ACK_US for expiry_us in expiries_us)

    def _measured_period(self, sends: Mapping[str, Sequence[Send]]) -> Span:
        """Returns the time from the first send or fault to the last send, healing or admin action."""
        times_us = [send.from_us for of_topic in sends.values() for send in of_topic]
        for fault in self._faults:
            times_us += [fault.applied_us, fault.to_us]
        actions_us = [event["t_us"] for event in self._history.of(AdminInvoke)]
        return min(times_us), max(times_us + actions_us)

    def _add_topic(self, topic: str, sends: Sequence[Send], partitions: set[int]) -> None:
        by_partition = defaultdict[int, list[Send]](list)
        unplaced = []
        for send in sends:
            number = 0 if partitions == {0} else send.partition
            if number is None:
                unplaced.append(send)
            else:
                by_partition[number].append(send)

        for number in sorted(by_partition):
            self._add_gaps(topic, f"{topic}-{number}", by_partition[number])
        if unplaced:  # they show only the outages of the topic as a whole
            self._add_gaps(topic, topic, sends)

        unused = sorted(partitions - by_partition.keys())
        if unplaced and (unused or not by_partition):
            self.undivided.append(topic)
        else:
            self.without_producer += [f"{topic}-{number}" for number in unused]

    def _add_gaps(self, topic: str, name: str, sends: Sequence[Send]) -> None:
        gaps = self._find_gaps(topic, name, sends)
        longest = max(gaps, key=attrgetter("length_us"), default=None)
        for gap in gaps:
            self.outages += gap.outages
            if gap is longest or gap.outages or gap.length_us > SLOW_ACK_US:
                self.gaps.append(gap)

        workloads = sorted({send.workload for send in sends})
        if len(workloads) > 1:
            for workload in workloads:
                own = [send for send in sends if send.workload == workload]
                for gap in self._find_gaps(topic, name, own):
                    self.by_workload[workload] += gap.outages

        with_acks_all = _with_acks_all(sends)
        if 0 < len(with_acks_all) < len(sends):
            self.acks_all_gaps += self._find_gaps(topic, name, with_acks_all)

    def _find_gaps(self, topic: str, name: str, sends: Sequence[Send]) -> list[Gap]:
        first_us, last_us = self._period
        gaps: list[Gap] = []
        for from_us, to_us in self._lifetimes[topic]:
            if from_us <= last_us and first_us < to_us:
                clipped = list(clip_sends(sends, (from_us, to_us)))
                period = max(first_us, from_us), min(last_us, to_us)
                gaps += find_gaps(self._history, name, clipped, period)
        return gaps

    def _had_topic(self, fault: FaultPeriod) -> bool:
        """Whether any topic of the producers existed during the fault."""
        lifetimes = chain.from_iterable(self._lifetimes.values())
        return any(from_us <= fault.to_us and fault.asked_us < to_us for from_us, to_us in lifetimes)

    def _may_have_missed(self, faults: Iterable[FaultPeriod], longest: Outage | None) -> bool:
        """Whether the producers were idle during a fault for longer than they saw the outage `longest`."""
        seen_us = longest.length_us - longest.longest_idle_us if longest else 0
        return not self.gaps or bool(self.undivided) or any(self._was_idle(fault, seen_us) for fault in faults)

    def _was_idle(self, fault: FaultPeriod, least_us: int) -> bool:
        """Whether an idle time of over `least_us` contains the fault, or covers that much of it."""
        length_us = fault.to_us - fault.applied_us
        shortest_us = length_us if SLOW_ACK_US < length_us < MAX_SILENCE_US else MAX_SILENCE_US
        least_us = max(least_us, shortest_us)
        for start, end in self._idle:
            if end - start <= least_us:
                break
            contains_fault = start <= fault.applied_us and fault.to_us <= end
            if contains_fault or min(end, fault.to_us) - max(start, fault.applied_us) > least_us:
                return True
        return False


def _with_acks_all(sends: Sequence[Send]) -> list[Send]:
    """Returns the sends that are not known to have acks=1.

    A command may print `acks` only with its acknowledgements. If all of a sender's have 1, so have its errors.
    """
    only_acks_1 = {send.sender for send in sends if send.acks == 1}
    only_acks_1 -= {send.sender for send in sends if send.acknowledged and send.acks != 1}
    selected = []
    for send in sends:
        has_acks_1 = send.sender in only_acks_1 if send.acks is None else send.acks == 1
        if not has_acks_1:
            selected.append(send)
    return selected


def _longest(outages: Sequence[Outage]) -> Outage | None:
    return max(outages, key=attrgetter("length_us"), default=None)


def _entry(fault: FaultPeriod | None, outage: Outage | None) -> LongestOutage:
    return LongestOutage(
        fault=fault.fault if fault else None,
        kind=fault.request["fault_kind"] if fault else None,
        mode=fault.request.get("mode") if fault else None,
        outage_us=outage.length_us if outage else 0,
        partition=outage.partition if outage else None,
        from_us=outage.from_us if outage else None,
        unfinished=outage.unfinished if outage else False,
    )


def outage_text(length_us: int) -> str:
    """A producer samples too rarely for hundredths of a long outage to mean anything."""
    if length_us < 100_000:
        return f"{length_us / 1000:.0f} ms"
    return f"{length_us / 1e6:.2f} s" if length_us < 1_000_000 else f"{length_us / 1e6:,.1f} s"
