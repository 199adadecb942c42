"""A plugin with one correct selector, and with a selector or strategy for each way to fail `hunt --only-plugins`.

Setting `FIXED` to True repairs all of them.
"""

from kcontroller_plugins import RankingSelector, RankingStrategy
from pytest_kcontroller.hookspecs import hookimpl
from pytest_kcontroller.model.assignment import AssignmentError
from pytest_kcontroller.model.election import LeaderChoice

FIXED = False


class Correct(RankingSelector):
    name = "correct"
    defines_preferred_leader = True

    def rank(self, partition, broker):
        return broker == 0


class Crashes(Correct):
    name = "crashes"

    def rank(self, partition, broker):
        return 0 if FIXED else 1 / broker


class Unsafe(Correct):
    """Drops the followers from the ISR."""

    name = "unsafe"

    def select(self, partition, reason):
        choice = super().select(partition, reason)
        return choice if FIXED or choice is None else LeaderChoice(choice.leader, (choice.leader,))


class Oscillates(Correct):
    """Breaks no rule, because it waives the one against oscillation. Only the cluster's restlessness shows the bug."""

    name = "oscillates"
    kcontroller_waive = ("settled-preference",)

    def rank(self, partition, broker):
        return not FIXED and broker == partition.leader


class BreaksOwnRule(Correct):
    name = "breaks-own-rule"

    def kcontroller_check(self, partition, reason, choice):
        assert FIXED or choice is None or choice.leader != 1, "broker 1 leads"


class RuleRaises(Correct):
    name = "rule-raises"

    def kcontroller_check(self, partition, reason, choice):
        raise KeyError("typo")


class Rejects(RankingStrategy):
    """Breaks only a policy rule."""

    name = "rejects"

    def assign(self, request, draw):
        if request.topic == "late" and not FIXED:
            raise AssignmentError("not today")
        return super().assign(request, draw)


@hookimpl
def kcontroller_leader_selectors():
    return [Correct, Crashes, Unsafe, Oscillates, BreaksOwnRule, RuleRaises]


@hookimpl
def kcontroller_assignment_strategies():
    return [Rejects]
