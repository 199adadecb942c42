"""Invariants on znodes over time: values that never decrease, and znodes that must come back."""

import base64
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Any, NamedTuple

from kcontroller_chaos.analysis.faults import fault_periods
from kcontroller_chaos.analysis.health.programs import able
from kcontroller_chaos.analysis.intervals import ALWAYS, FOREVER, Block, Stretches, end_us, seconds
from kcontroller_chaos.analysis.judge import Obligation, Ruling, count, decide
from kcontroller_chaos.analysis.ownership.znodes import (
    DELETED,
    Lifetime,
    Pattern,
    lifetimes,
    values,
)
from kcontroller_chaos.checking import LIVENESS, SAFETY, Verdict, nodes_of_sessions
from kcontroller_chaos.history.read import History
from kcontroller_chaos.znode_invariants.invariant import (
    RUN_LONGER,
    US_PER_S,
    ZnodeInvariant,
    parameter,
    session_name,
    session_nodes,
    unchecked,
    violation_at,
)
from kcontroller_chaos.znode_invariants.replacements import find_replacements, trace_growth
from pytest_kcontroller.utils.text import int_or_none, json_or_none


class _Written(NamedTuple):
    value: int
    zxid: int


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
        last: dict[str, _Written] = {}
        binary: set[str] = set()
        """Paths that have held a binary integer. They stay binary even if later bytes happen to be decimal digits."""
        checks = 0
        unreadable = 0
        written: set[str] = set()
        compared: set[str] = set()
        doubt = ""
        for txn, path, data in values(history, Pattern(self.path)):
            written.add(path)
            value = self._number(data)
            if not self.field and (path in binary or value is None):
                value = _decode_binary(data, printable=path in binary)
                if value is not None:
                    binary.add(path)
            if value is None:
                unreadable += 1
                if data and path in last and not doubt:
                    doubt = (
                        f"the data of {path} at zxid {txn['zxid']:#x} has no integer to compare with {last[path].value}"
                    )
                continue

            before = last.get(path)
            last[path] = _Written(value, txn["zxid"])
            if before is None:
                continue
            checks += 1
            compared.add(path)
            if value < before.value:
                session = str(txn["session"])
                seen = f"{session_name(session, session_nodes(history))} wrote {value} after {before.value}"
                earlier = {"before": before.value, "before_zxid": hex(before.zxid)}
                return violation_at(checks, seen, txn["zxid"], session=session, path=path, value=value, **earlier)

        if doubt:
            return Verdict.unknown(doubt)
        if checks:
            return unchecked(Verdict.of(checks), "fewer than two integers", written - compared)
        if unreadable:
            problem = "value is not an integer" if unreadable == 1 else "values are not integers"
            return Verdict.of(0, f"{unreadable} {problem}")
        return Verdict.of(checks, f"{self.path} {'has had only one value' if written else 'was never written'}")

    def _number(self, data: Any) -> int | None:
        value = json_or_none(data)
        if self.field:
            return int_or_none(value.get(self.field)) if isinstance(value, dict) else None
        if value is None and isinstance(data, str):
            return int_or_none(data.strip())
        return int_or_none(value)


def _decode_binary(data: Any, *, printable: bool) -> int | None:
    """Decodes a signed big-endian integer of 4 or 8 bytes. Printable text is rejected unless `printable` is true."""
    if isinstance(data, str):
        content = data.encode()
        if data.strip().isprintable() and not printable:
            return None
    elif isinstance(data, dict):
        content = base64.b64decode(data["base64"])
    else:
        return None
    if len(content) not in (4, 8):
        return None
    return int.from_bytes(content, "big", signed=True)


@dataclass(kw_only=True, eq=False)
class EphemeralBackWithin(ZnodeInvariant):
    """After an ephemeral znode's session ends, a new session recreates it in time, with the same path or from the same
    node.

    Time in which the node is down, or a fault keeps it from ZooKeeper, does not count. A znode that the node had all
    along does not count as a replacement.
    """

    rule = "ephemeral-back-within"
    kind = LIVENESS
    expected = "a new session recreates the znode in time"
    source = "ZooKeeper's transaction log: session ends, and the znodes that new sessions create"
    path: str = parameter(..., "the ephemeral znodes, such as /my/members/*")
    within_s: float = parameter(
        ..., "the limit after the session ends, excluding the node's faults", unit="s", least=0.001
    )

    def check(self, history: History) -> Verdict:
        absences = list(self._absences(history))
        counts = count(absence.ruling for absence in absences)
        return replace(self._verdict(history, absences), obligations=counts)

    def pending(self, history: History) -> bool:
        return any(absence.is_open for absence in self._absences(history))

    @property
    def min_wait_s(self) -> float:
        return self.within_s

    def _verdict(self, history: History, absences: Sequence[_Absence]) -> Verdict:
        checks = 0
        for absence in absences:
            if absence.ruling.missed:
                return _late_znode(history, checks + 1, absence)
            if absence.back_us is not None:
                checks += 1
        if checks:
            missing = {absence.znode.path for absence in absences if absence.back_us is None}
            verdict = unchecked(Verdict.of(checks), "the run ended, or the node was down", missing)
            return verdict.except_for(self._describe_shortfalls(history, absences))
        if absences:
            why = "the run ended, or the node was down, before a znode had to be recreated"
            return Verdict.of(0, f"{why}: {RUN_LONGER}" if any(absence.is_open for absence in absences) else why)
        if self._find_znodes(history):
            return Verdict.of(0, "no session that owned such a znode has ended")
        return Verdict.of(0, f"no ephemeral znode {self.path} was created")

    def _describe_shortfalls(self, history: History, absences: Sequence[_Absence]) -> Iterator[str]:
        """Names the directories whose lost znodes shared one replacement, unless as many new ones followed in time."""
        sharing: dict[Lifetime, list[_Absence]] = {}
        for absence in absences:
            if absence.replacement is not None and absence.znode.sequence is not None:
                sharing.setdefault(absence.replacement, []).append(absence)

        nodes = nodes_of_sessions(history)
        matching = self._find_znodes(history)
        for new, lost in sharing.items():
            if len(lost) == 1:
                continue
            in_time = 0
            for absence, created_us in zip(lost, trace_growth(history, new, matching), strict=False):
                if not absence.is_late_at(created_us):
                    in_time += 1
            if in_time < len(lost):
                directory = lost[0].znode.lock
                place = "" if new.lock == directory else f" in {new.lock}"
                yield (
                    f"{directory} (node {nodes.get(new.session)} lost {len(lost)} sequential znodes there, "
                    f"and the run shows only {in_time} back at a time{place} within the limit)"
                )

    def _find_znodes(self, history: History) -> list[Lifetime]:
        pattern = Pattern(self.path)
        return [znode for znode in lifetimes(history) if znode.ephemeral and pattern.matches(znode.path)]

    def _absences(self, history: History) -> Iterator[_Absence]:
        nodes = nodes_of_sessions(history)
        last_us = end_us(history)
        matching = self._find_znodes(history)
        lost_at = {znode: znode.to_us for znode in matching if znode.to_us is not None and znode.end != DELETED}
        affected = dict.fromkeys(nodes.get(znode.session) for znode in lost_at)
        by_node = {node: _able(history, node) for node in affected}
        lost = sorted(lost_at, key=lambda znode: lost_at[znode])
        replacements = find_replacements(history, lost, matching, by_node)

        for znode in lost:
            healthy = by_node[nodes.get(znode.session)]
            new = replacements.get(znode)
            lost_us = lost_at[znode]
            back_us = None if new is None else max(new.from_us, lost_us)
            span = (lost_us, back_us or FOREVER)
            obligation = Obligation(span, healthy, round(self.within_s * US_PER_S), cumulative=True)
            yield _Absence(
                znode=znode,
                replacement=new,
                obligation=obligation,
                back_us=back_us,
                took_us=healthy.free_us(lost_us, back_us or last_us),
                ruling=decide(obligation, back_us or last_us),
                node_is_down=any(block.end_us >= last_us for block in healthy.blocks),
            )


@dataclass(frozen=True, slots=True, kw_only=True)
class _Absence:
    """A znode that was lost with its session. `took_us` is for how long it was missing outside faults."""

    znode: Lifetime
    replacement: Lifetime | None
    obligation: Obligation
    back_us: int | None
    took_us: int
    ruling: Ruling
    node_is_down: bool

    @property
    def is_open(self) -> bool:
        """Whether the znode can still come back in time."""
        return self.back_us is None and not self.node_is_down and not self.ruling.missed

    def is_late_at(self, created_us: int) -> bool:
        """Whether a replacement that was created at this time would have missed the limit."""
        lost_us, _ = self.obligation.span
        back_us = max(created_us, lost_us)
        return decide(self.obligation._replace(span=(lost_us, back_us)), back_us).missed is not None


def _late_znode(history: History, checks: int, absence: _Absence) -> Verdict:
    znode = absence.znode
    how = "not recreated" if absence.back_us is None else f"recreated after {seconds(absence.took_us)} without faults"
    owner = session_name(znode.session, session_nodes(history))
    seen = f"{znode.path} of {owner}, whose session ended at {seconds(znode.to_us or 0)}, was {how}"
    times = {"took_us": absence.took_us, "back_us": absence.back_us}
    return violation_at(checks, seen, znode.to_zxid, session=znode.session, path=znode.path, **times)


def _able(history: History, node: int | None) -> Stretches:
    """Any fault may affect a session of no known node, and a fault that declares no effects may affect any node."""
    healthy = ALWAYS if node is None else able(history, node)
    suspects = [fault for fault in fault_periods(history) if node is None or not fault.declared]
    return healthy.blocked(Block(*fault.possible, fault.name) for fault in suspects)
