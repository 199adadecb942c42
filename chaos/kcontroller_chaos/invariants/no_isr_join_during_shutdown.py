"""A broker in controlled shutdown does not rejoin an ISR while it is still registered.

The controller records the affected partitions and their partition epochs. The rest comes from ZooKeeper's log, so no
clocks are compared.

A broker in controlled shutdown still looks alive to partition leaders. Back in an ISR, it could be elected just before
it exits.
"""

from __future__ import annotations

from kcontroller_chaos.analysis.facts.replay import facts_of
from kcontroller_chaos.analysis.violations import first_of
from kcontroller_chaos.checking import SAFETY, Verdict
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants import Invariant
from pytest_kcontroller.model.history import ControllerControlledShutdown


class NoIsrJoinDuringShutdown(Invariant):
    name = "relieved-stay-out-of-isr"
    kind = SAFETY
    expected = "no broker joins an ISR between its controlled shutdown and the end of its registration"
    source = "KAFKA-14140 (fixed in Kafka 3.4)"

    def check(self, history: History) -> Verdict:
        shutdowns = history.of(ControllerControlledShutdown)
        checks = sum(len(shutdown["relieved"]) for shutdown in shutdowns)
        found: list[Verdict] = []
        facts = facts_of(history)
        for change in facts.states if shutdowns else ():
            if (state := change.state) is None or change.before is None:
                continue
            write = change.write
            joined = set(state.isr).difference(change.before.isr)
            for shutdown in (one for one in shutdowns if one["broker"] in joined):
                broker = shutdown["broker"]
                removed_at = shutdown["relieved"].get(str(change.tp))
                registered = [
                    one.zxid for one in facts.brokers.get(broker, ()) if one.zxid <= write.zxid < one.end_zxid
                ]
                if (
                    removed_at is None
                    or write.zxid <= shutdown.get("zxid", 0)  # may be an earlier topic with the same name
                    or state.partition_epoch <= removed_at
                    or state.controller_epoch != shutdown["epoch"]
                    or shutdown["broker_epoch"] not in registered
                ):
                    continue
                seen = f"{change.tp}: broker {broker} rejoined the ISR after controlled shutdown "
                seen += f"had removed it at partition epoch {removed_at}"
                witness = {"zxid": hex(write.zxid), "path": write.path, "isr": list(state.isr), "broker": broker}
                witness |= {"version": state.partition_epoch, "relieved_at": removed_at, "epoch": shutdown["epoch"]}
                found.append(Verdict.violated(checks, seen=seen, where=write.where, witness=witness))
        return first_of(found, checks)
