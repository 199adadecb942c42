"""A comparison as plain data. Its fields are the keys of comparison.json."""

import math
from dataclasses import dataclass
from typing import Any, Literal

from kcontroller_chaos.checking import Outcome
from kcontroller_chaos.evaluation.outcome import exit_code, worst_exit_code
from pytest_kcontroller.errors import ExitCode

NOTHING_TESTED = "nothing tested"

# The kinds of `Shortfall`.
ADMIN = "admin"
CLIENTS = "clients"
OFFLINE = "offline"

# The reasons to withhold a win.
LESS_WORK = "did less work"
ENDS_WORSE = "ends worse"
RUN_LENGTH = "gains from run length"

ALPHA = 0.05
"""The largest probability of a false difference in any figure of one comparison."""
DECIMALS = 9
"""Differences are rounded, so that a floating-point error is neither a win nor an interval that excludes 0."""


@dataclass(frozen=True, slots=True, kw_only=True)
class FigureComparison:
    """One figure in both variants, over the pairs in which both runs measured it."""

    name: str
    """The figure's key in verdicts.json."""
    label: str
    """The figure's name for people."""
    unit: str
    """The unit of the values and of their difference."""
    lower_is_better: bool
    """The direction that counts as a win."""
    seeds: tuple[int, ...]
    """The seed of each pair."""
    a: tuple[float, ...]
    """The value of variant A for each seed."""
    b: tuple[float, ...]
    """The value of variant B for each seed."""
    median_a: float
    """The median of `a`."""
    median_b: float
    """The median of `b`."""
    difference: float
    """The mean of B minus A."""
    interval: tuple[float, float] | None
    """The interval of `difference`, at 95 % for all figures together. None if there are too few pairs.

    If every pair has the same difference, the interval has no width and bounds nothing: see `Comparison.exception_rate`.
    """
    wins: int
    """The number of pairs in which B is better."""
    losses: int
    """The number of pairs in which A is better."""
    ties: int
    """The number of pairs with equal values."""
    withheld: str = ""
    """Why the variant that is `ahead` is not `better`: `did less work`, `ends worse` or `gains from run length`."""

    @property
    def better(self) -> Literal["A", "B"] | None:
        """The better variant, or None unless the interval excludes 0 and the win is not `withheld`."""
        return None if self.withheld else self.ahead

    @property
    def ahead(self) -> Literal["A", "B"] | None:
        """The variant with the better values, or None unless the interval excludes 0."""
        if self.interval is None or self.interval[0] <= 0 <= self.interval[1]:
            return None
        return "B" if (self.interval[1] < 0) == self.lower_is_better else "A"


@dataclass(frozen=True, slots=True, kw_only=True)
class ExcludedRun:
    """A run that did not hold. Its pair is left out of every figure."""

    seed: int
    """The seed of the pair."""
    variant: str
    """`A` or `B`."""
    verdict: str
    """`violated`, `unknown`, `environment`, or `nothing tested` for a run below its thresholds."""
    cause: str
    """The violated invariants, or the reason for the verdict."""
    command: str
    """The shell command that reproduces the run."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Shortfall:
    """One way in which a run did less work than the other run of its pair."""

    seed: int
    """The seed of the pair."""
    variant: str
    """`A` or `B`: the variant that did less."""
    kind: str
    """`admin`, `clients` or `offline`."""
    cause: str
    """The action or the workload and its outcome, or the outages of the partitions."""
    share: float = 0.0
    """For `clients`: the successful operations, as a share of those of the other run. Otherwise 0."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Comparison:
    """The result of `compare`."""

    campaign: str
    """The campaign's name."""
    backend: str
    """The backend that ran both variants."""
    a: dict[str, Any]
    """The settings of variant A."""
    b: dict[str, Any]
    """The settings of variant B."""
    seeds: tuple[int, ...]
    """The seeds that ran in both variants, including the excluded ones."""
    diverged: tuple[int, ...]
    """The compared seeds in which a fault affected different nodes in the two variants, or was skipped in one."""
    excluded: tuple[ExcludedRun, ...]
    """The runs that did not hold."""
    figures: tuple[FigureComparison, ...]
    """The figures that at least one pair measured."""
    notes: tuple[str, ...]
    """Limits of the comparison, such as a plugin that was never called."""
    shortfalls: tuple[Shortfall, ...] = ()
    """Where the runs of a compared pair did unequal work."""
    unused: tuple[str, ...] = ()
    """A message for each named plugin, invariant or limit that no run used, and that `may_be_unused` does not accept."""

    def exception_rate(self, figure: FigureComparison) -> float | None:
        """If all pairs have the same difference, returns the largest share of seeds that may have another. Else None.

        This is the exact binomial bound for no event in n trials, at the figure's share of the error rate. One pair
        only establishes a difference other than 0, so it is not a trial.
        """
        differences = {round(b - a, DECIMALS) for a, b in zip(figure.a, figure.b, strict=True)}
        trials = len(figure.seeds) - (differences != {0})
        return 1 - math.pow(ALPHA / len(self.figures), 1 / trials) if len(differences) == 1 and trials else None

    @property
    def pairs(self) -> int:
        """The number of seeds in which both runs held."""
        return len(self.seeds) - len({run.seed for run in self.excluded})

    @property
    def unsafe(self) -> tuple[str, ...]:
        """The variants, `A` or `B`, that violated an invariant."""
        return tuple(sorted({run.variant for run in self.excluded if run.verdict == Outcome.VIOLATED}))

    @property
    def exit_code(self) -> ExitCode:
        """The exit status of `kcontroller compare`: by the verdicts and `unused`, and not by which variant is better."""
        return self.runs_exit_code or (ExitCode.UNKNOWN if self.unused else ExitCode.OK)

    @property
    def runs_exit_code(self) -> ExitCode:
        """The exit status by the verdicts alone. A run that failed may have ended before it used anything."""
        codes = [exit_code(run.verdict) for run in self.excluded if run.verdict != NOTHING_TESTED]
        return worst_exit_code([*codes, ExitCode.OK if self.pairs else ExitCode.UNKNOWN])
