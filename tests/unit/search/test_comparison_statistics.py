"""The statistics of a comparison keep their stated error rate, find real differences, and never give NaN."""

from collections.abc import Callable, Sequence
from typing import Any

import numpy as np
import pytest
from scipy import stats

from kcontroller_chaos.comparison import statistics, wording
from kcontroller_chaos.comparison.result import FigureComparison
from kcontroller_chaos.evaluation.figures import FIGURES, Figure
from tests.tools.tiers import exhaustive_except_every

NOISE: dict[str, Callable[[np.random.Generator, tuple[int, ...]], Any]] = {
    "normal": lambda rng, shape: rng.normal(size=shape),
    "discrete": lambda rng, shape: rng.poisson(2, shape),
    "skewed": lambda rng, shape: rng.lognormal(0, 2, shape),
    "many ties": lambda rng, shape: rng.random(shape) < 0.25,
}


def compared(a: Sequence[float], b: Sequence[float], figure: Figure = FIGURES[0]) -> FigureComparison:
    (result,) = statistics.compare_figures([(figure, dict(enumerate(zip(a, b, strict=True))))])
    return result


@pytest.mark.exhaustive
@pytest.mark.parametrize("noise", NOISE)
def test_false_positive_rate_over_all_figures(noise: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(statistics, "RESAMPLES", 40 * len(FIGURES) - 1)  # the fewest that can reach the rate
    trials, rng = 300, np.random.default_rng(1)
    alarms = 0
    for values in NOISE[noise](rng, (trials, len(FIGURES), 30, 2)).astype(float):
        measured = [(figure, dict(enumerate(map(tuple, pairs)))) for figure, pairs in zip(FIGURES, values, strict=True)]
        alarms += any(figure.better for figure in statistics.compare_figures(measured))
    fewest, most = stats.binom.interval(0.99, trials, statistics.ALPHA)
    assert alarms <= most
    if noise in ("normal", "skewed"):  # ties make the test conservative
        assert alarms >= fewest


@pytest.mark.slow
@pytest.mark.parametrize("noise", exhaustive_except_every(4, NOISE))
def test_the_interval_excludes_zero_exactly_if_scipy_rejects(noise: str) -> None:
    rejected = []
    for a, b in NOISE[noise](np.random.default_rng(2), (40, 2, 9)).astype(float):
        b = b + (a > np.min(a)) * np.median(a + 1) / 2
        test = stats.permutation_test((b - a,), np.mean, permutation_type="samples")
        rejected.append(test.pvalue <= statistics.ALPHA)
        assert (compared(a, b).better is not None) == rejected[-1]
    assert not all(rejected) and (any(rejected) or noise == "many ties")


def test_a_shift_is_found_with_an_interval_like_the_t_interval() -> None:
    rng = np.random.default_rng(3)
    a = rng.normal(100, 20, 50)
    b = a - 1 + rng.normal(size=50)
    result = compared(a, b)
    assert result.better == "B" and result == compared(a, b)
    assert result.interval == pytest.approx(tuple(stats.ttest_rel(b, a).confidence_interval()), abs=0.03)
    assert (result.wins, result.median_a) == (np.sum(b < a), pytest.approx(np.median(a)))
    reverse = compared(a, b, Figure("throughput", "throughput", "", lower_is_better=False))
    assert (reverse.better, reverse.losses) == ("A", result.wins)


def test_a_consistent_difference_in_a_minority_of_pairs_is_found() -> None:
    result = compared([5] * 50, [4] * 15 + [5] * 35)
    assert (result.better, result.median_a, result.median_b, result.ties) == ("B", 5, 5, 35)


def test_ties_and_rounding_errors_are_no_difference() -> None:
    result = compared([0.3] * 20, [0.1 + 0.2] * 20)
    assert (result.interval, result.difference, result.ties, result.better) == ((0, 0), 0, 20, None)


@pytest.mark.parametrize(("figures", "needed"), [(1, 6), (8, 9)])
def test_the_pairs_needed_grow_with_the_number_of_figures(figures: int, needed: int) -> None:
    for count, better in ((1, None), (needed - 1, None), (needed, "A")):
        pairs = {seed: (1.0, 2.0 + seed) for seed in range(count)}
        results = statistics.compare_figures([(FIGURES[0], pairs)] * figures + [(FIGURES[1], {})])
        assert [(one.better, one.interval is None) for one in results] == [(better, better is None)] * figures


def test_only_zero_is_shown_as_zero() -> None:
    values = (0, 1e-9, -0.00012345, 12.345, 100, 123456.7)
    assert [wording.number(value) for value in values] == ["0", "0.000000001", "-0.000123", "12.3", "100", "123457"]
