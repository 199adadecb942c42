"""Notes the replaced leaders that clients could still reach. A real client can stay with one for longer than ours."""

from collections.abc import Collection, Iterator

from kcontroller_chaos.analysis.facts.replay import facts_of
from kcontroller_chaos.analysis.faults import FaultPeriod, applied_faults
from kcontroller_chaos.analysis.intervals import ALWAYS, FOREVER, Stretches
from kcontroller_chaos.analysis.tolerances import SLOW_ACK_US
from kcontroller_chaos.effects import CLIENT, ZOOKEEPER, LinkCut, LinkEffect, Pause
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.cluster import NO_LEADER, TopicPartition
from pytest_kcontroller.model.history import ProcessExited
from pytest_kcontroller.utils.wording import abridge


def stale_leader_notes(history: History, unmeasured: Collection[str]) -> Iterator[str]:
    """Yields one note for all faults. The leaders of the `unmeasured` topics and partitions do not count."""
    replacements = list(_replacements(history, unmeasured))
    lengths_us: dict[str, int] = {}
    for fault in applied_faults(history):
        if any(effect.link == ZOOKEEPER for effect in fault.effects_of(LinkEffect)):
            for node in fault.nodes:
                replaced_us = [t_us for leader, t_us in replacements if leader == node]
                length_us = _stale_us(history, fault, node, replaced_us)
                lengths_us[fault.name] = max(length_us, lengths_us.get(fault.name, 0))
    longest_first = sorted(lengths_us.items(), key=lambda entry: -entry[1])
    if periods := [f"for {length_us / 1e6:.0f} s during {name}" for name, length_us in longest_first if length_us]:
        yield (
            f"a leader that lost {history.coordinator} stayed reachable for clients {abridge(periods, limit=3)}; "
            "Kafka's clients can stay with such a broker until the fault ends or `metadata.max.age.ms` passes, so measure "
            "with your own client (see the source checkout's docs/3-reference/campaigns.md#measure-with-your-own-client)"
        )


def _replacements(history: History, unmeasured: Collection[str]) -> Iterator[tuple[int, int]]:
    """Yields a partition's former leader and the time, whenever another broker takes over."""
    leaders: dict[TopicPartition, int] = {}
    for change in facts_of(history).states:
        is_measured = change.tp.topic not in unmeasured and str(change.tp) not in unmeasured
        if is_measured and change.state is not None and change.state.leader != NO_LEADER:
            if leaders.setdefault(change.tp, change.state.leader) != change.state.leader:
                yield leaders[change.tp], change.write.t_us
            leaders[change.tp] = change.state.leader


def _stale_us(history: History, fault: FaultPeriod, node: int, replaced_us: Collection[int]) -> int:
    """Returns how long clients could reach the node without ZooKeeper, or 0 unless they could once it was replaced."""
    tenures = facts_of(history).brokers.get(node, ())
    expired_us = min((tenure.end_us for tenure in tenures if tenure.end_us >= fault.asked_us), default=FOREVER)
    returns_us = [tenure.start_us for tenure in tenures if tenure.start_us > expired_us]
    exits_us = [event["t_us"] for event in history.of(ProcessExited) if event["node"] == node]
    until_us = min([fault.to_us, *returns_us, *(t_us for t_us in exits_us if t_us >= fault.asked_us)])
    stale_from_us = min((t_us for t_us in replaced_us if t_us >= expired_us), default=FOREVER)
    reachable = _reachable(history, node)
    if reachable.free_us(min(stale_from_us, until_us), until_us) <= SLOW_ACK_US:
        return 0
    return reachable.free_us(fault.applied_us if fault.cuts_off(node) else expired_us, until_us)


def _reachable(history: History, node: int) -> Stretches:
    """Returns when no fault paused the node or cut it off from clients."""
    silent = []
    for fault in applied_faults(history):
        if node in fault.nodes and (fault.has(Pause) or any(cut.link == CLIENT for cut in fault.effects_of(LinkCut))):
            silent.append(fault.possible)
    return ALWAYS.without(silent)
