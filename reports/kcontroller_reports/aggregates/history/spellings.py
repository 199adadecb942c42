"""Finds the failing lines that are one statement, such as before and after a formatter ran.

Lines that differ only in formatting are one statement. Unless they fail at the same commit, so are:

- two assertions at one site, if a seed failed both with the same schedule and author's message;
- a line and a wrapped part of it with the same site and message, because a traceback records only that part.
"""

import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field, replace

from kcontroller_reports.aggregates.grouping import grouped
from kcontroller_reports.aggregates.history import code_lines
from kcontroller_reports.aggregates.history.groups import Group, Seed, Source
from kcontroller_reports.aggregates.sites import bug_key, parse_site

#: Formatters leave a shorter line alone, unless it is deeply indented.
_WRAPPED_LENGTH = 60


@dataclass(slots=True)
class _Spelling:
    """The failures with one `bug_key`."""

    site: str
    line: str
    versions: set[str | int] = field(default_factory=set)  # commits, or jobs without one
    failures: set[tuple[str, Seed, str]] = field(default_factory=set)  # site, seed and message
    messages: set[str] = field(default_factory=set)
    wordings: set[str] = field(default_factory=set)  # the messages without their numbers
    sites: set[str] = field(default_factory=set)


def with_canonical_lines(groups: Sequence[Group]) -> list[Group]:
    """Sets `canonical_lines`, which give all spellings of a statement one identity."""
    canonical = {}
    for spellings in grouped(_spellings(groups), lambda spelling: parse_site(spelling.site)[:3]).values():
        for first, *others in _statements(spellings):
            canonical.update({bug_key(other.site, other.line): first.line for other in others})

    def with_lines(group: Group) -> Group:
        lines = [canonical.get(key, "") for key in map(bug_key, group.sites, group.lines, strict=False)]
        return replace(group, canonical_lines=lines) if any(lines) else group

    return list(map(with_lines, groups))


def _spellings(groups: Sequence[Group]) -> Iterable[_Spelling]:
    spellings: dict[str, _Spelling] = {}
    for group in groups:
        for index, (site, line) in enumerate(zip(group.sites, group.lines, strict=False)):
            if not site or not line:
                continue
            spelling = spellings.setdefault(bug_key(site, line), _Spelling(site, line))
            spelling.sites.add(site)
            spelling.versions.add(group.commit or group.last_job_us)
            for seed, schedule, messages in group.messages:
                spelling.failures.add((site, (group.campaign, seed, schedule), messages[index]))
                spelling.messages.add(messages[index])
                spelling.wordings.add(re.sub(r"[\d, ]", "", messages[index]))
    return spellings.values()


def _statements(spellings: Sequence[_Spelling]) -> list[list[_Spelling]]:
    """Groups the spellings, the most complete one first. One that fits several statements joins none."""
    statements: list[list[_Spelling]] = []
    for spelling in sorted(
        spellings, key=lambda one: (not code_lines.is_statement(one.line), -len(one.line), one.line)
    ):
        text = code_lines.unformatted(spelling.line)
        equal = [its for its in statements if any(code_lines.unformatted(one.line) == text for one in its)]
        fitting = equal or [its for its in statements if _fits(spelling, its)]
        if len(fitting) == 1:
            fitting[0].append(spelling)
        else:
            statements.append([spelling])
    return statements


def _fits(spelling: _Spelling, statement: Sequence[_Spelling]) -> bool:
    if any(spelling.versions & other.versions for other in statement):
        return False  # one version of the file has both lines
    at_site = (other for other in statement if spelling.sites & other.sites)
    return any(_is_same_assertion(spelling, other) or _is_wrapped(spelling, other) for other in at_site)


def _is_same_assertion(one: _Spelling, fuller: _Spelling) -> bool:
    if parse_site(one.site).exception != "AssertionError":
        return False
    if not code_lines.may_have_own_message(one.line) or not code_lines.may_have_own_message(fuller.line):
        return False
    if not code_lines.expression_of(one.line) and not one.wordings <= fuller.wordings:
        return False  # `assert (` may also start another assertion
    return any(any(map(str.isalpha, message)) for _, _, message in one.failures & fuller.failures)


def _is_wrapped(part: _Spelling, fuller: _Spelling) -> bool:
    if not code_lines.may_be_rewrapped(part.line, fuller.line):
        return False
    expression = code_lines.expression_of(part.line)
    if expression and expression == code_lines.expression_of(fuller.line):
        return bool(part.wordings & fuller.wordings)
    if not part.wordings <= fuller.wordings:
        return False
    has_same_run = bool(part.failures & fuller.failures)
    if parse_site(part.site).exception != "AssertionError":
        return has_same_run
    if all(part.wordings) and code_lines.is_statement(fuller.line) and code_lines.may_have_own_message(fuller.line):
        return bool(part.messages & fuller.messages)
    return has_same_run and code_lines.has_name(part.line) and len(fuller.line) >= _WRAPPED_LENGTH


def is_same_source(one: Source, other: Source) -> bool:
    """Whether two sources of one failure are known to differ at most in formatting."""
    if one == other:
        return True
    *frames, message = one.trace.split("\n")
    *other_frames, other_message = other.trace.split("\n")
    if one.site != other.site or len(frames) != len(other_frames):
        return False
    # Only the start of a statement has a message in its trace. A bare `assert all(` may be another assertion.
    messages = {message, other_message}
    if len(messages) > 1 and ("" not in messages or "AssertionError" in messages):
        return False
    callers = (pair for pair in zip(frames, other_frames, strict=True) if pair != (one.line, other.line))
    # A wrapped call such as `require(` does not show which caller it is.
    return all(code_lines.unformatted(call) == code_lines.unformatted(other_call) for call, other_call in callers)
