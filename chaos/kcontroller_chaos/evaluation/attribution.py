"""Finds the violations that only repeat a known failure under another name (docs/verdicts.md).

analysis/consequences.py has the possible causes of each violation, and the defects that it shows directly.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

from kcontroller_chaos.analysis.consequences import FOLLOWS_FROM, SAME_AS, STALLED_CONTROLLER, related
from kcontroller_chaos.analysis.facts.replay import facts_of
from kcontroller_chaos.analysis.intervals import FOREVER, Span
from kcontroller_chaos.analysis.violations import Violation, as_violation
from kcontroller_chaos.checking import SAFETY, InvariantEntry, Outcome
from kcontroller_chaos.evaluation.subjects import Subject, subjects_of
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants import Invariant
from kcontroller_chaos.znode_invariants import ZnodeInvariant
from pytest_kcontroller.plugin.precedence import is_builtin

_MAX_CHECKS = 200
"""How often a plugin's invariant is checked again to find its further partitions."""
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

    @property
    def follows_from(self) -> tuple[str, ...]:
        return related(FOLLOWS_FROM, self.name, self.violation)

    @property
    def same_as(self) -> tuple[str, ...]:
        return related(SAME_AS, self.name, self.violation)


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
    findings = {
        entry["name"]: list(_findings(history, by_name[entry["name"]], entry))
        for entry in violated
        if entry["name"] in known or not _is_user_rule(by_name[entry["name"]])
    }
    new = [finding for name in known for finding in findings.pop(name, ())]
    for finding in new:
        finding.known = finding.name
    pending = [finding for own in findings.values() for finding in own if finding.follows_from or finding.same_as]
    defects = {f"{name}:{bug}": name for name in known for bug in bugs}
    for finding in pending:
        finding.known = next((defects[label] for label in finding.same_as if label in defects), "")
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


def _findings(history: History, invariant: Invariant, entry: InvariantEntry) -> Iterator[_Finding]:
    """An entry has only the first violation, so the invariant is checked again."""
    if by_user := _is_user_rule(invariant):
        violations = list(_user_violations(history, invariant, entry))
    else:
        first = as_violation(invariant.check(history))
        violations = [first, *map(as_violation, first.others)]
    for violation in violations:
        witness = violation.witness or {}
        zxid = int(zxid, 16) if isinstance(zxid := witness.get("zxid"), str) else zxid
        txn = {} if zxid is None else facts_of(history).txns.get(zxid, {})
        start_us = witness.get("t_us") or txn.get("t_us", 0)
        subjects = subjects_of(violation, from_text=by_user)
        yield _Finding(invariant.name, violation, subjects, violation.span or (start_us, FOREVER), by_user)


def _is_user_rule(invariant: Invariant) -> bool:
    return isinstance(invariant, ZnodeInvariant) or not is_builtin(type(invariant).__module__)


def _user_violations(history: History, invariant: Invariant, entry: InvariantEntry) -> Iterator[Violation]:
    """Yields the violations of a user's rule that can be the cause of others."""
    reported: set[str] = set()
    for repeat in range(_MAX_CHECKS + 1):
        violation = Violation(seen=entry["seen"], where=entry["where"], witness=entry["witness"])
        subjects = subjects_of(violation, from_text=True)
        partitions = {f"{one.topic}-{one.partition}" for one in subjects if one.partition is not None}
        if repeat and partitions <= reported:
            return
        witness = violation.witness or {}
        if invariant.kind != SAFETY or any(witness.get(key) is not None for key in ("t_us", "zxid")):
            yield violation
        reported |= partitions
        if not partitions or (tree := history.tree) is None:
            return
        rest = {
            **tree,
            "partitions": [one for one in tree["partitions"] if f"{one['topic']}-{one['partition']}" not in reported],
            "requested": [name for name in tree.get("requested", ()) if name not in reported],
        }
        entry = invariant.evaluate(replace(history, events=tuple(rest if e is tree else e for e in history.events)))
        if entry["verdict"] != Outcome.VIOLATED:
            return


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
        declared = finding.follows_from
        own = finding.subjects[0]
        onset = finding.violation.onset or finding.span
        for label in finding.same_as:
            yield from (cause for pairs in self._index[label].values() for _, cause in pairs)
        if STALLED_CONTROLLER in declared:
            yield from (cause for stall, cause in self._stalls if _coincide(stall, onset))
        for label in (*declared, _USER_RULE):
            places = self._index[label]
            near = places if own.partition is None else [(own.topic, own.partition), (own.topic, None), (None, None)]
            for subject, cause in (pair for place in near for pair in places.get(place, ())):
                # Without a declaration, the cause must name the whole subject. With one, only a topic needs a link.
                is_related = subject.covers(own) if cause.by_user else own.topic is None or subject.overlaps(own)
                if is_related and not subject.conflicts_with(own) and _coincide(cause.span, onset):
                    yield cause


def _coincide(one: Span, other: Span) -> bool:
    return one[0] <= other[1] and other[0] <= one[1]
