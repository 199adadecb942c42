"""Finds the violations that only repeat a known failure under another name (docs/campaigns.md).

A violation follows from another one if it declares that invariant in `follows_from`, their subjects agree, and they
existed at the same time. An attributed violation can be the cause of further ones. A violation of the final state
counts for the whole run. A known failure that leaves the cluster without a working controller concerns every partition,
but only while it lasts.

Some violations show a defect directly (`same_as`), and are covered on any partition and at any time:

- A dead broker that rejoins an ISR is covered by a known violation of `relieved-stay-out-of-isr`.
- The error that makes failovers fail is covered by a known violation of `failovers-end`.
- The delays that `KAFKA-9478`, `KAFKA-13407`, `UNWATCHED-CONTROLLER` and `PREFERRED-ELECTION-LOOP` cause are covered if
  the run enables the bug and expects the invariant that it breaks, even if the cluster recovers before the end.

A known failure of a plugin's invariant or of an `[[invariants]]` entry covers the subject of the one violation that it
reports. That is the witness's `topic` and `partition`, `partitions`, `path` or `node`, or else the partitions named in
`where` or `seen`. Without a subject it covers nothing.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from kcontroller_chaos.checking import InvariantEntry
from kcontroller_chaos.evaluation.subjects import Subject, subjects_of
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants import Invariant
from kcontroller_chaos.progress.stretches import FOREVER, Span
from kcontroller_chaos.progress.violations import STALLED_CONTROLLER, Violation, as_violation
from kcontroller_chaos.znode_invariants import ZnodeInvariant
from pytest_kcontroller.plugin.precedence import is_builtin

_USER_RULE = "a rule of the user"
"""Stands for the invariants that no declaration can name: those of plugins and of `[[invariants]]`."""


class Attribution(NamedTuple):
    """The violations of one invariant: how many follow from which known failures, and the first that does not."""

    known: list[str]
    explained: int
    unexplained: Violation | None


@dataclass(slots=True, eq=False)
class _Finding:
    name: str
    violation: Violation
    subjects: list[Subject]
    span: Span
    by_user: bool
    known: str = ""
    """The invariant of the known failure, if this is that failure or follows from it."""


def attribute(
    history: History,
    invariants: Sequence[Invariant],
    entries: Sequence[InvariantEntry],
    known: Collection[str],
    bugs: Collection[str],
) -> dict[str, Attribution]:
    """Returns the attribution of each invariant that has a violation which follows from a known failure.

    `entries` are those of the violated invariants. `known` are the invariants that the campaign expects to be violated,
    and `bugs` are the names of the mutants that the run enables.
    """
    by_name = {one.name: one for one in invariants}
    violated = [entry for entry in entries if entry["name"] in by_name]
    if all(entry["name"] in known for entry in violated):
        return {}
    times = {int(txn["zxid"]): int(txn["t_us"]) for txn in history.txns}
    findings = {entry["name"]: list(_findings(history, by_name[entry["name"]], entry, times)) for entry in violated}
    new = [finding for name in known for finding in findings.pop(name, ())]
    for finding in new:
        finding.known = finding.name
    pending = [
        finding
        for own in findings.values()
        for finding in own
        if finding.violation.follows_from or finding.violation.same_as
    ]
    defects = {f"{name}:{bug}": name for name in known for bug in bugs}
    for finding in pending:
        finding.known = next((defects[label] for label in finding.violation.same_as if label in defects), "")
    new, pending = [*new, *(one for one in pending if one.known)], [one for one in pending if not one.known]
    while new:
        causes = _Causes(new)
        for finding in pending:
            finding.known = next((cause.known for cause in causes.of(finding)), "")
        new, pending = [one for one in pending if one.known], [one for one in pending if not one.known]
    return {
        name: Attribution(sorted(set(names)), len(names), next((one.violation for one in own if not one.known), None))
        for name, own in findings.items()
        if (names := [one.known for one in own if one.known])
    }


def _findings(
    history: History, invariant: Invariant, entry: InvariantEntry, times: dict[int, int]
) -> Iterator[_Finding]:
    """An entry has only the first violation, so a built-in invariant is checked again. Plugin code is not."""
    by_user = isinstance(invariant, ZnodeInvariant) or not is_builtin(type(invariant).__module__)
    if by_user:
        first = Violation(seen=entry["seen"], where=entry["where"], witness=entry["witness"])
    else:
        first = as_violation(invariant.check(history))
    for violation in (first, *map(as_violation, first.others)):
        witness = violation.witness or {}
        zxid = int(zxid, 16) if isinstance(zxid := witness.get("zxid"), str) else zxid
        start_us = witness.get("t_us") or (0 if zxid is None else times.get(zxid, 0))
        subjects = subjects_of(violation, from_text=by_user)
        yield _Finding(invariant.name, violation, subjects, violation.span or (start_us, FOREVER), by_user)


class _Causes:
    """Findings by the names under which they can be declared, and by partition: a large cluster has very many."""

    def __init__(self, findings: Sequence[_Finding]) -> None:
        self._stalls = [(one.violation.stall, one) for one in findings if one.violation.stall]
        self._index: defaultdict[str, defaultdict[tuple[str | None, int | None], list[tuple[Subject, _Finding]]]]
        self._index = defaultdict(lambda: defaultdict(list))
        for one in findings:
            for label in (_USER_RULE,) if one.by_user else (one.name, f"{one.name}:{one.violation.aspect}"):
                for subject in one.subjects:
                    self._index[label][subject.topic, subject.partition].append((subject, one))

    def of(self, finding: _Finding) -> Iterator[_Finding]:
        """Yields the findings from which this one follows."""
        declared, own = finding.violation.follows_from, finding.subjects[0]
        onset = finding.violation.onset or finding.span
        for label in finding.violation.same_as:
            yield from (cause for pairs in self._index[label].values() for _, cause in pairs)
        if STALLED_CONTROLLER in declared:
            yield from (cause for stall, cause in self._stalls if _coincide(stall, onset))
        for label in (*declared, _USER_RULE):
            places = self._index[label]
            near = places if own.partition is None else [(own.topic, own.partition), (own.topic, None), (None, None)]
            for subject, cause in (pair for place in near for pair in places.get(place, ())):
                # Without a declaration, the cause must name the whole subject. With one, only a topic needs a link.
                related = subject.covers(own) if cause.by_user else own.topic is None or subject.overlaps(own)
                if related and not subject.conflicts_with(own) and _coincide(cause.span, onset):
                    yield cause


def _coincide(one: Span, other: Span) -> bool:
    return one[0] <= other[1] and other[0] <= one[1]
