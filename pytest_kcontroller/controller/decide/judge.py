"""Checks each result of a chosen selector against the contract's rules and its own, and records what it finds.

The judge only observes. It runs after the selector's time limit has ended, and changes no choice.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator
from dataclasses import replace
from types import MappingProxyType
from typing import NamedTuple

from pytest_kcontroller.controller.context import Context
from pytest_kcontroller.controller.decide.selector_failure import encode_view
from pytest_kcontroller.controller.decide.swings import Swings
from pytest_kcontroller.hookspecs import LeaderSelector
from pytest_kcontroller.model import situations
from pytest_kcontroller.model.choice_rules import choice_problems
from pytest_kcontroller.model.cluster import NO_LEADER, TopicPartition
from pytest_kcontroller.model.election import BrokerTable, ElectionReason, LeaderChoice, PartitionView
from pytest_kcontroller.model.history import PluginBreach, PluginJudged, PluginRuleFailed, Record, SelectorDiffered
from pytest_kcontroller.model.policies import SELECTOR_POLICIES, SETTLED_PREFERENCE, declared_waivers
from pytest_kcontroller.model.selection import defines_preferred_leader
from pytest_kcontroller.runtime.own_rule import OWN_RULE, OwnRule, Ruling, has_own_rule

MAX_INPUTS = 20
"""How many breaches of each rule in a batch are recorded with their input, which is long."""


class Call(NamedTuple):
    """One call of the selector. Unless it is `valid`, the choice is that of the fallback."""

    tp: TopicPartition
    view: PartitionView
    choice: LeaderChoice | None
    valid: bool


class ChoiceJudge:
    """Judges the selector for one election reason.

    `selector` is a second instance, whose `select` the judge never calls. So its own rule cannot affect an election.
    """

    def __init__(self, selector: LeaderSelector, builtin: LeaderSelector, reason: ElectionReason, record: Record):
        self.builtin = builtin
        self._name = selector.name
        self._reason = reason
        self._record = record
        self._defines_preferred = defines_preferred_leader(selector)
        self._waived = declared_waivers(selector, SELECTOR_POLICIES)
        self._own_rule = OwnRule(selector) if has_own_rule(selector) else None
        self._swings = Swings()

    def judge(self, context: Context, calls: Iterable[Call]) -> None:
        """Judges one batch. The leader counts in a call's view are valid only until the next call is read."""
        counts = Counter[str]()
        counts_with_choice = Counter[str]()
        with_choice = 0
        breaches = Counter[str]()
        differing: dict[TopicPartition, int] = {}
        for_own_rule: list[Call] = []
        for call in calls:
            occurred = list(self._situations(context, call))
            counts.update(occurred)
            if len(call.view.candidates) > 1:
                with_choice += 1
                counts_with_choice.update(occurred)
            if not call.valid:
                continue
            if self._own_rule is not None:
                for_own_rule.append(_with_snapshot(call))

            builtin = self.builtin.select(call.view, self._reason)
            is_first_leader = call.tp not in context.leadership
            unchanged = call.view.isr[0] if is_first_leader else call.view.leader
            if _leader(call.choice, unchanged) != _leader(builtin, unchanged):
                differing[call.tp] = _leader(call.choice, NO_LEADER)
            if is_first_leader:  # the controller uses only the leader, and None selects the first live replica
                continue
            for rule, problem in self._problems(call, builtin):
                if problem and rule not in self._waived:
                    self._record_breach(call, rule, Ruling(problem), breaches)

        self._apply_own_rule(for_own_rule, breaches)
        reason = self._reason.value
        if differing:
            self._record(SelectorDiffered.of_leaders(differing, plugin=self._name, reason=reason, epoch=context.epoch))
        self._record(
            PluginJudged(
                plugin=self._name,
                reason=reason,
                situations=dict(sorted(counts.items())),
                with_choice=with_choice,
                situations_with_choice=dict(sorted(counts_with_choice.items())),
            )
        )

    def _situations(self, context: Context, call: Call) -> Iterator[str]:
        yield from situations.of_election(call.view, self._reason)
        if not context.failed_over:
            yield situations.NEW_CONTROLLER
        if any(call.tp in context.failed_on(replica) for replica in call.view.assignment.replicas):
            yield situations.FAILED_LOG_DIR

    def _problems(self, call: Call, builtin: LeaderChoice | None) -> Iterator[tuple[str, str]]:
        tp, view, choice, _ = call
        yield from choice_problems(choice, builtin, view, self._reason, defines_preferred=self._defines_preferred)
        if self._reason is ElectionReason.PREFERRED and choice is not None and choice.leader != view.leader:
            yield SETTLED_PREFERENCE, self._swings.problem(tp, view, choice.leader)

    def _apply_own_rule(self, calls: list[Call], breaches: Counter[str]) -> None:
        if self._own_rule is None:
            return
        arguments = [(_snapshot(call.view), self._reason, call.choice and replace(call.choice)) for call in calls]
        failures: list[tuple[Call, Ruling]] = []
        for call, ruling in zip(calls, self._own_rule.apply(arguments), strict=True):
            if not ruling.decided:
                failures.append((call, ruling))
            elif ruling.problem:
                self._record_breach(call, OWN_RULE, ruling, breaches)
        if failures:
            call, ruling = failures[0]
            self._record(
                PluginRuleFailed(
                    plugin=self._name,
                    reason=self._reason.value,
                    topic=call.tp.topic,
                    why=ruling.problem,
                    traceback=ruling.traceback,
                    input=encode_view(call.view),
                )
            )

    def _record_breach(self, call: Call, rule: str, ruling: Ruling, breaches: Counter[str]) -> None:
        breach = PluginBreach(
            plugin=self._name,
            reason=self._reason.value,
            rule=rule,
            topic=call.tp.topic,
            partition=call.tp.partition,
            why=ruling.problem,
            result=repr(call.choice),
        )
        breaches[rule] += 1
        if breaches[rule] <= MAX_INPUTS:
            breach = replace(breach, traceback=ruling.traceback, input=encode_view(call.view))
        self._record(breach)


class OwnRuleJudge(ChoiceJudge):
    """Applies only the selector's own rule, to choices that a built-in selector made in its place."""

    def judge(self, context: Context, calls: Iterable[Call]) -> None:
        self._apply_own_rule(list(map(_with_snapshot, calls)), Counter())


def _with_snapshot(call: Call) -> Call:
    """Returns the call with the present leader counts."""
    table = call.view.brokers
    counts = MappingProxyType(dict(table.leader_counts))
    view = replace(call.view, brokers=BrokerTable(table.brokers, counts, table.racks))
    return Call(call.tp, view, call.choice, call.valid)


def _leader(choice: LeaderChoice | None, otherwise: int) -> int:
    return otherwise if choice is None else choice.leader


def _snapshot(view: PartitionView) -> PartitionView:
    """Returns a view with the present leader counts, which shares nothing mutable with the controller."""
    table = replace(view.brokers, leader_counts=MappingProxyType(dict(view.brokers.leader_counts)))
    return replace(view, assignment=replace(view.assignment), brokers=table)
