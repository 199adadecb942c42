"""Words for the history of a report: episodes of failures, nights, missing runs and trends. All are plain text."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import repeat
from typing import Final

from kcontroller_chaos.evaluation import figures
from kcontroller_reports.aggregates.grouping import grouped
from kcontroller_reports.aggregates.history.trends import ALPHA, BASELINE, FACTOR, FIGURES, MIN_SEEDS, Level, Trend
from kcontroller_reports.aggregates.history.values import (
    CommitRange,
    History,
    Missing,
    Night,
    Occurrence,
    Origin,
    Retest,
)
from kcontroller_reports.formatting import milliseconds, shorten, with_plain_options
from pytest_kcontroller.utils.wording import abridge, inflect, pluralize

TITLES: Final = {"recovery_s": "longest election"} | {figure.name: figure.label for figure in figures.FIGURES}
RULE: Final = (
    f"A commit is flagged if its median differs by a factor of more than {FACTOR} from each of the last {BASELINE}"
    f" medians since the previous flag, and its seeds differ from the previous commit's with p < {ALPHA} (sign test for"
    f" the same seeds, otherwise Mann-Whitney). Each commit needs {MIN_SEEDS} seeds and the same campaign file."
)
APPEARED: Final = ("new", "back again")
#: The counts of a night, worst first, and what a reader sees for each.
NIGHT_WORDS = {
    "violated": "violated", "inconclusive": "inconclusive", "unfinished": "did not finish", "missing": "missing",
    "known": "known", "held": "held",
}  # fmt: skip
_SHOWN_CHANGES = 3
_SHOWN_SEEDS = 5


def revision_text(commit: str | None, day: str) -> str:
    """Returns `at commit 4f2a91c0ff (2026-03-01)`, or `on 2026-03-01`."""
    return f"at commit {commit[:10]} ({day})" if commit else f"on {day}"


def range_text(commits: CommitRange) -> str:
    """Returns `4f2a91c0ff..9c01d7e2ab (2 commits)`."""
    count = f" ({pluralize(commits.commits, 'commit')})" if commits.commits else ""
    return f"{commits.start[:10]}..{commits.end[:10]}{count}"


def origin_label(origin: Origin | None) -> str:
    """Returns the state, such as `new` or `back again`. It is empty without earlier runs, as any failure would be new."""
    return "" if origin is None or origin.state == "first seen" else origin.state


def origin_links(origin: Origin) -> list[tuple[str, str]]:
    """Returns the label and URL of each link of a failure."""
    range_url = origin.broke_in.url if origin.broke_in else None
    first_url = origin.first_bad.url if origin.first_bad and not range_url else None
    links = (
        ("commits in the range", range_url),
        ("first failing commit", first_url),
        ("tested commit", origin.commit_url if origin.commit_url != first_url else None),
        ("CI job", origin.job_url),
    )
    return [(label, url) for label, url in links if url]


def occurrence_text(occurrence: Occurrence) -> str:
    """Returns `nightly: seeds 1, 4 and 3 more`."""
    name = shorten(occurrence.campaign, 40)
    more = f" and {occurrence.seeds_omitted} more" if occurrence.seeds_omitted else ""
    if not occurrence.seeds:
        return f"{name}: {pluralize(occurrence.runs, 'run')}"
    return f"{name}: {inflect(len(occurrence.seeds), 'seed')} {', '.join(map(str, occurrence.seeds))}{more}"


def retest_text(retest: Retest) -> str:
    """Returns `gate: 3 of its 4 failing seeds no longer show this failure; seed 1 did not run`."""
    parts = []
    if retest.held:
        seeds = pluralize(retest.failing, "failing seed")
        parts.append(f"{retest.held} of its {seeds} no longer {inflect(retest.held, 'shows', 'show')} this failure")
    noun = "seed" if retest.held else "failing seed"
    if retest.inconclusive:
        seeds = _seeds_text(noun, retest.inconclusive_seeds, retest.inconclusive)
        edits = " with uncommitted edits" if retest.edited else ""
        parts.append(f"{seeds} ran again{edits}, but could not show a fix")
    if retest.not_run:
        seeds = _seeds_text(noun, retest.not_run_seeds, retest.not_run)
        parts.append(f"{seeds} did not run" if retest.held else f"{seeds} did not run again")
    return f"{shorten(retest.campaign, 40)}: {'; '.join(parts)}"


def waiting_text(retests: Sequence[Retest]) -> str:
    """Returns `6 of 8 failing seeds no longer show this failure; the others did not run: seed 1 of gate, zones`."""
    passed = sum(retest.held for retest in retests)
    failing = pluralize(sum(retest.failing for retest in retests), "failing seed")
    waiting = (retest for retest in retests if retest.not_run)
    by_seeds = grouped(waiting, lambda retest: _seeds_text("seed", retest.not_run_seeds, retest.not_run))
    texts = []
    for seeds, alike in by_seeds.items():
        campaigns = dict.fromkeys(shorten(retest.campaign, 40) for retest in alike)
        texts.append(f"{seeds} of {abridge([*campaigns])}")
    shows = inflect(passed, "shows", "show")
    return f"{passed} of {failing} no longer {shows} this failure; the others did not run: {abridge(texts, '; ')}"


def _seeds_text(noun: str, lowest: Sequence[int], count: int) -> str:
    seeds = [str(seed) for seed in lowest[:_SHOWN_SEEDS] if seed >= 0]  # -1 stands for a run without a seed
    if not seeds:
        return pluralize(count, noun)
    more = f" and {count - len(seeds)} more" if count > len(seeds) else ""
    return f"{inflect(count, noun)} {', '.join(seeds)}{more}"


def night_text(night: Night) -> str:
    """Returns `2026-03-01, commit 4f2a91c0ff: 1 violated, 2 missing, 5 held`."""
    counts = ", ".join(f"{count} {word}" for name, word in NIGHT_WORDS.items() if (count := getattr(night, name)))
    branch = f" on {shorten(night.branch, 40)}" if night.branch else ""
    return night.day + (f", commit {night.commit[:10]}" if night.commit else "") + f"{branch}: {counts}"


def missing_label(runs: int) -> str:
    """Returns `2 planned runs missing`, to stand beside the verdict. It is empty if none is missing."""
    return f"{pluralize(runs, 'planned run')} missing" if runs else ""


def missing_text(missing: Missing, commands: int = 1) -> str:
    """Returns `2 planned runs are missing on DAY, from a command that planned 4: ...`. A night can have several."""
    counted = f"{pluralize(missing.runs, 'planned run')} {inflect(missing.runs, 'is', 'are')} missing"
    when = revision_text(missing.commit, missing.day)
    source = "a command" if commands == 1 else f"{commands} commands"
    return f"{counted} {when}, from {source} that planned {missing.planned}: {_gap(missing)}"


def _skipped_text(skipped: Missing) -> str:
    return f"A command skipped {skipped.runs} of its {pluralize(skipped.planned, 'planned run')}: {_gap(skipped)}"


def missing_lines(history: History) -> list[str]:
    """Returns at most four lines that name the missing runs, and those that a job was meant to skip."""
    by_shard = grouped(history.missing, lambda gap: (gap.commit, gap.day, gap.shards or id(gap), gap.shard_count))
    lines = [missing_text(_added(gaps), len(gaps)) for gaps in by_shard.values()]
    lines += [_skipped_text(gap) for gap in history.skipped]
    if len(lines) > _SHOWN_CHANGES + 1:
        lines[_SHOWN_CHANGES:] = [f"{len(lines) - _SHOWN_CHANGES} more commands lack runs; see summary.json"]
    return lines


def _added(gaps: Sequence[Missing]) -> Missing:
    """Returns one entry for the commands that lost the same shards."""
    seeds = (gap.campaign_seeds or [gap.seeds] * len(gap.campaigns) for gap in gaps)
    return replace(
        gaps[0],
        planned=sum(gap.planned for gap in gaps),
        runs=sum(gap.runs for gap in gaps),
        campaigns=tuple(name for gap in gaps for name in gap.campaigns),
        campaign_seeds=tuple(text for its in seeds for text in its),
        stopped=tuple(dict.fromkeys(reason for gap in gaps for reason in gap.stopped)),
    )


def _gap(missing: Missing) -> str:
    parts = [f"stopped by {shorten(reason, 80)}" for reason in missing.stopped]
    if missing.shards:
        parts.insert(0, f"nothing arrived from shard {abridge([f'{k}/{missing.shard_count}' for k in missing.shards])}")
    names: dict[str, list[str]] = {}
    for name, seeds in zip(missing.campaigns, missing.campaign_seeds or repeat(missing.seeds), strict=False):
        names.setdefault(seeds, []).append(shorten(name, 40))
    groups = [
        f"{abridge([*dict.fromkeys(its)])}, {'seed' if seeds.isdigit() else 'seeds'} {seeds}"
        for seeds, its in names.items()
    ]
    if len(groups) > _SHOWN_CHANGES + 1:
        groups[_SHOWN_CHANGES:] = ["other campaigns are in summary.json"]
    return "; ".join((*parts, *groups))


def figure_text(figure: str, value: float) -> str:
    """Formats a value of a trend. The time without a leader is summed over partitions, so it stays in seconds."""
    if figure == "recovery_s":
        return milliseconds(value * 1e6)
    if not figure.endswith("_s"):
        return f"{value:,.1f}".removesuffix(".0")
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
    outside = (origin for origin in history.by_site.origins if origin.outside_git and origin.state != "flaky")
    explained = {(origin.setup, origin.cause_key) for origin in outside}
    if flaky := [seed for seed in history.flaky if (seed.setup, seed.cause) not in explained]:
        first = flaky[0]
        more = len(flaky) + history.flaky_omitted - 1
        campaign = shorten(first.campaign, 40)
        text = f"flaky: {campaign} seed {first.seed} was violated in {first.violated} of {first.runs} runs"
        lines.append(text + (f", and {pluralize(more, 'more seed')} had both verdicts" if more else ""))
    return lines


def _rises(trend: Trend, history: History) -> Iterator[str]:
    name = shorten(trend.campaign, 40)
    if sum(other.campaign == trend.campaign for other in history.trends) > 1:
        name += f" ({shorten(with_plain_options(trend.setup), 60)})"
    for figure in FIGURES:
        if (last := trend.last_change(figure)) and last[1].change == "higher":
            point, level = last
            yield f"{name}: {TITLES[figure]} {change_text(figure, level)} {revision_text(point.commit, point.day)}"


def count_text(count: int) -> str:
    """Formats a count for a narrow cell: `950`, `12k` or `3M`, rounded down."""
    if count < 1_000:
        return str(count)
    return f"{count // 1_000}k" if count < 1_000_000 else f"{count // 1_000_000}M"
