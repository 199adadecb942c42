"""The past of a report's runs: since when each failure occurs, which seeds are flaky, and trends by commit.

A *revision* is a commit, or a day (UTC) for runs without one. Revisions are ordered by their first run.
"""

from __future__ import annotations

from dataclasses import dataclass

from pyspark.sql import DataFrame

from kcontroller_reports.aggregates.trends import Trend


@dataclass(frozen=True, slots=True)
class LastHeld:
    """The last revision before a failure at which `runs` runs of its campaign held and none was violated."""

    commit: str | None
    day: str
    runs: int


@dataclass(frozen=True, slots=True)
class Origin:
    """Since when a failure occurs. `setup`, `verdict` and `cause_key` identify the failure in the report."""

    setup: str
    verdict: str
    cause_key: str
    new: bool  # no earlier revision had this failure
    first_commit: str | None
    first_day: str
    first_campaign: str
    earlier_runs: int  # of that campaign, before the first revision with the failure
    last_held: LastHeld | None
    runs: int  # with this failure, at any revision
    revisions: int  # with this failure


@dataclass(frozen=True, slots=True)
class Flaky:
    """A seed that was `violated` in some of its identical `runs`, and held in the others."""

    campaign: str
    setup: str
    commit: str | None
    seed: int
    violated: int
    runs: int
    cause: str  # of the last violated run
    directory: str  # of that run
    last_day: str


@dataclass(frozen=True, slots=True)
class History:
    """`dataclasses.asdict` gives valid JSON. The `omitted` fields count what exceeds the limits."""

    origins: tuple[Origin, ...] = ()
    flaky: tuple[Flaky, ...] = ()
    flaky_omitted: int = 0
    trends: tuple[Trend, ...] = ()
    trends_omitted: int = 0

    def origin(self, setup: str, verdict: str, cause_key: str) -> Origin | None:
        """Returns the origin of a failure, or None if its runs have no readable start."""
        key = (setup, verdict, cause_key)
        return next((one for one in self.origins if (one.setup, one.verdict, one.cause_key) == key), None)


def build_history(
    all_rows: DataFrame, scope_rows: DataFrame, *, failed: bool = True, revisions: bool = True
) -> History:
    return History()
