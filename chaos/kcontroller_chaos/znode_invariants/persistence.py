"""Invariants on znodes over time: values that never decrease, and znodes that must exist or come back."""

from __future__ import annotations

import base64
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from kcontroller_chaos.analysis.faults import attempts
from kcontroller_chaos.analysis.intervals import end_us, seconds, time_outside
from kcontroller_chaos.analysis.ownership.znodes import DELETED, Lifetime, Pattern, has_ended, lifetimes, values
from kcontroller_chaos.checking import LIVENESS, SAFETY, Outcome, Verdict, ended_by_test
from kcontroller_chaos.history.read import Event, History
from kcontroller_chaos.znode_invariants.invariant import (
    US_PER_S,
    ZnodeInvariant,
    parameter,
    session_name,
    session_nodes,
    violation_at,
)
from pytest_kcontroller.model.history import ProcessExited
from pytest_kcontroller.model.text import json_or_none


@dataclass(kw_only=True, eq=False)
class ValueNeverDecreases(ZnodeInvariant):
    """The integer in the znode never decreases, even if the znode is deleted and recreated.

    The data is decimal text, or a big-endian integer as written by Curator's DistributedAtomicLong (8 bytes) and
    SharedCount (4 bytes).
    """

    rule = "value-never-decreases"
    kind = SAFETY
    expected = "each written value is at least the previous one"
    source = "ZooKeeper's transaction log: the data of each write"
    path: str = parameter(..., "the znode, or a pattern whose matches are checked separately")
    field: str = parameter("", "the key of the integer, if the data is a JSON object and not the integer itself")

    def check(self, history: History) -> Verdict:
        last: dict[str, tuple[int, Event]] = {}
        binary = set[str]()
        """Paths that have held a binary integer. They stay binary even if later bytes happen to be decimal digits."""
        checks = unreadable = written = 0
        for txn, path, data in values(history, Pattern(self.path)):
            written += 1
            value = self._number(data)
            if not self.field and (path in binary or value is None):
                value = _decode_binary(data, printable=path in binary)
                binary.update(() if value is None else (path,))
            if value is None:
                unreadable += 1
                continue
            before, last[path] = last.get(path), (value, txn)
            if before is None:
                continue
            checks += 1
            if value < before[0]:
                session = str(txn["session"])
                seen = f"{session_name(session, session_nodes(history))} wrote {value} after {before[0]}"
                earlier = {"before": before[0], "before_zxid": hex(before[1]["zxid"])}
                return violation_at(checks, seen, txn["zxid"], session=session, path=path, value=value, **earlier)
        if unreadable:
            return Verdict.of(
                checks, f"{unreadable} {'value is not an integer' if unreadable == 1 else 'values are not integers'}"
            )
        return Verdict.of(checks, f"{self.path} {'has had only one value' if written else 'was never written'}")

    def _number(self, data: Any) -> int | None:
        value = json_or_none(data)
        if self.field:
            value = value.get(self.field) if isinstance(value, dict) else None
        return value if type(value) is int else None


def _decode_binary(data: Any, *, printable: bool) -> int | None:
    """Decodes a signed big-endian integer of 4 or 8 bytes. Printable text is rejected unless `printable` is true."""
    if isinstance(data, str):
        text, content = data, data.encode()
    else:
        text, content = "\0", base64.b64decode(data["base64"]) if isinstance(data, dict) else b""
    if len(content) not in (4, 8) or (text.strip().isprintable() and not printable):
        return None
    return int.from_bytes(content, "big", signed=True)


@dataclass(kw_only=True, eq=False)
class EphemeralBackWithin(ZnodeInvariant):
    """After an ephemeral znode's session ends, a new session recreates it in time, with the same path or from the same
    node.

    Time during which a fault is active or the node is down does not count. Another znode of the old session does not
    count as a replacement.
    """

    rule = "ephemeral-back-within"
    kind = LIVENESS
    expected = "a new session recreates the znode in time"
    source = "ZooKeeper's transaction log: session ends, and the znodes that new sessions create"
    path: str = parameter(..., "the ephemeral znodes, such as /my/members/*")
    within_s: float = parameter(..., "the limit after the session ends, excluding faults", unit="s", least=0.001)

    def check(self, history: History) -> Verdict:
        nodes, checks, absent = session_nodes(history), 0, list(self._absences(history))
        for znode, back_us, took_us, _ in absent:
            if took_us > self.within_s * US_PER_S:
                how = "not recreated" if back_us is None else f"recreated after {seconds(took_us)} without faults"
                owner = session_name(znode.session, nodes)
                seen = f"{znode.path} of {owner}, whose session ended at {seconds(znode.to_us or 0)}, was {how}"
                times = {"took_us": took_us, "back_us": back_us}
                return violation_at(checks + 1, seen, znode.to_zxid, session=znode.session, path=znode.path, **times)
            checks += back_us is not None
        if absent:
            return Verdict.of(checks, "the run ended, or the node was down, before a znode had to be recreated")
        if any(znode.ephemeral and Pattern(self.path).matches(znode.path) for znode in lifetimes(history)):
            return Verdict.of(0, "no session that owned such a znode has ended")
        return Verdict.of(0, f"no ephemeral znode {self.path} was created")

    def pending(self, history: History) -> bool:
        return any(back is None and not down for _, back, _, down in self._absences(history))

    @property
    def min_wait_s(self) -> float:
        return self.within_s

    def _absences(self, history: History) -> Iterator[tuple[Lifetime, int | None, int, bool]]:
        """Yields (znode, recreation time, time missing outside faults, node down at the end) per znode lost with its
        session.
        """
        pattern, nodes, last_us = Pattern(self.path), session_nodes(history), end_us(history)
        matching = [znode for znode in lifetimes(history) if znode.ephemeral and pattern.matches(znode.path)]
        faults = [(one.applied_us, one.to_us) for one in attempts(history) if one.fault is not None]
        for znode in matching:
            if znode.to_us is None or znode.end == DELETED:
                continue
            back_us = next((max(one.from_us, znode.to_us) for one in matching if _replaces(one, znode, nodes)), None)
            down = _downtimes(history, znode, nodes, last_us)
            took_us = time_outside([*faults, *down], znode.to_us, last_us if back_us is None else back_us)
            yield znode, back_us, took_us, any(end >= last_us for _, end in down)


def _replaces(new: Lifetime, old: Lifetime, nodes: dict[str, int] | None) -> bool:
    """Whether `new` replaces `old` and existed at or after the end of `old`."""
    same_node = nodes is not None and new.session in nodes and nodes[new.session] == nodes.get(old.session)
    later = new.to_us is None or (old.to_us is not None and new.to_us > old.to_us)
    return new.session != old.session and later and (new.path == old.path or same_node)


def _downtimes(history: History, znode: Lifetime, nodes: dict[str, int] | None, last_us: int) -> list[tuple[int, int]]:
    """Returns the periods from each exit of the znode's node, or a test's request for one, until its next session."""
    if nodes is None or (node := nodes.get(znode.session)) is None:
        return []
    opened = [
        int(txn["t_us"])
        for txn in history.txns
        if txn["type"] == "create-session" and nodes.get(str(txn["session"])) == node
    ]
    ends = [int(event["t_us"]) for event in history.of(ProcessExited) if event["node"] == node]
    ends += ended_by_test(history, node)  # a process may close its session long before it exits
    return [(at_us, min((t for t in opened if t > at_us), default=last_us)) for at_us in ends if at_us <= last_us]


@dataclass(kw_only=True, eq=False)
class ExistsAfterHealing(ZnodeInvariant):
    """At the end of the run, the znode exists, or at least `count` znodes match the pattern."""

    rule = "exists-after-healing"
    kind = LIVENESS
    expected = "the znode exists at the end, after all faults are healed"
    source = "ZooKeeper's transaction log"
    path: str = parameter(..., "the znode, or a pattern such as /my/members/*")
    count: int = parameter(1, "the minimum number of matching znodes", least=1)

    def check(self, history: History) -> Verdict:
        return self._check_now(history) if has_ended(history) else Verdict.unknown("the run did not finish")

    def pending(self, history: History) -> bool:
        return self._check_now(history).verdict != Outcome.HELD

    def _check_now(self, history: History) -> Verdict:
        matching = [znode for znode in lifetimes(history) if Pattern(self.path).matches(znode.path)]
        existing = sorted(znode.path for znode in matching if znode.to_us is None)
        if len(existing) >= self.count:
            return Verdict.of(len(existing))
        removed = max(
            (znode for znode in matching if znode.to_us is not None), key=lambda one: one.to_us or 0, default=None
        )
        seen = f"{len(existing)} of {self.count} znodes exist: {', '.join(existing) or 'none'}"
        witness: dict[str, Any] = {"path": self.path, "there": existing}
        if removed is not None:
            owner = session_name(removed.session, session_nodes(history))
            seen += f"; {removed.path} of {owner} was removed last, at {seconds(removed.to_us or 0)}"
            witness |= {"path": removed.path, "zxid": hex(removed.to_zxid or 0), "session": removed.session}
        return Verdict.violated(1, seen=seen, where="the end", witness=witness)
