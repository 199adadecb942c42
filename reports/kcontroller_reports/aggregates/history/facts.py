"""The few columns of each run that history needs, so that a large store is scanned once."""

from pyspark.sql import DataFrame
from pyspark.sql import functions as F

from kcontroller_chaos import backends
from kcontroller_chaos.catalogue.limits import LOSS_LIMIT, WRITE_LOSS_LIMIT
from kcontroller_chaos.evaluation.fallback import EXCUSED
from kcontroller_reports.aggregates.failures import CAUSE_KEY, LIMIT_NAMES_SQL
from kcontroller_reports.aggregates.flags import INVOCATION
from kcontroller_reports.aggregates.history.trends import FIGURES
from kcontroller_reports.aggregates.sites import message_sql, own_line_sql, site_sql, trace_sql
from kcontroller_reports.columns import LINEAGE, PLATFORM, SETTINGS, SETUP_KEY, UNFINISHED, VERDICT
from kcontroller_reports.schemas import PARTS

_STARTED_US, _ENDED_US, _PLANNED_US = (
    f"unix_micros(try_to_timestamp(info.{name}))" for name in ("started", "ended", "plan.started")
)
# A job that crosses midnight is one night.
_NIGHT_US = f"if({_STARTED_US} - {_PLANNED_US} BETWEEN 0 AND 43200e6, {_PLANNED_US}, {_STARTED_US})"
_FIGURES = {name: f"result.figures['{name}']" for name in FIGURES if name != "recovery_s"}
_FAULTS_WORKED = " AND ".join(
    f"coalesce(result.parts.{part}.verdict, 'held') = 'held'" for part in PARTS if part != "invariants"
)
_UNEXPECTED_LIMITS = f"""coalesce(zip_with(result.invariants.name, result.invariants.known,
    (name, known) -> if(name IN ({LIMIT_NAMES_SQL}) AND coalesce(known, '') = '', name, '')), array())"""
_LOSS_LIMIT_HELD = f"""array_compact(array(if(result.records.lost = 0, '{LOSS_LIMIT.name}', NULL),
    if(result.figures['writes_lost'] = 0, '{WRITE_LOSS_LIMIT.name}', NULL)))"""
"""A run that meets the default of such a limit has no entry for it."""
_EXCUSED = f"""coalesce(array_compact(zip_with(result.invariants.name, result.invariants.seen,
    (name, seen) -> if(seen = '{EXCUSED.seen}', name, NULL))), array())"""
_KEYS = (
    "base_setup", "setup", "campaign", "commit", "day", "verdict", "cause_key", "violated", "held", "counted", "given",
    "sound", "known", "altered", "simulated", "plugins", "campaign_sha256", "campaign_file", "branch", "pipeline",
    "setup_key", "platform", "sites", "lines", "traces", "invocation", "excused", "edited",
)  # fmt: skip


def run_facts(all_rows: DataFrame, scope_rows: DataFrame) -> DataFrame:
    """Returns a row per run that is `counted`, and a row per run that is `given` to the report. A row may be both.

    This avoids joining the two. `revision` is a struct that sorts by the first run of the commit, or of the day for
    runs without a commit. `held` and `violated` name invariants. A run is `sound` if it finished, all its faults worked
    and it has a verdict about the system. Runs without a readable start are left out.
    """
    facts = _facts(all_rows, counted=True, given=all_rows is scope_rows)
    if all_rows is not scope_rows:
        facts = facts.union(_facts(scope_rows, counted=False, given=True))
    first = "OVER (PARTITION BY coalesce(commit, day))"
    revision = (
        f"struct(min(started_us) {first} AS since_us, coalesce(commit, day) AS name, commit, min(day) {first} AS day)"
    )
    return facts.where("started_us IS NOT NULL").selectExpr("*", f"{revision} AS revision")


def group_rows(facts: DataFrame) -> DataFrame:
    """Returns the fields of `groups.Group`: a few rows for each campaign, setup and night.

    Only a campaign with failures has `seeds`, `identities`, `trials` and `invocation`. `held` has only invariants that
    it violated. The failures of its file under another name count too, because it may have been renamed.
    """
    recorded = "seed IS NOT NULL AND campaign_sha256 IS NOT NULL AND schedule_sha256 IS NOT NULL"
    identity = f"if({recorded}, xxhash64(setup, campaign, version, seed, campaign_sha256, schedule_sha256), NULL)"
    trial = "if(troubled AND seed IS NOT NULL, array(seed, xxhash64(schedule_sha256), started_us), NULL)"
    has_line = "seed IS NOT NULL AND array_max(lines) != ''"
    messages = f"if({has_line}, struct(seed, xxhash64(schedule_sha256), messages), NULL)"
    campaign = "OVER (PARTITION BY platform, campaign)"
    file = "OVER (PARTITION BY platform, coalesce(campaign_file, campaign))"
    ever_violated = f"flatten(concat(collect_set(violated) {campaign}, collect_set(violated) {file}))"
    return (
        facts.selectExpr(
            "* EXCEPT (held, excused)",
            f"array_intersect(held, {ever_violated}) AS held",
            f"array_intersect(excused, {ever_violated}) AS excused",
            f"count(cause_key) {campaign} + count(cause_key) {file} > 0 AS troubled",
        )
        .withColumn("invocation", F.expr("if(troubled, to_json(invocation), NULL)"))
        .groupBy(*_KEYS)
        .agg(
            F.expr(
                f"""struct(count(*) AS runs, min(started_us) AS first_us, collect_set(if(troubled, seed, NULL)) AS seeds,
                max(coalesce(planned_us, started_us)) AS last_job_us, collect_list({trial}) AS trials,
                collect_set({messages}) AS messages, array_distinct(flatten(collect_set(limits))) AS missed_limits,
                collect_set(if(troubled, {identity}, NULL)) AS identities, max(committed) AS committed,
                max(commit_url) AS commit_url, max(struct(job_url IS NOT NULL, started_us, job_url)).job_url AS job_url
                ) AS of"""
            )
        )
        .selectExpr(*_KEYS, "of.*")
    )


def ancestor_rows(rows: DataFrame) -> DataFrame:
    """Returns each commit's `ancestors` once. The facts leave them out, because they are long."""
    return rows.selectExpr("info.commit", "info.ancestors").where("commit IS NOT NULL").distinct()


def _invariants(verdict: str) -> str:
    """Lambdas over the structs would make Spark read all their fields from the store."""
    names = f"zip_with(result.invariants.name, result.invariants.verdict, (n, v) -> if(v = '{verdict}', n, NULL))"
    return f"coalesce(array_compact({names}), array())"


def _of_witnesses(value: str) -> str:
    """Evaluates `value` for the witness `w` of each violation, in the order of `_invariants`."""
    values = f"(w, v) -> if(v = 'violated', {value}, NULL)"
    return f"coalesce(array_compact(zip_with(result.invariants.witness, result.invariants.verdict, {values})), array())"


def _facts(rows: DataFrame, *, counted: bool, given: bool) -> DataFrame:
    derived = "cause_key" in rows.columns  # the report has already computed both for its own runs
    verdict, cause_key = ("verdict", "cause_key") if derived else (VERDICT, CAUSE_KEY)
    return rows.selectExpr(
        f"{counted} AS counted",
        f"{given} AS given",
        "campaign",
        "seed",
        "directory",
        "setup",
        f"{LINEAGE} AS base_setup",
        f"{SETUP_KEY} AS setup_key",
        f"{PLATFORM} AS platform",
        f"{INVOCATION} AS invocation",
        f"{verdict} AS verdict",
        f"{cause_key} AS cause_key",
        f"if({verdict} = 'violated', {_invariants('violated')}, array()) AS violated",
        f"if({verdict} = 'violated', {_of_witnesses(site_sql('w'))}, array()) AS sites",
        f"if({verdict} = 'violated', {_of_witnesses(own_line_sql('w'))}, array()) AS lines",
        f"if({verdict} = 'violated', {_of_witnesses(trace_sql('w'))}, array()) AS traces",
        f"if({verdict} = 'violated', {_of_witnesses(message_sql('w'))}, array()) AS messages",
        f"if({verdict} = 'violated', array_intersect({_invariants('violated')}, {_UNEXPECTED_LIMITS}), array()) AS limits",
        f"array_union({_invariants('held')}, {_LOSS_LIMIT_HELD}) AS held",
        f"{_EXCUSED} AS excused",
        "info.edited <=> true AS edited",
        f"coalesce({verdict} IN ('held', 'violated') AND NOT {UNFINISHED} AND {_FAULTS_WORKED}, false) AS sound",
        "coalesce(size(result.expected) > 0, false) AS known",
        f"coalesce(NOT {UNFINISHED} AND result.unexpected != 'held', false) AS failed",
        *(f"info.{name}" for name in ("commit", "committed", "commit_url", "job_url", "pipeline", "plan", "branch")),
        f"{_STARTED_US} AS started_us",
        f"{_ENDED_US} AS ended_us",
        f"{_PLANNED_US} AS planned_us",
        f"string(date_from_unix_date(int(floor({_NIGHT_US} / 86400e6)))) AS day",
        "coalesce(info.mutant, info.noop_fault) IS NOT NULL AS altered",
        f"info.backend <=> '{backends.simulated().name}' AS simulated",
        f"{SETTINGS['plugins'][1]} AS plugins",
        "info.versions['kcontroller'] AS version",
        "info.campaign.file AS campaign_file",
        "info.campaign.sha256 AS campaign_sha256",
        "info.schedule.sha256 AS schedule_sha256",
        "array_max(result.recovery.recovery_us) / 1e6 AS recovery_s",
        "array_contains(result.recovery.recovered, 'no') AS not_ended",
        # JSON has no NaN or infinity.
        *(f"if(abs({value}) < 1e300, {value}, NULL) AS {name}" for name, value in _FIGURES.items()),
    )
