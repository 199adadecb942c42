"""The own rule's findings in the finished layout. With --no-strict-layout, it is not checked."""

from dataclasses import replace

from pytest_kcontroller.planner.own_rule import Finding, PlanVerdict

HINT = (
    "if the rule asks for the best choice at the time, pass --no-strict-layout, which checks only the plugin's choices"
)


def enforce(finished: PlanVerdict, verdict: PlanVerdict) -> str:
    """Adds the findings of `finished` to `verdict`. Returns a hint for the refusal if there are any."""
    verdict.breaches += finished.breaches
    verdict.undecided += finished.undecided
    return HINT if finished.breaches or finished.undecided else ""


def mark(finished: PlanVerdict) -> PlanVerdict:
    """Returns the verdict with findings that say where they were made."""
    return PlanVerdict(finished.requests, [*map(_marked, finished.breaches)], [*map(_marked, finished.undecided)])


def _marked(finding: Finding) -> Finding:
    return replace(finding, problem=f"{finding.problem} (with the other partitions at their final places)")
