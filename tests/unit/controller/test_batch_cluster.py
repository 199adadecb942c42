"""What a selector reads about the whole cluster during a batch of elections, and how a run records it."""

import copy
import json
import pickle
from collections import Counter
from dataclasses import asdict, replace
from pathlib import Path

import pytest

from pytest_kcontroller.cli.catalogues.view_file import parse_view
from pytest_kcontroller.controller.context import Context
from pytest_kcontroller.controller.decide.batch_cluster import BatchCluster
from pytest_kcontroller.controller.decide.judge import ChoiceJudge
from pytest_kcontroller.controller.decide.leader import Elections
from pytest_kcontroller.model.cluster import Address, Assignment, Broker, LeaderAndIsr
from pytest_kcontroller.model.cluster_view import MAX_RECORDED_PARTITIONS, plain_topics
from pytest_kcontroller.model.config_input import Unavailable, UnavailableInputError
from pytest_kcontroller.model.election import BrokerTable, ElectionReason, LeaderChoice
from pytest_kcontroller.model.plugin_defaults import defaults_of
from pytest_kcontroller.plugin.manager import load_plugins
from pytest_kcontroller.runtime.plugin_guard import CallAborted

DEFAULTS = load_plugins(installed=False).selectors_for({})
CONFIG = {"min.insync.replicas": "2"}


class Cluster:
    """Broker 0 leads `orders` on 0, 1 and 2, and `other` on 0 and 3, where 3 is out of sync. 2 is the controller."""

    def __init__(self, select, reason="offline", *, partitions=3, **attributes):
        self.reason = ElectionReason(reason)
        self.events = []
        self.context = context = Context(1, 0, 2)
        for broker in (1, 2, 3):
            context.register(Broker(id=broker, address=Address("127.0.0.1", 1)))
        self.add("other", 1, (0, 3), isr=(0,))
        self.tps = self.add("orders", partitions, (0, 1, 2), isr=(0, 1, 2))
        selector = type("Mine", (), {"name": "mine", "select": lambda _, view, reason: select(view), **attributes})
        judges = {self.reason: ChoiceJudge(selector(), DEFAULTS[self.reason], self.reason, self.events.append)}
        chosen = {**DEFAULTS, self.reason: selector()}
        self.elections = Elections(chosen, DEFAULTS, self.events.append, limit_s=60, judges=judges)

    def add(self, topic, count, replicas, isr):
        self.context.add_topic(topic, None)
        tps = self.context.assign(topic, dict.fromkeys(range(count), Assignment(replicas)))
        state = LeaderAndIsr(leader=0, leader_epoch=0, isr=isr, controller_epoch=1)
        self.context.set_leadership(dict.fromkeys(tps, state))
        return tps

    def elect(self, config=None):
        """Elects in chunks of two partitions, and then writes all results."""
        cluster = BatchCluster(self.context, None if config is None else {"orders": config})
        counts = self.context.leader_counts()
        results = []
        for start in range(0, len(self.tps), 2):
            states = {tp: self.context.leadership[tp] for tp in self.tps[start : start + 2]}
            results += self.elections.elect(self.context, states, self.reason, counts=counts, cluster=cluster)
        cluster.close()
        self.context.set_leadership({tp: elected.state for tp, elected in results if elected})

    def of(self, kind):
        return [event for event in self.events if event.kind == kind]

    def recorded(self):
        return self.of("selector.bad-answer")[-1].input


def choose(view):
    return LeaderChoice(1 + view.partition % 2, (1, 2))


def choose_after(read):
    def select(view):
        read(view)
        return choose(view)

    return select


def everything(view):
    cluster = view.cluster
    counts = [cluster.out_of_sync(broker) for broker in range(5)]
    return cluster.controller, counts, plain_topics(cluster.topics), dict(view.config)


def test_a_call_sees_the_earlier_choices_and_its_own_rule_sees_the_same():
    selected, checked = [], []

    def select(view):
        leaders = Counter(placed.leader for topic in view.cluster.topics.values() for placed in topic.values())
        assert leaders == +Counter(view.brokers.leader_counts)
        selected.append(everything(view))
        return choose(view)

    Cluster(select, kcontroller_check=lambda _, view, reason, choice: checked.append(everything(view))).elect(CONFIG)
    assert selected == checked
    assert [counts for _, counts, _, _ in selected] == [[0, 0, 0, 1, 0], [1, 0, 0, 1, 0], [2, 0, 0, 1, 0]]
    orders = {0: ((0, 1, 2), 1), 1: ((0, 1, 2), 2), 2: ((0, 1, 2), 0)}
    assert selected[2] == (2, [2, 0, 0, 1, 0], {"orders": orders, "other": {0: ((0, 3), 0)}}, CONFIG)


@pytest.mark.parametrize(("read", "scans"), [(lambda view: None, 0), (everything, 2)])
def test_the_context_is_scanned_once_per_input_that_is_read(read, scans, monkeypatch):
    calls = []
    copy = BatchCluster._copy_context
    monkeypatch.setattr(BatchCluster, "_copy_context", lambda self: calls.append(1) or copy(self))
    Cluster(choose_after(read), partitions=10).elect(CONFIG)
    assert len(calls) == scans


def test_a_view_that_outlives_its_batch_never_shows_later_state():
    views = []

    def select(view):
        views.append(view)
        view.cluster.out_of_sync(0)
        return choose(view)

    cluster = Cluster(select)
    cluster.elect()
    assert views[0].cluster.out_of_sync(0) == 0
    with pytest.raises(UnavailableInputError, match="after its election had ended"):
        everything(views[0])


def test_a_recorded_input_repeats_the_call():
    seen = []

    def select(view):
        if view.partition < 2:
            return choose(view)
        seen.append(everything(view))
        return "invalid"

    cluster = Cluster(select)
    cluster.elect(CONFIG)
    assert [everything(parse_view(cluster.recorded(), Path("view"), cluster.reason))] == seen


def test_a_recorded_input_counts_the_earlier_choices_of_its_chunk():
    cluster = Cluster(lambda view: "invalid" if view.partition else choose(view), partitions=2)
    cluster.elect()
    brokers = parse_view(cluster.recorded(), Path("view"), cluster.reason).brokers
    assert [brokers.leaders(broker) for broker in (0, 1, 2)] == [2, 1, 0]


def test_a_new_partition_counts_with_its_whole_isr_whatever_the_choice():
    context = Cluster(choose).context
    (tp,) = context.assign("orders", {3: Assignment((0, 1, 2))})
    state = LeaderAndIsr(leader=-1, leader_epoch=0, isr=(1, 2), controller_epoch=1)
    batch = BatchCluster(context)
    batch.add(tp, state, LeaderChoice(2, (2,)))
    assert batch.out_of_sync(1) == {0: 1, 3: 1}
    assert batch.topics_digest(0) != batch.topics_digest(1)
    batch.close()
    with pytest.raises(CallAborted):
        batch.add(tp, state, None)


def test_a_recorded_input_has_only_what_was_read():
    cluster = Cluster(lambda view: view.cluster.controller)
    cluster.elect()
    assert json.loads(cluster.recorded()).keys() & {"controller", "config", "out_of_sync", "topics"} == {"controller"}


def test_an_input_that_was_not_recorded_is_not_taken_for_an_empty_one():
    cluster = Cluster(lambda view: len(view.cluster.topics), partitions=1)
    cluster.add("large", MAX_RECORDED_PARTITIONS, (1,), isr=(1,))
    cluster.elect(Unavailable("corrupt"))
    assert len(cluster.recorded()) < 500
    assert not json.loads(cluster.recorded()).keys() & {"config", "topics"}
    view = parse_view(cluster.recorded(), Path("view"), cluster.reason)
    for mapping in (view.config, view.cluster.topics):
        with pytest.raises(UnavailableInputError, match="the run could not record"):
            dict(mapping)


@pytest.mark.parametrize("convert", [asdict, copy.deepcopy, pickle.dumps])
def test_a_view_with_plain_brokers_and_log_ends_can_be_copied(convert):
    def select(view):
        convert(replace(view, brokers=BrokerTable({}, {}, {}), log_ends={}))
        return choose(view)

    cluster = Cluster(select)
    cluster.elect()
    assert not cluster.of("selector.bad-answer")


def test_an_undeclared_config_is_an_error():
    cluster = Cluster(lambda view: view.config.get("min.insync.replicas"))
    cluster.elect()
    assert "needs_config = True" in cluster.of("selector.bad-answer")[0].why


@pytest.mark.parametrize("changes", [False, True])
@pytest.mark.parametrize("name", ["config", "out_of_sync", "topics"])
def test_a_preference_that_follows_a_changing_input_does_not_swing(name, changes):
    def select(view):
        {
            "config": lambda: None,
            "out_of_sync": lambda: view.cluster.out_of_sync(3),
            "topics": lambda: view.cluster.topics,
        }[name]()
        return LeaderChoice(2 if view.leader == 1 else 1, view.isr)

    cluster = Cluster(select, "preferred", partitions=1)
    for turn in range(8):
        if changes and name != "config":  # broker 0 is dead, so the selector's leader counts stay the same
            cluster.add(f"new-{turn}", 1, (0, 3), isr=(0,))
        cluster.elect({"retention.ms": str(turn)} if changes and name == "config" else CONFIG)
    assert ("settled-preference" in [breach.rule for breach in cluster.of("plugin.breach")]) is not changes


@pytest.mark.parametrize(
    ("read", "declared", "raises"),
    [
        (lambda view: view.log_ends.get(1), False, True),
        (lambda view: 1 in view.log_ends, False, True),
        (lambda view: bool(view.log_ends), False, True),
        (lambda view: list(view.log_ends.items()), False, True),
        (lambda view: view.log_ends.get(1), "unclean", False),
        (lambda view: (repr(view), view == replace(view, log_ends={})), False, False),
    ],
)
def test_reading_undeclared_log_ends_is_an_error(read, declared, raises):
    cluster = Cluster(choose_after(read), needs_log_ends=declared)
    cluster.elect()
    assert {"`needs_log_ends`" in bad.why for bad in cluster.of("selector.bad-answer")} == ({True} if raises else set())


def test_undeclared_log_ends_are_empty_in_a_run_of_1_3():
    cluster = Cluster(choose_after(lambda view: view.log_ends.get(1)))
    with defaults_of("1.3"):
        cluster.elect()
    assert not cluster.of("selector.bad-answer")
