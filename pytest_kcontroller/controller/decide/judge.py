"""Checks each result of a chosen selector against the contract's rules and its own, and records what it finds.

The judge only observes. It runs after the selector's time limit has ended, and changes no choice.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace

from pytest_kcontroller.controller.context import Context
from pytest_kcontroller.controller.decide.selector_failure import encode_view
from pytest_kcontroller.controller.decide.swings import Swings
from pytest_kcontroller.hookspecs import LeaderSelector
from pytest_kcontroller.model import situations
from pytest_kcontroller.model.choice_rules import choice_problems
from pytest_kcontroller.model.cluster import NO_LEADER, TopicPartition
from pytest_kcontroller.model.election import ElectionReason, LeaderChoice, PartitionView, make_choice
from pytest_kcontroller.model.history import PluginBreach, PluginJudged, PluginRuleFailed, Record, SelectorDiffered
from pytest_kcontroller.model.policies import SELECTOR_POLICIES, SETTLED_PREFERENCE, declared_waivers
from pytest_kcontroller.model.selection import copy_view, defines_preferred_leader
from pytest_kcontroller.runtime.own_rule import OWN_RULE, OwnRule, Ruling, has_own_rule
from pytest_kcontroller.utils.values import value

MAX_INPUTS = 20
"""How many breaches of each rule in a batch are recorded with their input, which is long."""


@value(frozen=True, slots=True)
class Call:
    """One call of the selector. Unless it is `valid`, the choice is that of the fallback."""

    tp: TopicPartition
    view: PartitionView
    """The controller's own view, whose leader counts have moved on since the call."""
    leader_counts: Mapping[int, int]
    choice: LeaderChoice | None
    valid: bool

    def copy_input(self) -> PartitionView:
        """Returns a new view as the selector got it, which a plugin may mutate."""
        table = self.view.brokers.with_leader_counts(self.leader_counts)
        return copy_view(self.view, table)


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
        """Judges one batch."""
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
                for_own_rule.append(call)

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
        view = call.view
        choice = call.choice
        yield from choice_problems(choice, builtin, view, self._reason, defines_preferred=self._defines_preferred)
        if self._reason is ElectionReason.PREFERRED and choice is not None and choice.leader != view.leader:
            yield SETTLED_PREFERENCE, self._swings.problem(call.tp, call.copy_input(), choice.leader)

    def _apply_own_rule(self, calls: list[Call], breaches: Counter[str]) -> None:
        if self._own_rule is None:
            return
        arguments = [(call.copy_input(), self._reason, _copy_choice(call.choice)) for call in calls]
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
                    input=encode_view(call.copy_input()),
                    timeout_s=ruling.timeout_s,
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
            breach = replace(breach, traceback=ruling.traceback, input=encode_view(call.copy_input()))
        self._record(breach)


class OwnRuleJudge(ChoiceJudge):
    """Applies only the selector's own rule, to choices that a built-in selector made in its place."""

    def judge(self, context: Context, calls: Iterable[Call]) -> None:
        self._apply_own_rule(list(calls), Counter())


def _leader(choice: LeaderChoice | None, otherwise: int) -> int:
    return otherwise if choice is None else choice.leader


def _copy_choice(choice: LeaderChoice | None) -> LeaderChoice | None:
    return choice and make_choice(leader=choice.leader, isr=choice.isr, recipients=choice.recipients)
