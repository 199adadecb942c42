"""After a controller failover, a broker that was dead throughout leads no partition and is in no ISR.

The last member of an ISR stays in it, but not as the leader. A broker is dead if ZooKeeper's log shows it as
unregistered from the election up to the latest transaction that the controller had seen when the failover completed.

A broker that dies while there is no controller triggers no event, so the next controller must detect it.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import pairwise

from kcontroller_chaos.analysis.facts.replay import facts_of
from kcontroller_chaos.analysis.intervals import FOREVER
from kcontroller_chaos.analysis.violations import Violation, first_of
from kcontroller_chaos.checking import SAFETY, Verdict
from kcontroller_chaos.history.read import Event, History
from kcontroller_chaos.invariants import Invariant
from pytest_kcontroller.model.history import ControllerFailover


class DeadBrokersLeaveIsr(Invariant):
    name = "dead-leave-isr-at-failover"
    kind = SAFETY
    expected = "after a failover, no dead broker is a leader or is in an ISR with more than one member"
    source = "KAFKA-3143, KAFKA-8152 (fixed in Kafka 2.3)"

    def check(self, history: History) -> Verdict:
        facts = facts_of(history)
        checks = 0
        found: list[Verdict] = []
        for failover, last_zxid, dead in _failovers(history):
            checks += len(dead)
            states = {one.write.path: one for one in facts.states if one.write.zxid <= last_zxid} if dead else {}
            for path, change in sorted(states.items()):
                if (state := change.state) is None:
                    continue
                if state.leader not in dead and (len(state.isr) == 1 or not any(one in dead for one in state.isr)):
                    continue
                epoch = failover["epoch"]
                seen = f"{change.tp}: leader {state.leader}, ISR {list(state.isr)}, dead brokers {dead}"
                where = f"{path}, at the end of the failover of epoch {epoch}"
                witness = {"zxid": hex(last_zxid), "path": path, "epoch": epoch, "dead": dead}
                witness |= {**(change.write.state or {}), "t_us": int(failover["t_us"])}
                found.append(Violation(checks=checks, seen=seen, where=where, witness=witness, nodes=tuple(dead)))
        return first_of(found, checks)


def _failovers(history: History) -> Iterator[tuple[Event, int, list[int]]]:
    """Yields each failover that no other election interrupted, its last zxid, and the dead brokers of any assignment."""
    facts = facts_of(history)
    failovers = {event["epoch"]: event for event in history.of(ControllerFailover)}
    for first, following in pairwise([*(zxid for zxid, epoch in facts.epochs.items() if epoch), FOREVER]):
        if (failover := failovers.get(facts.epochs[first])) is None or following <= failover["zxid"]:
            continue
        last = max(zxid for zxid in facts.txns if zxid <= max(first, failover["zxid"]))
        assignments = (
            one for change in facts.topics if change.write.zxid <= first for one in change.partitions.values()
        )
        live = {
            broker
            for broker, tenures in facts.brokers.items()
            if any(one.zxid <= last and first < one.end_zxid for one in tenures)
        }
        yield failover, last, sorted({broker for one in assignments for broker in one.replicas} - live)
