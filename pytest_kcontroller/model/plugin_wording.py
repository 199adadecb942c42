"""Words for what a run tested of a chosen selector or strategy, shared by pytest, the commands and the report."""

from collections.abc import Mapping, Sequence

from pytest_kcontroller.model import situations
from pytest_kcontroller.utils.wording import inflect

NEVER_DIFFERED = "NEVER DIFFERED"
_MAX_OPTIONS_LENGTH = 200
_SITUATION_LABELS = {
    situations.UNCLEAN: "unclean election",
    situations.NO_LIVE_ISR: "no live ISR member",
    situations.OUT_OF_SYNC: "out-of-sync replica",
    situations.FAILED_LOG_DIR: "failed log directory",
    situations.SPARSE_IDS: "sparse broker ids",
}


def called_reasons(calls: Sequence[tuple[str | None, int]]) -> str:
    """Lists the election reasons that have calls, or all of them if none has. Empty for a strategy."""
    called = {reason for reason, count in calls if reason and count}
    return ", ".join(sorted(called or {reason for reason, _ in calls if reason}))


def total_differed(counts: Sequence[int | None]) -> int | None:
    """Adds up counts of differing choices. None stands for calls that may have differed, so it outweighs only 0."""
    total = sum(count for count in counts if count is not None)
    return None if not total and None in counts else total


def describe_effect(calls: int, differed: int | None, options: str | None) -> str:
    """Returns the text that follows a count of calls. `differed` is None for a strategy, and if it is unknown."""
    text = ""
    if calls and differed is not None:
        text += f", {differed:,} differed" if differed else f", {NEVER_DIFFERED}"
        text += " from the built-in rule"
    if options:
        ellipsis = "..." if len(options) > _MAX_OPTIONS_LENGTH else ""
        text += f"; options {options[:_MAX_OPTIONS_LENGTH]}{ellipsis}"
    return text


def occurred(counts: Mapping[str, int]) -> str:
    """Returns `reassignment (12 calls), new controller (1 call)` for the calls by situation."""
    return ", ".join(f"{_label(name)} ({count:,} {inflect(count, 'call')})" for name, count in counts.items() if count)


def never_occurred(counts: Mapping[str, int]) -> str:
    """Names the situations without a call."""
    return ", ".join(_label(name) for name, count in counts.items() if not count)


def describe_choices(with_choice: int, counts: Mapping[str, int]) -> str:
    """`counts` has the calls with a real choice by situation. Without a live ISR member, there can be none."""
    text = f"a real choice in {with_choice:,} {inflect(with_choice, 'call')}"
    never = never_occurred({name: count for name, count in counts.items() if name != situations.NO_LIVE_ISR})
    return f"{text}; situations without one: {never}" if never else text


def _label(situation: str) -> str:
    return _SITUATION_LABELS.get(situation, situation.replace("-", " "))
