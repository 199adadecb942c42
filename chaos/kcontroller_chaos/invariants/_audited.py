"""The base class of the invariants that read the findings of an auditor (kcontroller_chaos/audit)."""

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from kcontroller_chaos.analysis.judge import VIOLATED, Ruling, count
from kcontroller_chaos.analysis.violations import Violation, first_of
from kcontroller_chaos.checking import ObligationCounts, Verdict
from kcontroller_chaos.history.read import History
from kcontroller_chaos.history.typed import RunAuditedLine
from kcontroller_chaos.invariants import Invariant
from pytest_kcontroller.model.history import RunAudited, RunTiming

Finding = Mapping[str, Any]


class AuditedInvariant(Invariant):
    needs_audit = True

    def check(self, history: History) -> Verdict:
        results = [event for event in history.of(RunAudited) if event["invariant"] == self.name]
        if not results:
            return Verdict.of(0, "the run has no `run.audited` event: it is not a campaign on `sim`, or is older")
        if self.timed and not history.of(RunTiming):
            return Verdict.of(0, "the run had `timed_invariants` off")

        result = results[-1]
        rulings: list[Ruling] = []
        violations: list[Violation] = []
        for finding in result["findings"]:
            ruling = self.ruling(history, finding)
            rulings.append(ruling)
            if ruling.status == VIOLATED:
                violations.append(self.violation(history, finding, result["checks"]))

        if result["error"] and not violations:
            verdict = Verdict.unknown(result["error"])
        else:
            verdict = first_of(violations, result["checks"])
        verdict = verdict.except_for(self.unchecked(history, result))
        return replace(verdict, obligations=_counts(result, rulings))

    def unchecked(self, history: History, result: RunAuditedLine) -> Sequence[str]:
        """Returns what the verdict does not cover. `result` is the invariant's `run.audited` event."""
        return list(result.get("unchecked", ()))

    def ruling(self, history: History, finding: Finding) -> Ruling:
        """A finding is a violation, unless a subclass has the judge rule on it."""
        return Ruling(VIOLATED)

    def violation(self, history: History, finding: Finding, checks: int) -> Violation:
        witness = {key: value for key, value in finding.items() if key != "seen" and value is not None}
        node = "" if finding["node"] is None else f"node {finding['node']}, "
        where = f"{node}{finding['t_us'] / 1e6:.3f} s into the run"
        return Violation(checks=checks, seen=finding["seen"], where=where, witness=witness, aspect=finding["rule"])


def _counts(result: RunAuditedLine, rulings: Sequence[Ruling]) -> ObligationCounts:
    """Adds the rulings that the auditor obtained itself. Every other step that it checked is met."""
    counts = count(rulings)
    earlier = result.get("obligations") or count([])
    counts["waived"] = dict(Counter(counts["waived"]) + Counter(earlier["waived"]))
    counts["undecided"] += earlier["undecided"]
    not_met = counts["violated"] + counts["undecided"] + sum(counts["waived"].values())
    counts["met"] = max(0, result["checks"] - not_met)
    return counts
