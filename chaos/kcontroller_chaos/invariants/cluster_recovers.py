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

from collections.abc import Iterator
from typing import NamedTuple

from kcontroller_chaos.analysis.breaches import JUDGED_SCHEMA
from kcontroller_chaos.analysis.facts.partitions import timelines
from kcontroller_chaos.analysis.health.cluster import health
from kcontroller_chaos.analysis.health.selectors import HELD_UP
from kcontroller_chaos.analysis.intervals import FOREVER
from kcontroller_chaos.analysis.leftovers import leftovers
from kcontroller_chaos.analysis.violations import Violation, first_of
from kcontroller_chaos.checking import LIVENESS, Verdict, node_of, writes
from kcontroller_chaos.history.read import History
from kcontroller_chaos.history.typed import RunRecoveryLine
from kcontroller_chaos.invariants._hosting import hosted, with_failed_log_dirs
from kcontroller_chaos.invariants._timed import TimedInvariant
from pytest_kcontroller.model.cluster import NO_LEADER, TopicPartition
from pytest_kcontroller.model.history import BrokerStopReplica, FaultNotHealed, RunRecovery, SelectorNoLeader
from pytest_kcontroller.model.history.codes import Unfinished
from pytest_kcontroller.model.kafka_config import REPLICA_CHECKPOINT_INTERVAL_MS
from pytest_kcontroller.wire.errors import ErrorCode


class _Problem(NamedTuple):
    """One way in which the cluster has not converged. `code` becomes the aspect of the violation."""

    subject: str
    why: str
    nodes: tuple[int, ...]
    code: str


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

        recovery = history.of(RunRecovery)[-1]
        unrecoverable = _unrecoverable(history)
        held_up = _held_up(history)
        problems = [*_unfinished(history, recovery), *_wrong_replica_lists(history), *_left_on_disk(history, recovery)]
        found: list[Verdict] = []
        excused: list[str] = []
        for problem in problems:
            if problem.subject in unrecoverable:
                excused.append(f"{problem.subject}, {unrecoverable[problem.subject]}")
            elif problem.code == Unfinished.REASSIGNMENT and problem.subject in held_up:
                excused.append(f"{problem.subject}, {HELD_UP}")
            else:
                found.append(_not_converged(history, problem))
        if recovery["restless"] is not None:
            found.append(_not_at_rest(history, recovery["restless"]))
        return first_of(found, 1).except_for(excused)


def _held_up(history: History) -> list[str]:
    """The partitions whose reassignment waits for a selector that waives `reassigned-election`."""
    if (tree := history.tree) is None:
        return []
    selectors = health(history).selectors
    waiting = (partition for partition in tree["partitions"] if selectors.holds_up_move(partition, tree["t_us"]))
    return [f"{partition['topic']}-{partition['partition']}" for partition in waiting]


def _not_converged(history: History, problem: _Problem) -> Violation:
    topic, _, number = problem.subject.rpartition("-")
    return Violation(
        checks=1,
        seen=f"the cluster did not converge: {problem.why}",
        where=f"{problem.subject} at the end",
        witness={"topic": topic, "partition": int(number)} if topic else {},
        aspect=problem.code,
        nodes=problem.nodes,
        span=(health(history).end_us, FOREVER),
    )


def _not_at_rest(history: History, zxid: int) -> Violation:
    paths = [write.path for write in writes(history) if write.zxid == zxid]
    last = f"wrote {paths[0]}" if paths else "changed no znode"
    seen = f"the cluster did not come to rest: ZooKeeper's transactions went on, and the last one {last}"
    return Violation(checks=1, seen=seen, where=f"zxid {zxid:#x}", witness={"zxid": hex(zxid)}, aspect="restless")


def _unfinished(history: History, recovery: RunRecoveryLine) -> Iterator[_Problem]:
    """Yields the work that was still awaited. A wrong ISR concerns the leader and the replicas out of sync."""
    partitions = history.tree["partitions"] if history.tree else ()
    by_name = {f"{partition['topic']}-{partition['partition']}": partition for partition in partitions}
    for subject, why in recovery["unfinished"].items():
        code = recovery["codes"][subject]
        involved: set[int] = set()
        if code in (Unfinished.ISR, Unfinished.TARGET_NOT_IN_SYNC) and subject in by_name:
            partition = by_name[subject]
            out_of_sync = set(partition["replicas"]).symmetric_difference(partition["isr"] or ())
            involved = {partition["leader"], *out_of_sync} - {None, NO_LEADER}
        yield _Problem(subject, why, tuple(sorted(involved)), code)


def _wrong_replica_lists(history: History) -> Iterator[_Problem]:
    """Finds the partitions for which a node's metadata has the wrong replicas, or a live one as offline."""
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
                why = f"node {node} has the replicas {known['replicas']} for {name}, ZooKeeper has {replicas}"
            elif wrong := [replica for replica in known["offline_replicas"] if replica in live]:
                why = f"node {node} has the live replicas {wrong} of {name} as offline"
            else:
                continue
            yield _Problem(name, why, (node,), "replica-list")


def _left_on_disk(history: History, recovery: RunRecoveryLine) -> Iterator[_Problem]:
    """Finds the replicas that a broker still stores, a checkpoint after it confirmed their deletion."""
    model = health(history)
    replayed = timelines(history)
    checkpoint_us = REPLICA_CHECKPOINT_INTERVAL_MS.of(model.config) * 1000 + model.bound_us
    for row in history.rows(BrokerStopReplica):
        if not row["delete"] or row["refused"] != ErrorCode.NONE:
            continue
        node = node_of(row)
        tp = TopicPartition(row["topic"], row["partition"])
        if node is None or str(tp) not in recovery["stored"].get(str(node), ()):
            continue
        last_process = model.processes[node][-1]
        if row["writer"] != last_process.writer:
            continue

        # A request that was queued while the replica was assigned may have created it again.
        later = (period for period in replayed.partitions.get(tp, ()) if period.end_us > row["t_us"] + model.bound_us)
        assigned_later = any(period.assignment and node in period.assignment.replicas for period in later)
        if assigned_later or (node, str(tp)) in hosted(history):
            continue

        if model.running(node).overdue(row["t_us"], recovery["t_us"], checkpoint_us):
            why = f"node {node} has confirmed the deletion of {tp}, but still has it on disk"
            yield _Problem(str(tp), why, (node,), "left-on-disk")


def _unrecoverable(history: History) -> dict[str, str]:
    """The partitions with a replica that its broker rejects, because of a failed log directory or of its topic id.

    A topic's first partition also stands for the topic's deletion, which waits for such a replica. A partition that
    a selector has left offline is listed too, because `offline-selector-elects` reports that.
    """
    replayed = timelines(history)
    failed = with_failed_log_dirs(history)
    tree = history.tree
    if not tree:
        return {}

    excuses: dict[str, str] = {}
    for partition in tree["partitions"]:
        tp = TopicPartition(partition["topic"], partition["partition"])
        replicas = partition["replicas"]
        has_failed_replica = any(
            _may_be_offline(history, node, tp, failed[node]) for node in replicas if node in failed
        )
        has_leftover = any(leftovers(history).may_block(node, tp) for node in replicas)
        if has_failed_replica or has_leftover or tp.topic in replayed.new_ids:
            excuse = "which has a replica that its broker may reject"
        elif partition["leader"] == NO_LEADER and _was_declined(history, tp, tree["t_us"]):
            excuse = "which a selector may have left offline"
        else:
            continue
        excuses[str(tp)] = excuse
        if tp.topic in tree["deleting"]:
            excuses[f"{tp.topic}-0"] = excuse
    return excuses


def _may_be_offline(history: History, node: int, tp: TopicPartition, in_failed_dirs: list[str]) -> bool:
    """Whether the replica was in a failed directory, or the node lacks it and so cannot know which directory has it."""
    return str(tp) in in_failed_dirs or (node, str(tp)) not in hosted(history)


def _was_declined(history: History, tp: TopicPartition, at_us: int) -> bool:
    """Whether the `offline` selector declined the partition's latest election. An older run names only some of them."""
    if history.schema < JUDGED_SCHEMA:
        return bool(history.of(SelectorNoLeader))
    return any(decline.reaches(at_us, at_us) for decline in health(history).selectors.declines(tp))
