"""Reassigning many partitions rewrites two znodes very often, which is no livelock."""

from collections.abc import Iterable
from types import SimpleNamespace
from typing import Any

import pytest

from kcontroller_chaos.backends.livelock.loops import MAX_WRITES, Loop, LoopDetector
from pytest_kcontroller.model.history import ZkState
from pytest_kcontroller.zookeeper.txn import Op, Txn

LISTS = ("/brokers/topics/orders", "/admin/reassign_partitions")
WRITES = range(3 * MAX_WRITES)


def rules(path: str, values: Iterable[int]) -> set[str]:
    """Returns the rules that a node breaks by writing these values, one per millisecond."""
    ops = [Op(type="set", path=path, data=b"%d" % value) for value in values]
    txns = [(n * 1000, Txn(zxid=n, session=1, cxid=n, time_ms=n, type="multi", ops=(op,))) for n, op in enumerate(ops)]
    world: Any = SimpleNamespace(zookeeper=SimpleNamespace(txns=txns))
    found: list[Loop] = []
    LoopDetector(world, {}, found.append).check_writes([{"kind": ZkState.kind, "writer": "node-0.1", "session": "0x1"}])
    return {loop.rule for loop in found}


@pytest.mark.parametrize("path", LISTS)
def test_new_data_in_a_list_of_partitions_is_progress(path: str) -> None:
    assert rules(path, WRITES) == set()


@pytest.mark.parametrize("path", LISTS)
def test_alternating_data_in_a_list_of_partitions_is_a_loop(path: str) -> None:
    assert rules(path, (n % 2 for n in WRITES)) == {"writes"}


def test_new_data_in_a_partition_state_is_a_loop() -> None:
    assert rules("/brokers/topics/orders/partitions/0/state", WRITES) == {"writes"}
