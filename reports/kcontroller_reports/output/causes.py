"""What broke: the title and message of a failure, and which findings of different setups have one cause."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from kcontroller_chaos.analysis.breaches import rule_label
from kcontroller_chaos.analysis.failed_calls import WITNESS_KEY
from kcontroller_chaos.backends import simulated
from kcontroller_chaos.checking import plain_text
from kcontroller_reports.aggregates.failures import Failure
from kcontroller_reports.aggregates.origins import grouped
from kcontroller_reports.output.status import Finding, failure_title
from pytest_kcontroller.model.text import json_or_none


def by_cause(found: Sequence[Finding]) -> list[list[Finding]]:
    """Groups the findings, in their order. The first of each group represents it."""
    return [sorted(same, key=_preference) for same in grouped(found, _cause).values()]


def _cause(finding: Finding) -> tuple[object, ...]:
    failure = finding.failure
    intended = failure.mutant, failure.noop_fault
    return finding.past, failure.outcome, failure.cause_key or failure.cause, intended, _culprit(failure)


def _preference(finding: Finding) -> tuple[bool, str, bool]:
    """Prefers a failure of the latest runs, then the earliest to fail, then one that repeats exactly."""
    first_bad = finding.origin.first_bad if finding.origin else None
    return finding.earlier, first_bad.day if first_bad else "", finding.failure.backend != simulated().name


def title_of(failure: Failure) -> str:
    return ": ".join(filter(None, (failure_title(failure.verdict, failure.cause), _culprit(failure))))


def _culprit(failure: Failure) -> str:
    match _witness(failure.witness):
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
    texts = plain_text(failure.seen or ""), next(filter(None, later), "")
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
