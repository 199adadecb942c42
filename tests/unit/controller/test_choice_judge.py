"""The controller judges each result of a chosen selector, and obeys it as before."""

from dataclasses import replace

import pytest

from kcontroller_plugins.selectors.offline import OfflineSelector
from pytest_kcontroller.controller.context import Context
from pytest_kcontroller.controller.decide.judge import MAX_INPUTS, ChoiceJudge
from pytest_kcontroller.controller.decide.leader import Elections
from pytest_kcontroller.model.cluster import Address, Assignment, Broker, LeaderAndIsr, TopicPartition
from pytest_kcontroller.model.election import ElectionReason, LeaderChoice
from pytest_kcontroller.plugin.manager import load_plugins
from pytest_kcontroller.runtime import own_rule

DEFAULTS = load_plugins(installed=False).selectors_for({})
TOPIC = "my-orders"


class Cluster:
    """Brokers 0 to 3, and partitions on 0, 1 and 2 whose leader is broker 0."""

    def __init__(self, selector, reason="offline", *, dead=(0,), isr=(0, 1, 2), partitions=1, new=False):
        self.reason = ElectionReason(reason)
        self.events = []
        self.context = context = Context(1, 0)
        context.failed_over = True
        for broker in set(range(4)) - set(dead):
            context.register(Broker(id=broker, address=Address("127.0.0.1", 1)))
        context.add_topic(TOPIC, None)
        tps = context.assign(TOPIC, dict.fromkeys(range(partitions), Assignment((0, 1, 2))))
        state = LeaderAndIsr(leader=-1 if new else isr[0], leader_epoch=0, isr=isr, controller_epoch=1)
        self.states = dict.fromkeys(tps, state)
        if not new:
            context.set_leadership(self.states)
        self.selector = selector()
        judge = ChoiceJudge(selector(), DEFAULTS[self.reason], self.reason, self.events.append)
        chosen = {**DEFAULTS, self.reason: self.selector}
        self.elections = Elections(chosen, DEFAULTS, self.events.append, limit_s=60, judges={self.reason: judge})

    def elect(self, *, unclean=False):
        results = self.elections.elect(self.context, self.states, self.reason, self.states if unclean else ())
        self.states |= {tp: elected.state for tp, elected in results if elected}
        self.context.set_leadership(self.states)
        return [elected and elected.state.leader for _, elected in results]

    def of(self, kind):
        return [event for event in self.events if event.kind == kind]

    @property
    def broken(self):
        return [event.rule for event in self.of("plugin.breach")]


def returning(choice, **attributes):
    return type("Mine", (), {"name": "mine", "select": lambda self, partition, reason: choice, **attributes})


@pytest.mark.parametrize(
    ("choice", "broken"),
    [
        (LeaderChoice(2, (2, 1)), []),
        (LeaderChoice(2, (1, 2), (0, 1, 2)), []),
        (LeaderChoice(2, (2,)), ["isr"]),
        (LeaderChoice(2, (0, 1, 2)), ["isr"]),
        (LeaderChoice(2, (1, 2), (2,)), ["recipients"]),
        (LeaderChoice(2, (1, 2), (1, 2, 3)), ["recipients"]),
        (None, ["availability"]),
    ],
)
def test_a_breach_is_recorded_and_obeyed(choice, broken):
    cluster = Cluster(returning(choice))
    assert cluster.elect() == [choice and choice.leader]
    assert cluster.broken == broken
    for breach in cluster.of("plugin.breach"):
        assert (breach.topic, breach.partition, breach.result) == (TOPIC, 0, repr(choice))
        assert '"isr":[0,1,2]' in breach.input


def test_the_chosen_recipients_replace_the_default_ones():
    cluster = Cluster(returning(LeaderChoice(2, (1, 2), (2,))))
    ((_, elected),) = cluster.elections.elect(cluster.context, cluster.states, cluster.reason)
    assert elected.recipients == (2,)


@pytest.mark.parametrize(("reason", "isr"), [("offline", (1, 3)), ("preferred", (1,))])
def test_an_offline_election_keeps_a_live_isr_member_that_is_no_longer_assigned(reason, isr):
    """Kafka's offline election removes only the dead members."""
    cluster = Cluster(returning(LeaderChoice(1, (1,))), reason, isr=(0, 1, 3))
    cluster.elect()
    assert [state.isr for state in cluster.states.values()] == [isr]


def test_an_interrupt_in_a_builtin_selector_is_no_bad_answer(monkeypatch):
    interrupts = [KeyboardInterrupt]

    def select(*arguments):
        if interrupts:
            raise interrupts.pop()

    cluster = Cluster(OfflineSelector)
    monkeypatch.setattr(OfflineSelector, "select", select)
    with pytest.raises(KeyboardInterrupt):
        cluster.elect()


def test_an_empty_batch_is_not_judged():
    cluster = Cluster(returning(None), partitions=0)
    assert cluster.elect() == cluster.events == []


def test_a_declined_partition_with_a_live_leader_is_not_leaderless():
    cluster = Cluster(returning(None), dead=())
    cluster.elections.record_leaderless(cluster.context, cluster.states)
    assert cluster.events == []


def test_the_fallbacks_choice_is_not_judged_as_the_selectors():
    cluster = Cluster(returning(LeaderChoice(0, (0,)), kcontroller_check=lambda *arguments: False))
    assert cluster.elect() == [1]
    assert len(cluster.of("selector.bad-answer")) == 1
    assert not cluster.broken and not cluster.of("selector.differed")


@pytest.mark.parametrize(
    ("unclean", "waive", "broken"),
    [
        (True, [], ["unclean-election"]),
        (True, ["shutdown-election"], ["unclean-election"]),
        (True, ["unclean-election"], []),
        (False, [], []),
    ],
)
def test_declining_an_unclean_election_is_a_policy(unclean, waive, broken):
    cluster = Cluster(returning(None, kcontroller_waive=waive), isr=(0,))
    assert cluster.elect(unclean=unclean) == [None]
    assert cluster.broken == broken
    assert bool(cluster.of("selector.differed")) == unclean, "a waived decline still explains the outage"


@pytest.mark.parametrize(("leader", "differed"), [(1, []), (2, [{TOPIC: {"partition": [0], "leader": [2]}}])])
def test_only_another_leader_differs(leader, differed):
    cluster = Cluster(returning(LeaderChoice(leader, (2, 1))))
    cluster.elect()
    assert [event.topics for event in cluster.of("selector.differed")] == differed


@pytest.mark.parametrize(
    ("choice", "differs"), [(None, False), (LeaderChoice(1, (1, 2)), False), (LeaderChoice(2, (2,)), True)]
)
def test_of_a_new_partition_only_the_leader_counts(choice, differs):
    cluster = Cluster(returning(choice, defines_preferred_leader=True), "preferred", isr=(1, 2), new=True)
    cluster.elect()
    assert not cluster.broken
    assert bool(cluster.of("selector.differed")) == differs


def test_calls_are_counted_by_situation():
    cluster = Cluster(OfflineSelector, isr=(0,), partitions=2)
    cluster.context.failed_over = False
    cluster.context.set_on_failed_disk(1, [TopicPartition(TOPIC, 1)], failed=True)
    cluster.elect(unclean=True)
    (judged,) = cluster.of("plugin.judged")
    assert judged.situations == {"unclean": 2, "out-of-sync-replica": 2, "new-controller": 2, "failed-log-dir": 1}
    assert judged.with_choice == 1, "partition 1 has only one candidate"
    assert judged.situations_with_choice == {"unclean": 1, "out-of-sync-replica": 1, "new-controller": 1}


def test_only_the_first_failure_of_a_kind_carries_its_input():
    cluster = Cluster(returning("invalid"), partitions=2)
    cluster.elect()
    assert [bool(failure.input) for failure in cluster.of("selector.bad-answer")] == [True, False]


def test_only_the_first_breaches_of_a_batch_carry_their_input():
    cluster = Cluster(returning(LeaderChoice(2, (2,))), partitions=MAX_INPUTS + 2)
    cluster.elect()
    assert [bool(breach.input) for breach in cluster.of("plugin.breach")] == [True] * MAX_INPUTS + [False] * 2


class Fewest:
    name = "fewest"
    discount = 0

    def __init__(self):
        self.inputs = []

    def select(self, partition, reason):
        self.inputs.append(dict(partition.brokers.leader_counts))

        def load(broker):
            return partition.brokers.leaders(broker) - self.discount * (broker == partition.leader)

        return LeaderChoice(min((1, 2), key=load), (1, 2))


class FewestOthers(Fewest):
    discount = 1


def test_the_own_rule_sees_each_input_and_the_selector_is_called_once():
    seen = []

    class Checked(Fewest):
        def kcontroller_check(self, partition, reason, choice):
            seen.append(dict(partition.brokers.leader_counts))
            self.discount = 100  # must not reach the instance that elects
            assert choice.leader == 1, "only broker 1 may lead"

    cluster = Cluster(Checked, partitions=3)
    assert cluster.elect() == [1, 2, 1]
    assert seen == cluster.selector.inputs and cluster.selector.discount == 0
    (breach,) = cluster.of("plugin.breach")
    assert (breach.rule, breach.partition, breach.why) == ("own-rule", 1, "only broker 1 may lead")
    assert "assert choice.leader == 1" in breach.traceback


def test_a_plugin_that_mutates_its_view_changes_neither_the_rules_input_nor_the_record():
    seen = []

    def mutate(partition):
        object.__setattr__(partition.assignment, "replicas", (3,))
        object.__setattr__(partition.brokers, "leader_counts", {})
        object.__setattr__(partition, "isr", (3,))

    def select(self, partition, reason):
        mutate(partition)
        return LeaderChoice(1, (1, 2))

    def check(self, partition, reason, choice):
        seen.append((partition.assignment.replicas, partition.isr, partition.brokers.leaders(1)))
        mutate(partition)
        return False

    cluster = Cluster(returning(None, select=select, kcontroller_check=check), partitions=2)
    assert cluster.elect() == [1, 1]
    assert seen == [((0, 1, 2), (0, 1, 2), 0), ((0, 1, 2), (0, 1, 2), 1)]
    first, second = (breach.input for breach in cluster.of("plugin.breach"))
    assert '"replicas":[0,1,2]' in first and '"isr":[0,1,2]' in first
    assert '{"id":1}' in first and '{"id":1,"leaders":1}' in second


@pytest.mark.parametrize("leader", [2, None])
def test_the_own_rule_gets_a_copy_of_the_choice_or_none(leader):
    def check(self, partition, reason, choice):
        if choice is not None:
            object.__setattr__(choice, "leader", 1)

    cluster = Cluster(
        returning(leader and LeaderChoice(leader, (1, 2)), kcontroller_check=check), "preferred", isr=(1, 2)
    )
    assert cluster.elect() == [leader]
    assert not cluster.of("plugin.rule-failed")


def raising(*arguments):
    raise KeyError("rack")


@pytest.mark.parametrize(
    ("check", "broken", "failure"),
    [
        (lambda *arguments: None, [], None),
        (lambda *arguments: True, [], None),
        (lambda *arguments: False, ["own-rule"], None),
        (lambda *arguments: pytest.fail("no"), ["own-rule"], None),
        (lambda *arguments: [], [], "kcontroller_check returned []; use assert"),
        (lambda self, choice: True, [], "kcontroller_check raised TypeError("),
        (raising, [], "kcontroller_check raised KeyError('rack')"),
    ],
)
def test_an_own_rule_holds_is_broken_or_gives_no_verdict(check, broken, failure):
    cluster = Cluster(returning(LeaderChoice(1, (1, 2)), kcontroller_check=check))
    assert cluster.elect() == [1]
    assert cluster.broken == broken
    assert [event.why[: len(failure)] for event in cluster.of("plugin.rule-failed")] == [failure] * bool(failure)


def test_a_hanging_own_rule_leaves_the_selector_in_charge(monkeypatch):
    def spin(*arguments):
        while True:
            pass

    monkeypatch.setattr(own_rule, "LIMIT_S", 0.05)
    cluster = Cluster(returning(LeaderChoice(2, (1, 2)), kcontroller_check=spin))
    assert cluster.elect() == cluster.elect() == [2]
    assert not cluster.of("selector.bad-answer")
    assert ["did not return within" in event.why for event in cluster.of("plugin.rule-failed")] == [True, True]


@pytest.mark.parametrize(
    ("selector", "elections", "swings"), [(Fewest, 4, False), (Fewest, 5, True), (FewestOthers, 9, False)]
)
def test_a_preference_must_come_to_rest(selector, elections, swings):
    cluster = Cluster(selector, "preferred", isr=(1, 2))
    for _ in range(elections):
        cluster.elect()
    assert cluster.broken == ["settled-preference"] * swings


def test_moves_between_other_elections_are_no_swing():
    cluster = Cluster(returning(LeaderChoice(2, (1, 2))), "preferred", isr=(1, 2))
    for _ in range(6):
        assert cluster.elect() == [2]
        for tp, state in cluster.states.items():
            cluster.states[tp] = replace(state, leader=1, leader_epoch=state.leader_epoch + 1)
        cluster.context.set_leadership(cluster.states)
    assert not cluster.broken


def test_only_preferred_elections_can_swing():
    cluster = Cluster(Fewest, "reassigned", isr=(1, 2))
    assert [cluster.elect() for _ in range(6)] == [[2], [1]] * 3
    assert not cluster.broken
