"""`kcontroller rebalance --selector`: the order of replicas, the counts of its summary, and its errors."""

from collections import Counter
from pathlib import Path

import pytest

from kcontroller_plugins import RankingSelector
from pytest_kcontroller.cli import main
from pytest_kcontroller.hookspecs import hookimpl
from tests.tools.planned_layouts import planned, random_layout, rebalance
from tests.tools.tiers import exhaustive

LAYOUT = {("orders", 0): [1, 2, 3], ("orders", 1): [1, 2, 3], ("orders", 2): [2, 1, 3], ("logs", 0): [1]}


class DemoteEven(RankingSelector):
    name = "demote-even"
    defines_preferred_leader = True

    def rank(self, partition, broker):
        return broker % 2 == 0


class FewestLeaders(RankingSelector):
    name = "fewest-leaders"

    def rank(self, partition, broker):
        return partition.brokers.leaders(broker)

    def kcontroller_check(self, partition, reason, choice):
        leaders = partition.brokers.leaders
        assert choice is None or leaders(choice.leader) == min(map(leaders, partition.candidates)), "not the fewest"


class Highest(RankingSelector):
    name = "highest"
    defines_preferred_leader = True

    def __init__(self, does=""):
        self.does = does

    def rank(self, partition, broker):
        while self.does == "hang":
            pass
        if self.does == "quote":
            raise RuntimeError("the call did not return within 1 s")
        return 1 / 0 if self.does == "raise" else -broker

    def select(self, partition, reason):
        return None if self.does == "decline" else super().select(partition, reason)

    def kcontroller_check(self, partition, reason, choice):
        if self.does == "typo":
            raise KeyError("typo")


class HighestOffline(Highest):
    name = "highest-offline"
    reasons = ("offline",)
    defines_preferred_leader = False


class Together(RankingSelector):
    """Demotes broker 1, and lets the leader of `orders` also lead the same partition of any other topic."""

    name = "together"
    defines_preferred_leader = True

    def partner(self, partition):
        return None if partition.topic == "orders" else partition.cluster.topics["orders"][partition.partition].leader

    def rank(self, partition, broker):
        return broker != self.partner(partition), broker == 1

    def kcontroller_check(self, partition, reason, choice):
        if self.partner(partition) in partition.candidates:
            assert choice.leader == self.partner(partition), "different leaders"


@hookimpl
def kcontroller_leader_selectors():
    return [DemoteEven, FewestLeaders, Highest, HighestOffline, Together]


@pytest.fixture(autouse=True)
def _directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def plan(capsys, selector, *options, layout=LAYOUT, racks=None):
    return rebalance(capsys, layout, "--plugin", __name__, "--selector", selector, *options, racks=racks)


def count_elections(layout, racks, rank):
    """Returns {situation: (elections, same)}. `rank` takes a broker and the current numbers of leaders."""
    failures = [("rack", {broker for broker in racks if racks[broker] == rack}) for rack in set(racks.values())]
    failures += [(situation, {broker}) for situation in ("crash", "shutdown", "out-of-sync") for broker in racks]
    elections, same = Counter(), Counter()
    for situation, dead in failures:
        leaders = Counter(replicas[0] for replicas in layout.values())
        for _, (leader, *followers) in sorted(layout.items()):
            in_sync = followers[1:] if situation == "out-of-sync" else followers
            candidates = [broker for broker in in_sync if broker not in dead]
            if leader not in dead or not candidates:
                continue
            ranks = [rank(broker, leaders) for broker in candidates]
            chosen = candidates[ranks.index(min(ranks))]
            leaders[chosen] += 1
            if len(candidates) > 1:
                elections[situation] += 1
                same[situation] += chosen == candidates[0]
    return {situation: (elections[situation], same[situation]) for situation, _ in failures}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("selector", "rank", "always_agrees"),
    [
        ("demote-even", lambda broker, leaders: broker % 2 == 0, True),
        exhaustive("fewest-leaders", lambda broker, leaders: leaders[broker], False),
    ],
    ids=["demote", "fewest-leaders"],
)
@pytest.mark.parametrize("layouts", [30, exhaustive(200)])
def test_the_counts_are_right_in_random_layouts(capsys, selector, rank, always_agrees, layouts):
    elections, differing = Counter(), Counter()
    for seed in range(layouts):
        layout, racks = random_layout(seed)

        document = plan(capsys, selector, "--no-strict-layout", layout=layout, racks=racks)

        after = planned(layout, document)
        assert all(sorted(after[partition]) == sorted(layout[partition]) for partition in layout), seed
        printed = {row["situation"]: (row["elections"], row["same"]) for row in document["elections"]}
        assert printed == count_elections(after, racks, rank), seed
        for row in document["elections"]:
            assert (row["example"] is None) == (row["same"] == row["elections"])
            elections[row["situation"]] += row["elections"]
            differing[row["situation"]] += row["elections"] - row["same"]
    assert min(elections.values()) > layouts
    assert (differing.total() == 0) == always_agrees


@pytest.mark.exhaustive
@pytest.mark.parametrize("selector", [exhaustive("demote-even"), "same-rack", exhaustive("highest")])
def test_planning_a_result_again_changes_nothing(capsys, selector):
    changed = 0
    for seed in range(20):
        layout, racks = random_layout(seed)
        document = plan(capsys, selector, layout=layout, racks=racks)
        changed += document["partitions_changed"]

        assert plan(capsys, selector, layout=dict(reversed(layout.items())), racks=racks) == document
        assert plan(capsys, selector, layout=planned(layout, document), racks=racks)["plan"]["partitions"] == []
    assert changed > 20


@pytest.mark.parametrize(
    ("selector", "replicas"),
    [("highest", [3, 2, 1]), ("highest-offline", [1, 3, 2]), ("highest:does=decline", [1, 2, 3])],
)
def test_the_order_follows_the_elections_that_the_selector_decides(capsys, selector, replicas):
    assert planned(LAYOUT, plan(capsys, selector))["orders", 0] == replicas


def test_a_reason_that_the_selector_does_not_declare_follows_kafkas_rule(capsys):
    rows = {row["situation"]: row for row in plan(capsys, "highest-offline")["elections"]}

    assert rows["shutdown"]["elections"] == rows["shutdown"]["same"] == 3


def test_an_empty_plan_still_mentions_the_preferred_election(capsys):
    document = plan(capsys, "highest", layout={("orders", 0): [3, 2, 1]})

    assert any("run a preferred election" in note for note in document["notes"])


def test_the_summary_shows_a_difference_the_controller_and_the_next_commands(capsys):
    plan(capsys, "highest")

    assert main(["rebalance", "layout.json", "--plugin", __name__, "--selector", "highest", "-o", "my plan.json"]) == 0
    text = capsys.readouterr().out
    assert "highest moves 0 replicas and changes 3 of 4 partitions (3 with a new preferred leader)" in text
    assert "assumed controller: broker 1" in text
    assert (
        "--reassignment-json-file 'my plan.json' --execute >> 'my plan.json.log' || { tail 'my plan.json.log';" in text
    )
    assert "--verify --preserve-throttles\n" in text
    assert "--election-type preferred --path-to-json-file 'my plan.json'" in text

    assert main(["rebalance", "layout.json", "--plugin", __name__, "--selector", "highest:does=decline"]) == 0
    example = "orders-0 [1, 2, 3], when broker 1 crashes: Kafka elects 2, and highest no leader"
    assert example in capsys.readouterr().err


def test_an_order_with_which_kafka_breaks_the_selectors_rule_is_refused(capsys):
    layout = {("orders", number): [1, 2, 3, 4] for number in range(4)}
    racks = {1: "a", 2: "a", 3: "b", 4: "b"}

    lenient = plan(capsys, "fewest-leaders", "--no-strict-layout", layout=layout, racks=racks)
    strict = plan(capsys, "fewest-leaders", "-o", "plan.json", layout=layout, racks=racks)

    assert lenient["status"] == 0
    assert lenient["own_rule"]["breaches"] == []
    assert "--no-strict-layout" in strict["error"]
    assert strict["status"] == 1
    assert "Kafka's choice when" in strict["error"] and "not the fewest" in strict["error"]
    assert not Path("plan.json").exists()


@pytest.mark.parametrize(("topic", "is_decided_first"), [("clicks", True), ("views", False)])
def test_strict_layout_checks_the_preferred_election_on_the_finished_order(capsys, topic, is_decided_first):
    layout = {("orders", 0): [1, 2], (topic, 0): [1, 2]}

    enforced = plan(capsys, "together", layout=layout)
    lenient = plan(capsys, "together", "--no-strict-layout", layout=layout)

    after = planned(layout, lenient)
    assert (after["orders", 0] != after[topic, 0]) == is_decided_first
    assert enforced["status"] == (1 if is_decided_first else 0)
    assert ("in a preferred election: different leaders" in enforced.get("error", "")) == is_decided_first


@pytest.mark.parametrize(("selector", "status"), [("highest", 0), ("highest:does=typo", 4), ("highest:does=raise", 1)])
def test_a_plan_is_written_only_if_the_rule_held(capsys, selector, status):
    assert plan(capsys, selector, "-o", "plan.json")["status"] == status
    assert Path("plan.json").exists() == (status == 0)


@pytest.mark.parametrize(
    ("command", "message"),
    [
        ("rebalance layout.json", "no plugin is chosen"),
        ("rebalance layout.json --selector offline=same-rack", "pass only same-rack"),
        ("rebalance layout.json --selector longest-log", "needs log ends"),
        ("rebalance layout.json --selector same-rack --assignment striped", "cannot be used with --assignment"),
        ("rebalance layout.json --selector same-rack --brokers 1-3", "cannot be used with --brokers"),
        ("rebalance layout.json --selector striped", "'striped' is an assignment strategy, not a leader selector"),
        ("rebalance layout.json --assignment same-rack", "'same-rack' is a leader selector, not an assignment"),
        ("plugins check striped --kind selector", "is an assignment strategy, not"),
        ("campaign run builtin:explore --selector all=striped", "is an assignment strategy, not"),
        ("hunt --assignment same-rack", "is a leader selector, not"),
        ("compare builtin:explore --b assignment=same-rack", "is a leader selector, not"),
    ],
)
def test_a_wrong_choice_is_an_error(capsys, command, message):
    plan(capsys, "highest")

    assert main(command.split()) == 2
    assert message in capsys.readouterr().err


@pytest.mark.parametrize(("does", "is_slow"), [("hang", True), ("quote", False)])
def test_only_a_timeout_gets_the_hint_on_the_limit(capsys, does, is_slow):
    plan(capsys, "highest")
    limit = ["--limit-s", "0.05"] if is_slow else []

    assert main(["rebalance", "layout.json", "--plugin", __name__, "--selector", f"highest:does={does}", *limit]) == 1
    assert ("raise --limit-s" in capsys.readouterr().err) == is_slow
