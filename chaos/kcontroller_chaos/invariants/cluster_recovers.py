"""After healing, the cluster converges and comes to rest: every live replica is in its ISR, and the writes end.

Converged means what it means to `wait_until_converged`, except for work that is rightly waiting.

The check has three steps:

1. After the last healing, the cluster gets 10 s to converge.
2. The run goes on until ZooKeeper has had no transaction for just over one bound. With automatic rebalancing, the
   controller's first check must have passed, and an interval of up to 10 s is added. A cluster that is still writing
   after four such periods and ten bounds has not come to rest.
3. Whatever `wait_until_converged` still waits for gets ten more bounds, and is then a violation with that reason.

A deletion or reassignment may wait for a broker that is not registered. A partition without a live in-sync replica may
stay offline, and a replica in a failed log directory may stay out of its ISR.
"""

from __future__ import annotations

from collections.abc import Iterator

from kcontroller_chaos.analysis.facts.partitions import timelines
from kcontroller_chaos.analysis.health.cluster import health
from kcontroller_chaos.analysis.intervals import FOREVER
from kcontroller_chaos.analysis.violations import Violation, first_of
from kcontroller_chaos.checking import LIVENESS, Verdict, node_of, writes
from kcontroller_chaos.history.read import Event, History
from kcontroller_chaos.invariants._hosting import hosted, with_failed_log_dirs
from kcontroller_chaos.invariants._timed import TimedInvariant
from pytest_kcontroller.model.cluster import NO_LEADER, TopicPartition
from pytest_kcontroller.model.history import BrokerStopReplica, FaultNotHealed, RunRecovery, SelectorNoLeader
from pytest_kcontroller.model.history.codes import Unfinished
from pytest_kcontroller.model.kafka_config import REPLICA_CHECKPOINT_INTERVAL_MS
from pytest_kcontroller.wire.errors import ErrorCode


class ClusterRecovers(TimedInvariant):
    name = "cluster-recovers"
    kind = LIVENESS
    expected = "the cluster converges, with every live replica in its ISR, and then stops writing to ZooKeeper"
    source = "this project: wait_until_converged; KIP-497 for the return to the ISR"

    def check_timed(self, history: History) -> Verdict:
        if not history.of(RunRecovery):
            return Verdict.of(0, "only the end of a campaign's run is checked")
        if history.of(FaultNotHealed):
            return Verdict.of(0, "a fault was not healed")
        event = history.of(RunRecovery)[-1]
        unrecoverable = _unrecoverable(history)
        found = list[Verdict]()
        excused = list[str]()
        for subject, why, nodes, code in (
            *_unfinished(history, event),
            *((name, why, (node,), "replica-list") for name, node, why in _wrong_replica_lists(history)),
            *((name, why, (node,), "left-on-disk") for name, node, why in _left_on_disk(history, event)),
        ):
            if subject in unrecoverable:
                excused.append(f"{subject}, {unrecoverable[subject]}")
            else:
                topic, _, number = subject.rpartition("-")
                found.append(
                    Violation(
                        checks=1,
                        seen=f"the cluster did not converge: {why}",
                        where=f"{subject} at the end",
                        witness={"topic": topic, "partition": int(number)} if topic else {},
                        aspect=code,
                        nodes=nodes,
                        span=(health(history).end_us, FOREVER),
                    )
                )
        if (zxid := event["restless"]) is not None:
            paths = [write.path for write in writes(history) if write.zxid == zxid]
            last = f"wrote {paths[0]}" if paths else "changed no znode"
            seen = f"the cluster did not come to rest: ZooKeeper's transactions went on, and the last one {last}"
            witness = {"zxid": hex(zxid)}
            found.append(Violation(checks=1, seen=seen, where=f"zxid {zxid:#x}", witness=witness, aspect="restless"))
        return first_of(found, 1).except_for(excused)


def _unfinished(history: History, recovery: Event) -> Iterator[tuple[str, str, tuple[int, ...], str]]:
    """Yields (subject, reason, nodes, code). A wrong ISR concerns the leader and the replicas out of sync."""
    partitions = history.tree["partitions"] if history.tree else ()
    nodes = {
        f"{one['topic']}-{one['partition']}": {*one["replicas"]} ^ {*(one["isr"] or ())} | {one["leader"]}
        for one in partitions
    }
    for subject, why in recovery["unfinished"].items():
        code = recovery["codes"][subject]
        out_of_sync = code in (Unfinished.ISR, Unfinished.TARGET_NOT_IN_SYNC)
        involved = nodes.get(subject, set()) - {None, NO_LEADER} if out_of_sync else ()
        yield subject, why, tuple(sorted(involved)), code


def _wrong_replica_lists(history: History) -> Iterator[tuple[str, int, str]]:
    """Yields (partition, node, reason) where a node's metadata has the wrong replicas, or a live one as offline."""
    live = history.tree["brokers"] if history.tree else []
    end_us = history.tree["t_us"] if history.tree else 0
    for last in timelines(history).each_partition():
        if not last.start_us <= end_us < last.end_us:  # the nodes go on writing while they are stopped
            continue
        if last.exempt or last.assignment is None or last.state is None or last.state.leader not in live:
            continue
        name = str(last.tp)
        replicas = list(last.assignment.replicas)
        for node, report in history.metadata.items():
            if (known := report["metadata"]["partitions"].get(name)) is None:
                continue
            if known["replicas"] != replicas:
                yield (
                    name,
                    node,
                    f"node {node} has the replicas {known['replicas']} for {name}, ZooKeeper has {replicas}",
                )
            elif wrong := [replica for replica in known["offline_replicas"] if replica in live]:
                yield name, node, f"node {node} has the live replicas {wrong} of {name} as offline"


def _left_on_disk(history: History, recovery: Event) -> Iterator[tuple[str, int, str]]:
    """Yields (partition, node, reason) where a broker stores a replica, a checkpoint after it confirmed its deletion."""
    model = health(history)
    replayed = timelines(history)
    checkpoint_us = REPLICA_CHECKPOINT_INTERVAL_MS.of(model.config) * 1000 + model.bound_us
    for row in history.rows(BrokerStopReplica):
        if not row["delete"] or row["refused"] != ErrorCode.NONE or (node := node_of(row)) is None:
            continue
        tp = TopicPartition(row["topic"], row["partition"])
        if str(tp) not in recovery["stored"].get(str(node), ()) or row["writer"] != model.processes[node][-1].writer:
            continue
        # A request that was queued while the replica was assigned may have created it again.
        later = (one for one in replayed.partitions.get(tp, ()) if one.end_us > row["t_us"] + model.bound_us)
        if any(one.assignment and node in one.assignment.replicas for one in later) or (node, str(tp)) in hosted(
            history
        ):
            continue
        if model.running(node).overdue(row["t_us"], recovery["t_us"], checkpoint_us):
            yield str(tp), node, f"node {node} has confirmed the deletion of {tp}, but still has it on disk"


def _unrecoverable(history: History) -> dict[str, str]:
    """The partitions with a replica that its broker rejects, because of a failed log directory or of its topic id.

    A topic's first partition also stands for the topic's deletion, which waits for such a replica. A partition that
    a selector has left offline is listed too, because `offline-selector-elects` reports that.
    """
    replayed = timelines(history)
    failed = with_failed_log_dirs(history)
    tree = history.tree
    names: dict[str, str] = {}
    for info in tree["partitions"] if tree else ():
        tp = TopicPartition(info["topic"], info["partition"])
        if tp.topic in replayed.new_ids or any(n in failed or (n, tp) in replayed.orphans for n in info["replicas"]):
            subjects = [str(tp), *([f"{tp.topic}-0"] if tree and tp.topic in tree["deleting"] else [])]
            names |= dict.fromkeys(subjects, "which has a replica that its broker may reject")
        elif info["leader"] == NO_LEADER and history.of(SelectorNoLeader):
            names[str(tp)] = "which a selector may have left offline"
    return names
