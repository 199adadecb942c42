"""Counts and judges the calls of the selectors and the strategy that the user chose instead of the defaults."""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace

from kcontroller_chaos.analysis.breaches import (
    Breach,
    by_rule,
    describe_call,
    describe_rule,
    describe_rule_failure,
    is_violation,
    subject_of,
)
from kcontroller_chaos.analysis.failed_calls import call_witness
from kcontroller_chaos.analysis.violations import Violation, first_of
from kcontroller_chaos.checking import Verdict
from kcontroller_chaos.history.read import History
from kcontroller_chaos.history.typed import PluginBreachLine, PluginChosenLine
from pytest_kcontroller.model.history import (
    PluginBreach,
    PluginChosen,
    PluginRuleFailed,
    SelectorBadAnswer,
    SelectorCalled,
    StrategyCalled,
)
from pytest_kcontroller.model.policies import POLICIES, waiver_hint
from pytest_kcontroller.runtime.own_rule import OWN_RULE


def selector_calls(history: History) -> dict[tuple[str, str], int]:
    """Returns (name, election reason) -> calls. Empty for a run of an earlier schema, which did not record its choices."""
    calls: Counter[tuple[str, str]] = Counter()
    for event in history.of(SelectorCalled):
        calls[event["plugin"], event["reason"]] += event["calls"]
    chosen = [(event["plugin"], event["reason"]) for event in history.of(PluginChosen) if event["reason"] is not None]
    # A selector that hangs in its trial at start-up has a failure, but no `selector.called`.
    failures = Counter((event["plugin"], event.get("reason")) for event in history.of(SelectorBadAnswer))
    return {key: max(calls[key], failures[key]) for key in chosen}


def strategy_calls(history: History) -> dict[str, int]:
    """Returns name -> calls, with at most one entry."""
    calls = Counter(event["plugin"] for event in history.of(StrategyCalled))
    return {event["plugin"]: calls[event["plugin"]] for event in history.of(PluginChosen) if event["reason"] is None}


def verdict_on_results(
    history: History, invalid: Sequence[Verdict], checks: int, why: str, *, selectors: bool
) -> Verdict:
    """Combines the violations for `invalid` results with the breaches of the selectors, or else of the strategy."""
    choices = history.of(PluginChosen)
    breaches = [
        event
        for event in history.of(PluginBreach)
        if (event["reason"] is not None) == selectors and is_violation(event, choices)
    ]
    violations = [*invalid, *_breach_violations(breaches, choices, checks)]
    failures = [event for event in history.of(PluginRuleFailed) if (event["reason"] is not None) == selectors]
    if not failures:
        return first_of(violations, checks, why)

    first = failures[0]
    seen = describe_rule_failure(first)
    if violations:  # an `[[expected]]` entry may cover them
        return first_of(violations, checks).except_for([f"the results for which {seen}"])
    return replace(Verdict.unknown(seen), checks=checks, witness=call_witness(first, choices) or None)


def _breach_violations(
    breaches: Sequence[PluginBreachLine], choices: Sequence[PluginChosenLine], checks: int
) -> Iterator[Violation]:
    """Yields the first breach of each rule on each partition."""
    groups = by_rule(breaches)
    for (reason, rule), group in groups.items():
        summary = describe_rule(group)
        if rule in POLICIES and (own := groups.get((reason, OWN_RULE))):  # no waiver would cover this
            summary += f", and also its own rule ({own[0]['why']})"
        firsts: dict[str, Breach] = {}
        for breach in group:
            firsts.setdefault(subject_of(breach), breach)
        for subject, breach in firsts.items():
            seen = f"{summary}; {describe_call(breach)}"
            if breach["rule"] in POLICIES:
                seen += f"; {waiver_hint(breach['rule'])}"
            witness = {key: breach[key] for key in ("plugin", "rule", "topic", "partition", "t_us", "writer")}
            witness |= call_witness(breach, choices)
            where = f"{subject}, on {breach['writer']}"
            yield Violation(checks=checks, seen=seen, where=where, witness=witness, aspect=breach["rule"])
