"""The controller epoch only increases.

If the epoch decreased, fenced controllers could write again.
"""

from kcontroller_chaos.checking import SAFETY, WRITES, Verdict, writes
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants import Invariant
from pytest_kcontroller.utils.text import int_or_none
from pytest_kcontroller.zookeeper.znodes import CONTROLLER_EPOCH


class EpochsGrow(Invariant):
    name = "epochs-grow"
    kind = SAFETY
    expected = "each value of /controller_epoch is greater than the one before"
    source = "kafka.zk.KafkaZkClient.registerControllerAndIncrementControllerEpoch"

    def check(self, history: History) -> Verdict:
        before: int | None = None
        checks = 0
        for write in writes(history):
            if write.path != CONTROLLER_EPOCH:
                continue
            value = int_or_none(write.data) if write.type in WRITES else None
            if value is None and write.type in WRITES:
                continue  # another client wrote something that is not an epoch
            checks += 1
            if before is not None and (value is None or value <= before):
                seen = f"{'deleted' if value is None else value} after {before}"
                witness = write.witness(before=before, epoch=value)
                return Verdict.violated(checks, seen=seen, where=write.where, witness=witness)
            before = value
        return Verdict.of(checks)
