"""Streams every run and remark in order, one partition at a time, and keeps the few runs that the page shows."""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import fields, replace
from functools import partial

from pyspark.sql import DataFrame, Row

from kcontroller_chaos.campaign.builtin import PREFIX
from kcontroller_chaos.checking import Outcome
from kcontroller_chaos.history.former import MISSPELT_CHECK
from kcontroller_reports.aggregates.current import current_setups
from kcontroller_reports.aggregates.run import Run
from kcontroller_reports.aggregates.summary import (
    OUTCOMES,
    SHOWN_FAILING_RUNS,
    SHOWN_HELD_RUNS,
    SHOWN_NOTES,
    SHOWN_RUNS,
    Summary,
)
from kcontroller_reports.aggregates.totals import COUNTS
from kcontroller_reports.columns import LAPSED
from kcontroller_reports.schemas import PARTS
from kcontroller_reports.tables import RUN_ORDER

_DERIVED = {
    "parts": f"struct({', '.join(PARTS)})",
    "coverage": f"struct({', '.join(COUNTS)})",
    "reason": f"nullif(concat_ws('; ', coalesce(damage, detail), 'no longer a known failure: ' || {LAPSED}), '')",
    "longest_outage_us": "array_max(result.outages.longest.outage_us)",
    # An older store lacks `plugins`. An installed plugin's version is a distribution, a space and a number.
    "plugin_modules": """array_compact(coalesce(info.plugins,
        map_keys(map_filter(info.plugin_versions, (name, version) -> NOT contains(version, ' '))), array()))""",
}
#: The fields of a Run, as SQL over the rows of `with_run_columns`.
RUN_FIELDS = [f"{_DERIVED.get(field.name, field.name)} AS {field.name}" for field in fields(Run)]


def run_of(row: Row) -> Run:
    return Run(**{**row.asDict(), "parts": row["parts"].asDict(), "coverage": row["coverage"].asDict()})


def all_runs(runs: DataFrame) -> Iterator[Run]:
    return map(run_of, runs.selectExpr(*RUN_FIELDS).orderBy(*RUN_ORDER).toLocalIterator())


def with_messages(rows: DataFrame) -> DataFrame:
    """Adds `messages`: the row's remarks, and one more if it is a duplicate or damaged."""
    own = """coalesce(
        concat(directory, ': the same run as ', copy_of, '; counted once'),
        concat(directory, ': ', damage, '; its verdict is ', verdict))"""
    return rows.selectExpr("*", f"filter(concat(coalesce(remarks, array()), array({own})), m -> m != '') AS messages")


def all_remarks(rows: DataFrame) -> Iterator[str]:
    """Yields the `messages`, ordered by directory."""
    noted = rows.where("size(messages) > 0").select("directory", "messages").orderBy("directory", "messages")
    return (message for row in noted.toLocalIterator() for message in row["messages"])


def example_rank(run: Run, current: Collection[str]) -> tuple[bool, bool, str, bool, int, int]:
    """Ranks highest a run with a directory, which has the timeline.

    Then it prefers the `current` setups, the latest day, a user's campaign, the longest outage and the most faults.
    """
    day = (run.started or "")[:10]
    is_own = not (run.campaign_file or "").startswith(PREFIX)
    faults = run.coverage.get("injected_count") or 0
    return run.location is not None, run.setup in current, day, is_own, run.longest_outage_us or 0, faults


class Examples:
    """Selects the runs that the page shows. Runs must be added in order."""

    def __init__(self, summary: Summary) -> None:
        self._rank = partial(example_rank, current={setup.name for setup in current_setups(summary)})
        self._by_outcome: dict[str, list[Run]] = {outcome: [] for outcome in OUTCOMES}
        self._noted: list[Run] = []
        self._held: dict[str, Run] = {}
        self._misspelt: set[tuple[str, str]] = set()

    def add(self, run: Run) -> None:
        if len(same := self._by_outcome[run.outcome]) < SHOWN_RUNS:
            same.append(run)
        if run.notes and len(self._noted) < SHOWN_NOTES:
            self._noted.append(run)
        self._misspelt.update((run.setup, note) for note in MISSPELT_CHECK.findall(run.notes or ""))
        if run.verdict == Outcome.HELD:
            self._add_held(run)

    def _add_held(self, run: Run) -> None:
        """Keeps the best run of each campaign, for the campaigns with the best runs. The earlier run wins a tie."""
        kept = self._held.get(run.campaign, run)
        self._held[run.campaign] = max(kept, run, key=self._rank)
        if len(self._held) > SHOWN_HELD_RUNS:
            lowest = min(reversed(self._held.values()), key=self._rank)
            del self._held[lowest.campaign]

    def added_to(self, summary: Summary, of_failures: Sequence[Run]) -> Summary:
        """Returns `summary` with the selected runs. `of_failures` are the examples of its first failures."""
        worst = [run for runs in self._by_outcome.values() for run in runs][:SHOWN_RUNS]
        others = [run for run in worst if run.outcome != Outcome.HELD and run not in of_failures]
        with_directory = [run for run in self._held.values() if run.location is not None]
        held = with_directory or list(self._held.values())  # for a packed run, the page explains why it has no plot
        plotted = (*[*of_failures, *others][:SHOWN_FAILING_RUNS], *held)
        misspelt = tuple(sorted(self._misspelt))
        return replace(summary, runs=tuple(worst), plotted=plotted, noted=tuple(self._noted), misspelt_checks=misspelt)
