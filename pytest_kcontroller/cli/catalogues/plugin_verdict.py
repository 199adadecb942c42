"""`plugins check --scenarios`: adds the scenarios and a broker's failure to the contract, and gives one verdict."""

import argparse
import sys
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import Any

from kcontroller_chaos import backends
from kcontroller_chaos.checking import Outcome
from kcontroller_chaos.evaluation.outcome import exit_code, worst_exit_code
from kcontroller_chaos.layouts.layout import read_layout
from kcontroller_chaos.search import RunSpec, describe
from pytest_kcontroller.cli.catalogues.series_table import series_lines
from pytest_kcontroller.cli.output.screen import Screen
from pytest_kcontroller.errors import ExitCode
from pytest_kcontroller.model.choice_rules import AVAILABILITY
from pytest_kcontroller.model.plugin_wording import describe_choices, describe_effect
from pytest_kcontroller.model.policies import NOTED_IF_LENIENT, POLICIES, waiver_hint
from pytest_kcontroller.plugin.manager import Choice, Plugins, split_choice
from pytest_kcontroller.runtime.platforms import usable_cpus
from pytest_kcontroller.runtime.plugin_guard import LIMIT_S
from pytest_kcontroller.runtime.scale import scale_timeout
from pytest_kcontroller.testing import broker_failure
from pytest_kcontroller.testing.broker_failure import PATIENCE, BrokerFailure
from pytest_kcontroller.testing.call_regression import regression_test
from pytest_kcontroller.testing.name_discovery import discover_names
from pytest_kcontroller.testing.names import Names
from pytest_kcontroller.testing.recorded_calls import INVALID_RESULT
from pytest_kcontroller.testing.report import Report
from pytest_kcontroller.testing.rules import EXCEPTIONS, TIME, Rules, Violation
from pytest_kcontroller.testing.scenarios import CAMPAIGN, Scenarios
from pytest_kcontroller.testing.selector_rules import SelectorRules
from pytest_kcontroller.utils.wording import abridge, inflect

_OUTCOMES = (Outcome.HELD, Outcome.VIOLATED, Outcome.UNKNOWN, Outcome.ENVIRONMENT)
_MAX_LISTED = 12
_NONE_HINT = (
    "None from allows() excludes the broker, so look for a missing `return True`; "
    "if it allows only your own names, give them with --brokers, --rack-names or --layout"
)


@dataclass(slots=True)
class PluginVerdict:
    choice: Choice
    report: Report
    scenarios: Scenarios
    names: Names
    limit_s: float
    failures: list[BrokerFailure] = field(default_factory=list)

    @classmethod
    def reach(
        cls,
        args: argparse.Namespace,
        plugins: Plugins,
        choice: Choice,
        rules: Rules,
        contract: Callable[[], Report],
        given: Names,
    ) -> PluginVerdict:
        """Runs all checks. Only the contract counts if the plugin stops its process for another cause than time."""
        reasons = rules.reasons if isinstance(rules, SelectorRules) else ()
        plugin = plugins.selectors.make(choice) if reasons else plugins.assignments.make(choice)
        configured = discover_names(plugin, split_choice(choice)[1])
        spec = RunSpec.from_file(
            CAMPAIGN,
            backend=backends.simulated().name,
            plugins=args.plugin,
            selectors={reason.value: choice for reason in reasons},
            assignment=None if reasons else choice,
            out=args.out,
        )
        limit_s = args.limit_s or LIMIT_S
        scenarios = Scenarios(spec, rules.waived if rules.strict_policies else {*rules.waived, *NOTED_IF_LENIENT})
        scenarios.plan(configured, given)
        report = _run_together(contract, scenarios, limit_s)
        verdict = cls(choice, report, scenarios, configured + given, scale_timeout(limit_s))
        if TIME in report.unchecked:
            return verdict
        if args.layout is not None:
            layout = read_layout(args.layout)
            racks = (given.racks or configured.racks).all
            for reason in broker_failure.REASONS:
                if reason in reasons:
                    failure = broker_failure.fail_busiest_broker(
                        plugins, choice, reason, layout, racks, verdict.limit_s
                    )
                    verdict.failures.append(failure)
        return verdict

    @property
    def outcome(self) -> Outcome:
        statuses = [exit_code(run.verdict) for run in self.scenarios.runs]
        if self._violations():
            statuses.append(ExitCode.VIOLATED)
        if self.report.checked_nothing or any(failure.undecided for failure in self.failures):
            statuses.append(ExitCode.UNKNOWN)
        if self.scenarios.rejections.allows_returned_only_none:
            statuses.append(ExitCode.UNKNOWN)
        return next(outcome for outcome in _OUTCOMES if exit_code(outcome) == worst_exit_code(statuses))

    @property
    def notes(self) -> list[str]:
        hints = [_NONE_HINT] if self.scenarios.rejections.placed_nothing_after_none else []
        return [*self.scenarios.notes, *hints, *self.report.notes]

    def _violations(self) -> list[tuple[str, Violation]]:
        """Returns the first breach of each rule, with its origin. A layout's timeout is shown beside the contract's."""
        found = {rule: ("the contract", violation) for rule, violation in self.report.violations.items()}
        for run in self.scenarios.runs:
            for violation in run.violations:
                found.setdefault(violation.rule, (f"the scenario {run.name}", violation))
        for failure in self.failures:
            for violation in failure.violations:
                key = "time at the layout's size" if violation.rule == TIME else violation.rule
                found.setdefault(key, (f"the layout, when broker {failure.broker} fails", violation))
        if not found.keys().isdisjoint((EXCEPTIONS, *self.report.rules.result_rules)):
            found.pop(INVALID_RESULT, None)
        return [pair for rule, pair in found.items() if rule not in self.report.waived]

    def _test(self) -> list[str]:
        for _, violation in self._violations():
            if test := regression_test(violation, self.choice, self.scenarios.spec.plugins, self.report.rules.waived):
                return test
        return []

    def lines(self, subject: str) -> Iterator[str]:
        """The verdict comes last, where a terminal shows it."""
        yield from self._problem_lines()
        irrelevant = () if "offline" in self.scenarios.spec.selectors else (AVAILABILITY,)
        yield f"contract   {self.report.total(irrelevant)}"
        held = sum(run.verdict == Outcome.HELD for run in self.scenarios.runs)
        yield f"scenarios  {held} of {len(self.scenarios.runs)} held" if self.scenarios.runs else "scenarios  not run"
        yield from (f"  {line}" for line in self._coverage_lines())
        for failure in self.failures:
            yield (
                f"layout     {failure.reason} for broker {failure.broker}: {failure.calls:,} of {failure.partitions:,} "
                f"partitions; slowest batch {failure.slowest_batch_s:.2f} s, plugin_limit_s {self.limit_s:g} s"
            )
        yield from series_lines(self.report)
        yield from (f"note: {note}" for note in self.notes)
        caveat = "; the scenarios placed nothing" if self.scenarios.rejections.placed_nothing else ""
        yield f"{self.outcome}: {subject}{caveat}"

    def _problem_lines(self) -> Iterator[str]:
        for origin, violation in self._violations():
            yield f"{violation.rule}: {violation.problem}"
            hint = waiver_hint(violation.rule) if violation.rule in POLICIES else ""
            rows = {"in": origin, "input": violation.call, "result": violation.result, "policy": hint}
            yield from (f"  {label:<6}  {text}" for label, text in rows.items() if text)
            yield ""
        if self.report.checked_nothing:
            yield from self.report.explain_nothing("--brokers, --rack-names or --layout").splitlines()
        yield from (f"unknown at the layout's size: {entry.undecided}" for entry in self.failures if entry.undecided)
        if test := self._test():
            yield from ("This regression test fails:", "", *test, "")
        failed = [run for run in self.scenarios.runs if run.verdict != Outcome.HELD]
        for run in failed:
            if not run.violations:
                yield f"the scenario {run.name}: {run.verdict}"
                details = "\n".join(describe.detail_lines(run.summary))
                yield from (f"  {line}" for line in details.splitlines())
                return
        if failed:
            yield f"to repeat a scenario: {describe.replay_command(failed[0].summary)}"

    def _coverage_lines(self) -> Iterator[str]:
        for entry in self.scenarios.calls:
            calls = f"{entry['calls']:,} {inflect(entry['calls'], 'call')}"
            calls += describe_effect(entry["calls"], entry.get("differed"), None)
            choices = describe_choices(entry["with_choice"], entry["situations_with_choice"])
            yield f"{entry['reason'] or 'placement'}: {calls}; {choices}"
        named = self.names.by_kind()
        for kind, used in self.scenarios.used.items():
            if shown := sorted(used.intersection(named[kind])):
                yield f"your values used as {kind}: {abridge(shown, limit=_MAX_LISTED)} ({len(shown)} of {len(named[kind])})"

    def document(self) -> dict[str, Any]:
        """Returns the keys that `--json` has besides the contract's."""
        runs = []
        for run in self.scenarios.runs:
            directory = None if run.verdict == Outcome.HELD else str(run.summary.directory)
            runs.append({"name": run.name, "verdict": run.verdict, "directory": directory})
        used = {kind: sorted(names) for kind, names in self.scenarios.used.items()}
        timing_keys = ("broker", "reason", "partitions", "calls", "slowest_batch_s")
        return {
            "passed": self.outcome == Outcome.HELD,
            "verdict": self.outcome,
            "breaches": [
                {"rule": violation.rule, "problem": violation.problem, "origin": origin}
                for origin, violation in self._violations()
            ],
            "scenarios": {"runs": runs, "plugin_calls": self.scenarios.calls, "names": used},
            "broker_failures": [{key: getattr(failure, key) for key in timing_keys} for failure in self.failures],
            "notes": self.notes,
            "regression_test": "\n".join(self._test()) or None,
        }


def _run_together(contract: Callable[[], Report], scenarios: Scenarios, limit_s: float) -> Report:
    """The contract has one CPU, and the scenarios have the others. They get that CPU too once it is free."""
    report: Report | None = None

    def progress() -> str:
        return f"contract {'finished' if report else 'running'}, {scenarios.progress()}"

    with Screen(sys.stderr).progress(progress, in_logs=True):
        with scenarios.started(limit_s, workers=usable_cpus() - 1) as finish:
            report = contract()
            if TIME not in (*report.violations, *report.unchecked):
                finish()
        if TIME in report.violations:  # a longer limit shows the other breaches of a slow plugin
            with scenarios.started(limit_s * PATIENCE, workers=0) as finish:
                finish()
    return report
