"""Compares paired values with a permutation test on their mean difference (docs/2-other-uses/comparing.md).

Figures are discrete, skewed and often tied. A t test then raises too many false alarms, and the median difference is 0
whenever most pairs tie. The permutation test needs only that interchangeable variants win each pair equally often.

docs/4-internals/figures.md states the test, its error rate and its assumptions.
"""

import math
from collections.abc import Mapping, Sequence

from kcontroller_chaos.comparison.result import ALPHA, DECIMALS, FigureComparison
from kcontroller_chaos.figures import Figure
from pytest_kcontroller.errors import MissingExtraError

try:
    import numpy as np
    from numpy.typing import NDArray
    from scipy import stats
except ImportError as missing:
    raise MissingExtraError("comparing variants", "compare") from missing

RESAMPLES = 9_999
BATCH_VALUES = 1_000_000

Pairs = Mapping[int, tuple[float, float]]
"""Seed -> the values of A and B."""


def compare_figures(measured: Sequence[tuple[Figure, Pairs]]) -> tuple[FigureComparison, ...]:
    """Compares each figure that has a pair. These figures share `ALPHA` equally (Bonferroni)."""
    present = [(figure, pairs) for figure, pairs in measured if pairs]
    return tuple(compare_figure(figure, pairs, ALPHA / len(present)) for figure, pairs in present)


def compare_figure(figure: Figure, pairs: Pairs, alpha: float) -> FigureComparison:
    seeds = tuple(sorted(pairs))
    a, b = (tuple(pairs[seed][side] for seed in seeds) for side in (0, 1))
    differences = np.round(np.array(b, dtype=np.float64) - np.array(a, dtype=np.float64), DECIMALS)
    lower = int(np.sum(differences < 0))
    higher = int(np.sum(differences > 0))
    return FigureComparison(
        name=figure.name,
        label=figure.label,
        unit=figure.unit,
        lower_is_better=figure.lower_is_better,
        seeds=seeds,
        a=a,
        b=b,
        median_a=_rounded(np.median(a)),
        median_b=_rounded(np.median(b)),
        difference=_rounded(np.mean(differences)),
        interval=mean_interval(differences, alpha),
        wins=lower if figure.lower_is_better else higher,
        losses=higher if figure.lower_is_better else lower,
        ties=len(seeds) - lower - higher,
    )


def mean_interval(differences: NDArray[np.float64], alpha: float) -> tuple[float, float] | None:
    """Returns the shifts that a two-sided sign-flip test does not reject, or None if it can reject none.

    Flipping a subset of signs raises the shifted sum exactly if the subset's mean is below the shift. The interval's
    ends are therefore order statistics of the subset means, and it excludes 0 exactly if the test rejects 0.
    """
    count = len(differences)
    if count < math.log2(2 / alpha):
        return None
    if np.ptp(differences) == 0:  # every subset has this mean
        return _rounded(differences[0]), _rounded(differences[0])

    def subset_mean(signs: NDArray[np.float64], axis: int) -> NDArray[np.float64]:
        with np.errstate(invalid="ignore"):  # the empty subset
            return np.asarray(np.sum((signs > 0) * differences, axis=axis) / np.sum(signs > 0, axis=axis))

    means = stats.permutation_test(
        (np.ones(count),),
        subset_mean,
        permutation_type="samples",
        vectorized=True,
        n_resamples=RESAMPLES,
        batch=max(1, BATCH_VALUES // count),
        rng=0,
    ).null_distribution
    means = np.sort(means[~np.isnan(means)])
    rank = math.floor(alpha / 2 * (len(means) + 1))
    return _rounded(means[rank - 1]), _rounded(means[-rank])


def _rounded(value: float | np.floating) -> float:
    return round(float(value), DECIMALS) + 0.0  # adding 0.0 turns -0.0 into 0.0
