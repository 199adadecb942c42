"""The pytest plugin of mutation_score.py. It replaces pytest's loop with a control run and a run for each mutation."""

from __future__ import annotations

import gc
import importlib
import sys
from collections import Counter, defaultdict
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

import pytest
from hypothesis import Phase, settings
from mutation_forks import Outcome, cpu_time, run_forked
from mutation_operators import Mutation
from mutation_switches import Switches

CLOCK_TICK_S = 0.004
"""While a CPU timer is set, the CPU clock advances in ticks, so a quick test can seem free."""
CONTROL_LIMIT_S = 300
ENDLESS_FACTOR = 5
ENDLESS_MARGIN_S = 2
"""A test is endless after its usual CPU time times the factor, plus this margin."""


@dataclass
class Result:
    fate: str
    failed_test: str = ""
    tests_run: int = 0
    tests_reaching: int = 0
    cpu_s: float = 0


class MutationLoop:
    def __init__(
        self,
        mutations: Sequence[Mutation],
        switches: Switches,
        budget_s: float,
        report: Callable[[Mutation, Result], None],
    ) -> None:
        self.mutations = mutations
        self.switches = switches
        self.budget_s = budget_s
        self.report = report
        self.items: dict[str, pytest.Item] = {}
        self.cost_s: dict[str, float] = {}
        self.reached: dict[str, frozenset[int]] = {}
        self.reached_at_import: set[int] = set()
        self.passes_alone: dict[str, bool] = {}
        self.catches: dict[tuple[str, ...], Counter[str]] = defaultdict(Counter)
        """How many mutations each test caught, by file, and by file and function."""

    def pytest_sessionstart(self) -> None:
        settings.register_profile("no-shrinking", settings(), phases=[Phase.explicit, Phase.generate])
        settings.load_profile("no-shrinking")

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtestloop(self, session: pytest.Session) -> bool:
        if session.testsfailed:
            raise pytest.UsageError("the tests cannot be collected: run pytest on them to see why")
        self.items = {item.nodeid: item for item in session.items}
        self.reached_at_import.update(self.switches.take_reached())
        self.run_control()
        gc.freeze()  # keeps the pages shared with the forks
        for number, mutation in enumerate(self.mutations):
            started_s = cpu_time()
            result = self.measure(number)
            result.cpu_s = round(cpu_time() - started_s, 2)
            self.report(mutation, result)
        return True

    def run_control(self) -> None:
        """Records the cost and the reach of each test that passes without a mutation."""
        outcomes: list[Outcome] = []
        while waiting := list(self.items.values())[len(outcomes) :]:
            outcomes += run_forked(dict.fromkeys(waiting, CONTROL_LIMIT_S), self.switches)
        for outcome in outcomes:
            if outcome.status != "passed":
                print(f"left out, {outcome.status} without a mutation: {outcome.test}", file=sys.stderr)
                continue
            self.cost_s[outcome.test] = max(outcome.cpu_s, CLOCK_TICK_S)
            self.reached[outcome.test] = frozenset(outcome.reached)
            for module in outcome.imported:  # otherwise each fork would repeat the lazy imports
                with suppress(Exception):
                    importlib.import_module(module)
        self.reached_at_import.update(self.switches.take_reached())
        if not self.cost_s:
            raise pytest.UsageError("no test passes without a mutation: check --tests, -m and -k")
        print(f"control: {len(self.cost_s)} tests passed in {sum(self.cost_s.values()):.0f} CPU s", file=sys.stderr)

    def measure(self, number: int) -> Result:
        tests = self.order_tests(number)
        outcomes = self.run_mutated(number, tests) if tests else []
        result = Result("survived", tests_run=len(outcomes), tests_reaching=len(tests))
        if outcomes and outcomes[-1].status in ("failed", "endless"):
            result.failed_test = outcomes[-1].test
            result.fate = self.confirm(number, result.failed_test)
        elif number in self.reached_at_import:
            result.fate = "at import"
        elif not tests:
            result.fate = "not reached"
        elif len(outcomes) < len(tests):
            result.fate = "over budget"
        return result

    def order_tests(self, number: int) -> list[str]:
        """The tests that reach a mutation. Cheap, related and so far successful ones come first, and similar ones late."""
        site = self.mutations[number].site
        neighbours = {other for other, mutation in enumerate(self.mutations) if mutation.site.file == site.file}
        in_file = self.catches[site.file,]
        in_function = self.catches[site.file, site.function]
        module = Path(site.file).stem
        similar: Counter[tuple[Path, frozenset[int]]] = Counter()
        promise: dict[str, float] = {}
        for test, reached in self.reached.items():
            if number in reached:
                kind = (self.items[test].path, reached & neighbours)
                similar[kind] += 1
                weight = (5 if module in test else 1) / similar[kind]
                weight += 5 * bool(in_file[test]) + 20 * in_function[test]
                promise[test] = weight / self.cost_s[test]
        return sorted(promise, key=promise.__getitem__, reverse=True)

    def run_mutated(self, number: int, tests: Sequence[str]) -> list[Outcome]:
        limits_s = {self.items[test]: ENDLESS_FACTOR * self.cost_s[test] + ENDLESS_MARGIN_S for test in tests}
        self.switches.active[number] = 1
        outcomes = run_forked(limits_s, self.switches, self.budget_s)
        self.switches.active[number] = 0
        return outcomes

    def confirm(self, number: int, test: str) -> str:
        """Returns the fate after a failure. Rules out the order of tests and a passing disturbance as its cause."""
        if test not in self.passes_alone:
            (control,) = run_forked({self.items[test]: CONTROL_LIMIT_S}, self.switches)
            self.passes_alone[test] = control.status == "passed"
            self.cost_s[test] = max(self.cost_s[test], control.cpu_s)
        if not self.passes_alone[test]:
            del self.reached[test]
            return "unconfirmed"
        (again,) = self.run_mutated(number, [test])
        if again.status != "failed":
            return "endless" if again.status == "endless" else "unconfirmed"
        site = self.mutations[number].site
        self.catches[site.file,][test] += 1
        self.catches[site.file, site.function][test] += 1
        return "caught"
