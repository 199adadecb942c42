"""Every successful response to a client was in ZooKeeper when it was sent, whatever faults hit the nodes."""

import asyncio
import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.runtime.ports import ConnectionClosedError
from pytest_kcontroller.runtime.rng import NamedRng
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import (
    AlterableConfig,
    AlterConfigsResource,
    CreatableTopic,
    CreatePartitionsRequest,
    CreatePartitionsTopic,
    CreateTopicsRequest,
    DeleteTopicsRequest,
    DeleteTopicState,
    IncrementalAlterConfigsRequest,
)
from pytest_kcontroller.wire.topic_ids import topic_id_text
from tests.tools.client_world import ClientWorld, run_script
from tests.tools.tiers import exhaustive_except_every

pytestmark = pytest.mark.simulated

UNCLEAN = "unclean.leader.election.enable"
ROUNDS = 40

Proof = Callable[[str, Any], bool]
"""Whether a write (path, value) confirms a response."""
Success = tuple[int, str, Proof]
"""(time of the response, description of the request, its proof)."""


class Client:
    """Sends random requests one at a time, and records the successful responses."""

    def __init__(self, world: ClientWorld, draw: Any) -> None:
        self._world, self._draw = world, draw
        self.topics: list[str] = []
        self.successes: list[Success] = []

    async def send_random_request(self, number: int) -> None:
        what = self._draw.choice((self._create, self._create, self._delete, self._enlarge, self._configure))
        try:
            await what(number)
        except ConnectionClosedError:
            return  # no response, so nothing to verify

    def _note(self, what: str, error: int, proof: Proof) -> None:
        if error == ErrorCode.NONE:
            self.successes.append((self._world.world.scheduler.now_us, what, proof))

    async def _send(self, request: Any) -> Any:
        """Sends to the controller if there is one, and sometimes to a random node."""
        controller = await self._world.cluster.controller()
        any_node = controller is None or self._draw.random() < 0.2
        return await self._world.send(request, node=self._draw.randrange(3) if any_node else controller)

    async def _create(self, number: int) -> None:
        name = f"t{number}"
        topic = CreatableTopic(name=name, num_partitions=2, replication_factor=2, assignments=[], configs=[])
        (response,) = (await self._send(CreateTopicsRequest(topics=[topic], timeout_ms=2000))).topics
        topic_id, path = topic_id_text(response.topic_id), f"/brokers/topics/{name}"
        self._note(
            f"create {name}", response.error_code, lambda at, value: at == path and value["topic_id"] == topic_id
        )
        self.topics.append(name)

    async def _delete(self, _: int) -> None:
        name = self._draw.choice(self.topics or ["t"])
        request = DeleteTopicsRequest(topics=[DeleteTopicState(name=name)], timeout_ms=2000)
        (response,) = (await self._send(request)).responses
        marker = f"/admin/delete_topics/{name}"
        self._note(f"delete {name}", response.error_code, lambda at, _: at == marker)

    async def _enlarge(self, _: int) -> None:
        name, count = self._draw.choice(self.topics or ["t"]), self._draw.choice((3, 4, 5))
        topic = CreatePartitionsTopic(name=name, count=count, assignments=None)
        request = CreatePartitionsRequest(topics=[topic], timeout_ms=2000, validate_only=False)
        (response,) = (await self._send(request)).results
        path = f"/brokers/topics/{name}"
        self._note(
            f"enlarge {name}", response.error_code, lambda at, value: at == path and len(value["partitions"]) == count
        )

    async def _configure(self, _: int) -> None:
        name, to = self._draw.choice(self.topics or ["t"]), self._draw.choice(("true", "false"))
        config = AlterableConfig(name=UNCLEAN, config_operation=0, value=to)
        resource = AlterConfigsResource(resource_type=2, resource_name=name, configs=[config])
        request = IncrementalAlterConfigsRequest(resources=[resource], validate_only=False)
        (response,) = (await self._send(request)).responses
        path = f"/config/topics/{name}"
        self._note(
            f"configure {name}",
            response.error_code,
            lambda at, value: at == path and value["config"].get(UNCLEAN) == to,
        )


async def inject_fault(world: ClientWorld, draw: Any) -> None:
    """Injects a random fault into a node and heals it shortly afterwards."""
    node = draw.randrange(3)
    what = draw.choice(("expire", "cut", "kill", "controller"))
    cluster = world.cluster
    if what == "controller":
        node = await cluster.controller() or 0
    if what == "cut":
        await cluster.cut(str(node), "zookeeper", "zk")
        await asyncio.sleep(draw.uniform(0.1, 2))
        await cluster.heal(str(node), "zookeeper", "zk")
    elif what == "expire":
        try:
            await cluster.expire_session_server(node)
        except EnvironmentFailure:
            return  # the node has no session right now
    else:
        await cluster.kill(node)
        await asyncio.sleep(draw.uniform(0.1, 2))
        await cluster.restart(node)


@pytest.mark.parametrize("seed", exhaustive_except_every(4, range(4)))
def test_successful_responses_are_in_zookeepers_log(tmp_path: Path, seed: int) -> None:
    successes: list[Success] = []

    async def script(world: ClientWorld) -> None:
        rng = NamedRng(seed)
        client = Client(world, rng.stream("client"))
        faults = asyncio.ensure_future(inject_faults(world, rng.stream("trouble")))
        for number in range(ROUNDS):
            await client.send_random_request(number)
            await asyncio.sleep(0.1)
        await faults
        await world.converge()
        successes.extend(client.successes)

    async def inject_faults(world: ClientWorld, draw: Any) -> None:
        for _ in range(6):
            await asyncio.sleep(draw.uniform(0, 1))
            await inject_fault(world, draw)

    txns = run_script(tmp_path, script, seed=seed).zookeeper.txns
    writes = [
        (t_us, op.path, json.loads(op.data) if op.data else None)
        for t_us, txn in txns
        if not txn.rejected
        for op in txn.ops
        if op.type in ("create", "create2", "set") and (op.path or "").startswith(("/brokers/", "/admin/", "/config/t"))
    ]
    assert len(successes) > 10
    for responded_us, what, proof in successes:
        proven = [t_us for t_us, path, value in writes if t_us <= responded_us and proof(str(path), value)]
        assert proven, f"{what} succeeded at {responded_us} us without a matching write"
