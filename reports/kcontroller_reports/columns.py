"""Expressions over run rows: the settings, verdict and duration of a run.

They are SQL text, which reaches the JVM in one call. The same expression built from Columns takes hundreds of calls.
Text from runs or users never becomes part of it.
"""

from pyspark.sql import Column
from pyspark.sql import functions as F

from kcontroller_chaos.checking import Outcome
from kcontroller_chaos.history.upgrade import SCHEMA
from kcontroller_reports import schemas

VERDICTS = (Outcome.VIOLATED, Outcome.UNKNOWN, Outcome.ENVIRONMENT, Outcome.HELD)


def _format_map(column: str) -> str:
    """Formats a map as `offline=mine, preferred=noop`. Null if it is empty."""
    entries = f"transform(sort_array(map_entries({column})), e -> concat_ws('=', e.key, e.value))"
    return f"if(size({column}) > 0, array_join({entries}, ', '), NULL)"


#: The start of the checksum of a user's jars, or of an image's id: ` (sha256:0123456789ab)`.
_DIGEST = "concat(' (', substring(info.versions.kafka_digest, 1, 19), ')')"
#: Follows the Kafka release, because those brokers then do not run its controller: ` with controllers=2`.
_CONTROLLERS = "if(info.controllers > 0, concat(' with controllers=', cast(info.controllers AS string)), '')"

#: The settings that affect a run's figures and do not depend on the seed: column -> (prefix in `setup`, expression).
SETTINGS = {
    "backend": ("", "info.backend"),
    "zookeeper": ("ZooKeeper ", "info.versions.zookeeper"),  # the version, or the name of the image
    "kafka_release": ("Kafka ", f"concat(info.versions.kafka, coalesce({_DIGEST}, ''), {_CONTROLLERS})"),
    # Null if empty, to match older runs, which lack the key.
    "kafka_compat": (
        "kafka_compat ",
        "if(size(info.kafka_compat) > 0, array_join(sort_array(info.kafka_compat), ', '), NULL)",
    ),
    "mutant": ("mutant ", "info.mutant"),
    "noop_fault": ("without the fault ", "info.noop_fault"),
    "selectors": ("selectors ", _format_map("info.selectors")),
    # A user's program has no replicas to place. Its directory is left out, because it differs between machines.
    "assignment": ("assignment ", "if(info.system IS NULL, info.assignment, NULL)"),
    "program": ("program ", "if(info.system IS NULL, NULL, concat_ws(' ', info.system.image, info.system.command))"),
    "plugins": ("plugins ", _format_map("info.plugin_versions")),
}
_LABELLED = ", ".join(f"concat('{prefix}', {value})" for prefix, value in SETTINGS.values())
SETUP = f"concat_ws(' · ', {_LABELLED}, concat('commit ', substring(info.commit, 1, 10)))"
_UNTAGGED = "regexp_replace(info.system.image, '(:[^:/@]*)?(@.*)?$', '')"
_UNVERSIONED = {name: setting for name, setting in SETTINGS.items() if name != "plugins"} | {
    "program": ("program ", f"if(info.system IS NULL, NULL, concat_ws(' ', {_UNTAGGED}, info.system.command))"),
    "kafka_release": ("Kafka ", f"concat(info.versions.kafka, {_CONTROLLERS})"),
}
#: The default placement depends on the racks, which may vary by seed. Only a chosen strategy records its calls.
DEFAULT_ASSIGNMENT = """coalesce(info.assignment IN ('striped', 'rack-aware')
    AND NOT exists(result.plugin_calls.reason, reason -> reason IS NULL) <=> true, false)"""
_CHOSEN_ASSIGNMENT = f"if({DEFAULT_ASSIGNMENT}, NULL, {SETTINGS['assignment'][1]})"


def _joined(settings: dict[str, tuple[str, str]]) -> str:
    labelled = ", ".join(f"concat('{prefix}', {value})" for prefix, value in settings.values())
    return f"concat_ws(' · ', {labelled})"


#: The setup without the versions of the code under test: the commit, the plugins, a digest and a program's image tag.
LINEAGE = _joined(_UNVERSIONED)
#: The lineage without a default that the user did not choose.
SETUP_KEY = _joined(_UNVERSIONED | {"assignment": ("assignment ", _CHOSEN_ASSIGNMENT)})
_EDITABLE = ("selectors", "assignment", "kafka_compat", "program")
#: The lineage without the chosen plugins, and without the settings that only a campaign file can change.
PLATFORM = _joined({name: value for name, value in _UNVERSIONED.items() if name not in _EDITABLE})

#: By the host's wall clock, which may have been stepped during the run.
DURATION_US = "(unix_micros(try_cast(info.ended AS timestamp)) - unix_micros(try_cast(info.started AS timestamp)))"

#: Whether verdicts.json has a fault or an invariant without a name, which cannot be counted.
HAS_UNNAMED_ENTRY = """coalesce(
    exists(result.faults.id, id -> id IS NULL) OR exists(result.invariants.name, name -> name IS NULL), false)"""

#: The overall verdict, or unknown if verdicts.json cannot be trusted. A known violation hides no other problem.
VERDICT = f"""CASE
    WHEN result.overall IN ({", ".join(f"'{name}'" for name in VERDICTS)})
        AND read_error IS NULL AND result.{schemas.DAMAGED} IS NULL AND NOT {HAS_UNNAMED_ENTRY}
        AND greatest(info.schema, result.schema, 0) <= {SCHEMA}
    THEN if(result.unexpected IN ('unknown', 'environment'), result.unexpected, result.overall)
    ELSE 'unknown' END"""

UNFINISHED = "(NOT (has_result AND coalesce(result.ended, true)))"

_DETAILS = ", ".join(f"concat('{part}: ', nullif(result.parts.{part}.detail, ''))" for part in schemas.PARTS)
#: The details of the verdict's parts. Empty if there are none.
DETAIL = f"concat_ws('; ', {_DETAILS})"


def outcome_of(verdict_sql: str) -> str:
    """The verdict, or `unfinished` for an unknown run that was killed, interrupted or is still running."""
    return f"if({UNFINISHED} AND {verdict_sql} = 'unknown', 'unfinished', {verdict_sql})"


def verdict() -> Column:
    return F.expr(VERDICT)


LAPSED = "nullif(concat_ws('; ', result.lapsed), '')"
"""The known failures that a run would have matched, had their date not passed."""

_OWN_FAULT = "filter(result.faults, f -> f.id = info.campaign.drill AND f.status = 'skipped')"
NOT_APPLICABLE = f"if(info.campaign.drill IS NOT NULL AND result.overall = 'held', get({_OWN_FAULT}, 0).why, NULL)"
"""Why a drill skipped its own fault, so that its verdict says nothing."""
