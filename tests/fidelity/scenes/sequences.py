"""Scenes for the `integration_sequences` operation."""

import asyncio
from collections.abc import Mapping, Sequence
from typing import Any

from kcontroller_chaos.conformance.scene import Scene
from pytest_kcontroller.model.cluster import TopicPartition
from tests.fidelity.scenes.helpers import (
    BrokerNames,
    catch_up,
    create,
    exists,
    reassign_by_znode,
    start_all_stubs,
    state_of,
)

ELECTION = "/admin/preferred_replica_election"
REBALANCED_S = 6
"""Kafka's controller first checks leader balance five seconds after its election."""


def scene_of(inputs: Mapping[str, Any]) -> Any:
    keys, steps = set(inputs), str(inputs.get("steps", ""))
    if inputs.get("auto") or "stuck_reassignment" in keys or keys >= {"assignment", "target"}:
        return rebalanced
    if "shutdown" in steps:
        return controlled_shutdowns
    if "preferred" in steps or "rounds" in keys or "preferred" in keys:
        return preferred
    if "unclean" in keys:
        return isr_goes_offline
    if "topic_znode" in keys:
        return expanded
    if "event" in keys:
        return _EVENTS.get(inputs["event"])
    return created if keys == {"assignment"} else None


async def created(scene: Scene, inputs: Mapping[str, Any]) -> dict[str, Any]:
    """Creates a topic, and adds a partition with the same replicas to another. A broker named `dead` is down."""
    names = inputs["assignment"]
    ids = BrokerNames(scene, names)
    for name in names:
        if name == "dead":
            await scene.stop_stub(ids.stub(name))
    await scene.settle()
    others = [stub for stub in scene.stubs if scene.stubs[stub].registered]
    topic = await create(scene, [ids.stubs(names)])
    wider = await create(scene, [others[: len(names)]])
    await scene.extend(wider, [ids.stubs(names)])
    await scene.settle()
    first, added = await state_of(scene, topic), await state_of(scene, wider, 1)
    await start_all_stubs(scene)
    if (first.leader, first.leader_epoch, first.isr) != (added.leader, added.leader_epoch, added.isr):
        return {"leader": [first.leader, added.leader]}
    epoch = int((await scene.node("/controller_epoch")).data)
    return {
        "leader": ids.name(first.leader),
        "leader_epoch": first.leader_epoch,
        "controller_epoch": first.controller_epoch - epoch + 1,  # relative to the scene's first controller
    }


async def expanded(scene: Scene, inputs: Mapping[str, Any]) -> dict[str, Any]:
    first, second, *_ = scene.stubs
    topic = await create(scene, [[second]])
    await scene.extend(topic, [[first]])
    await scene.settle()
    state = await state_of(scene, topic, 1)
    return {"leader": BrokerNames(scene, [0, 1]).name(state.leader), "leader_epoch": state.leader_epoch}


async def preferred(scene: Scene, inputs: Mapping[str, Any]) -> dict[str, Any]:
    """The preferred replica stops, rejoins the ISR and is elected again, or is still down during the election."""
    ids = BrokerNames(scene, inputs.get("assignment", ["o", "c"]))
    down = inputs.get("preferred") == "down"
    first = ids.stub("o")
    topic = await create(scene, [[first, ids.stub("c")]])
    epochs = [(await state_of(scene, topic)).leader_epoch]
    for _ in range(inputs.get("rounds", 1)):
        await scene.stop_stub(first)
        await scene.settle()
        epochs.append((await state_of(scene, topic)).leader_epoch)
        if not down:
            await scene.start_stub(first)
            await scene.settle()
            await catch_up(scene, topic)
        await scene.elect([(topic, 0)])
        await scene.settle()
        epochs.append((await state_of(scene, topic)).leader_epoch)
    state, removed = await state_of(scene, topic), not await exists(scene, ELECTION)
    await start_all_stubs(scene)
    return {
        "leader": ids.name(state.leader),
        "leader_epoch": state.leader_epoch,
        "leader_epochs": epochs,
        "final_leader_epoch": state.leader_epoch,
        "znode_removed": removed,
    }


async def isr_goes_offline(scene: Scene, inputs: Mapping[str, Any]) -> dict[str, Any]:
    ids = BrokerNames(scene, inputs["assignment"])
    topic = await create(scene, [ids.stubs(inputs["assignment"])])
    await scene.unclean(topic, "true" if inputs["unclean"] else "false")
    await scene.settle()
    for name in inputs["assignment"]:
        await scene.stop_stub(ids.stub(name))
    await scene.settle()
    state = await state_of(scene, topic)
    await start_all_stubs(scene)
    return {"leader": state.leader, "leader_epoch": state.leader_epoch, "isr": ids.names(state.isr)}


async def controlled_shutdowns(scene: Scene, inputs: Mapping[str, Any]) -> dict[str, Any]:
    """Sends ControlledShutdown for each broker without stopping it."""
    ids = BrokerNames(scene, inputs["assignment"])
    topic = await create(scene, [ids.stubs(inputs["assignment"])])
    remaining, leaders, isrs = [], [], []
    order = [int(step.split()[1]) for step in inputs["steps"]]
    for name in order:
        _, error, partitions = await scene.shutdown(ids.stub(name))
        remaining.append(len([tp for tp in partitions if tp[0] == topic]) if error == 0 else f"error {error}")
        await scene.settle()
        state = await state_of(scene, topic)
        leaders.append(ids.name(state.leader))
        isrs.append(ids.names(state.isr))
    for stub in ids.stubs(order):  # re-register them to clear the shutdown state
        await scene.bounce(stub)
    await scene.settle()
    always = leaders[0] if len(dict.fromkeys(leaders)) == 1 else leaders
    return {"remaining": remaining, "leader_always": always} | {
        f"isr_after_{name}": isr for name, isr in zip(order, isrs, strict=True)
    }


async def all_restart_but_the_holder(scene: Scene, inputs: Mapping[str, Any]) -> dict[str, Any]:
    holder, *others = scene.stubs
    topic = await create(scene, [[holder]])
    await scene.stop_stub(holder)
    await scene.settle()
    for stub in others:
        await scene.stop_stub(stub)
    await scene.settle()
    await scene.depose()
    await scene.settle()
    for stub in others:
        scene.stubs[stub].metadata.clear()
        await scene.start_stub(stub)
    await scene.settle()
    known = [scene.stubs[stub].metadata[TopicPartition(topic, 0)] for stub in others]
    await start_all_stubs(scene)
    leaders = list(dict.fromkeys(state.leader for state in known))
    return {
        "leader": leaders[0] if len(leaders) == 1 else leaders,
        "isr": "not empty" if all(state.isr for state in known) else "empty",
        "offline_replicas": "not empty" if all(holder in state.offline_replicas for state in known) else "empty",
    }


async def broker_without_replicas_dies(scene: Scene, inputs: Mapping[str, Any]) -> dict[str, Any]:
    offline, idle, *others = scene.stubs
    await create(scene, [[offline]])
    await scene.stop_stub(offline)
    await scene.settle()
    await scene.stop_stub(idle)
    await scene.settle()
    propagated = all(idle not in scene.stubs[stub].live_brokers for stub in others)
    await start_all_stubs(scene)
    return {"live_brokers_propagated": propagated}


async def follower_dies(scene: Scene, inputs: Mapping[str, Any]) -> dict[str, Any]:
    leader, follower, other, *_ = scene.stubs
    topic = await create(scene, [[leader, follower, other]])
    await scene.stop_stub(follower)
    await scene.settle()
    known = scene.stubs[leader].metadata[TopicPartition(topic, 0)]
    await start_all_stubs(scene)
    names: Mapping[Sequence[int], str] = {(follower,): "the follower"}
    return {
        "offline_replicas": [names[known.offline_replicas]]
        if known.offline_replicas in names
        else list(known.offline_replicas),
        "isr_shrunk": tuple(known.isr) == (leader, other),
        "replicas": "unchanged" if tuple(known.replicas) == (leader, follower, other) else list(known.replicas),
    }


async def unclean_after_all_stopped(scene: Scene, inputs: Mapping[str, Any]) -> dict[str, Any]:
    """Runs `stop A -> ...`, `stop B -> ...`, `start A, unclean on`, and checks each intermediate state after `->`."""
    ids = BrokerNames(scene, ["A", "B"])
    topic = await create(scene, [ids.stubs(["A", "B"])])
    wrong = []
    for step in inputs["steps"]:
        action, name = step.replace(",", "").split()[:2]
        if "unclean on" in step:
            await scene.unclean(topic, "true")
        await (scene.stop_stub if action == "stop" else scene.start_stub)(ids.stub(name))
        await scene.settle()
        state = await state_of(scene, topic)
        actual = f"leader {ids.name(state.leader)} isr [{', '.join(ids.names(state.isr))}]"
        if "->" in step and not step.endswith(actual):
            wrong.append(f"{step}: {actual}")
    await start_all_stubs(scene)
    return {
        "leader": wrong or ids.name(state.leader),
        "isr": ids.names(state.isr),
        "recovery": "RECOVERING" if state.recovering else "RECOVERED",
    }


_EVENTS = {
    "all brokers restart except the only replica holder": all_restart_but_the_holder,
    "a broker without replicas dies while another partition is offline": broker_without_replicas_dies,
    "a follower dies": follower_dies,
}


async def rebalanced(scene: Scene, inputs: Mapping[str, Any]) -> dict[str, Any]:
    """The controller checks leader balance every second (REBALANCING). A reassignment of this or another topic may be
    waiting for a broker that is down.
    """
    target = [str(name).partition("(")[0] for name in inputs.get("target", ())]
    names = inputs.get("assignment", [1, 0])
    ids = BrokerNames(scene, [*names, *target, "away"])
    away, first = ids.stub(target[-1] if target else "away"), ids.stub((target or names)[0])
    await scene.stop_stub(away)
    await scene.settle()
    topic = await create(scene, [ids.stubs(names)])
    states = [await state_of(scene, topic)]
    stuck = await create(scene, [[ids.stub(names[1])]])
    if "stuck_reassignment" in inputs:
        await reassign_by_znode(scene, {(stuck, 0): [away]})
    if target:
        await reassign_by_znode(scene, {(topic, 0): ids.stubs(target)})
    else:
        await scene.stop_stub(first)
        await scene.settle()
        states.append(await state_of(scene, topic))
        await scene.start_stub(first)
        await scene.settle()
        await catch_up(scene, topic)
    await asyncio.sleep(REBALANCED_S)
    await scene.settle()
    states.append(await state_of(scene, topic))
    await start_all_stubs(scene)  # unblocks the reassignments
    if target:
        states.append(await state_of(scene, topic))
    for waiting in (stuck, topic):
        await catch_up(scene, waiting)
    return {
        "leader_epochs": [state.leader_epoch for state in states],
        "leader": ids.name(states[-1].leader),
        "preferred_moves": any(state.leader != first for state in states) and states[-1].leader == first,
    }
