"""Runs the scenarios of `builtin:plugins` in simulation, for one plugin and with a team's names."""

from __future__ import annotations

import shutil
from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import Any

from kcontroller_chaos.campaign.toml_format import document_lines
from kcontroller_chaos.checking import Outcome
from kcontroller_chaos.evaluation.documents import PluginCalls
from kcontroller_chaos.evaluation.plugin_calls import total_calls
from kcontroller_chaos.history.read import read_history
from kcontroller_chaos.search import InProcessExecutor, RunSpec, RunSummary
from pytest_kcontroller.testing.names import Names
from pytest_kcontroller.testing.recorded_calls import violations_in
from pytest_kcontroller.testing.rules import TIME, Violation
from pytest_kcontroller.testing.scenario_names import Renaming, names_in

CAMPAIGN = "builtin:plugins"
_FOR_SELECTORS = (("outage", "uneven"), ("degraded", "even"), ("healthy", "partial"), ("outage", "none"))
_FOR_STRATEGIES = (("placement", "uneven"), ("placement", "even"), ("placement", "partial"), ("placement", "none"))
"""The options of the campaign's groups `scenario` and `racks` for each run. Only `placement` calls a strategy."""


@dataclass(frozen=True, slots=True)
class ScenarioRun:
    name: str
    summary: RunSummary
    violations: list[Violation]
    """The failed calls, without breaches of waived rules."""

    @property
    def verdict(self) -> Outcome:
        return Outcome.VIOLATED if self.violations else self.summary.verdict


@dataclass(slots=True)
class Scenarios:
    """`spec` is that of the campaign, with the plugin chosen. `waived` are the rules that only the command waives."""

    spec: RunSpec
    waived: Collection[str]
    limit_s: float
    runs: list[ScenarioRun] = field(default_factory=list)
    used: dict[str, set[Any]] = field(default_factory=dict)
    """The brokers, racks and topics of all runs."""

    @property
    def calls(self) -> list[PluginCalls]:
        """The totals of the plugin, without the default strategy that racks select."""
        details = [run.summary.details for run in self.runs if run.summary.details]
        totals = total_calls(entry for verdicts in details for entry in verdicts["plugin_calls"])
        return [entry for entry in totals if bool(entry["reason"]) == bool(self.spec.selectors)]

    def run(self, configured: Names, given: Names) -> None:
        """Keeps the directories of the runs that do not hold. Stops after a timeout, which each run would wait for."""
        had_out = self.spec.out.exists()
        for turn, (name, scenario) in enumerate(self._scenarios()):
            renamed = Renaming.of(scenario, configured, given, turn).apply(scenario)
            for kind, names in names_in(renamed).items():
                self.used.setdefault(kind, set()).update(names)
            # A cluster has no setting for waivers. Without strict policies, it still records every breach.
            renamed["cluster"] |= {"plugin_limit_s": self.limit_s, "strict_policies": not self.waived}
            spec = replace(self.spec, campaign="\n".join(document_lines(renamed)), file="plugins.toml", seed=turn + 1)
            (summary,) = InProcessExecutor().run([spec])
            run = ScenarioRun(name, summary, self._violations(summary))
            self.runs.append(run)
            if run.verdict == Outcome.HELD and summary.directory is not None:
                shutil.rmtree(summary.directory)
                with suppress(OSError):  # they have other runs
                    summary.directory.parent.rmdir()
                    if not had_out:
                        spec.out.rmdir()
            if any(violation.rule == TIME for violation in run.violations):
                return

    def _scenarios(self) -> Iterator[tuple[str, Mapping[str, Any]]]:
        variations = self.spec.load_campaign().variations
        for scenario, racks in _FOR_SELECTORS if self.spec.selectors else _FOR_STRATEGIES:
            yield f"{scenario}, racks: {racks}", variations.document({"racks": racks, "scenario": scenario})

    def _violations(self, run: RunSummary) -> list[Violation]:
        if run.directory is None or run.details is None:
            return []
        if run.verdict == Outcome.HELD and not any(entry["noted"] for entry in run.details["plugin_calls"]):
            return []
        events = read_history(run.directory / "history").events
        return [violation for violation in violations_in(events) if violation.rule not in self.waived]
