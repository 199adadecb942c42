"""Trends of figures by revision, and the rule that flags a change (docs/4-internals/trends.md)."""

import math
from bisect import bisect_left, bisect_right
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Final, Literal

from pyspark.sql import DataFrame, Row
from pyspark.sql import functions as F

from kcontroller_chaos.checking import Outcome
from kcontroller_reports.aggregates.history.ancestry import Ancestry

#: The limits of a report: trends, the latest revisions of each, and the seeds of a revision that are tested.
MAX_TRENDS = 40
MAX_REVISIONS = 30
MAX_SEEDS = 100
#: The rule: the seeds that each side needs, the earlier medians to exceed, by which factor, and the largest p-value.
MIN_SEEDS = 10
BASELINE = 5
FACTOR = 1.25
ALPHA = 0.002
#: The figures of a run that have a trend. Each is a column of the run facts and a field of `Point`.
FIGURES: Final = (
    "longest_outage_s", "consumer_recovery_s", "consumer_lag", "records_duplicated", "records_reprocessed", "rebalances",
    "commits_rewound", "aborted_inputs_handled", "recovery_s", "leaderless_partition_s",
)  # fmt: skip

Change = Literal["higher", "lower", "none", "not compared"]
Sample = Mapping[int, float]
"""Seed -> its value."""


@dataclass(frozen=True, slots=True)
class Level:
    """One figure at one revision, over `seeds` values. A seed that ran repeatedly contributes its median."""

    seeds: int
    p25: float
    median: float
    p75: float
    change: Change = "not compared"
    previous_median: float | None = None  # of the revision that it was compared with


@dataclass(frozen=True, slots=True)
class Point:
    """The runs of a campaign and setup at one revision. A figure is None if no run has it."""

    commit: str | None
    day: str
    runs: int
    violated: int
    not_ended: int  # runs with a recovery whose end was not seen
    campaign_changed: bool  # the campaign file differs from that of the previous point
    recovery_s: Level | None  # each run's longest recovery that ended
    leaderless_partition_s: Level | None
    longest_outage_s: Level | None = None
    consumer_recovery_s: Level | None = None
    consumer_lag: Level | None = None
    records_duplicated: Level | None = None
    records_reprocessed: Level | None = None
    rebalances: Level | None = None
    commits_rewound: Level | None = None
    aborted_inputs_handled: Level | None = None

    def level(self, figure: str) -> Level | None:
        level: Level | None = getattr(self, figure)
        return level


@dataclass(frozen=True, slots=True)
class Trend:
    """The latest revisions of a campaign, oldest first. `setup` has no commit and no plugin versions."""

    campaign: str
    setup: str
    points: tuple[Point, ...]
    points_omitted: int

    def last_change(self, figure: str) -> tuple[Point, Level] | None:
        """Returns the latest point at which the figure was flagged."""
        for point in reversed(self.points):
            level = point.level(figure)
            if level and level.change in ("higher", "lower"):
                return point, level
        return None


def trend_rows(facts: DataFrame) -> DataFrame:
    """Returns one row per campaign and setup of the report that has figures at two or more revisions."""
    series = ("campaign", "base_setup")
    evaluated = f"verdict IN ('{Outcome.HELD}', '{Outcome.VIOLATED}') AND seed IS NOT NULL"
    seeds = (
        facts.where(f"{evaluated} AND coalesce({', '.join(FIGURES)}) IS NOT NULL")
        .repartition(*series, "revision")  # one shuffle serves both aggregations
        .groupBy(*series, "revision", "seed")
        .agg(
            F.expr(
                f"""struct(count_if(counted) AS runs, count_if(given) AS given, max(altered) AS altered,
                count_if(counted AND verdict = '{Outcome.VIOLATED}') AS violated,
                count_if(counted AND not_ended) AS not_ended, collect_set(campaign_sha256) AS files) AS of"""
            ),
            *(F.expr(f"median(if(counted, {name}, NULL)) AS {name}") for name in FIGURES),
        )
    )
    # The hash picks the same seeds at every revision. Plain arrays reach the driver faster than rows.
    sample = f"slice(sort_array(collect_list(struct(xxhash64(seed), seed, {', '.join(FIGURES)}))), 1, {MAX_SEEDS})"
    quartiles = ", ".join(
        f"count({name}) AS {name}_n, percentile({name}, array(.25, .5, .75)) AS {name}_q" for name in FIGURES
    )
    totals = seeds.groupBy(*series, "revision").agg(
        F.expr(
            f"""struct(sum(of.runs) AS runs, sum(of.violated) AS violated, sum(of.not_ended) AS not_ended,
            sort_array(array_distinct(flatten(collect_list(of.files)))) AS files, {quartiles}) AS of"""
        ),
        F.expr(f"{sample} AS sample"),
        F.expr("sum(of.given) AS given"),
        F.expr("max(of.altered) AS altered"),
    )
    values = ", ".join(f"sample.{name} AS {name}" for name in FIGURES)
    points = totals.selectExpr("*", f"struct(revision, of.*, sample.seed AS seeds, {values}) AS point")
    return (
        points.selectExpr("*", f"row_number() OVER (PARTITION BY {', '.join(series)} ORDER BY revision DESC) AS age")
        .groupBy(*series)
        .agg(
            F.expr("max(altered) AS altered"),
            F.expr("sum(given) AS given"),
            F.expr("count(*) AS revisions"),
            F.expr("max(revision.since_us) AS latest"),
            F.expr(f"collect_list(if(age <= {MAX_REVISIONS}, point, NULL)) AS points"),
        )
        .where("given > 0 AND revisions > 1")
    )


def trend_of(row: Row, ancestry: Ancestry, tip: str) -> Trend:
    """Builds a trend from a row of `trend_rows`, along the ancestors of `tip`, and flags its changes."""
    by_name = {point["revision"]["name"]: point for point in row["points"]}
    rows = [by_name[name] for name in ancestry.chain(tip, ancestry.mask(by_name))]
    levels = {name: _levels(rows, name) for name in FIGURES}
    points = tuple(
        Point(
            commit=point["revision"]["commit"],
            day=point["revision"]["day"],
            runs=point["runs"],
            violated=point["violated"],
            not_ended=point["not_ended"],
            campaign_changed=number > 0 and point["files"] != rows[number - 1]["files"],
            **{name: levels[name][number] for name in FIGURES},
        )
        for number, point in enumerate(rows)
    )
    return Trend(row["campaign"], row["base_setup"], points, row["revisions"] - len(points))


def _levels(points: Sequence[Row], figure: str) -> list[Level | None]:
    levels: list[Level | None] = []
    baseline = Baseline()
    for number, point in enumerate(points):
        if number and point["files"] != points[number - 1]["files"]:
            baseline = Baseline()  # another campaign file means other faults
        if not point[f"{figure}_n"]:
            levels.append(None)
            continue
        p25, median, p75 = (round(value, 6) for value in point[f"{figure}_q"])
        sample = {seed: value for seed, value in zip(point["seeds"], point[figure], strict=True) if value is not None}
        levels.append(baseline.compare(Level(point[f"{figure}_n"], p25, median, p75), sample))
    return levels


class Baseline:
    """The revisions since the last change, with which the next revision is compared.

    The test guards against an unlucky mix of seeds. The range of earlier medians guards against noise that affects all
    runs of a revision, such as a slow host.
    """

    def __init__(self) -> None:
        self._medians: list[float] = []
        self._sample: Sample = {}

    def compare(self, level: Level, sample: Sample) -> Level:
        """Returns `level` with its change, and adds it to the baseline. A revision with too few seeds is ignored."""
        if len(sample) < MIN_SEEDS:
            return level
        if self._medians:
            level = replace(level, change=self._change(level.median, sample), previous_median=self._medians[-1])
        earlier = self._medians if level.change == "none" else []
        self._medians = [*earlier, level.median][-BASELINE:]
        self._sample = sample
        return level

    def _change(self, median: float, sample: Sample) -> Change:
        if median > FACTOR * max(self._medians) and p_higher(self._sample, sample) < ALPHA / 2:
            return "higher"
        if median * FACTOR < min(self._medians) and p_higher(sample, self._sample) < ALPHA / 2:
            return "lower"
        return "none"


def p_higher(a: Sample, b: Sample) -> float:
    """Returns the one-sided p-value for `b` being higher than `a`. SciPy is not part of the `reports` extra."""
    if a.keys() == b.keys():  # sign test
        higher = sum(b[seed] > a[seed] for seed in a)
        differing = sum(b[seed] != a[seed] for seed in a)
        return sum(math.comb(differing, count) for count in range(higher, differing + 1)) / (1 << differing)
    # Mann-Whitney U test, by the normal approximation with the correction for ties
    ordered = sorted(a.values())
    pairs = len(a) * len(b)
    total = len(a) + len(b)
    u = sum(bisect_left(ordered, value) + bisect_right(ordered, value) for value in b.values()) / 2
    ties = sum(count**3 - count for count in Counter([*ordered, *b.values()]).values())
    variance = pairs / 12 * (total + 1 - ties / (total * (total - 1)))
    return math.erfc((u - pairs / 2) / math.sqrt(2 * variance)) / 2 if variance > 0 else 1.0
