"""`kcontroller rebalance` writes no plan that needlessly leaves a partition in fewer racks."""

import re
from collections import Counter
from pathlib import Path
from random import Random  # noqa: TID251 - seeded, and outside any run

import pytest

from kcontroller_plugins import RankingStrategy, builtin_strategy
from kcontroller_plugins.assignments.striped import StripedStrategy
from pytest_kcontroller.hookspecs import hookimpl
from tests.tools.plan_page import ROOT
from tests.tools.planned_layouts import planned, random_layout, rebalance
from tests.tools.tiers import exhaustive

RACKS = {1: "a", 2: "a", 3: "b", 4: "b", 5: "c"}


class OneRack:
    name = "one-rack"

    def assign(self, request, draw):
        return dict.fromkeys(range(request.partitions), (1, 2))


class OneRackAtOnce(OneRack):
    name = "one-rack-at-once"

    def assign_all(self, requests, draw):
        return [self.assign(request, draw) for request in requests]


class Waiving(OneRack):
    name = "waiving"
    kcontroller_waive = ("racks",)


class InheritedWaiver(OneRack, StripedStrategy):
    name = "inherited-waiver"


class FollowersInA(RankingStrategy):
    name = "followers-in-a"

    def allows(self, slot, broker):
        return not slot.chosen or broker.rack == "a"


class UncheckedStriped:
    name = "unchecked-striped"
    kcontroller_waive = ("racks",)

    def assign(self, request, draw):
        return builtin_strategy("striped").assign(request, draw)


@hookimpl
def kcontroller_assignment_strategies():
    return [OneRack, OneRackAtOnce, Waiving, InheritedWaiver, FollowersInA, UncheckedStriped]


@pytest.fixture(autouse=True)
def _directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def plan(capsys, strategy, replicas, brokers, racks=RACKS):
    options = ["--plugin", __name__, "--assignment", strategy, "--brokers", brokers, "-o", "plan.json"]
    known = {broker: racks[broker] for broker in racks if broker in replicas or str(broker) in brokers.split(",")}
    document = rebalance(capsys, {("t", 0): replicas}, *options, racks=known)
    assert Path("plan.json").exists() == (document["status"] == 0)
    return document


@pytest.mark.parametrize("strategy", ["one-rack", "one-rack-at-once", "inherited-waiver"])
def test_a_needless_loss_of_a_rack_is_refused(capsys, strategy):
    document = plan(capsys, strategy, [1, 4], "1,2,3")

    assert document["status"] == 1
    assert "t-0, from [1, 4] in a, b to [1, 2] in a" in document["error"]
    assert "kcontroller_waive" in document["error"]


def test_a_drained_broker_without_a_rack_may_be_in_another_one(capsys):
    document = plan(capsys, "one-rack", [1, 4], "1,2,3", racks={1: "a", 2: "a", 3: "b"})

    assert "from [1, 4] in a, an unknown rack" in document["error"]


@pytest.mark.parametrize(
    ("strategy", "replicas", "brokers"),
    [
        ("waiving", [1, 4], "1,2,3"),
        ("one-rack", [1, 4], "1,2"),
        ("one-rack", [3, 4], "1,2,3"),
        ("followers-in-a", [1, 3, 5], "1,2,3,5"),
    ],
    ids=["waived", "drained rack", "one rack today", "allowed in one position"],
)
def test_another_plan_with_few_racks_is_written(capsys, strategy, replicas, brokers):
    document = plan(capsys, strategy, replicas, brokers)

    assert document["replicas_moved"] > 0


@pytest.fixture
def manual_plugins(tmp_path, monkeypatch):
    """Returns the options that load the manual's `cordon` and `demote`."""
    page = (ROOT / "docs/1-manual/5-plugins.md").read_text()
    (cordon,) = re.findall(r'(?s)```python title="cordon.py"\n(.*?)```', page)
    Path("manual_cordon.py").write_text(cordon)
    Path("manual_demote.py").write_text((ROOT / "docs/examples/demote/demote.py").read_text())
    monkeypatch.syspath_prepend(tmp_path)
    return ["--plugin", "manual_cordon", "--plugin", "manual_demote", "--plugin", __name__]


def count_losses(layout, after, racks, allowed):
    """Counts the partitions that end in fewer racks than both today and the allowed brokers have."""

    def count(brokers):
        return len({racks[broker] for broker in brokers})

    return sum(count(after[key]) < min(count(layout[key]), count(allowed)) for key in layout)


@pytest.mark.slow
@pytest.mark.parametrize("layouts", [8, exhaustive(200)])
def test_only_plans_that_lose_a_rack_are_refused_in_random_layouts(capsys, manual_plugins, layouts):
    counts = Counter()
    for seed in range(layouts):
        layout, racks = random_layout(seed)
        draw = Random(seed)
        spare = max(racks) + 1  # it may replace the drained broker, so that enough brokers remain
        used = sorted({broker for replicas in layout.values() for broker in replicas})
        drained = draw.choice(used)
        if max(map(len, layout.values())) == len(racks) or draw.random() < 0.3:
            racks[spare] = draw.choice("xyz")
        remaining = [broker for broker in racks if broker != drained]
        drain = ["--brokers", ",".join(map(str, remaining))]
        cordon = ["--assignment", f"cordon:brokers=[{drained}]", "--brokers", ",".join(map(str, racks))]
        choices = {name: ["--assignment", name, *drain] for name in ("fewest-moves", "rack-aware", "capacity-weighted")}
        choices["cordon"] = cordon
        choices["cordon, keeping"] = [*cordon, "--keep-replicas"]

        for name, options in choices.items():
            document = rebalance(capsys, layout, *manual_plugins, *options, racks=racks)
            assert document["status"] == 0, (seed, name, document["error"])
            assert count_losses(layout, planned(layout, document), racks, remaining) == 0, (seed, name)
            counts["written"] += 1

        demote = ["--selector", f"demote:brokers=[{drained}]"]
        demoted = rebalance(capsys, layout, *manual_plugins, *demote, racks={broker: racks[broker] for broker in used})
        assert demoted["status"] == 0, (seed, demoted["error"])

        unchecked = rebalance(capsys, layout, *manual_plugins, "--assignment", "unchecked-striped", *drain, racks=racks)
        loses = count_losses(layout, planned(layout, unchecked), racks, remaining) > 0
        assert rebalance(capsys, layout, "--assignment", "striped", *drain, racks=racks)["status"] == int(loses), seed
        counts["striped refused" if loses else "striped written"] += 1
    print(counts)
    assert counts["striped refused"] and counts["striped written"]
