"""The rules of the selector contract."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cache
from typing import TYPE_CHECKING, Any

from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.hookspecs import LeaderSelector
from pytest_kcontroller.model.cluster import as_tuple
from pytest_kcontroller.model.election import ElectionReason, LeaderChoice, PartitionView, default_recipients
from pytest_kcontroller.model.selection import LogEndsNeed, check_reason, declared_reasons
from pytest_kcontroller.model.text import safe_repr
from pytest_kcontroller.plugin.manager import load_plugins
from pytest_kcontroller.testing import selector_cases
from pytest_kcontroller.testing.builders import election_reason, partition_view
from pytest_kcontroller.testing.rules import COMMON_RULES, EXCEPTIONS, Case, Outcome, keywords
from pytest_kcontroller.testing.validation import choice_rejection

if TYPE_CHECKING:
    from hypothesis.strategies import SearchStrategy

RULES = {
    EXCEPTIONS: "the selector raises no exception",
    "safety": "the controller accepts the choice",
    "availability": "the selector elects a leader whenever the built-in selector finds one in the ISR",
    "isr": "the ISR keeps its live replicas, and loses the members that the built-in selector removes",
    "recipients": "the recipients are replicas, and include the registered default recipients",
    **COMMON_RULES,
}


@dataclass(frozen=True, slots=True)
class SelectorRules:
    """Implements `Rules` for a selector that serves `reasons`."""

    reasons: tuple[ElectionReason, ...]
    batch: int = 1000
    log_ends: LogEndsNeed = LogEndsNeed.NEVER

    @classmethod
    def of(cls, selector: object, reasons: Sequence[str] | None, *, where: str) -> SelectorRules:
        """Uses `reasons`, else the reasons that the selector declares, else all. Raises UsageError."""
        if reasons is None:
            reasons = declared_reasons(selector) or tuple(ElectionReason)
        if isinstance(reasons, str) or not reasons:
            raise UsageError(f"{reasons!r} is not a list of election reasons", where=where, hint='write ["offline"]')
        chosen = [election_reason(reason, where=where) for reason in reasons]
        for reason in chosen:
            check_reason(selector, reason, where=where)
        return cls(tuple(reason for reason in ElectionReason if reason in chosen), log_ends=LogEndsNeed.of(selector))

    @property
    def descriptions(self) -> Mapping[str, str]:
        return RULES

    def small_cases(self) -> Iterator[Case]:
        cases = selector_cases.small_cases(self.reasons)
        return cases if self.log_ends is LogEndsNeed.NEVER else selector_cases.with_small_log_ends(cases, self.log_ends)

    def large_cases(self) -> SearchStrategy[Case]:
        cases = selector_cases.large_cases(self.reasons)
        return cases if self.log_ends is LogEndsNeed.NEVER else selector_cases.with_large_log_ends(cases, self.log_ends)

    def build(self, case: Case) -> PartitionView:
        return partition_view(**case)

    def call(self, plugin: Any, case: Case, argument: PartitionView) -> Outcome:
        choice = plugin.select(argument, ElectionReason(case["reason"]))
        if isinstance(choice, LeaderChoice):
            choice = LeaderChoice(choice.leader, as_tuple(choice.isr), as_tuple(choice.recipients))
        return Outcome(safe_repr(choice), choice)

    def source(self, case: Case) -> str:
        return f"selector.select(partition_view({keywords(case)}), ElectionReason.{case['reason'].upper()})"

    def violations(
        self, case: Case, argument: PartitionView, outcome: Outcome, call: Callable[[Case], Outcome]
    ) -> Iterator[tuple[str, str]]:
        view, reason, choice = argument, ElectionReason(case["reason"]), outcome.value
        builtin = _builtin_selectors()[reason].select(view, reason)
        clean = builtin if builtin is not None and builtin.leader in view.isr else None
        if outcome.error is not None:
            yield EXCEPTIONS, f"the selector raised {type(outcome.error).__name__}"
        elif (rejection := choice_rejection(choice, view, reason)) is not None:
            yield "safety", rejection
        elif choice is not None:
            if clean is not None:
                yield from (("isr", problem) for problem in _isr_problems(choice, clean, view))
            yield from (("recipients", problem) for problem in _recipient_problems(choice, view, reason))
        elif clean is not None:
            yield "availability", f"no leader is elected, although broker {clean.leader} is live and in sync"


@cache
def _builtin_selectors() -> Mapping[ElectionReason, LeaderSelector]:
    return load_plugins(installed=False).selectors_for({})


def _isr_problems(choice: LeaderChoice, builtin: LeaderChoice, view: PartitionView) -> Iterator[str]:
    live = [replica for replica in view.assignment.replicas if view.brokers.live(replica)]
    if lost := [replica for replica in live if replica in view.isr and replica not in choice.isr]:
        yield f"the ISR loses {lost}, which are live and in sync"
    if stale := [replica for replica in choice.isr if replica not in builtin.isr]:
        yield f"the ISR keeps {stale}, which are not live"


def _recipient_problems(choice: LeaderChoice, view: PartitionView, reason: ElectionReason) -> Iterator[str]:
    if not choice.recipients:  # the controller uses the default
        return
    default = default_recipients(view.assignment, view.brokers, reason)
    if missing := [broker for broker in default if view.brokers.registered(broker) and broker not in choice.recipients]:
        yield f"brokers {missing} are not notified of the new leader"
    if strangers := [broker for broker in choice.recipients if broker not in (*view.assignment.replicas, *view.isr)]:
        yield f"brokers {strangers} are notified, but have no replica"
