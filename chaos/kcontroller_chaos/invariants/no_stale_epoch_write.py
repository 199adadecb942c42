"""A controller cannot write once a newer controller epoch exists.

Passing the epoch check is a violation even if the write then fails for another reason, such as a missing znode.
A deposed controller's node may still create a topic or add partitions for a client: Kafka does not fence these writes.
Before Kafka 2.7, it may also change the ISR of a partition that it leads.

A replaced controller's session may be alive, so only the check of /controller_epoch in the same multi stops it. The
witness is the transaction.
"""

from kcontroller_chaos.analysis.facts.replay import facts_of
from kcontroller_chaos.analysis.violations import first_of
from kcontroller_chaos.checking import (
    SAFETY,
    Verdict,
    Write,
    is_request_znode,
    is_state,
    is_topic,
    terms,
    writes,
)
from kcontroller_chaos.history.memo import memo_of
from kcontroller_chaos.history.read import History
from kcontroller_chaos.history.typed import ZkTxnLine
from kcontroller_chaos.invariants import Invariant
from kcontroller_chaos.invariants._leader_writes import leader_writes
from pytest_kcontroller.zookeeper.config_znodes import CONFIG, TOPIC_CONFIGS
from pytest_kcontroller.zookeeper.znodes import CONTROLLER_EPOCH, REASSIGN_PARTITIONS


class NoStaleEpochWrite(Invariant):
    name = "no-stale-epoch-write"
    kind = SAFETY
    expected = "a session elected with an older epoch writes or deletes no state, topic, config or request znode"
    source = "KAFKA-6082 (fixed in Kafka 2.1)"

    def check(self, history: History) -> Verdict:
        checks = 0
        found: list[Verdict] = []
        # Only ZkAdminManager creates or extends a topic.
        extensions = (
            change.write for change in facts_of(history).topics if len(change.partitions) > len(change.before)
        )
        unfenced = leader_writes(history) | {(write.zxid, write.path) for write in extensions}
        for write in memo_of(history).select(self.name, writes(history), _is_controller_write):
            if write.own is None or (write.zxid, write.path) in unfenced:
                continue
            checks += 1
            if write.own < write.epoch:
                seen = f"{write.session}, elected with epoch {write.own}, wrote after epoch {write.epoch}"
                witness = write.witness(epoch=write.own, newest_epoch=write.epoch)
                found.append(Verdict.violated(checks, seen=seen, where=write.where, witness=witness))
        for txn, epoch, own in terms(history):
            if own is not None and own < epoch and _passed_epoch_check(txn):
                session = str(txn["session"])
                zxid = hex(int(txn["zxid"]))
                seen = f"{session}, elected with epoch {own}, passed the epoch check after epoch {epoch}"
                witness = {"zxid": zxid, "session": session, "path": CONTROLLER_EPOCH}
                witness |= {"epoch": own, "newest_epoch": epoch}
                found.append(
                    Verdict.violated(checks, seen=seen, where=f"zxid {zxid}, {CONTROLLER_EPOCH}", witness=witness)
                )
        return first_of(found, checks)


def _is_controller_write(write: Write) -> bool:
    if write.type == "delete" and (is_request_znode(write.path) or write.path.startswith(f"{CONFIG}/{TOPIC_CONFIGS}/")):
        return True
    return is_state(write.path) or is_topic(write.path) or write.path == REASSIGN_PARTITIONS


def _passed_epoch_check(txn: ZkTxnLine) -> bool:
    """Whether a write passed the epoch check, even in a rejected multi: the log has the operations before the failure."""
    return any(op["type"] == "check" and op["path"] == CONTROLLER_EPOCH for op in txn.get("ops") or ())
