"""Each result of a chosen strategy is judged, without another call or draw."""

from dataclasses import asdict, replace
from unittest.mock import Mock

import pytest

from kcontroller_chaos.evaluation.rejections import Rejections
from kcontroller_plugins import RankingStrategy
from kcontroller_plugins.assignments.rack_aware import RackAwareStrategy
from kcontroller_plugins.assignments.striped import StripedStrategy
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.model.assignment import AssignmentError
from pytest_kcontroller.plugin.assigning import Assigner
from pytest_kcontroller.plugin.manager import load_plugins
from pytest_kcontroller.plugin.placement_judge import PlacementJudge
from pytest_kcontroller.runtime.own_rule import has_own_rule
from pytest_kcontroller.testing import assignment_request, seeded_draw

RACKS = {0: "a", 1: "a", 2: "b", 3: "b"}
NEW = assignment_request([0, 1, 2, 3], partitions=4, replication_factor=2, racks=RACKS)
ADDED = replace(NEW, first_partition=1, existing={0: (0, 2)})


def judged(strategy, *requests, draw=None):
    assigner = Assigner(
        strategy(), StripedStrategy(), draw or seeded_draw(0), limit_s=60, judge=PlacementJudge(strategy())
    )
    events = []
    assigner.record = events.append
    for request in requests:
        try:
            assigner.assign(request)
        except AssignmentError as error:
            assert error.by == strategy.name
    return events


def broken(strategy, *requests):
    return [event.rule for event in judged(strategy, *requests) if event.kind == "plugin.breach"]


class FirstTwo:
    name = "mine"

    def assign(self, request, draw):
        replicas = tuple(broker.id for broker in sorted(set(request.brokers), key=repr)[:2])
        return dict.fromkeys(range(request.first_partition, request.first_partition + request.partitions), replicas)


class ForgetsRacksWhenAdding(FirstTwo):
    def assign(self, request, draw):
        return super().assign(request, draw) if request.existing else RackAwareStrategy().assign(request, draw)


class Rejects(FirstTwo):
    def assign(self, request, draw):
        raise AssignmentError("no")


def waiving(strategy, *rules):
    return type("Waiving", (strategy,), {"kcontroller_waive": rules})


@pytest.mark.parametrize(
    ("strategy", "requests", "rules"),
    [
        (RackAwareStrategy, [NEW, ADDED], []),
        (FirstTwo, [NEW, ADDED], []),
        (ForgetsRacksWhenAdding, [NEW, ADDED], []),  # only a contract can see that racks change its result
        (FirstTwo, [replace(NEW, partitions=79)], []),
        (FirstTwo, [replace(NEW, partitions=80)], ["spread"]),
        (FirstTwo, [replace(ADDED, partitions=80)], []),
        (waiving(FirstTwo, "spread"), [replace(NEW, partitions=80)], []),
        (Rejects, [NEW], ["rejections"]),
        (Rejects, [assignment_request([0, 1], racks={0: "a"}, partial_racks=True)], []),
        (waiving(Rejects, "rejections"), [NEW], []),
    ],
)
def test_policy_rules(strategy, requests, rules):
    assert broken(strategy, *requests) == rules


@pytest.mark.parametrize(("strategy", "choices"), [(FirstTwo, 1), (Rejects, 0)])
def test_a_rejected_request_is_no_real_choice(strategy, choices):
    (call,) = (event for event in judged(strategy, NEW) if event.kind == "plugin.judged")
    assert call.with_choice == call.situations_with_choice.get("new-topic", 0) == choices
    assert call.situations["new-topic"] == 1


class ByTopic(RankingStrategy):
    name = "mine"

    def allows(self, slot, broker):
        return {"yes": True, "no": False, "one": broker.id == 0 or None}.get(slot.request.topic)

    def assign(self, request, draw):
        if request.topic == "unasked":
            raise AssignmentError("not this topic")
        return super().assign(request, draw)


@pytest.mark.parametrize(
    ("topics", "noted", "placed_nothing", "only_none"),
    [
        ("", False, False, False),
        ("none yes", False, False, False),
        ("none none yes", True, False, False),
        ("none no", True, True, False),
        ("none one", True, True, False),
        ("unasked", True, True, False),
        ("none unasked", True, True, True),
        ("none none", True, True, True),
    ],
)
def test_the_events_show_why_nothing_was_placed(topics, noted, placed_nothing, only_none):
    events = judged(ByTopic, *(replace(NEW, topic=topic) for topic in topics.split()))
    rejections = Rejections([asdict(event) for event in events if event.kind == "plugin.judged"])
    assert any(rejections.notes()) == noted
    assert rejections.placed_nothing == placed_nothing
    assert rejections.allows_returned_only_none == only_none


def test_the_own_rule_gets_copies_and_draws_nothing():
    class Checked(RackAwareStrategy):
        def kcontroller_check(self, request, placement):
            used = {broker for replicas in placement.values() for broker in replicas}
            placement.clear()
            assert 0 not in used, "broker 0 is cordoned"

    plain, checked = [], []
    RackAwareStrategy().assign(NEW, lambda bound: plain.append(bound) or 0)
    *_, breach = judged(Checked, NEW, draw=lambda bound: checked.append(bound) or 0)
    assert checked == plain
    assert (breach.rule, breach.why) == ("own-rule", "broker 0 is cordoned")
    assert breach.result.startswith("{0: (0, ") and '"replication_factor": 2' in breach.input


@pytest.mark.parametrize(
    ("waive", "message"),
    [
        ("spread", 'write kcontroller_waive = ["spread"]'),
        (["spraed"], "did you mean `spread`?"),
        (["placement"], "'placement' is not a policy rule"),
        (["unclean-election"], "'unclean-election' is not a policy rule of this kind of plugin"),
    ],
)
def test_an_invalid_waiver_is_rejected_when_the_plugin_is_chosen(waive, message):
    strategies = load_plugins(installed=False).assignments
    strategies.add("mine", type("Mine", (FirstTwo,), {"kcontroller_waive": waive}))
    with pytest.raises(UsageError, match=r"Mine\.kcontroller_waive") as raised:
        strategies.make("mine")
    assert message in str(raised.value)


@pytest.mark.parametrize("look_up", [lambda name: None, lambda name: False, Mock(), {}.__getitem__])
def test_a_plugin_that_responds_to_every_name_declares_only_what_it_defines(look_up):
    class Responsive(Rejects):
        def __getattr__(self, name):
            return look_up(name)

    assert not has_own_rule(Responsive())
    assert broken(Responsive, NEW) == ["rejections"]
    assert broken(waiving(Responsive, "rejections"), NEW) == []


@pytest.mark.parametrize("default", [(), (None,)])
def test_a_wrapper_forwards_the_own_rule_and_the_waivers(default):
    class Inner(waiving(FirstTwo, "spread")):
        def kcontroller_check(self, request, placement):
            return False

    class Wrapper:
        def __getattr__(self, name):
            return getattr(Inner(), name, *default)

    assert broken(Wrapper, replace(NEW, partitions=80)) == ["own-rule"]
