"""What broke: the title and message of a failure, and which findings of different setups have one cause."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from kcontroller_chaos.analysis.breaches import rule_label
from kcontroller_chaos.analysis.failed_calls import WITNESS_KEY
from kcontroller_chaos.backends import simulated
from kcontroller_chaos.checking import plain_text
from kcontroller_reports.aggregates.failures import SHOWN_PLUGIN_BUGS, Failure
from kcontroller_reports.aggregates.origins import grouped
from kcontroller_reports.output.status import Finding, failure_title
from pytest_kcontroller.model.text import json_or_none


def by_cause(found: Sequence[Finding]) -> list[list[Finding]]:
    """Groups the findings, in their order. The first of each group represents it."""
    return [sorted(same, key=_preference) for same in grouped(found, _cause).values()]


def _cause(finding: Finding) -> tuple[object, ...]:
    failure = finding.failure
    intended = failure.mutant, failure.noop_fault
    return finding.past, failure.outcome, failure.cause_key or failure.cause, intended, _culprit(failure.witness)


def _preference(finding: Finding) -> tuple[bool, str, bool]:
    """Prefers a failure of the latest runs, then the earliest to fail, then one that repeats exactly."""
    first_bad = finding.origin.first_bad if finding.origin else None
    return finding.earlier, first_bad.day if first_bad else "", finding.failure.backend != simulated().name


def title_of(failure: Failure) -> str:
    return ": ".join(filter(None, (failure_title(failure.verdict, failure.cause), _culprit(failure.witness))))


def other_bugs(same: Sequence[Finding]) -> list[str]:
    """Returns a line for each plugin bug of one cause that the first finding's example does not show."""
    bugs = (bug for finding in same for bug in finding.failure.plugin_bugs)
    by_site = grouped(bugs, lambda bug: _site(bug.witness))
    by_site.pop(_site(same[0].failure.witness), None)
    lines = []
    for bug, *_ in by_site.values():
        parts = f"also in {bug.campaign}, seed {bug.seed}", _culprit(bug.witness), _exception(bug.witness)
        lines.append(": ".join(filter(None, parts)))
    if len(lines) >= SHOWN_PLUGIN_BUGS:
        lines[SHOWN_PLUGIN_BUGS - 1 :] = ["more are in tables/invariants.parquet"]
    return lines


def _site(witness: str | None) -> tuple[str, str]:
    """Leaves out the exception's message, whose values vary by run."""
    return _culprit(witness), _exception(witness).rpartition("(File ")[2]


def _culprit(witness: str | None) -> str:
    match _witness(witness):
        case {"plugin": str(plugin), "rule": str(rule)}:
            return f"the plugin {plugin} broke {rule_label(rule)}"
        case {"plugin": str(plugin)}:
            return f"a call of the plugin {plugin} failed"
        case _:
            return ""


def message_of(failure: Failure) -> str:
    """Returns a plugin's own exception, or else what the invariant saw and any later exception of a plugin."""
    if exception := _exception(failure.witness):
        return exception
    later = (_exception(consequence.witness) for consequence in failure.consequences)
    rule_error = failure.cause.partition(" gave no verdict: ")[2]  # the title is cut before it
    texts = plain_text(failure.seen or rule_error), next(filter(None, later), "")
    return "; also ".join(filter(None, texts))


def _exception(witness: str | None) -> str:
    """Returns `KeyError: 3 (File "mine.py", line 9, in rank)`. Without a message, it adds the line of code."""
    call = _witness(witness).get(WITNESS_KEY)
    traceback = str(call.get("traceback", "")) if isinstance(call, dict) else ""
    _, found, last_frame = traceback.rpartition("\n  File ")
    if not found:
        return ""
    place, *lines = last_frame.split("\n")
    start = next((number for number, line in enumerate(lines) if not line.startswith(" ")), 0)
    exception = " ".join(line.strip() for line in lines[start:] if line)
    if start and ":" not in exception:
        exception += f": {lines[0].strip()}"
    return f"{exception} (File {place})"


def _witness(text: str | None) -> dict[str, Any]:
    witness = json_or_none(text or "")
    return witness if isinstance(witness, dict) else {}
