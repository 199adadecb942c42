"""Finds the violations that only repeat a known failure under another name (docs/4-internals/verdicts.md).

analysis/consequences.py has the possible causes of each violation, and the defects that it shows directly.
"""

from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import chain
from typing import NamedTuple

from kcontroller_chaos.analysis.blame import causes_of, with_cause
from kcontroller_chaos.analysis.choices import ELECTS, RESULTS_VALID, Choice
from kcontroller_chaos.analysis.consequences import EFFECTS, FOLLOWS_FROM, SAME_AS, STALLED_CONTROLLER, related
from kcontroller_chaos.analysis.facts.replay import facts_of
from kcontroller_chaos.analysis.intervals import FOREVER, Span
from kcontroller_chaos.analysis.subjects import Subject, subjects_of
from kcontroller_chaos.analysis.violations import Violation, as_violation
from kcontroller_chaos.checking import SAFETY, InvariantEntry, Outcome
from kcontroller_chaos.history.read import Event, History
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
    is_cause: bool = False
    """Whether they cause the known failures instead, as a selector's breaches can."""
    possible_causes: tuple[str, ...] = ()
    """A note for each plugin and rule whose breaches are covered only because they can cause a known failure."""


@dataclass(slots=True, eq=False)
class _Finding:
    name: str
    violation: Violation
    subjects: list[Subject]
    span: Span
    by_user: bool
    choices: list[Choice]
    """The choices of selectors from which this follows."""
    known: str = ""
    """The invariant of the known failure, if this is that failure or follows from it."""

    @property
    def labels(self) -> tuple[str, ...]:
        """The names under which this can be the cause of other findings."""
        return (_USER_RULE,) if self.by_user else (self.name, f"{self.name}:{self.violation.aspect}")

    @property
    def plugin_and_rule(self) -> tuple[str, str]:
        """For a selector's breach."""
        return (self.violation.witness or {}).get("plugin", ""), self.violation.aspect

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
    by_name = {invariant.name: invariant for invariant in invariants}
    violated = [entry for entry in entries if entry["name"] in by_name]
    if all(entry["name"] in known for entry in violated):
        return {}

    findings: dict[str, list[_Finding]] = {}
    for entry in violated:
        invariant = by_name[entry["name"]]
        if invariant.name in known or not is_user_rule(invariant):
            findings[invariant.name] = list(_findings(history, invariant, entry))

    roots = []
    for name in known:
        for finding in findings.pop(name, ()):
            finding.known = name
            roots.append(finding)

    # A finding that directly shows an enabled bug is the known failure under another name.
    defects = {f"{name}:{bug}": name for name in known for bug in bugs}
    pending = []
    for finding in chain.from_iterable(findings.values()):
        finding.known = next((defects[label] for label in finding.same_as if label in defects), "")
        if finding.known:
            roots.append(finding)
        elif finding.follows_from or finding.same_as:
            pending.append(finding)
    _propagate(roots, pending)

    # A breach that is covered only through one of its consequences must not cover the others, so the order matters.
    others = list(chain.from_iterable(findings.values()))
    declines_follow = any(finding.known for finding in findings.get(ELECTS, ()))
    _cover_breaches([*roots, *others], [*findings.get(ELECTS, ()), *findings.get(RESULTS_VALID, ())])
    consequences = _cover_consequences(others, known)
    _propagate(consequences, [finding for finding in pending if not finding.known])

    attributions = {}
    for name, own in findings.items():
        notes = _cover_possible_causes(own, known) if name in (ELECTS, RESULTS_VALID) else ()
        causes = [finding.known for finding in own if finding.known]
        if causes:
            unexplained = next((finding.violation for finding in own if not finding.known), None)
            if unexplained is not None:
                unexplained = as_violation(with_cause(history, name, by_name[name].kind, unexplained, by_user=False))
            is_cause = name == RESULTS_VALID or (name == ELECTS and not declines_follow)
            attributions[name] = Attribution(sorted(set(causes)), len(causes), unexplained, is_cause, notes)
    return attributions


def _cover_breaches(findings: Sequence[_Finding], breaches: Sequence[_Finding]) -> None:
    """Sets `known` of all of a plugin's breaches of a rule, if one of them is known or causes a known finding."""
    covered: dict[tuple[str, str], str] = {}
    for finding in findings:
        if finding.known:
            for choice in finding.choices:
                if choice.reported_by:
                    covered.setdefault((choice.plugin, choice.rule), finding.known)
    for breach in breaches:
        if breach.known:
            covered.setdefault(breach.plugin_and_rule, breach.known)
    for breach in breaches:
        breach.known = breach.known or covered.get(breach.plugin_and_rule, "")


def _cover_possible_causes(breaches: Sequence[_Finding], known: Collection[str]) -> tuple[str, ...]:
    """Sets `known` of the further breaches of each rule that can cause a known failure, and returns notes on them."""
    notes: dict[tuple[str, str], str] = {}
    for breach in breaches:
        effects = [label.partition(":")[0] for label in EFFECTS.get(breach.violation.aspect, ())]
        expected = [name for name in effects if name in known]
        if expected and not breach.known:
            breach.known = expected[0]
            note = f"accepted because it can cause the known failure {breach.known}: {breach.violation.seen}"
            notes.setdefault(breach.plugin_and_rule, note)
    return tuple(notes.values())


def _cover_consequences(findings: Sequence[_Finding], known: Collection[str]) -> list[_Finding]:
    """Sets `known` of the further findings that follow from an expected choice, and returns them."""
    unexplained = [finding for finding in findings if not finding.known]
    for finding in unexplained:
        finding.known = next((choice.reported_by for choice in finding.choices if choice.reported_by in known), "")
    return [finding for finding in unexplained if finding.known]


def _propagate(roots: Sequence[_Finding], pending: Sequence[_Finding]) -> None:
    """Sets `known` of each pending finding that follows from a root, directly or through other findings."""
    newly_known = roots
    while newly_known:
        causes = _Causes(newly_known)
        for finding in pending:
            finding.known = next((cause.known for cause in causes.of(finding)), "")
        newly_known = [finding for finding in pending if finding.known]
        pending = [finding for finding in pending if not finding.known]


def _findings(history: History, invariant: Invariant, entry: InvariantEntry) -> Iterator[_Finding]:
    """An entry has only the first violation, so the invariant is checked again."""
    by_user = is_user_rule(invariant)
    if by_user:
        violations = list(_user_violations(history, invariant, entry))
    else:
        first = as_violation(invariant.check(history))
        violations = [first, *map(as_violation, first.others)]

    for violation in violations:
        witness = violation.witness or {}
        zxid = witness.get("zxid")
        if isinstance(zxid, str):
            zxid = int(zxid, 16)
        txn: Event = {} if zxid is None else facts_of(history).txns.get(zxid, {})
        start_us = witness.get("t_us") or txn.get("t_us", 0)
        subjects = subjects_of(violation, from_text=by_user)
        choices = causes_of(history, invariant.name, invariant.kind, violation, by_user=by_user)
        yield _Finding(invariant.name, violation, subjects, violation.span or (start_us, FOREVER), by_user, choices)


def is_user_rule(invariant: Invariant) -> bool:
    """Whether the invariant comes from a plugin or from `[[invariants]]`."""
    return isinstance(invariant, ZnodeInvariant) or not is_builtin(type(invariant).__module__)


def _user_violations(history: History, invariant: Invariant, entry: InvariantEntry) -> Iterator[Violation]:
    """Yields the violations of a user's rule that can be the cause of others."""
    reported: set[str] = set()
    for repeat in range(_MAX_CHECKS + 1):
        violation = Violation(seen=entry["seen"], where=entry["where"], witness=entry["witness"])
        subjects = subjects_of(violation, from_text=True)
        partitions = {f"{subject.topic}-{subject.partition}" for subject in subjects if subject.partition is not None}
        if repeat and partitions <= reported:
            return
        witness = violation.witness or {}
        if invariant.kind != SAFETY or any(witness.get(key) is not None for key in ("t_us", "zxid")):
            yield violation

        # The rule reports only its first violation. To find the next, hide the reported partitions from it.
        reported |= partitions
        tree = history.tree
        if not partitions or tree is None:
            return
        rest = {
            **tree,
            "partitions": [
                partition
                for partition in tree["partitions"]
                if f"{partition['topic']}-{partition['partition']}" not in reported
            ],
            "requested": [name for name in tree.get("requested", ()) if name not in reported],
        }
        events = tuple(rest if event is tree else event for event in history.events)
        entry = invariant.evaluate(replace(history, events=events))
        if entry["verdict"] != Outcome.VIOLATED:
            return


class _Causes:
    """Findings by the names under which they can be declared, and by partition: a large cluster has very many."""

    def __init__(self, findings: Sequence[_Finding]) -> None:
        self._stalls = [(finding.violation.stall, finding) for finding in findings if finding.violation.stall]
        self._index: defaultdict[str, defaultdict[tuple[str | None, int | None], list[tuple[Subject, _Finding]]]]
        self._index = defaultdict(lambda: defaultdict(list))
        for finding in findings:
            for label in finding.labels:
                for subject in finding.subjects:
                    self._index[label][subject.topic, subject.partition].append((subject, finding))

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
            for subject, cause in self._near(label, own):
                # Without a declaration, the cause must name the whole subject. With one, only a topic needs a link.
                is_related = subject.covers(own) if cause.by_user else own.topic is None or subject.overlaps(own)
                if is_related and not subject.conflicts_with(own) and _coincide(cause.span, onset):
                    yield cause

    def _near(self, label: str, subject: Subject) -> Iterator[tuple[Subject, _Finding]]:
        """Yields the findings with this label. For a partition: only those on it, on its topic, or on no topic."""
        places = self._index[label]
        if subject.partition is None:
            yield from chain.from_iterable(places.values())
            return
        for place in ((subject.topic, subject.partition), (subject.topic, None), (None, None)):
            yield from places.get(place, ())


def _coincide(span: Span, other: Span) -> bool:
    start_us, end_us = span
    other_start_us, other_end_us = other
    return start_us <= other_end_us and other_start_us <= end_us
