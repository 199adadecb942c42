"""The history of a failure as labelled fields. The label of a commit range says what happened in it, and how surely."""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

from kcontroller_reports.aggregates.history.code_lines import expression_of
from kcontroller_reports.aggregates.history.values import Absence, Gone, Origin, Revision
from kcontroller_reports.formatting import shorten_words
from kcontroller_reports.output.history_text import range_text, revision_text
from pytest_kcontroller.utils.wording import pluralize

_PAST: Final = {
    "other history": "its commit is outside the history of the last tested one",
    "campaign retired": "its campaign no longer runs",
}
_OUTSIDE_GIT: Final = "identical runs of the same commit held before, so something outside git may have changed"


@dataclass(frozen=True, slots=True)
class Field:
    label: str
    text: str
    minor: bool = False  # the terminal shows it only if there is room

    def __str__(self) -> str:
        return f"{self.label}: {self.text}"


def origin_fields(origin: Origin, *, with_end: bool = True) -> Iterator[Field]:
    """Yields since when a failure occurs and, `with_end`, whether it has ended."""
    if origin.past:
        yield Field("Past", _PAST[origin.past])
        yield Field("First failed", _first_failed(origin))
    elif origin.edited:
        yield Field("First failed", f"on {origin.first_day}, with uncommitted edits")
        if with_end and origin.gone:
            yield Field("Ended", f"on {origin.gone.day}, when its failing seeds passed without edits")
    else:
        yield from _start(origin)
        yield from _end(origin) if with_end else ()
    if origin.outside_git:
        yield Field("Note", _OUTSIDE_GIT)
    if origin.similar:
        place = quote_code(origin.similar)
        yield Field("Note", f"it may be the same bug as the earlier failure in {place}, or another")


def gone_fields(gone: Gone) -> Iterator[Field]:
    """Yields when a failure disappeared, and when it had begun."""
    if gone.fixed_in:
        yield Field("Fixed in", range_text(gone.fixed_in))
        yield _absent(gone.gone)
    else:
        yield from _disappearance(gone.gone)
        yield Field("Last failed", _at(gone.last_bad))
    if gone.broke_in:
        yield Field("Broke in", range_text(gone.broke_in))
        yield Field("First failed", f"on {gone.failed_day or gone.first_bad.day}", minor=True)


def quote_code(line: str) -> str:
    """A traceback has only one line of a wrapped statement. Drops the start of a message, and marks any other cut."""
    if line.startswith("assert ") and line.endswith(", (") and expression_of(line):
        line = line.removesuffix(", (")
    elif line.endswith(("(", "[", "{", ",")):
        line += " …"
    return f"`{shorten_words(line, 200)}`"


def _start(origin: Origin) -> Iterator[Field]:
    first = revision_text(origin.first_commit, origin.first_day)
    if origin.state == "first seen":
        yield Field(
            "First seen", f"{first}; no earlier {'commit' if origin.first_commit else 'day'} was checked for it"
        )
        return
    held = origin.last_held
    again = origin.episodes > 1
    began = "Back again" if again else "First failed"
    if held and origin.broke_in and origin.first_bad:
        verb = "Broke" if held.conclusive and not origin.similar else "May have broken"
        yield Field(f"{verb} again in" if again else f"{verb} in", range_text(origin.broke_in))
        yield Field(began, f"on {origin.failed_day or origin.first_bad.day}", minor=True)
    else:
        yield Field(began, _first_failed(origin))
    if held:
        yield _last_good(held)
    if again:
        yield Field("First seen", first, minor=True)


def _first_failed(origin: Origin) -> str:
    if origin.outside_git:
        return f"on {origin.failed_day}"
    return _at(origin.first_bad) if origin.first_bad else revision_text(origin.first_commit, origin.first_day)


def _end(origin: Origin) -> Iterator[Field]:
    if origin.hidden:
        why = f"{_at(origin.hidden)}, another failure took its place and may hide it"
        yield Field("Note", f"the runs cannot tell if it is fixed: {why}")
    elif origin.gone:
        yield from _disappearance(origin.gone)
        if origin.returned:
            yield Field("Back again", _at(origin.returned))


def _last_good(held: Absence) -> Field:
    """The runs of a commit can span several days."""
    runs = pluralize(held.runs, "run")
    text = f"at commit {held.commit[:10]}, in {runs} since {held.day}" if held.commit else f"on {held.day}, in {runs}"
    label = "Last good" if held.conclusive else "Not seen earlier"
    seeds = "with other seeds or schedules" if held.changed else "with other seeds"
    return Field(label, text + _caveats(held, seeds), minor=True)


def _disappearance(gone: Absence) -> Iterator[Field]:
    if gone.conclusive:
        yield Field("Fixed", _at(gone) + ("" if gone.same_seeds else " or later"))
    else:
        yield Field("Not seen", f"{_at(gone)} or later")
    yield _absent(gone)


def _absent(gone: Absence) -> Field:
    """The count includes the runs of later days and commits."""
    seeds = "with other seeds" if gone.conclusive else "without some failing seeds"
    text = f"in {pluralize(gone.runs, 'run')} since {gone.day}{_caveats(gone, seeds)}"
    return Field("Absent", text, minor=gone.conclusive)


def _caveats(absence: Absence, seeds: str) -> str:
    text = "" if absence.same_seeds else f" {seeds}"
    if absence.excused:
        text += ", but a failing seed is now excused from the invariant"
    elif not absence.conclusive:
        text += ", but the commits' ancestry is unknown" if absence.ancestry_unknown else ", which may have missed it"
    return text + (f"; the {' and the '.join(absence.changed)} changed" if absence.changed else "")


def _at(revision: Revision | Absence) -> str:
    return revision_text(revision.commit, revision.day)
