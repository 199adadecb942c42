"""Whether the system is broken now, and since when. A failure that was last seen at an earlier commit is in the past."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from kcontroller_chaos.checking import Outcome, plain_text
from kcontroller_reports.aggregates.failures import Failure
from kcontroller_reports.aggregates.history_types import Gone, Night, Origin
from kcontroller_reports.aggregates.summary import Setup, Summary
from kcontroller_reports.formatting import shorten
from kcontroller_reports.output import history_text as words
from pytest_kcontroller.model.wording import pluralize

_PLUGINS = re.compile(r" · plugins .*")  # a failure stays the same when a plugin is edited
_SHOWN_NEWS = 4  # of failures that appeared, and of those that are gone
#: Worst first. Unfinished runs come last, because they are no evidence about the system.
OUTCOME_WORDS = {
    "violated": "violated", "unknown": "unknown", "environment": "environment", "known": "violated as expected",
    "held": "held", "unfinished": "did not finish",
}  # fmt: skip
Verdicts = tuple[tuple[str, str], ...]
"""Pairs such as ("violated", "1 of 4 runs violated"), worst first."""


@dataclass(frozen=True, slots=True)
class Finding:
    """The newest failure with a given cause and settings. It stands for the same failure at earlier commits."""

    failure: Failure
    setup: Setup
    past: bool
    origin: Origin | None
    since: str
    state: str = ""  # such as `new`; empty without a history, or if it appeared before the last tested night


@dataclass(frozen=True, slots=True)
class News:
    """A failure that appeared or is gone. `number` is its place in the list of failures, if it is current."""

    state: str
    title: str
    detail: str
    number: int | None = None
    known: bool = False


@dataclass(frozen=True, slots=True)
class Status:
    commit: str  # names the last tested commit; empty unless the report covers several
    verdicts: Verdicts  # of that commit
    failures: str  # how many are current, new and past; empty if the verdicts say it all
    missing: str  # how many planned runs of that commit are missing
    gaps: tuple[str, ...]  # which ones, at any commit
    news: tuple[News, ...]
    changes: tuple[str, ...]  # the number of further news, flagged trends and flaky seeds
    store: str

    @property
    def latest(self) -> str:
        return f"{', '.join(text for _, text in self.verdicts)} at the {self.commit}" if self.commit else ""


def current_setups(summary: Summary) -> list[Setup]:
    """Returns the setups of the last tested commit, and those without a commit."""
    latest = _latest(summary)
    return [setup for setup in summary.setups if latest is None or setup.commit in (None, latest.commit)]


def _newest_first(summary: Summary) -> list[Setup]:
    place = {commit: number for number, commit in enumerate(summary.history.commits)}
    return sorted(summary.setups, key=lambda setup: -place.get(setup.commit or "", len(place)))


def _latest(summary: Summary) -> Setup | None:
    """Returns a setup of the newest commit, or None if there are fewer than two commits. A rerun makes none newer."""
    with_commit = [setup for setup in _newest_first(summary) if setup.commit]
    return with_commit[0] if len({setup.commit for setup in with_commit}) > 1 else None


def findings(summary: Summary) -> list[Finding]:
    """Returns the current failures, worst first, then the past ones, most recent first."""
    setups = {setup.name: setup for setup in _newest_first(summary)}
    current = {setup.name for setup in current_setups(summary)}
    age = {name: place for place, name in enumerate(setups)}
    newest_first = sorted(summary.failures, key=lambda failure: age[failure.setup])
    distinct: dict[tuple[str, str, str], Finding] = {}
    for failure in (*(failure for failure in summary.failures if failure.setup in current), *newest_first):
        setup = setups[failure.setup]
        key = (_PLUGINS.sub("", setup.without_commit), failure.verdict, failure.cause_key or failure.cause)
        if key not in distinct:
            origin = summary.history.origin(setup.name, failure.verdict, failure.cause_key)
            distinct[key] = _finding(
                failure, setup, origin, summary.history.nights, superseded=setup.name not in current
            )
    return sorted(distinct.values(), key=lambda finding: finding.past)


def _finding(
    failure: Failure, setup: Setup, origin: Origin | None, nights: Sequence[Night], *, superseded: bool
) -> Finding:
    """A failure with a history is past only if later runs could have shown it.

    A failure of the report's last commit is never past, even if the store has a later commit that fixes it.
    """
    if origin:
        ended = origin.state == "past" or (origin.gone is not None and origin.gone.ends_failure and not origin.returned)
        past = ended and (superseded or not setup.commit)
        later = any(night.reported and night.commit == setup.commit and night.day > origin.last_day for night in nights)
        stale = origin.state in words.APPEARED and (superseded or later)
        state = "" if stale else words.origin_label(origin)
        return Finding(failure, setup, past, origin, words.origin_text(origin, stale=stale), state)
    return Finding(failure, setup, superseded, None, f"last seen at {_commit(setup)}" if superseded else "")


def failure_title(verdict: str, cause: str) -> str:
    return plain_text(cause if verdict == Outcome.VIOLATED else f"{verdict}: {cause}")


def night_outcome(night: Night) -> str:
    """Returns `violated`, `unknown`, `known` or `held`. A night with a missing or inconclusive run is unknown."""
    if night.violated:
        return "violated"
    return "unknown" if night.inconclusive or night.missing else "known" if night.known else "held"


def banner_outcome(counts: Verdicts, *, missing: bool) -> str:
    """Returns the worst outcome. A missing or unfinished run keeps the others from passing."""
    (worst, _), *others = counts
    incomplete = missing or "unfinished" in dict(others)
    return "unknown" if incomplete and worst in ("known", "held") else worst


def _news(summary: Summary, found: Sequence[Finding]) -> tuple[list[News], list[News]]:
    """Returns the failures that are new or back again, and those that are gone. A cause in several setups names its own."""
    setups: dict[tuple[str, str], set[str]] = {}
    for verdict, cause_key, name in (
        *((finding.failure.verdict, finding.failure.cause_key, finding.setup.without_commit) for finding in found),
        *((old.verdict, old.cause_key, old.setup) for old in summary.history.gone),
    ):
        setups.setdefault((verdict, cause_key), set()).add(_PLUGINS.sub("", name))

    def titled(failure: Failure | Gone, cause: str, setup: str) -> str:
        several = len(setups[failure.verdict, failure.cause_key]) > 1
        where = f" with {shorten(_PLUGINS.sub('', setup), 100)}" if several else ""
        return shorten(failure_title(failure.verdict, cause), 100) + where

    appeared: list[News] = []
    gone: list[News] = []
    for number, finding in enumerate(found, 1):
        if finding.origin and finding.state in words.APPEARED:
            first = finding.origin.first_bad
            commit, day = (
                (first.commit, first.day) if first else (finding.origin.first_commit, finding.origin.first_day)
            )
            title = titled(finding.failure, finding.failure.cause, finding.setup.without_commit)
            detail = f"first bad {words.revision_text(commit, day)}"
            appeared.append(News(finding.origin.state, title, detail, number, finding.failure.outcome == "known"))
    for old in summary.history.gone:
        title = titled(old, old.cause_key, old.setup)
        gone.append(News(old.state, title, words.gone_text(old).removeprefix(f"{old.state} ")))
    return appeared, gone


def _commit(setup: Setup) -> str:
    return f"commit {(setup.commit or '')[:10]}" + (f" ({setup.last_started[:10]})" if setup.last_started else "")


def build_status(summary: Summary, found: Sequence[Finding]) -> Status:
    latest = _latest(summary)
    tested = {setup.name: setup for setup in summary.setups if latest and setup.commit == latest.commit}
    outcomes = sum((Counter(setup.outcomes) for setup in tested.values()), Counter[str]())
    known = sum(
        failure.known for failure in summary.failures if failure.setup in tested and failure.verdict == Outcome.VIOLATED
    )
    missing = sum(gap.runs for gap in summary.history.missing if not latest or gap.commit in (None, latest.commit))
    appeared, gone = _news(summary, found)
    news = (*appeared[:_SHOWN_NEWS], *gone[:_SHOWN_NEWS])
    more = len(appeared) + len(gone) - len(news)
    further = [f"{pluralize(more, 'more failure')} appeared or disappeared; see summary.json"] if more else []
    return Status(
        commit=f"last tested {_commit(latest)}" if latest else "",
        verdicts=verdicts(outcomes, known) if latest else (),
        failures=_failures(found),
        missing=words.missing_label(missing),
        gaps=tuple(words.missing_lines(summary.history)),
        news=news,
        changes=(*further, *words.history_lines(summary.history)),
        store=_store(summary),
    )


def verdicts(outcomes: Mapping[str, int], known: int = 0) -> Verdicts:
    """Formats run counts by outcome. If all violated runs are among the `known`, their outcome is `known`."""
    if known == outcomes.get("violated"):
        outcomes = {**outcomes, "violated": 0, "known": known}
        known = 0
    first, *others = (name for name in OUTCOME_WORDS if outcomes.get(name))
    total = pluralize(sum(outcomes.values()), "run")
    note = f" ({known} of them known)" if known else ""
    return (
        (first, f"{outcomes[first]} of {total} {OUTCOME_WORDS[first]}{note}"),
        *((name, f"{outcomes[name]} {OUTCOME_WORDS[name]}") for name in others),
    )


def _failures(found: Sequence[Finding]) -> str:
    past = sum(finding.past for finding in found)
    new = sum(finding.state == "new" for finding in found)
    current = len(found) - past
    if not past and not new:
        return ""
    known = all(finding.past or finding.failure.outcome == "known" for finding in found)
    now = (
        pluralize(current, "current known failure" if known else "current failure") if current else "No current failure"
    )
    novelty = "" if not new else ", which is new" if current == 1 else f", {new} of them new"
    earlier = f" {pluralize(past, 'failure')} occurred only in earlier runs." if past else ""
    return f"{now}{novelty}.{earlier}"


def _store(summary: Summary) -> str:
    if summary.store is None:
        return ""
    added = summary.store.added
    stored = summary.store.stored
    if summary.total >= stored:
        return f"This report covers the whole store: {pluralize(stored, 'run')}, {added} of them new."
    return (
        f"This report covers {pluralize(summary.total, 'run')}, {added} of them new to the store. "
        f"The store holds {stored}; --all covers them all."
    )
