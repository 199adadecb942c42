"""The few columns of each run that history needs, so that a large store is scanned once."""

from __future__ import annotations

from pyspark.sql import DataFrame

from kcontroller_reports.aggregates.failures import CAUSE_KEY
from kcontroller_reports.columns import VERDICT

# `columns.SETUP` ends with the commit.
_BASE_SETUP = "left(setup, length(setup) - coalesce(length(' · commit ' || left(info.commit, 10)), 0))"
_STARTED_US = "unix_micros(try_to_timestamp(info.started))"
_LEADERLESS = "result.figures['leaderless_partition_s']"


def run_facts(all_rows: DataFrame, scope_rows: DataFrame) -> DataFrame:
    """Returns a row per run that is `counted`, and a row per run that is `given` to the report. A row may be both.

    This avoids joining the two. `revision` is a struct that sorts by the first run of the commit, or of the day for
    runs without a commit. Runs without a readable start are left out.
    """
    facts = _facts(all_rows, counted=True, given=all_rows is scope_rows)
    if all_rows is not scope_rows:
        facts = facts.union(_facts(scope_rows, counted=False, given=True))
    first = "OVER (PARTITION BY coalesce(commit, day))"
    revision = (
        f"struct(min(started_us) {first} AS since_us, coalesce(commit, day) AS name, commit, min(day) {first} AS day)"
    )
    return facts.where("started_us IS NOT NULL").selectExpr("*", f"{revision} AS revision")


def _facts(rows: DataFrame, *, counted: bool, given: bool) -> DataFrame:
    derived = "cause_key" in rows.columns  # the report has already computed both for its own runs
    return rows.selectExpr(
        f"{counted} AS counted",
        f"{given} AS given",
        "campaign",
        "seed",
        "directory",
        "setup",
        f"{_BASE_SETUP} AS base_setup",
        *(("verdict", "cause_key") if derived else (f"{VERDICT} AS verdict", f"{CAUSE_KEY} AS cause_key")),
        "info.commit AS commit",
        f"{_STARTED_US} AS started_us",
        f"string(date_from_unix_date(int(floor({_STARTED_US} / 86400e6)))) AS day",
        "coalesce(info.mutant, info.noop_fault) IS NOT NULL AS altered",
        "info.versions['kcontroller'] AS version",
        "info.campaign.sha256 AS campaign_sha256",
        "info.schedule.sha256 AS schedule_sha256",
        "array_max(result.recovery.recovery_us) / 1e6 AS recovery_s",
        "array_contains(result.recovery.recovered, 'no') AS not_ended",
        f"if(abs({_LEADERLESS}) < 1e300, {_LEADERLESS}, NULL) AS leaderless_partition_s",  # JSON has no NaN or infinity
    )
