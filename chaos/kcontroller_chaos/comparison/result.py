"""A comparison as plain data. Its fields are the keys of comparison.json."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any, Literal

from kcontroller_chaos.checking import Outcome
from kcontroller_chaos.evaluation.outcome import exit_code, worst_exit_code
from pytest_kcontroller.errors import ExitCode

NOTHING_TESTED = "nothing tested"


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
    """The interval of `difference`, at 95 % for all figures together. None if there are too few pairs."""
    wins: int
    """The number of pairs in which B is better."""
    losses: int
    """The number of pairs in which A is better."""
    ties: int
    """The number of pairs with equal values."""

    @property
    def better(self) -> Literal["A", "B"] | None:
        """The better variant, or None unless the interval excludes 0."""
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
        """The exit status of `kcontroller compare`. It depends on the verdicts, and not on which variant is better."""
        codes = [exit_code(run.verdict) for run in self.excluded if run.verdict != NOTHING_TESTED]
        return worst_exit_code([*codes, ExitCode.OK if self.pairs else ExitCode.UNKNOWN])
