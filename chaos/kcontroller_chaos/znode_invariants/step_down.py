"""The invariant that a leader steps down in time."""

from collections.abc import Sequence
from dataclasses import dataclass, replace

from kcontroller_chaos.analysis.clients.programs.writes import format_json, write_analysis
from kcontroller_chaos.analysis.clients.records.calls import Call
from kcontroller_chaos.analysis.faults import describe_faults
from kcontroller_chaos.analysis.intervals import FOREVER, seconds
from kcontroller_chaos.analysis.judge import UNDECIDED, Obligation, Ruling, count, decide, worst
from kcontroller_chaos.analysis.ownership.losses import Loss, losses
from kcontroller_chaos.analysis.ownership.owners import unowned_znodes
from kcontroller_chaos.analysis.ownership.timelines import timelines
from kcontroller_chaos.analysis.ownership.znodes import Pattern
from kcontroller_chaos.checking import SAFETY, Verdict
from kcontroller_chaos.history.read import History
from kcontroller_chaos.znode_invariants.invariant import US_PER_S, ZnodeInvariant, parameter, unchecked, unknown_layout
from kcontroller_chaos.znode_invariants.ownership import LEADER_PATH


@dataclass(kw_only=True, eq=False)
class StepsDownWithin(ZnodeInvariant):
    """A leader that loses ZooKeeper or its znode stops claiming leadership, and stops acknowledging writes, in time.

    Time in which the node is paused does not count. If only its main process is paused, that time counts for writes.
    """

    rule = "steps-down-within"
    kind = SAFETY
    expected = "a leader that has lost ZooKeeper or its znode steps down in time"
    source = "the faults and ZooKeeper's transaction log; the program's leadership claims and the client's writes"
    path: str = parameter(..., LEADER_PATH)
    within_s: float = parameter(..., "the limit after the loss, excluding pauses", unit="s", least=0.001)

    def check(self, history: History) -> Verdict:
        found = self._losses(history)
        return replace(self._verdict(history, found), obligations=count(map(_ruling, found)))

    def pending(self, history: History) -> bool:
        return any(loss.still_claimed and not _ruling(loss).missed for loss in self._losses(history))

    @property
    def min_wait_s(self) -> float:
        return self.within_s

    def _losses(self, history: History) -> list[Loss]:
        return losses(history, Pattern(self.path), round(self.within_s * US_PER_S))

    def _verdict(self, history: History, found: Sequence[Loss]) -> Verdict:
        late = [loss for loss in found if _ruling(loss).missed]
        checks = sum(loss.stepped_down or loss in late for loss in found)
        if late:
            return self._violation(history, checks, late[0])

        if layout := unknown_layout(unowned_znodes(history, Pattern(self.path))):
            return layout
        has_claims = any(timeline.claims for timeline in timelines(history, Pattern(self.path)).values())
        if not has_claims and all(write.node is None for write in write_analysis(history).acknowledged):
            return Verdict.of(0, f"no program claimed {self.path}, and no acknowledged write has a `node`")
        if not found:
            return Verdict.of(0, f"no running owner of {self.path} lost ZooKeeper or the znode")

        unseen = []
        for loss in found:
            if not loss.unobserved:
                continue
            for node, doubt in loss.timeline.silent_owners():
                if node == loss.leader.node:
                    return Verdict.unknown(doubt)
            unseen.append(f"node {loss.leader.node} after {seconds(loss.from_us)}, for {loss.owned.lock}")
        verdict = Verdict.of(checks, "the leader exited, recovered before the limit, or was sent no write")
        return unchecked(verdict, "no claim or write shows whether it stepped down", unseen)

    def _violation(self, history: History, checks: int, loss: Loss) -> Verdict:
        node = loss.leader.node
        lock = loss.owned.lock
        t_us, act = _last_late_act(loss)
        seen = (
            f"node {node} lost {lock if loss.began_with_znode else 'ZooKeeper'} at {seconds(loss.from_us)}, "
            f"{describe_faults(history, loss.from_us, loss.from_us)}; it {act} at {seconds(t_us)}, "
            f"{seconds(t_us - loss.from_us)} later; the limit is {self.within_s:g} s"
        )
        witness = {"t_us": t_us, "node": node, "path": lock, "from_us": loss.from_us}
        return Verdict.violated(checks, seen=seen, where=f"{seconds(t_us)} into the run, {lock}", witness=witness)


def _ruling(loss: Loss) -> Ruling:
    rulings = [_claim_ruling(loss)]
    rulings += [_write_ruling(loss, write) for write in loss.acknowledged]
    if loss.unobserved:
        rulings.append(Ruling(UNDECIDED, enforced=False))
    return worst(rulings)


def _claim_ruling(loss: Loss) -> Ruling:
    span = (loss.from_us, FOREVER if loss.still_claimed else loss.claimed_until_us)
    return decide(Obligation(span, loss.leader.running, loss.leader.limit_us, cumulative=True), loss.claimed_until_us)


def _write_ruling(loss: Loss, write: Call) -> Ruling:
    span = (loss.from_us, write.start_us)
    return decide(Obligation(span, loss.leader.serving, loss.leader.limit_us, cumulative=True))


def _last_late_act(loss: Loss) -> tuple[int, str]:
    """Returns the last time past the limit at which the node certainly acted as the leader, and what it did."""
    acts = []
    if _claim_ruling(loss).missed:
        acts.append((loss.claimed_until_us, "still claimed to lead"))
    late = [write for write in loss.acknowledged if _write_ruling(loss, write).missed]
    if late:
        writes = "a write" if len(late) == 1 else f"{len(late):,} writes"
        last = late[-1]
        acts.append((last.start_us, f"acknowledged {writes} past the limit; {format_json(last.value)} was sent"))
    return max(acts)
