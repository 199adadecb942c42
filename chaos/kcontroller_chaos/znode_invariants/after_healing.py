"""Invariants on the state at the end of a run: every lock has a leader, and the expected znodes exist."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Any

from kcontroller_chaos.analysis.intervals import seconds
from kcontroller_chaos.analysis.ownership.owners import unowned_znodes
from kcontroller_chaos.analysis.ownership.sessions import expiring_sessions
from kcontroller_chaos.analysis.ownership.timelines import Timeline, timelines
from kcontroller_chaos.analysis.ownership.znodes import Lifetime, Pattern, abandoned_sessions, has_ended, lifetimes
from kcontroller_chaos.checking import LIVENESS, Outcome, Verdict
from kcontroller_chaos.history.read import History
from kcontroller_chaos.znode_invariants.final_leader import check_final_leader, has_final_leader
from kcontroller_chaos.znode_invariants.invariant import (
    RUN_LONGER,
    ZnodeInvariant,
    abandoned,
    noted,
    parameter,
    session_name,
    session_nodes,
    unchecked,
    unknown_layout,
)
from kcontroller_chaos.znode_invariants.ownership import LEADER_PATH, UNUSED_DIRECTORY, stands_for_a_leader
from pytest_kcontroller.model.history import SessionMoved
from pytest_kcontroller.utils.wording import abridge


@dataclass(kw_only=True, eq=False)
class OwnedAfterHealing(ZnodeInvariant):
    """At the end of the run, some session owns the znode and, if the program prints claims, its node claims it.

    This is the liveness counterpart of `one_owner`. A path that has claims but no znode needs only a claim.
    """

    rule = "owned-after-healing"
    kind = LIVENESS
    expected = "the znode has an owner at the end, after all faults are healed"
    source = "ZooKeeper's transaction log, and the program's leadership claims if it prints any"
    path: str = parameter(..., LEADER_PATH)
    count: int = parameter(1, "the minimum number of matching paths that have a leader", least=1)

    def parameter_error(self) -> tuple[str, str, str] | None:
        if not isinstance(self.count, int) or self.count < 1:
            return "count", f"{self.count!r} is not a positive integer", "set it to the number of shards or locks"
        if self.count > 1 and "*" not in self.path:
            return "count", f"{self.path} cannot match {self.count} paths", "use a pattern such as /my/shards/*"
        return super().parameter_error()

    def check(self, history: History) -> Verdict:
        return self._check_now(history) if has_ended(history) else Verdict.unknown("the run did not finish")

    def pending(self, history: History) -> bool:
        if self._check_now(history).verdict != Outcome.HELD:
            return True
        return not all(map(has_final_leader, self._used_locks(history)))

    def _used_locks(self, history: History) -> list[Timeline]:
        """Returns the matching locks that had an owner, or that had claims and no znode."""
        created = {znode.path for znode in lifetimes(history)}
        matching = timelines(history, Pattern(self.path)).values()
        return [
            timeline for timeline in matching if timeline.owners or (timeline.claims and timeline.lock not in created)
        ]

    def _check_now(self, history: History) -> Verdict:
        used = self._used_locks(history)
        doubts: list[Verdict] = []
        for timeline in used:
            verdict = check_final_leader(timeline, len(used))
            if verdict.verdict == Outcome.VIOLATED:
                return verdict
            if verdict.verdict != Outcome.HELD:
                doubts.append(verdict)

        pattern = Pattern(self.path)
        unowned = unowned_znodes(history, pattern)
        unused: set[str] = set()
        for directory in sorted(unowned, key=lambda directory: directory.znode.path):
            znode = directory.znode
            if znode.to_us is not None or znode.lock != znode.path:
                continue
            is_needed = znode.path in timelines(history, pattern) and not directory.below
            if is_needed or stands_for_a_leader(history, pattern, directory):
                return _never_owned(znode.path)
            unused.add(znode.path)

        if layout := unknown_layout(unowned):
            return layout
        if not used:
            return _never_owned(self.path)
        if len(used) < self.count:
            return self._too_few(used)
        if doubts:
            return doubts[0]
        held = unchecked(Verdict.of(len(used)), UNUSED_DIRECTORY, unused)
        without_znode = sorted(timeline.lock for timeline in used if not timeline.owners)
        if without_znode:
            return noted(held, f"checked by claims alone, as there is no znode: {abridge(without_znode)}")
        return held

    def _too_few(self, used: Sequence[Timeline]) -> Verdict:
        locks = sorted(timeline.lock for timeline in used)
        seen = f"only {len(locks)} of {self.count} paths ever had a leader: {abridge(locks, limit=12)}"
        verdict = Verdict.violated(len(locks), seen=seen, where="the end", witness={"path": self.path, "there": locks})
        return replace(verdict, expected=f"at least {self.count} matching paths have a leader at the end")


def _never_owned(path: str) -> Verdict:
    return Verdict.violated(1, seen=f"{path} never had an owner", where="the end", witness={"path": path})


@dataclass(kw_only=True, eq=False)
class ExistsAfterHealing(ZnodeInvariant):
    """At the end of the run, the znode exists, or at least `count` and at most `max_count` znodes match the pattern."""

    rule = "exists-after-healing"
    kind = LIVENESS
    expected = "the znode exists at the end, after all faults are healed"
    source = "ZooKeeper's transaction log"
    path: str = parameter(..., "the znode, or a pattern such as /my/members/*")
    count: int = parameter(1, "the minimum number of matching znodes", least=1)
    max_count: int = parameter(0, "the maximum number of matching znodes, or 0 for no limit", least=0)

    def parameter_error(self) -> tuple[str, str, str] | None:
        hint = f"use at least {self.count}, or omit it for no limit"
        if not isinstance(self.max_count, int):
            return "max_count", f"{self.max_count!r} is not an integer", hint
        if self.max_count and self.max_count < self.count:
            return "max_count", f"{self.max_count} is less than `count`", hint
        return super().parameter_error()

    def check(self, history: History) -> Verdict:
        return self._check_now(history) if has_ended(history) else Verdict.unknown("the run did not finish")

    def pending(self, history: History) -> bool:
        return self._check_now(history).verdict != Outcome.HELD

    def _check_now(self, history: History) -> Verdict:
        matching = [znode for znode in lifetimes(history) if Pattern(self.path).matches(znode.path)]
        existing = [znode for znode in matching if znode.to_us is None]
        if len(existing) < self.count:
            return self._too_few(history, matching)
        if self.max_count and len(existing) > self.max_count:
            return self._too_many(history, existing)

        expiring = set(abandoned_sessions(history))
        if history.of(SessionMoved):  # otherwise the run does not show that a session was resumed
            expiring |= expiring_sessions(history, possibly=False)
        doubtful = [znode for znode in existing if znode.ephemeral and znode.session in expiring]
        if len(existing) - len(doubtful) >= self.count:
            return Verdict.of(len(existing))
        return abandoned(history, doubtful) or Verdict.unknown(
            f"{_describe(history, doubtful[0])} exists, but that session has lost its connection; "
            f"the run must last until it is resumed or expires: {RUN_LONGER}"
        )

    def _too_few(self, history: History, matching: Sequence[Lifetime]) -> Verdict:
        paths = sorted(znode.path for znode in matching if znode.to_us is None)
        seen = f"{len(paths)} of {self.count} znodes exist: {', '.join(paths) or 'none'}"
        witness: dict[str, Any] = {"path": self.path, "there": paths}
        removed = [znode for znode in matching if znode.to_us is not None]
        if removed:
            last = max(removed, key=lambda znode: znode.to_us or 0)
            seen += f"; {_describe(history, last)} was removed last, at {seconds(last.to_us or 0)}"
            witness |= {"path": last.path, "zxid": hex(last.to_zxid or 0), "session": last.session}
        return Verdict.violated(1, seen=seen, where="the end", witness=witness)

    def _too_many(self, history: History, existing: Sequence[Lifetime]) -> Verdict:
        """Returns `unknown` if the surplus may still vanish with old sessions."""
        expiring = expiring_sessions(history, possibly=True)
        doubtful = [znode for znode in existing if znode.ephemeral and znode.session in expiring]
        seen = f"{len(existing)} znodes exist, which is more than {self.max_count}"
        if len(existing) - len(doubtful) <= self.max_count:
            return Verdict.unknown(f"{seen}, but {_describe(history, doubtful[0])} may still expire: {RUN_LONGER}")

        seen += ": " + abridge([_describe(history, znode) for znode in existing], limit=12)
        newest = existing[-1]
        paths = sorted(znode.path for znode in existing)
        witness = {"path": newest.path, "zxid": hex(newest.from_zxid), "session": newest.session, "there": paths}
        verdict = Verdict.violated(1, seen=seen, where="the end", witness=witness)
        return replace(verdict, expected=f"the number of matching znodes at the end is at most {self.max_count}")


def _describe(history: History, znode: Lifetime) -> str:
    return f"{znode.path} of {session_name(znode.session, session_nodes(history))}"
