"""Counts how often each limit of `[thresholds]` was met, and finds its worst value. No row mixes setups or campaigns."""

from dataclasses import asdict, dataclass
from typing import Literal

from pyspark.sql import DataFrame

from kcontroller_chaos.campaign.specs import Thresholds
from kcontroller_chaos.catalogue.limits import LOSS_LIMIT, OUTAGE_LIMITS, WRITE_LOSS_LIMIT
from kcontroller_chaos.evaluation.measuring import MAX_VALUE
from kcontroller_chaos.znode_invariants import KINDS
from kcontroller_reports.aggregates.figures import aggregate

Result = Literal["missed", "unknown", "not measured", "known", "met"]
"""Worst first."""
LOSS_LIMITS = (LOSS_LIMIT.name, WRITE_LOSS_LIMIT.name)


@dataclass(frozen=True, slots=True)
class LimitResult:
    """One limit over the runs of a campaign that set it to `bound`. The five counts add up to `runs`."""

    setup: str
    campaign: str
    limit: str
    bound: float
    runs: int
    met: int
    missed: int
    known: int  # missed, as the campaign expects
    unknown: int
    never_exercised: int
    worst: float | None  # of the runs that met or missed it
    total: float | None = None  # of the runs that missed it, also as expected
    until_healed: bool = False  # whether the worst outage ended with its fault's healing

    @property
    def is_minimum(self) -> bool:
        return not self.limit.startswith("max_")

    @property
    def result(self) -> Result:
        if self.missed:
            return "missed"
        if not (self.met or self.known):
            return "not measured"
        return "unknown" if self.unknown else "known" if self.known else "met"


# run.json has every minimum, so only one above its default shows that the campaign set it.
_IS_RAISED = " OR ".join(
    f"name = '{name}' AND bound > {default}" for name, default in asdict(Thresholds()).items() if default is not None
)
_IS_SET = f"bound <= {MAX_VALUE} AND (startswith(name, 'max_') OR {_IS_RAISED})"
_BY_DEFAULT = f"name IN {LOSS_LIMITS} AND bound IS NULL"
_SELECTORS = "filter(result.plugin_calls, plugin -> plugin.reason IS NOT NULL)"
# What a run achieved of a minimum. It records the number of exercised `[[invariants]]` only if they were too few.
_COUNT = f"""CASE name
    WHEN 'faults_applied' THEN result.parts.injected.count
    WHEN 'operations_ok' THEN result.parts.operations.count
    WHEN 'choices_differed' THEN aggregate({_SELECTORS}, 0L, (total, plugin) -> try_add(total, plugin.differed))
    WHEN 'invariants_exercised'
        THEN try_cast(regexp_extract(result.parts.invariants.detail, '^([0-9]+) of the campaign') AS long) END"""
_RULES = ", ".join(f"'{invariant.rule}'" for invariants in KINDS.values() for invariant in invariants)
# Whether a minimum applies to a run. The name of one of the `[[invariants]]` is its rule, and any paths in parentheses.
_APPLIES = f"""CASE name
    WHEN 'faults_applied' THEN result.parts.injected.`of` != 0
    WHEN 'operations_ok' THEN result.parts.operations.`of` != 0
    WHEN 'choices_differed' THEN size({_SELECTORS}) != 0
    WHEN 'invariants_exercised' THEN exists(result.invariants, i -> substring_index(i.name, '(', 1) IN ({_RULES})) END"""
# A violation counts only in a violated run: after a failure of the environment it is no evidence.
_STATE = """CASE WHEN damage IS NOT NULL OR unfinished THEN 'unknown'
    WHEN NOT applies OR entry.verdict = 'never exercised' THEN 'never_exercised'
    WHEN achieved >= bound OR entry.verdict = 'held' THEN 'met'
    WHEN by_default AND if(name = 'max_records_lost', result.records.lost, result.figures['writes_lost']) = 0 THEN 'met'
    WHEN achieved < bound THEN 'missed'
    WHEN name = 'invariants_exercised' AND result.parts.invariants.verdict = 'held' THEN 'met'
    WHEN entry.verdict = 'violated' AND verdict = 'violated' THEN if(entry.known != '', 'known', 'missed')
    ELSE 'unknown' END"""
# The witness has the value even if the figure is null, as for a recovery without an end. A plugin may replace a figure.
_VALUE = """coalesce(achieved, double(get_json_object(entry.witness, '$.value')),
    if(array_contains(result.plugin_figures.name, substr(name, 5)), NULL, result.figures[substr(name, 5)]))"""
_KEPT = ("setup", "campaign", "by_default", "state", "value")
_UNTIL_HEALED = f"""name IN {tuple(OUTAGE_LIMITS)}
    AND array_max(transform(result.outages.longest, o -> struct(o.outage_us, o.until_healed))).until_healed"""


def limit_results(runs: DataFrame) -> tuple[LimitResult, ...]:
    """Returns one entry per setup, campaign, limit and bound, from the rows of `with_run_columns`, in one query.

    The default of a limit on losses has an entry only if a run violated it.
    """
    per_run = (
        runs.selectExpr("*", "explode(info.thresholds) AS (name, bound)")
        .selectExpr("*", f"{_BY_DEFAULT} AS by_default")
        .where(f"by_default OR ({_IS_SET})")
        .selectExpr("*", f"{_COUNT} AS achieved", f"{_APPLIES} AS applies")
        .selectExpr("*", "get(filter(result.invariants, i -> i.name = name), 0) AS entry")
        .selectExpr("*", f"{_STATE} AS state", f"{_VALUE} AS value")
        .selectExpr(*_KEPT, "name AS limit", "coalesce(bound, 0) AS bound", f"{_UNTIL_HEALED} AS until_healed")
    )
    measured = f"if(state IN ('met', 'missed', 'known') AND abs(value) <= {MAX_VALUE}, value, NULL)"
    rows = aggregate(
        per_run.groupBy("setup", "campaign", "limit", "bound", "by_default"),
        runs="count(*)",
        **{state: f"count_if(state = '{state}')" for state in ("met", "missed", "known", "unknown", "never_exercised")},
        worst=f"if(startswith(limit, 'max_'), max({measured}), min({measured}))",
        total=f"sum(if(state = 'met', NULL, {measured}))",
        until_healed=f"max(struct({measured} AS value, until_healed)).until_healed <=> true",
    )
    rows = rows.where("NOT by_default OR missed + known > 0").drop("by_default")
    return tuple(LimitResult(**row.asDict()) for row in sorted(rows.collect(), key=lambda row: row[:4]))
