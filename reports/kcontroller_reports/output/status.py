"""Whether the system is broken now, and since when. A failure that was last seen at an earlier commit is in the past."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from kcontroller_reports.aggregates.failures import Failure
from kcontroller_reports.aggregates.history import Origin
from kcontroller_reports.aggregates.summary import OUTCOMES, Setup, Summary
from kcontroller_reports.formatting import pluralize
from kcontroller_reports.output.history_text import history_lines, origin_label, origin_text, revision_text

Verdicts = tuple[tuple[str, str], ...]
"""Pairs such as ("violated", "1 of 4 runs violated"), worst first."""


@dataclass(frozen=True, slots=True)
class Finding:
    """The newest failure with a given cause and settings. It stands for the same failure at earlier commits."""

    failure: Failure
    setup: Setup
    past: bool
    new: bool
    since: str  # when it was first seen and, if it is in the past, last seen


@dataclass(frozen=True, slots=True)
class Status:
    commit: str  # names the last tested commit; empty unless the report covers several
    verdicts: Verdicts  # of that commit
    failures: str  # how many are current, new and past; empty if the verdicts say it all
    changes: tuple[str, ...]  # flagged trends and flaky seeds
    store: str

    @property
    def latest(self) -> str:
        return f"{', '.join(text for _, text in self.verdicts)} at the {self.commit}" if self.commit else ""


def current_setups(summary: Summary) -> list[Setup]:
    """Returns the setups of the last tested commit, and those without a commit."""
    latest = _latest(summary.setups)
    return [setup for setup in summary.setups if latest is None or setup.commit in (None, latest.commit)]


def _latest(setups: Sequence[Setup]) -> Setup | None:
    """Returns the setup with a commit that ran last, or None if there are fewer than two commits."""
    with_commit = [setup for setup in setups if setup.commit]
    several = len({setup.commit for setup in with_commit}) > 1
    return max(with_commit, key=lambda setup: setup.last_started or "") if several else None


def findings(summary: Summary) -> list[Finding]:
    """Returns the current failures, worst first, then the past ones, most recent first."""
    setups = {setup.name: setup for setup in summary.setups}
    current = {setup.name for setup in current_setups(summary)}
    newest_first = sorted(summary.failures, key=lambda one: setups[one.setup].last_started or "", reverse=True)
    distinct: dict[tuple[str, str, str], Finding] = {}
    for failure in (*(one for one in summary.failures if one.setup in current), *newest_first):
        setup = setups[failure.setup]
        key = (_without_commit(setup), failure.verdict, failure.cause_key or failure.cause)
        if key not in distinct:
            origin = summary.history.origin(setup.name, failure.verdict, failure.cause_key) if summary.history else None
            distinct[key] = _finding(failure, setup, origin, superseded=setup.name not in current)
    return sorted(distinct.values(), key=lambda finding: finding.past)


def _without_commit(setup: Setup) -> str:
    return setup.name.removesuffix(f" · commit {setup.commit[:10]}") if setup.commit else setup.name


def _finding(failure: Failure, setup: Setup, origin: Origin | None, *, superseded: bool) -> Finding:
    later_runs = origin.later_runs if origin else 0
    past = superseded or later_runs > 0
    last = ""
    if origin and later_runs:
        last = f"last seen {origin.last_day}, and not in the {pluralize(later_runs, 'run')} since"
    elif past:
        last = f"last seen at {_commit(setup)}"
    first = origin_text(origin) if origin else ""
    if origin and past:  # it is no longer "new"
        first = f"first seen {revision_text(origin.first_commit, origin.first_day)}"
    since = "; ".join(filter(None, (last, first)))
    return Finding(failure, setup, past, origin_label(origin) == "new" and not past, since)


def _commit(setup: Setup) -> str:
    return f"commit {(setup.commit or '')[:10]}" + (f" ({setup.last_started[:10]})" if setup.last_started else "")


def build_status(summary: Summary, found: Sequence[Finding]) -> Status:
    latest = _latest(summary.setups)
    tested = {setup.name: setup for setup in summary.setups if latest and setup.commit == latest.commit}
    outcomes = sum((Counter(setup.outcomes) for setup in tested.values()), Counter[str]())
    known = sum(failure.known for failure in summary.failures if failure.setup in tested)
    return Status(
        commit=f"last tested {_commit(latest)}" if latest else "",
        verdicts=verdicts(outcomes, known) if latest else (),
        failures=_failures(found),
        changes=tuple(history_lines(summary.history)) if summary.history else (),
        store=_store(summary),
    )


def verdicts(outcomes: Mapping[str, int], known: int = 0) -> Verdicts:
    """Formats run counts by verdict. Unfinished runs come last, because they are no evidence about the system."""
    present = sorted((name for name in OUTCOMES if outcomes.get(name)), key=lambda name: name == "unfinished")
    words = {name: "did not finish" if name == "unfinished" else name for name in present}
    first, *others = present
    total, note = pluralize(sum(outcomes.values()), "run"), f" ({known} of them known)" if known else ""
    return (
        (first, f"{outcomes[first]} of {total} {words[first]}{note}"),
        *((name, f"{outcomes[name]} {words[name]}") for name in others),
    )


def _failures(found: Sequence[Finding]) -> str:
    past, new = sum(one.past for one in found), sum(one.new for one in found)
    current = len(found) - past
    if not past and not new:
        return ""
    now = pluralize(current, "current failure") if current else "No current failure"
    novelty = "" if not new else ", which is new" if current == 1 else f", {new} of them new"
    earlier = f" {pluralize(past, 'failure')} occurred only in earlier runs." if past else ""
    return f"{now}{novelty}.{earlier}"


def _store(summary: Summary) -> str:
    if summary.store is None:
        return ""
    added, stored = summary.store.added, summary.store.stored
    if summary.total >= stored:
        return f"This report covers the whole store: {pluralize(stored, 'run')}, {added} of them new."
    return (
        f"This report covers {pluralize(summary.total, 'run')}, {added} of them new to the store. "
        f"The store holds {stored}; --all covers them all."
    )
