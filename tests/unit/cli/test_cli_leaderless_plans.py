"""`kcontroller rebalance` never gives a partition without a leader another set of replicas."""

import json
from pathlib import Path

import pytest

from kcontroller_plugins import RankingStrategy
from pytest_kcontroller.cli import main
from pytest_kcontroller.hookspecs import hookimpl
from tests.tools.planned_layouts import planned, rebalance, without_racks

LAYOUT = {("loose", 0): [4], ("loose", 1): [1], ("orders", 0): [4, 1], ("orders", 1): [2, 3]}
DRAIN = ["--assignment", "fewest-moves", "--brokers", "1-3"]
NOTE = "partitions without a leader, which the plan leaves where they are"


class AvoidsFour(RankingStrategy):
    name = "avoids-four"

    def allows(self, slot, broker):
        return broker.id != 4

    def kcontroller_check(self, request, result):
        assert all(4 not in replicas for replicas in result.values())


@hookimpl
def kcontroller_assignment_strategies():
    return [AvoidsFour]


@pytest.fixture(autouse=True)
def _directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    without_racks([1, 2, 3])


def export(layout, *, no_leader="none"):
    """Writes what kafka-topics prints while broker 4 is down."""
    lines = []
    for (topic, number), replicas in layout.items():
        isr = [str(broker) for broker in replicas if broker != 4]
        state = f"Leader: {isr[0] if isr else no_leader} Replicas: {','.join(map(str, replicas))} Isr: {','.join(isr)}"
        lines.append(f"Topic: {topic} Partition: {number} {state}\n")
    Path("topics.txt").write_text("".join(lines))


def plan(capsys, *options):
    assert main(["rebalance", "topics.txt", "--racks", "live.txt", "--plugin", __name__, *options, "--json"]) == 0
    return json.loads(capsys.readouterr().out)


def note_of(document):
    (note,) = [note for note in document["notes"] if note.startswith(NOTE)]
    return note


@pytest.mark.parametrize("no_leader", ["none", "-1"])
def test_the_partition_stays_and_the_figures_describe_the_written_plan(capsys, no_leader):
    export(LAYOUT, no_leader=no_leader)

    document = plan(capsys, *DRAIN)

    after = planned(LAYOUT, document)
    assert after["loose", 0] == [4] and 4 not in after["orders", 0]
    assert ": 1 (loose-0); keep the data of broker 4," in note_of(document)
    assert document["replicas_moved"] == document["fewest_moves"] == document["partitions_changed"] == 1
    assert document["drained"] == []
    assert {row["id"]: row["replicas"] for row in document["after"]["brokers"]}[4] == 1


def test_an_empty_plan_names_the_partitions_too(capsys):
    export({("loose", 0): [4], ("loose", 1): [4], ("orders", 0): [1, 2]})

    assert main(["rebalance", "topics.txt", *DRAIN]) == 0

    output = capsys.readouterr()
    assert json.loads(output.out)["partitions"] == []
    assert f"{NOTE}: 2 (loose-0, loose-1)" in output.err
    assert "drained" not in output.err and "--cancel" not in output.err


def test_a_live_replica_out_of_sync_stays_too(capsys):
    Path("topics.txt").write_text("Topic: t Partition: 0 Leader: none Replicas: 4,1 Isr: 4\n")

    document = plan(capsys, *DRAIN)

    assert document["plan"]["partitions"] == []
    assert "keep the data of brokers 1, 4," in note_of(document)


@pytest.mark.parametrize(
    ("options", "stays"),
    [(["--racks", "live.txt"], True), (["--racks", "1=a,2=b,3=c"], False)],
    ids=["down", "unknown"],
)
def test_without_leaders_only_a_partition_whose_replicas_are_all_down_stays(capsys, options, stays):
    document = rebalance(capsys, LAYOUT, *DRAIN, *options)

    after = planned(LAYOUT, document)
    assert (after["loose", 0] == [4]) == stays
    assert 4 not in after["orders", 0]
    assert document["drained"] == ([] if stays else [4])


def test_a_listed_leader_counts_although_its_broker_is_down(capsys):
    Path("topics.txt").write_text("Topic: t Partition: 0 Leader: 4 Replicas: 4 Isr: 4\n")

    assert plan(capsys, *DRAIN)["replicas_moved"] == 1


@pytest.mark.parametrize("flags", [[], ["--no-strict-layout"]])
def test_the_own_rule_gives_no_new_refusal(capsys, flags):
    export(LAYOUT)

    document = plan(capsys, "--assignment", "avoids-four", "--keep-replicas", *flags)

    assert planned(LAYOUT, document)["loose", 0] == [4]
    assert note_of(document).endswith("checked with these moves included")
