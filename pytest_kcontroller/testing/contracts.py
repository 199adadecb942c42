"""The test classes that plugin authors subclass."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from types import MappingProxyType
from typing import Any, ClassVar

import pytest

from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.runtime.plugin_guard import LIMIT_S
from pytest_kcontroller.testing.checking import Report, check
from pytest_kcontroller.testing.recipe import Recipe
from pytest_kcontroller.testing.rules import Rules
from pytest_kcontroller.testing.selector_rules import SelectorRules
from pytest_kcontroller.testing.strategy_rules import StrategyRules

_reports: dict[type, Report | UsageError] = {}


class _Contract(ABC):
    options: ClassVar[Mapping[str, Any]] = MappingProxyType({})
    """Keyword arguments for the plugin's class."""
    limit_s: ClassVar[float] = LIMIT_S
    """The time limit of a batch of calls, like `plugin_limit_s`."""

    def pytest_generate_tests(self, metafunc: pytest.Metafunc) -> None:
        if "contract_rule" in metafunc.fixturenames:
            metafunc.parametrize("contract_rule", list(self._rules().descriptions))

    def test_rule(self, contract_rule: str) -> None:
        """Fails if the plugin breaks the rule. The first test of a class checks all rules."""
        report = self._report()
        if isinstance(report, UsageError):
            pytest.fail(str(report), pytrace=False)
        if contract_rule in report.violations:
            pytest.fail(report.explain(contract_rule), pytrace=False)
        if contract_rule in report.unchecked:
            pytest.skip(f"not checked, because the plugin breaks {', '.join(report.violations)}")

    @classmethod
    def _report(cls) -> Report | UsageError:
        if cls not in _reports:
            try:
                _reports[cls] = check(Recipe.of(cls._plugin(), cls.options), cls._rules(), cls.limit_s)
            except UsageError as error:
                _reports[cls] = error
        return _reports[cls]

    @classmethod
    @abstractmethod
    def _rules(cls) -> Rules: ...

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
    """Checks a leader selector, with one test per rule. Subclass it as `Test...` and set `selector`.

    The contract tries every state of 1 to 3 replicas in which an election can occur: each broker live, dead or shutting
    down, each ISR in each order, each leader, and three rack layouts. Hypothesis adds 200 clusters of up to 12 brokers,
    with sparse ids, racks, load and reassignments.

    - `exceptions`: the selector raises no exception.
    - `safety`: the controller accepts the choice.
    - `availability`: the selector elects a leader whenever the built-in selector for the reason finds one in the ISR.
    - `isr`: the ISR keeps its live replicas, and loses the members that the built-in selector removes.
    - `recipients`: explicit recipients are replicas, and include the registered default recipients.

    - `unchanged-input`: the plugin does not modify the view.
    - `same-across-calls`: a second call gives the same result.
    - `same-across-instances`: another instance gives the same result.
    - `same-across-processes`: a process with another hash seed and the reverse order of calls gives the same result.
    - `time`: 1,000 consecutive calls take at most `limit_s` seconds.

    `time` counts the plugin's CPU time and the time that it is blocked, but not the time that it waits for a CPU. When
    the limit expires, the contract kills the plugin's process, reports the current input without shrinking it, and
    skips the other rules.

    The inputs are the same in every run with the same code and Hypothesis version.

    The default selectors pass for their own reasons, as does `preferred@0.8.0`. `noop` breaks `safety` and
    `availability`. Four selectors of Kafka 0.8 break `safety`:

    - `offline@0.8.0`: elects an out-of-sync replica even if unclean elections are disabled.
    - `reassigned@0.8.0`: elects an out-of-sync target replica.
    - `controlled-shutdown@0.8.0`, `controlled-shutdown@0.8.2`: elect a dead ISR member.
    """

    selector: ClassVar[Any] = None
    """The selector's class, or an instance."""
    reasons: ClassVar[Sequence[str] | None] = None
    """The election reasons to check. The default is the selector's `reasons`, or all four if it declares none."""

    @classmethod
    def _rules(cls) -> Rules:
        return SelectorRules.of(cls.selector, cls.reasons, where=f"{cls.__name__}.reasons")

    @classmethod
    def _plugin(cls) -> object:
        return cls._attribute("selector", "select")


class AssignmentStrategyContract(_Contract):
    """Checks an assignment strategy, with one test per rule. Subclass it as `Test...` and set `strategy`.

    The contract tries new topics and added partitions on 1 to 4 brokers, with every replication factor and rack layout.
    Hypothesis adds 200 clusters of up to 12 brokers, with sparse ids, uneven racks and load.

    - `exceptions`: the strategy raises no exception other than `AssignmentError`.
    - `rejections`: the strategy accepts every request that passes Kafka's checks.
    - `placement`: each partition of a new topic gets `replication_factor` different, registered brokers.
    - `added-partitions`: so does each added partition, numbered from `first_partition`.
    - `spread`: in an empty cluster, a topic with 20 partitions per broker uses every broker.
    - `racks`: a partition's replicas are in as many racks as possible.
    - `leader-balance` (opt-in): in an empty cluster, the brokers' numbers of preferred leaders differ by at most 1.
    - `replica-balance` (opt-in): in an empty cluster without racks, N partitions per broker give all brokers equally
      many replicas.

    The rules from `unchanged-input` to `time` apply as in `LeaderSelectorContract`. A repeated call gets the same
    draws, and `time` covers 50 calls.
    """

    strategy: ClassVar[Any] = None
    """The strategy's class, or an instance."""
    rack_aware: ClassVar[bool | None] = None
    """Whether replicas must be spread over racks. By default they must wherever the racks change the result."""
    balanced: ClassVar[bool] = False
    """True adds the rules `leader-balance` and `replica-balance`."""
    may_reject: ClassVar[bool] = False
    """True allows the strategy to reject valid requests with AssignmentError. Rejected requests are not checked."""

    @classmethod
    def _rules(cls) -> Rules:
        return StrategyRules(cls.rack_aware, cls.balanced, cls.may_reject)

    @classmethod
    def _plugin(cls) -> object:
        return cls._attribute("strategy", "assign")
