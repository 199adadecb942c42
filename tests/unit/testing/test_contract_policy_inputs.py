"""The builders take the topic's config and the state of the whole cluster, and the contracts vary them."""

import copy
import json
import pickle
import random  # noqa: TID251 - seeded below
from collections import Counter
from dataclasses import asdict, replace

import pytest

from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.model.cluster_view import Input, plain_topics
from pytest_kcontroller.model.config_input import UNDECLARED
from pytest_kcontroller.plugin.requests import encode_request
from pytest_kcontroller.testing import assignment_request, partition_view
from pytest_kcontroller.testing.names import NO_NAMES
from pytest_kcontroller.testing.progress import Progress
from pytest_kcontroller.testing.selector_rules import SelectorRules
from pytest_kcontroller.testing.strategy_rules import StrategyRules
from pytest_kcontroller.testing.worker import _Checker
from tests.tools.operator_policies import ByMinIsr, Cheapest, SpreadPairs

INPUTS = {"config": {"min.insync.replicas": 2}, "topics": {"audit": {0: ([2, 1], 1)}}}


def test_a_view_has_the_given_inputs_and_equals_one_without_them():
    view = partition_view([1, 2], leader=2, controller=2, out_of_sync={1: 7}, **INPUTS)
    assert (view.config, view.cluster.controller) == ({"min.insync.replicas": "2"}, 2)
    assert [view.cluster.out_of_sync(broker) for broker in (1, 2)] == [7, 0]
    assert plain_topics(view.cluster.topics) == {"audit": {0: ((2, 1), 1)}, "orders": {0: ((1, 2), 2)}}
    plain = partition_view([1, 2], leader=2)
    assert (view, repr(view)) == (plain, repr(plain))


def test_the_defaults_agree_with_the_partition():
    cluster = partition_view([1, 2, 3], isr=[1, 2], dead=[1]).cluster
    assert (cluster.controller, cluster.out_of_sync(2), cluster.out_of_sync(3)) == (2, 0, 1)


def test_a_request_has_the_given_inputs_and_equals_one_without_them():
    request = assignment_request([1, 2], existing={0: [1], 1: [2]}, first_partition=1, **INPUTS)
    plain = assignment_request([1, 2], existing={0: [1], 1: [2]}, first_partition=1)
    assert (request, hash(request), repr(request)) == (plain, hash(plain), repr(plain))
    assert "topics" not in json.loads(encode_request(request))
    assert plain_topics(request.topics) == {"audit": {0: ((2, 1), 1)}, "orders": {0: ((1,), 1)}}
    assert json.loads(encode_request(request))["topics"]["audit"] == {"0": {"replicas": [2, 1], "leader": 1}}


def test_a_strategy_can_still_copy_and_encode_its_request():
    request = replace(assignment_request([1, 2], **INPUTS), config=UNDECLARED)
    assert pickle.loads(pickle.dumps(request)) == copy.deepcopy(request) == request
    assert json.loads(json.dumps(asdict(request)))["config"] is None


@pytest.mark.parametrize("arguments", [{"controller": 9}, {"out_of_sync": {9: 1}}, {"topics": {"a": {0: [1, 2]}}}])
def test_an_invalid_input_is_rejected(arguments):
    with pytest.raises(UsageError, match=next(iter(arguments))):
        partition_view([1, 2], **arguments)


def cases(rules):
    rng = random.Random(0)
    return [rules.random_case(rng) for _ in range(60)]


def checked(plugin, tmp_path):
    """Returns the broken rules and the inputs of a small contract."""
    rules = SelectorRules.of(plugin, ["preferred"], where="") if hasattr(plugin, "select") else StrategyRules()
    checker = _Checker(rules, (plugin, plugin), Progress(tmp_path / "progress"))
    broken = {violation.rule for case in cases(rules) for violation in checker._new_violations(case)}
    return broken, [case for case, _ in checker.findings.results]


def selector(cost, **attributes):
    return type("Mine", (Cheapest,), {"cost": lambda _, view: lambda broker: cost(view, broker), **attributes})()


@pytest.mark.parametrize(
    ("plugin", "rule"),
    [
        (selector(lambda view, _: view.assignment.replicas.index(view.cluster.controller)), "exceptions"),
        (selector(lambda view, broker: 1 / (500 - view.cluster.out_of_sync(broker))), "exceptions"),
        (selector(lambda view, _: view.config["min.insync.replicas"], needs_config=True), "exceptions"),
        (selector(lambda view, _: view.config.get("min.insync.replicas", "")), "exceptions"),
        (selector(lambda view, b: view.cluster.topics[view.topic][view.partition].leader == b), "stable-preference"),
    ],
)
def test_a_bug_that_depends_on_an_input_is_found(plugin, rule, tmp_path):
    assert checked(plugin, tmp_path)[0] == {rule}


@pytest.mark.parametrize(
    ("plugin", "keys"), [(selector(lambda view, _: 0), set()), (ByMinIsr(), {"config"}), (SpreadPairs(), {"topics"})]
)
def test_only_the_inputs_that_a_plugin_uses_vary(plugin, keys, tmp_path):
    used = {key for case in checked(plugin, tmp_path)[1] for key in case}
    assert used & {"config", "controller", "out_of_sync", "topics"} == keys


def test_varied_topics_agree_with_the_counts():
    rules = SelectorRules.of(Cheapest, None, where="")
    for case in cases(rules):
        view = rules.build(rules.vary(case, list(Input), NO_NAMES))
        leaders = Counter(placed.leader for topic in view.cluster.topics.values() for placed in topic.values())
        assert all(view.brokers.leaders(broker.id) == leaders[broker.id] for broker in view.brokers)
