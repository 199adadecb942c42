"""The own rule's findings in the finished layout. They count only with --strict-layout."""

from __future__ import annotations

from dataclasses import replace

from pytest_kcontroller.model.text import printable
from pytest_kcontroller.planner.own_rule import Finding, PlanVerdict


def enforce(finished: PlanVerdict, verdict: PlanVerdict) -> str:
    """Adds the findings of `finished` to `verdict`. Returns a hint for the refusal if there are any."""
    verdict.breaches += map(_marked, finished.breaches)
    verdict.undecided += map(_marked, finished.undecided)
    if not (finished.breaches or finished.undecided):
        return ""
    return "a rule about the best choice at the time needs --strict in place of --strict-layout"


def describe(finished: PlanVerdict) -> list[str]:
    """Returns a note if there are findings."""
    findings = finished.breaches or finished.undecided
    if not findings:
        return []
    result = "is broken" if finished.breaches else "gave no verdict"
    example = printable(findings[0].describe())
    return [f"in the finished layout, the own rule {result}, such as for {example}; --strict-layout enforces it there"]


def _marked(finding: Finding) -> Finding:
    return replace(finding, problem=f"{finding.problem} (with the other partitions at their final places)")
