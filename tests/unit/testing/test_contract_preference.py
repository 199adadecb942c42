"""The contract of a selector that sets `defines_preferred_leader`."""

import pytest

from pytest_kcontroller.model.election import LeaderChoice
from pytest_kcontroller.testing.selector_rules import SelectorRules
from tests.tools.tiers import exhaustive


def keep_the_leader(view, eligible):
    return None if view.leader in eligible else eligible[0]


def decline(view, eligible):
    return None


def fewest_leaders(view, eligible):
    return min(eligible, key=view.brokers.leaders)


def fewest_other_leaders(view, eligible):
    return min(eligible, key=lambda broker: view.brokers.leaders(broker) - (broker == view.leader))


def unsafe_while_the_first_leads(view, eligible):
    return 99 if view.leader == view.assignment.replicas[0] else eligible[-1]


def broken_rules(choose, defines):
    class Selector:
        defines_preferred_leader = defines

        def select(self, view, reason):
            eligible = [broker for broker in view.isr if view.brokers.live(broker)]
            leader = choose(view, eligible) if eligible else None
            return None if leader is None else LeaderChoice(leader, view.isr)

    rules = SelectorRules.of(Selector, ["preferred"], where="")

    def call(case):
        return rules.call(Selector(), case, rules.build(case))

    broken = set()
    for case in rules.small_cases():
        if len(case["replicas"]) > 2:
            break
        broken |= {rule for rule, problem in rules.evaluate(case, rules.build(case), call(case), call) if problem}
    return broken


@pytest.mark.slow
@pytest.mark.parametrize(
    ("choose", "with_attribute", "without"),
    [
        (keep_the_leader, set(), {"preferred-election"}),
        exhaustive(decline, {"preferred-election"}, {"preferred-election"}),
        (fewest_leaders, {"stable-preference"}, set()),
        exhaustive(unsafe_while_the_first_leads, {"safety", "stable-preference"}, set()),
        (fewest_other_leaders, set(), set()),
    ],
)
def test_the_rules_follow_the_attribute(choose, with_attribute, without):
    assert broken_rules(choose, defines=True) == with_attribute
    assert broken_rules(choose, defines=False) == without
