"""The scene for `leader_election` vectors with records. Stubs store none, so the replicas are on the two nodes."""

from collections.abc import Mapping
from contextlib import closing
from typing import Any

from kcontroller_chaos.conformance.scene import Scene
from pytest_kcontroller.cluster.records import Client, Producer, read_log
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.cluster import NO_LEADER, TopicPartition
from tests.fidelity.scenes.helpers import create, state_of

TIMEOUT_S = 30
NODE_STEPS = frozenset({"stop leader", "stop follower", "start leader", "start follower"})


def scene_of(inputs: Mapping[str, Any]) -> Any:
    steps = [str(step) for step in inputs.get("steps", ())]
    producing = [step for step in steps if step.startswith("produce ")]
    known = producing and NODE_STEPS.issuperset(step for step in steps if step not in producing)
    return election_with_records if known and inputs.get("replicas") in ([0, 1], [1, 0]) else None


async def election_with_records(scene: Scene, inputs: Mapping[str, Any]) -> dict[str, Any]:
    """Runs the steps, in which `leader` and `follower` are the initial roles. Then, as Kafka's test does, it restarts
    the old leader if the partition is offline, produces `third` and reads the log.
    """
    cluster, timeout_s = scene.testbed.cluster, scaled(TIMEOUT_S)
    nodes = dict(zip(("leader", "follower"), inputs["replicas"], strict=True))
    tp = TopicPartition(await create(scene, [inputs["replicas"]]), 0)
    await scene.unclean(tp.topic, "true" if inputs.get("unclean") else "false")
    await scene.settle()
    state, unclean_count = await state_of(scene, tp.topic), 0
    produced: list[str] = []
    with closing(Client(cluster, client_id="scene", request_timeout_s=timeout_s)) as client:

        async def produce(value: str) -> None:
            sent = await Producer(client, idempotent=True).send(tp, [value.encode()], timeout_s=timeout_s)
            assert sent.type == "ok", sent
            produced.append(value)

        for step in inputs["steps"]:
            action, name = step.split(maxsplit=1)
            if action == "produce":
                await produce(name)
            else:
                await (_stop if action == "stop" else _start)(scene, nodes[name])
            before, state = state, await state_of(scene, tp.topic)
            unclean_count += state.leader not in (NO_LEADER, *before.isr)
        if state.leader == NO_LEADER:
            await _start(scene, nodes["leader"])
        last_leader = (await state_of(scene, tp.topic)).leader
        await produce("third")
        chunks = [chunk async for chunk in read_log(client, tp, timeout_s=timeout_s)]
    for node in nodes.values():
        await _start(scene, node)
    readable = [(record.value or b"").decode() for chunk in chunks for record in chunk.records]
    lost = [value for value in produced if value not in readable]
    names = {node: f"the old {role}" for role, node in nodes.items()}
    leads = "it leads again" if last_leader == nodes["leader"] else f"node {last_leader} leads"
    return {
        "leader": names.get(state.leader, state.leader),
        "unclean_count": unclean_count,
        "readable": readable,
        "lost": lost,
        "then": f"restart old leader -> {leads}, {', '.join(lost) or 'nothing'} lost",
    }


async def _stop(scene: Scene, node: int) -> None:
    """Kills a node and ends its session. The controlled shutdown of a last in-sync replica would only retry and fail."""
    cluster = scene.testbed.cluster
    await cluster.kill(node)
    await scene.testbed.end_session(node)

    async def registered() -> str | None:
        return "it is still registered" if await cluster.broker_owner(node) else None

    await cluster.wait_until(f"node {node} is not registered any more", registered, timeout_s=scaled(TIMEOUT_S))
    if cluster.running:
        await _settle(scene)


async def _start(scene: Scene, node: int) -> None:
    if node not in scene.testbed.cluster.running:
        await scene.testbed.cluster.restart(node)
        await _settle(scene)


async def _settle(scene: Scene) -> None:
    await scene.testbed.cluster.wait_for_controller(timeout_s=scaled(TIMEOUT_S))
    await scene.settle()
