"""The test classes that plugin authors subclass."""

from abc import ABC, abstractmethod
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from os import PathLike
from types import MappingProxyType
from typing import Any, ClassVar

import pytest

from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.runtime.own_rule import OWN_RULE, has_own_rule
from pytest_kcontroller.runtime.plugin_guard import LIMIT_S
from pytest_kcontroller.testing.attributes import check_attributes
from pytest_kcontroller.testing.checking import check
from pytest_kcontroller.testing.names import Names
from pytest_kcontroller.testing.recipe import Recipe
from pytest_kcontroller.testing.report import Report, Verdict
from pytest_kcontroller.testing.rules import EXCEPTIONS, checked_waivers
from pytest_kcontroller.testing.selector_rules import SelectorRules
from pytest_kcontroller.testing.strategy_rules import StrategyRules
from pytest_kcontroller.utils.wording import NOTE_SECTION, POLICIES_KEY

_reports: dict[type, Report | UsageError] = {}


class _Contract(ABC):
    options: ClassVar[Mapping[str, Any]] = MappingProxyType({})
    """Keyword arguments for the plugin's class."""
    limit_s: ClassVar[float] = LIMIT_S
    """The time limit of a batch of calls, like `plugin_limit_s`."""
    waive: ClassVar[Collection[str]] = ()
    """The policy rules that the plugin need not follow, besides its `kcontroller_waive`. Their tests are skipped."""
    strict_policies: ClassVar[bool | None] = None
    """False only notes a breach of some policy rules. The default is the ini key `kc_strict_policies`."""
    broker_ids: ClassVar[Collection[int]] = ()
    """Broker ids for the inputs, besides those in the plugin's options, defaults and attributes."""
    rack_names: ClassVar[Collection[str]] = ()
    """Racks for the inputs, besides those in the plugin's options, defaults and attributes. A strategy must use them."""
    layout_file: ClassVar[str | PathLike[str] | None] = None
    """A layout file whose broker ids and topics the inputs use. A relative path starts at the current directory."""
    _item: pytest.Item | None = None

    def pytest_generate_tests(self, metafunc: pytest.Metafunc) -> None:
        if "contract_rule" in metafunc.fixturenames:
            metafunc.parametrize("contract_rule", list(self._rules().descriptions))

    @pytest.fixture(autouse=True)
    def _kcontroller_item(self, request: pytest.FixtureRequest) -> None:
        self._item = request.node

    def test_rule(self, contract_rule: str) -> None:
        """Fails if the plugin breaks the rule, and skips a rule that is waived or never exercised.

        The first test of a class checks all rules. `pytest -rP` shows the number of inputs and the names in them.
        """
        report = self._report(self._is_strict())
        if isinstance(report, UsageError):
            pytest.fail(str(report), pytrace=False)
        verdict = report.verdict(contract_rule)
        print(f"{contract_rule}: {report.status(contract_rule)}", *report.name_lines(), sep="\n")
        if verdict is Verdict.FAILED:
            pytest.fail(report.explain(contract_rule), pytrace=False)
        if contract_rule == EXCEPTIONS and OWN_RULE in report.violations and not self._rules().own_rule:
            # Only an instance has the rule, so it was not collected as a test.
            pytest.fail(replace(report, rules=replace(self._rules(), own_rule=True)).explain(OWN_RULE), pytrace=False)
        if verdict is Verdict.NOTED and self._item is not None:
            self._item.add_report_section("call", NOTE_SECTION, report.explain(contract_rule))
        if report.checked_nothing and contract_rule in report.rules.result_rules:
            pytest.fail(report.explain_nothing("`broker_ids`, `rack_names` or `layout_file`"), pytrace=False)
        if verdict is Verdict.NOT_CHECKED:
            pytest.skip(f"not checked, because the plugin breaks {', '.join(report.violations)}")
        if verdict is not Verdict.PASSED:
            pytest.skip(f"{contract_rule}: {verdict}")

    def _is_strict(self) -> bool:
        if self.strict_policies is not None:
            return self.strict_policies
        if self._item is not None:
            with suppress(ValueError):  # the key is unknown if the pytest plugin is disabled
                return bool(self._item.config.getini(POLICIES_KEY))
        return True

    @classmethod
    def _report(cls, strict_policies: bool = True) -> Report | UsageError:
        if cls not in _reports:
            try:
                check_attributes(cls)
                recipe = Recipe.of(cls._plugin(), cls.options)
                rules = replace(cls._rules(), strict_policies=strict_policies)
                names = Names.given(cls.broker_ids, cls.rack_names, cls.layout_file, f"{cls.__name__}.{{}}".format)
                _reports[cls] = check(recipe, rules, cls.limit_s, names)
            except UsageError as error:
                _reports[cls] = error
        return _reports[cls]

    @classmethod
    @abstractmethod
    def _rules(cls) -> SelectorRules | StrategyRules: ...

    @classmethod
    @abstractmethod
    def _plugin(cls) -> object: ...

    @classmethod
    def _attribute(cls, name: str, method: str) -> object:
        plugin = getattr(cls, name, None)
        if not callable(getattr(plugin, method, None)):
            raise UsageError(
                f"`{name}` is {plugin!r}, which has no method {method}()",
                where=cls.__name__,
                hint=f"write `{name} = YourClass` in the test class",
            )
        return plugin


class LeaderSelectorContract(_Contract):
    """Checks a leader selector, with one test per rule. Subclass it as `Test...` and set `selector`."""

    selector: ClassVar[Any] = None
    """The selector's class, or an instance."""
    reasons: ClassVar[Sequence[str] | None] = None
    """The election reasons to check. The default is the selector's `reasons`, or all four if it declares none."""

    @classmethod
    def _rules(cls) -> SelectorRules:
        rules = SelectorRules.of(cls.selector, cls.reasons, where=f"{cls.__name__}.reasons")
        return replace(rules, waived=checked_waivers(cls.waive, rules, where=f"{cls.__name__}.waive"))

    @classmethod
    def _plugin(cls) -> object:
        return cls._attribute("selector", "select")


class AssignmentStrategyContract(_Contract):
    """Checks an assignment strategy, with one test per rule. Subclass it as `Test...` and set `strategy`."""

    strategy: ClassVar[Any] = None
    """The strategy's class, or an instance."""
    rack_aware: ClassVar[bool | None] = None
    """Whether replicas must be spread over racks. False waives `racks`.

    By default they must wherever the racks change the result. With `rack_names`, the strategy may not ignore racks.
    """
    balanced: ClassVar[bool] = False
    """True adds the rules `leader-balance` and `replica-balance`."""
    may_reject: ClassVar[bool] = False
    """True waives `rejections`. A strategy that rejects every request still fails."""

    @classmethod
    def _rules(cls) -> StrategyRules:
        rules = StrategyRules(cls.rack_aware, cls.balanced, cls.may_reject, own_rule=has_own_rule(cls.strategy))
        return replace(rules, waived=checked_waivers(cls.waive, rules, where=f"{cls.__name__}.waive"))

    @classmethod
    def _plugin(cls) -> object:
        return cls._attribute("strategy", "assign")
