"""InitProducerId and FindCoordinator on simulated nodes."""

import asyncio
from pathlib import Path

from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import FindCoordinatorRequest, InitProducerIdRequest
from pytest_kcontroller.zookeeper.producer_ids import BLOCK, LATEST_PRODUCER_ID_BLOCK
from pytest_kcontroller.zookeeper.session import SetData
from tests.tools.client_world import ClientWorld, run_script

IDEMPOTENT = InitProducerIdRequest(transactional_id=None, transaction_timeout_ms=0)


async def producer_id(world: ClientWorld, node: int) -> int:
    response = await world.send(IDEMPOTENT, node=node)
    assert (response.error_code, response.producer_epoch) == (0, 0)
    return response.producer_id


def test_ids_are_unique_across_nodes_blocks_and_restarts(tmp_path: Path) -> None:
    async def script(world: ClientWorld) -> None:
        ids = list(await asyncio.gather(*(producer_id(world, node) for node in (0, 1, 2, 0, 1, 2))))
        assert sorted(ids) == [block * BLOCK + n for block in range(3) for n in range(2)]
        await world.cluster.kill(1)
        await world.converge()
        await world.cluster.restart(1)
        await world.converge()
        ids = [await producer_id(world, 1) for _ in range(BLOCK + 1)]
        assert ids == list(range(3 * BLOCK, 4 * BLOCK + 1))

    run_script(tmp_path, script)


def test_corrupt_block_fails_only_the_request(tmp_path: Path) -> None:
    async def script(world: ClientWorld) -> None:
        await world.cluster.admin.submit(SetData(LATEST_PRODUCER_ID_BLOCK, b"{}", -1))
        assert (await world.send(IDEMPOTENT)).error_code == ErrorCode.UNKNOWN_SERVER_ERROR
        await world.cluster.admin.submit(SetData(LATEST_PRODUCER_ID_BLOCK, b'{"block_end": "4999"}', -1))
        assert await producer_id(world, await world.controller()) == 5000

    (why,) = (each["why"] for each in run_script(tmp_path, script).events if each["kind"] == "node.refused-request")
    assert LATEST_PRODUCER_ID_BLOCK in why


def test_groups_and_transactions_are_rejected_and_recorded_once(tmp_path: Path) -> None:
    async def script(world: ClientWorld) -> None:
        for _ in range(2):
            group = await world.send(FindCoordinatorRequest(key="readers"))
            assert group.error_code == ErrorCode.INVALID_REQUEST
            assert "kafka backend" in (group.error_message or "")
            found = await world.send(FindCoordinatorRequest(key="payments", key_type=1))
            begun = await world.send(InitProducerIdRequest(transactional_id="payments", transaction_timeout_ms=1))
            assert found.error_code == begun.error_code == ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED

    events = run_script(tmp_path, script).events
    group, transaction = (each["why"] for each in events if each["kind"] == "node.refused-request")
    assert "'readers'" in group and "kafka backend" in group
    assert "'payments'" in transaction and "kafka backend" in transaction
