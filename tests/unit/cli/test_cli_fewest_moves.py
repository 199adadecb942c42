"""`kcontroller rebalance` compares a plan with the fewest moves, and `--keep-replicas` moves only what must move."""

import copy
from concurrent.futures import ThreadPoolExecutor
from random import Random  # noqa: TID251 - seeded, and outside any run

import pytest

from kcontroller_plugins import RankingStrategy
from pytest_kcontroller.cli import main
from pytest_kcontroller.hookspecs import hookimpl
from tests.tools.planned_layouts import planned, rebalance

RACKS = {1001 + number: "abc"[number % 3] for number in range(9)}


class Cordon(RankingStrategy):
    name = "cordon"

    def __init__(self, brokers=()):
        self.cordoned = brokers

    def allows(self, slot, broker):
        return broker.id not in self.cordoned


class PlacesByACopyInAThread(RankingStrategy):
    name = "indirect"

    def assign(self, *arguments):
        with ThreadPoolExecutor(1) as pool:
            return pool.submit(RankingStrategy.assign, copy.copy(self), *arguments).result()


@hookimpl
def kcontroller_assignment_strategies():
    return [Cordon, PlacesByACopyInAThread]


@pytest.fixture
def layout(tmp_path, monkeypatch):
    """300 partitions with one replica in each rack."""
    monkeypatch.chdir(tmp_path)
    draw = Random(1)
    return {
        (f"t{number // 6}", number % 6): [1001 + rack + 3 * draw.randrange(3) for rack in draw.sample(range(3), 3)]
        for number in range(300)
    }


def cordon(capsys, layout, broker, *options):
    choice = f"cordon:brokers=[{broker}]"
    return rebalance(capsys, layout, "--plugin", __name__, "--assignment", choice, *options, racks=RACKS)


def test_a_plan_with_needless_moves_names_the_remedy(capsys, layout):
    document = cordon(capsys, layout, 1006)

    assert document["fewest_moves"] >= sum(1006 in replicas for replicas in layout.values())
    assert document["replicas_moved"] > 2 * document["fewest_moves"]
    (note,) = document["notes"]
    assert "--keep-replicas" in note


def test_only_the_cordoned_replicas_move_and_the_racks_stay_spread(capsys, layout):
    document = cordon(capsys, layout, 1006, "--keep-replicas")

    needed = sum(1006 in replicas for replicas in layout.values())
    assert document["replicas_moved"] == document["fewest_moves"] == needed
    assert document["notes"] == []
    for partition, replicas in planned(layout, document).items():
        assert 1006 not in replicas
        assert len({RACKS[broker] for broker in replicas}) == 3
        assert all(old in (new, 1006) for old, new in zip(layout[partition], replicas, strict=True))


def test_a_mistyped_id_moves_nothing(capsys, layout):
    document = cordon(capsys, layout, 10006, "--keep-replicas")

    assert document["plan"]["partitions"] == []


def test_a_copy_of_the_strategy_keeps_replicas_in_another_thread(capsys, layout):
    document = rebalance(capsys, layout, "--plugin", __name__, "--assignment", "indirect", "--keep-replicas")

    assert document["replicas_moved"] == 0


def test_replicas_of_a_drained_broker_move(capsys, layout):
    document = cordon(capsys, layout, 10006, "--keep-replicas", "--brokers", "1001-1008")

    assert document["replicas_moved"] == sum(1009 in replicas for replicas in layout.values())


def test_another_kind_of_strategy_cannot_keep_replicas(capsys, layout):
    rebalance(capsys, layout, "--assignment", "fewest-moves")

    assert main(["rebalance", "layout.json", "--assignment", "striped", "--keep-replicas"]) == 2
    assert "is no RankingStrategy" in capsys.readouterr().err
