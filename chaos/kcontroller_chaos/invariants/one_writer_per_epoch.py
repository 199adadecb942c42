"""Only the session that was elected with a controller epoch writes partition states with that epoch.

A state znode stores the epoch of the controller that last wrote it. With AlterPartition (KIP-497), only controllers
write it. Before Kafka 2.7, a partition's leader writes ISR changes, which are not checked.
"""

from kcontroller_chaos.analysis.facts.changes import EpochChange, StateChange
from kcontroller_chaos.analysis.facts.replay import facts_of
from kcontroller_chaos.analysis.violations import first_of
from kcontroller_chaos.checking import SAFETY, Verdict
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants import Invariant
from kcontroller_chaos.invariants._leader_writes import leader_writes


class OneWriterPerEpoch(Invariant):
    name = "one-writer-per-epoch"
    kind = SAFETY
    expected = "a partition state with controller epoch e is written only by the session that was elected with e"
    source = "KAFKA-6082; KIP-497: with AlterPartition only controllers write states"

    def check(self, history: History) -> Verdict:
        owner: dict[int, str] = {}
        checks = 0
        found: list[Verdict] = []
        by_leaders = leader_writes(history)
        for change in facts_of(history).changes:
            write = change.write
            if isinstance(change, EpochChange) and write.own is not None:
                owner.setdefault(write.epoch, write.session)
            if not isinstance(change, StateChange) or change.state is None or (write.zxid, write.path) in by_leaders:
                continue
            checks += 1
            epoch = change.state.controller_epoch
            if owner.get(epoch) != write.session:
                seen = f"epoch {epoch} belongs to {owner.get(epoch, 'no session')}, but {write.session} wrote with it"
                witness = write.witness(epoch=epoch, owner=owner.get(epoch))
                found.append(Verdict.violated(checks, seen=seen, where=write.where, witness=witness))
        return first_of(found, checks)
