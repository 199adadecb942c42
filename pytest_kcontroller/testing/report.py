"""The result of a contract, and its wording."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum

from pytest_kcontroller.model.policies import RACKS, waiver_hint
from pytest_kcontroller.testing import names as name_kinds
from pytest_kcontroller.testing.rules import Rules, Violation
from pytest_kcontroller.testing.series_effect import SeriesEffect
from pytest_kcontroller.utils.wording import abridge, inflect

MAX_LISTED = 20


class Verdict(StrEnum):
    PASSED = "passed"
    FAILED = "FAILED"
    NOTED = "noted"
    WAIVED = "waived"
    NEVER_EXERCISED = "never exercised"
    NOT_CHECKED = "not checked"


@dataclass(frozen=True, slots=True)
class Report:
    """The result of a contract. Rules in `unchecked` have no verdict, because another violation prevented it."""

    rules: Rules
    violations: Mapping[str, Violation]
    inputs: int
    unchecked: tuple[str, ...]
    evaluated: Mapping[str, int]
    """The number of inputs to which each rule applied."""
    used: Mapping[str, Sequence[int | str]]
    """The user's brokers, racks and topics that occur in an input for which the plugin returned a result."""
    unused: Mapping[str, Sequence[int | str]]
    """The user's other names."""
    waived: Collection[str]
    noted: Mapping[str, Violation]
    """The broken policy rules that do not fail, because `strict_policies` is off."""
    notes: Sequence[str] = ()
    """Signs that the policy has no effect in the user's cluster, and the requests that its exclusions rejected."""
    series: SeriesEffect | None = None
    layout_series: SeriesEffect | None = None

    @property
    def checked_nothing(self) -> bool:
        """Whether no rule is broken only because the plugin never returned a result."""
        return not self.violations and not any(map(self.evaluated.get, self.rules.result_rules))

    def verdict(self, rule: str) -> Verdict:
        if rule in self.violations:
            return Verdict.FAILED
        if rule in self.noted:
            return Verdict.NOTED
        if rule in self.waived:
            return Verdict.WAIVED
        if rule in self.unchecked:
            return Verdict.NOT_CHECKED
        return Verdict.PASSED if self.evaluated.get(rule) else Verdict.NEVER_EXERCISED

    def rules_with(self, verdict: Verdict) -> list[str]:
        return [rule for rule in self.rules.descriptions if self.verdict(rule) is verdict]

    def status(self, rule: str) -> str:
        """Returns the verdict, and the number of inputs that it is based on."""
        verdict = self.verdict(rule)
        count = self.evaluated.get(rule)
        if verdict not in (Verdict.PASSED, Verdict.FAILED, Verdict.NOTED) or not count:
            return verdict
        return f"{verdict}  {count:>6,} {inflect(count, 'input')}"

    def total(self, irrelevant: Collection[str] = ()) -> str:
        text = f"{len(self.rules_with(Verdict.FAILED))} of {len(self.rules.descriptions)} rules failed"
        if self.inputs:
            text += f" on {self.inputs:,} inputs"
        for verdict in (Verdict.NOTED, Verdict.NEVER_EXERCISED, Verdict.WAIVED, Verdict.NOT_CHECKED):
            if names := [rule for rule in self.rules_with(verdict) if rule not in irrelevant]:
                text += f"; {verdict}: {', '.join(names)}"
                if verdict is Verdict.NEVER_EXERCISED and RACKS in names and not self._has_rack_names:
                    text += " (if your cluster has racks, pass --rack-names)"
        return text

    @property
    def _has_rack_names(self) -> bool:
        return bool(self.used.get(name_kinds.RACKS) or self.unused.get(name_kinds.RACKS))

    def name_lines(self) -> list[str]:
        """Lists the user's names, unless the plugin stopped the check before they were reported."""
        lines = [f"{kind} used: {abridge(names, limit=MAX_LISTED)}" for kind, names in self.used.items() if names]
        lines += [
            f"{kind} in no input with a result: {abridge(names, limit=MAX_LISTED)}"
            for kind, names in self.unused.items()
            if names
        ]
        return lines or (["generic broker ids and racks used, as none were found or given"] if self.inputs else [])

    def explain(self, rule: str) -> str:
        """Describes a broken rule."""
        violation = self.violations.get(rule) or self.noted[rule]
        rows = [("rule", self.rules.descriptions[rule]), ("input", violation.call), ("result", violation.result)]
        if rule in self.rules.policies:
            rows.append(("policy", waiver_hint(rule)))
        return "\n".join([f"{rule}: {violation.problem}", *(f"  {label:<6}  {text}" for label, text in rows if text)])

    def explain_nothing(self, settings: str) -> str:
        """Describes a contract that checked nothing. `settings` are those with which the user gives names."""
        problem = f"nothing was checked: the plugin returned no result for any of {self.inputs:,} inputs"
        return f"{problem}\n  -> if it needs certain brokers, racks or topics, name them with {settings}"
