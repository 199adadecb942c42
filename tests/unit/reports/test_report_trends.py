"""The rule that flags a change in a trend, and the words and sections for a report's history."""

import dataclasses
import random  # noqa: TID251
import statistics
from collections.abc import Iterable

import pytest
from markupsafe import Markup

from kcontroller_chaos.evaluation.cluster_states import STATES
from kcontroller_reports.aggregates.coverage import Coverage, KindCoverage
from kcontroller_reports.aggregates.history.trends import (
    MIN_SEEDS,
    Baseline,
    Change,
    Level,
    Point,
    Sample,
    Trend,
    _levels,
    p_higher,
)
from kcontroller_reports.aggregates.history.values import Absence, Flaky, History, Origin, Revision
from kcontroller_reports.output.history import SHOWN_TRENDS, coverage_table
from kcontroller_reports.output.history_text import RULE, history_lines, origin_label
from kcontroller_reports.output.overview import build_overview
from kcontroller_reports.output.page import page_html
from tests.tools.summaries import origin_text, summary

HOSTILE = "<script>$x$</script>"


def changes(samples: Iterable[Sample]) -> list[Change]:
    baseline = Baseline()
    levels = ((Level(len(one), 0, statistics.median(one.values()), 0), one) for one in samples)
    return [baseline.compare(level, sample).change for level, sample in levels]


def flags(samples: Iterable[Sample]) -> dict[int, Change]:
    return {number: change for number, change in enumerate(changes(samples)) if change in ("higher", "lower")}


def nights(factors: Iterable[float], *, spread: float, same_seeds: bool, seeds: int = 20) -> list[Sample]:
    """Each seed has its own log-normal value, which a run measures with 5% noise."""
    noise = random.Random(1)
    return [
        {
            seed: random.Random(seed).lognormvariate(0, spread) * factor * noise.gauss(1, 0.05)
            for seed in (range(seeds) if same_seeds else range(night * seeds, (night + 1) * seeds))
        }
        for night, factor in enumerate(factors)
    ]


@pytest.mark.parametrize(("spread", "same_seeds"), [(0.1, True), (2, True), (0.1, False)])
def test_a_slowdown_and_its_fix_are_each_flagged_once(spread: float, same_seeds: bool) -> None:
    factors = [1] * 8 + [1.5] * 3 + [1] * 2 + [1.5] * 4
    assert flags(nights(factors, spread=spread, same_seeds=same_seeds)) == {8: "higher", 11: "lower", 13: "higher"}


@pytest.mark.slow
@pytest.mark.parametrize("spread", [0.1, 0.5, 2])
def test_other_seeds_are_rarely_flagged(spread: float) -> None:
    assert len(flags(nights([1] * 1000, spread=spread, same_seeds=False))) <= 3


@pytest.mark.slow
def test_noise_that_affects_a_whole_night_is_rarely_flagged() -> None:
    host = random.Random(2)
    assert len(flags(nights([host.gauss(1, 0.07) for _ in range(1000)], spread=1, same_seeds=True))) <= 5


def test_too_few_seeds_are_neither_flagged_nor_a_baseline() -> None:
    usual, few = dict.fromkeys(range(MIN_SEEDS), 1.0), dict.fromkeys(range(MIN_SEEDS - 1), 9.0)
    slow = dict.fromkeys(range(MIN_SEEDS), 9.0)
    assert changes([usual, few, usual, few, slow]) == ["not compared", "not compared", "none", "not compared", "higher"]


def test_a_figure_that_was_always_zero_can_rise() -> None:
    zero = dict.fromkeys(range(12), 0.0)
    assert changes([zero, zero, dict.fromkeys(range(20, 32), 0.5)]) == ["not compared", "none", "higher"]


def revision_row(campaign_file: str, recovery_s: float) -> dict[str, object]:
    """A point of `trend_rows` at which every seed takes the same time to recover."""
    return {
        "files": [campaign_file],
        "seeds": range(MIN_SEEDS),
        "recovery_s": [recovery_s] * MIN_SEEDS,
        "recovery_s_n": MIN_SEEDS,
        "recovery_s_q": [recovery_s] * 3,
    }


def test_each_edit_of_the_campaign_file_starts_one_new_baseline() -> None:
    revisions = [
        ("original", 1, "not compared"),
        ("edited", 3, "not compared"),
        ("edited", 3, "none"),
        ("edited", 9, "higher"),
        ("original", 1, "not compared"),
    ]
    levels = _levels([revision_row(file, recovery_s) for file, recovery_s, _ in revisions], "recovery_s")
    assert [level.change for level in levels] == [change for _, _, change in revisions]


def test_p_values_agree_with_scipy() -> None:
    from scipy import stats

    a, b = (
        {seed: round(value, 1) for seed, value in one.items()} for one in nights([1, 1.3], spread=0.5, same_seeds=False)
    )
    expected = stats.mannwhitneyu(
        [*b.values()], [*a.values()], alternative="greater", method="asymptotic", use_continuity=False
    )
    assert p_higher(a, b) == pytest.approx(expected.pvalue)
    paired = {seed: value + (1 if seed < 13 else -1 if seed < 17 else 0) for seed, value in a.items()}
    assert p_higher(a, paired) == pytest.approx(stats.binomtest(13, 17, alternative="greater").pvalue)


def trend(campaign: str, *flagged: Change) -> Trend:
    levels = [
        Level(12, 0.01, 0.02 * (n + 1), 0.1, change, 0.02 * n) for n, change in enumerate(("not compared", *flagged))
    ]
    points = (Point(f"c{n}", f"2026-03-0{n + 1}", 12, 0, 0, False, level, None) for n, level in enumerate(levels))
    return Trend(campaign, "sim", tuple(points), points_omitted=0)


def test_an_origin_names_its_episode_and_is_new_only_against_earlier_runs() -> None:
    good, bad = Absence("c", "03-03", 20, changed=("plugins",)), Revision("d", "03-04")
    back = Origin("sim", "violated", "x", False, "b", "03-02", "smoke", 20, good, 3, 2, first_bad=bad, episodes=2)
    assert origin_text(dataclasses.replace(back, state="still failing")) == (
        "still failing | Back again: at commit d (03-04) | "
        "Last good: at commit c, in 20 runs since 03-03; the plugins changed | First seen: at commit b (03-02)"
    )
    only = dataclasses.replace(back, state="first seen")
    assert origin_label(only) == ""
    assert origin_text(only) == "first seen | First seen: at commit b (03-02); no earlier commit was checked for it"


def test_the_first_screen_names_only_rises_that_still_stand() -> None:
    history = History(
        trends=(trend("fixed", "higher", "lower"), trend("slow", "higher", "none"), trend("same", "none"))
    )
    assert history_lines(history) == ["slow: longest election rose from 20.0 ms to 40.0 ms at commit c1 (2026-03-02)"]
    many = history_lines(History(trends=tuple(trend(f"slow-{n}", "higher") for n in range(9))))
    assert many[2:] == ["7 more figures rose; see Trends in the report"]


@pytest.mark.slow
def test_sections_show_flagged_trends_first_and_count_the_rest() -> None:
    trends = (*(trend(f"same-{n}", "none") for n in range(SHOWN_TRENDS)), trend(HOSTILE, "higher"))
    flaky = Flaky(HOSTILE, HOSTILE, None, 7, 1, 3, HOSTILE, HOSTILE, "2026-03-01")
    content = summary(history=History(flaky=(flaky,), trends=trends, trends_omitted=2))
    page = page_html(content, build_overview(content))
    assert ">1 of 3<" in page and "<script" not in page
    section = page.partition(">Trends</h2>")[2].partition("<h2")[0]
    assert section.index("&lt;script") < section.index("same-0")
    assert section.count("<svg") == section.count("<table") == SHOWN_TRENDS
    text = Markup(section).striptags()
    assert RULE in text
    assert "summary.json has 1 more trend." in text
    assert "Not evaluated: 2 more trends." in text


def test_the_matrix_tells_empty_cells_from_unrecorded_states() -> None:
    kinds = (KindCoverage("kill", 2500, 0, {"steady": 2499, "future": 1}), KindCoverage(HOSTILE, 4, 4, {}))
    table = coverage_table(Coverage(kinds, runs_not_recorded=2))
    kill, old = ([cell.text for cell in row[1:]] for row in table.grid(2).rows)
    assert kill == ["2k", *["0"] * (len(STATES) - 1), "1", ""]
    assert old == [*["?"] * (len(STATES) + 1), "4"]
    assert "2 runs did not record" in table.note
