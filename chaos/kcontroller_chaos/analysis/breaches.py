"""Decides which of a plugin's recorded breaches of rules are violations, and which only get a note."""

from collections.abc import Iterable, Sequence

from kcontroller_chaos.history.read import Event
from kcontroller_chaos.history.typed import (
    PluginBreachLine,
    PluginChosenLine,
    PluginRuleFailedLine,
    SelectorBadAnswerLine,
)
from pytest_kcontroller.model.choice_rules import AVAILABILITY
from pytest_kcontroller.model.policies import POLICIES
from pytest_kcontroller.runtime.own_rule import OWN_RULE

JUDGED_SCHEMA = 11
"""The first schema whose runs record breaches, differing choices and waits for log ends."""

Breach = PluginBreachLine | Event
"""A `plugin.breach`. The fixtures read theirs from a running cluster, without types."""


def is_violation(breach: Breach, choices: Iterable[PluginChosenLine | Event]) -> bool:
    """Whether a `plugin.breach` violates `selector-results-valid` or `strategy-results-valid`.

    `choices` are the `plugin.chosen` events. A built-in plugin's breach of a safety rule is none, because campaigns
    misuse Kafka's selectors on purpose, to study what follows.
    """
    chosen: Event = next((choice for choice in choices if choice["reason"] == breach["reason"]), {})
    if breach["rule"] in POLICIES:
        return bool(chosen.get("strict_policies"))
    return breach["rule"] != AVAILABILITY and not chosen.get("builtin")


def is_noted(breach: Breach, choices: Iterable[PluginChosenLine | Event]) -> bool:
    """Whether a breach only gets a note. `offline-selector-elects` alone judges `availability`."""
    return breach["rule"] != AVAILABILITY and not is_violation(breach, choices)


def by_rule(breaches: Iterable[Breach]) -> dict[tuple[str | None, str], list[Breach]]:
    """Groups breaches by election reason and rule."""
    groups: dict[tuple[str | None, str], list[Breach]] = {}
    for breach in breaches:
        groups.setdefault((breach["reason"], breach["rule"]), []).append(breach)
    return groups


def plugin_label(name: str, reason: str | None) -> str:
    return f"selector {name} ({reason})" if reason else f"assignment strategy {name}"


def rule_label(rule: str) -> str:
    if rule == OWN_RULE:
        return "its own rule"
    return f"the {'policy' if rule in POLICIES else 'safety'} rule `{rule}`"


def subject_of(breach: Breach | SelectorBadAnswerLine) -> str:
    if breach["partition"] is None:
        return f"the topic {breach['topic']}"
    return f"{breach['topic']}-{breach['partition']}"


def describe_call(breach: Breach) -> str:
    """Returns the result, and what is wrong with it."""
    return f"for {subject_of(breach)}, it gave {breach['result']}: {breach['why']}"


def describe_rule(breaches: Sequence[Breach]) -> str:
    """Returns which plugin broke which rule, and how often, for one group of `by_rule`."""
    first = breaches[0]
    calls = "1 call" if len(breaches) == 1 else f"{len(breaches):,} calls"
    return f"{plugin_label(first['plugin'], first['reason'])} broke {rule_label(first['rule'])} in {calls}"


def describe_rule_failure(failure: PluginRuleFailedLine | Event) -> str:
    return f"the own rule of {plugin_label(failure['plugin'], failure['reason'])} gave no verdict: {failure['why']}"
