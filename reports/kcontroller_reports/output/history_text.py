"""Words for the history of a report. A failure with a past is *seen before*, because *known* means `[[expected]]`."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from kcontroller_reports.aggregates.history import History, Origin
from kcontroller_reports.aggregates.trends import ALPHA, BASELINE, FACTOR, FIGURES, MIN_SEEDS, Level, Trend
from kcontroller_reports.formatting import milliseconds, pluralize, shorten

TITLES: Final = {"recovery_s": "recovery time", "leaderless_partition_s": "unavailability"}
RULE: Final = (
    f"A commit is flagged if its median differs by a factor of more than {FACTOR} from each of the last {BASELINE}"
    f" medians since the previous flag, and its seeds differ from the previous commit's with p < {ALPHA} (sign test for"
    f" the same seeds, otherwise Mann-Whitney). Each commit needs {MIN_SEEDS} seeds and the same campaign file."
)
_SHOWN_CHANGES = 3


def revision_text(commit: str | None, day: str) -> str:
    """Returns `at commit 4f2a91c0ff (2026-03-01)`, or `on 2026-03-01`."""
    return f"at commit {commit[:10]} ({day})" if commit else f"on {day}"


def origin_label(origin: Origin | None) -> str:
    """Returns `new` or `seen before`. It is empty if there are no earlier runs, since any failure would be new."""
    if origin is None or (origin.new and not origin.earlier_runs):
        return ""
    return "new" if origin.new else "seen before"


def origin_text(origin: Origin) -> str:
    """Returns one line on since when a failure occurs."""
    first, campaign = revision_text(origin.first_commit, origin.first_day), shorten(origin.first_campaign, 40)
    if not origin.new:
        text = f"seen before: first {first}, {pluralize(origin.runs, 'run')} in all"
    elif origin.earlier_runs:
        text = f"new {first}"
    else:
        return f"first seen {first}; no runs of {campaign} from an earlier {'commit' if origin.first_commit else 'day'}"
    if held := origin.last_held:
        text += (
            f"; before that, {campaign} held {revision_text(held.commit, held.day)} in {pluralize(held.runs, 'run')}"
        )
    return text


def figure_text(figure: str, value: float) -> str:
    """Formats a value of a trend. Unavailability is summed over partitions, so it stays in seconds."""
    if figure == "recovery_s":
        return milliseconds(value * 1e6)
    return f"{value:,.2f} s" if value < 100 else f"{value:,.0f} s"


def change_text(figure: str, level: Level) -> str:
    """Returns `rose from 12.5 ms to 20.1 ms` for a flagged level."""
    before, after = (figure_text(figure, value) for value in (level.previous_median or 0, level.median))
    return f"{'rose' if level.change == 'higher' else 'fell'} from {before} to {after}"


def history_lines(history: History) -> list[str]:
    """Returns at most four lines: the flagged rises that no fall has followed, and the flaky seeds."""
    lines = [line for trend in history.trends for line in _rises(trend, history)]
    if len(lines) > _SHOWN_CHANGES:
        lines[_SHOWN_CHANGES - 1 :] = [f"{len(lines) - _SHOWN_CHANGES + 1} more figures rose; see Trends in the report"]
    if history.flaky:
        one, more = history.flaky[0], len(history.flaky) + history.flaky_omitted - 1
        text = f"flaky: {shorten(one.campaign, 40)} seed {one.seed} was violated in {one.violated} of {one.runs} runs"
        lines.append(text + (f", and {pluralize(more, 'more seed')} had both verdicts" if more else ""))
    return lines


def _rises(trend: Trend, history: History) -> Iterator[str]:
    name = shorten(trend.campaign, 40)
    if sum(other.campaign == trend.campaign for other in history.trends) > 1:
        name += f" ({shorten(trend.setup, 60)})"
    for figure in FIGURES:
        if (last := trend.last_change(figure)) and last[1].change == "higher":
            point, level = last
            yield f"{name}: {TITLES[figure]} {change_text(figure, level)} {revision_text(point.commit, point.day)}"


def count_text(count: int) -> str:
    """Formats a count for a narrow cell: `950`, `12k` or `3M`, rounded down."""
    if count < 1_000:
        return str(count)
    return f"{count // 1_000}k" if count < 1_000_000 else f"{count // 1_000_000}M"
