"""The controller election, when it races with another node's."""

import pytest

from pytest_kcontroller.controller.candidacy import ElectedEpoch, register_controller
from pytest_kcontroller.runtime.scheduler import Scheduler
from pytest_kcontroller.sim.world import World
from pytest_kcontroller.zookeeper.session import Create, Delete, Node, SetData
from pytest_kcontroller.zookeeper.store import Store
from pytest_kcontroller.zookeeper.znodes import CONTROLLER, CONTROLLER_EPOCH
from tests.tools.controller_box import NODE


def test_winner_without_a_response_does_not_adopt_the_epoch_of_its_successor() -> None:
    """Node 1 finds its own /controller. Before it reads the epoch, it is deposed and node 2 is elected."""
    results: list[ElectedEpoch | None] = []

    async def main() -> None:
        first, second = [await Store.open(runtime.zookeeper, lambda store, event: None) for _ in range(2)]
        await register_controller(first, 1, runtime.clock)
        read = first.get

        async def get(path: str, *, watch: bool = False) -> Node | None:
            if path == CONTROLLER_EPOCH:
                await second.write_all([Delete(CONTROLLER)])
                results.append(await register_controller(second, 2, runtime.clock))
            return await read(path, watch=watch)

        first.get = get  # type: ignore[method-assign]
        results.append(await register_controller(first, 1, runtime.clock))

    with Scheduler() as scheduler:
        loop = scheduler.process("candidates")
        runtime = World(scheduler, seed=1).runtime(loop, "candidates", session_timeout_ms=6000)
        scheduler.run_until_complete(loop.create_task(main(), name="candidates"))
    assert results == [ElectedEpoch(2, 2), None]


@pytest.mark.parametrize(
    ("change", "result"),
    [
        (Create("/other"), ElectedEpoch(1, 1)),
        (SetData(CONTROLLER_EPOCH, b"7"), ElectedEpoch(7, 2)),
        (Delete(CONTROLLER_EPOCH), None),
    ],
)
def test_winner_without_a_response_adopts_the_stored_epoch(box, change, result) -> None:
    box.start()
    term = box.controller.term
    box.write(change)
    assert box.act(register_controller(term.store, NODE, term.runtime.clock)) == result
