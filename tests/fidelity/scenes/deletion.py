"""Scenes for the `deletion` operation."""

import json
from collections.abc import Mapping
from typing import Any

from kcontroller_chaos.conformance.scene import Scene
from pytest_kcontroller.cluster.admin.topics import mark_deleted
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.wire.messages import DeleteTopicsRequest, DeleteTopicState
from pytest_kcontroller.zookeeper.session import Create, Delete
from pytest_kcontroller.zookeeper.znodes import DELETE_TOPICS, state_parents, state_path, topic_path
from tests.fidelity.scenes.helpers import (
    TOPICS,
    create,
    deleted_on,
    exists,
    find_state,
    reassign_by_request,
    start_all_stubs,
    state_of,
)
from tests.fidelity.stage import error_name


def scene_of(inputs: Mapping[str, Any]) -> Any:
    if "sequence" in inputs:
        return _SEQUENCES.get(tuple(inputs["sequence"]))
    if inputs.get("queued") is True and "reassign" in str(inputs.get("request")):
        return reassigned_while_queued
    if inputs.get("queued") is True and "partitions" in str(inputs.get("request")):
        return extended_while_queued
    if "controller" in str(inputs.get("down")):
        return follower_and_controller_down
    if "follower" in str(inputs.get("down")):
        return follower_down
    if "delete" in inputs:
        return missing_topic if "existing" in inputs else marked_twice
    if "already removed" in str(inputs.get("state")):
        return half_deleted
    return all_alive if set(inputs) == {"rf"} else None


async def _leftovers(scene: Scene, topic: str, replicas: Mapping[int, list[int]]) -> list[str]:
    """Returns what remains of a deleted topic. `replicas` maps each stub to the partitions that it should have deleted."""
    paths = (topic_path(topic), f"/config/topics/{topic}", f"{DELETE_TOPICS}/{topic}")
    leftovers = [path for path in paths if await exists(scene, path)]
    leftovers += [
        f"stub {stub}" for stub, numbers in replicas.items() if deleted_on(scene.stubs[stub], topic) != numbers
    ]
    return leftovers


async def _with_config(scene: Scene, partitions: int = 1, brokers: int = 3) -> tuple[str, list[int]]:
    """Creates a topic with a configuration znode. Returns its name and replicas."""
    topic, replicas = TOPICS.new(), list(scene.stubs)[:brokers]
    await scene.zk(Create(f"/config/topics/{topic}", json.dumps({"version": 1, "config": {}}).encode()))
    await create(scene, [replicas] * partitions, topic)
    return topic, replicas


async def _delete(scene: Scene, topic: str) -> None:
    await scene.delete(topic)
    await scene.settle()


async def all_alive(scene: Scene, inputs: Mapping[str, Any]) -> dict[str, Any]:
    topic, replicas = await _with_config(scene, brokers=inputs["rf"])
    await _delete(scene, topic)
    leftovers = await _leftovers(scene, topic, {key: [0] for key in replicas})
    return {
        "result": str(leftovers)
        if leftovers
        else "topic znode, config znode and /admin/delete_topics entry gone; logs gone"
    }


async def follower_down(scene: Scene, inputs: Mapping[str, Any]) -> dict[str, Any]:
    topic, replicas = await _with_config(scene, brokers=inputs.get("rf", 3))
    follower = replicas[-1]
    await scene.stop_stub(follower)
    await scene.settle()
    await _delete(scene, topic)
    others = [deleted_on(scene.stubs[stub], topic) for stub in replicas[:-1]]
    marked = await exists(scene, f"{DELETE_TOPICS}/{topic}")
    await start_all_stubs(scene)
    leftovers = await _leftovers(scene, topic, {follower: [0]})
    waited = marked and all(numbers == [0] for numbers in others)
    return {
        "while_down": "other logs deleted, marker stays" if waited else f"{others}, marked: {marked}",
        "after_restart": str(leftovers) if leftovers else "deletion completes",
    }


async def follower_and_controller_down(scene: Scene, inputs: Mapping[str, Any]) -> dict[str, Any]:
    topic, replicas = await _with_config(scene)
    await scene.stop_stub(replicas[-1])
    await scene.settle()
    await _delete(scene, topic)
    await scene.depose()
    await scene.settle()
    marked = await exists(scene, f"{DELETE_TOPICS}/{topic}") and await exists(scene, topic_path(topic))
    await start_all_stubs(scene)
    leftovers = await _leftovers(scene, topic, {})
    return {
        "while_down": "marker stays" if marked else "gone",
        "after_restart": str(leftovers) if leftovers else "deletion completes",
    }


async def reassigned_while_queued(scene: Scene, inputs: Mapping[str, Any]) -> dict[str, Any]:
    topic, replicas = await _with_config(scene)
    await scene.stop_stub(replicas[-1])
    await scene.settle()
    await _delete(scene, topic)
    error = (await reassign_by_request(scene, {(topic, 0): list(scene.stubs)[1:]}))[topic, 0]
    await start_all_stubs(scene)
    return {"error": None if error is None else error.title().replace("_", "")}


async def extended_while_queued(scene: Scene, inputs: Mapping[str, Any]) -> dict[str, Any]:
    topic, replicas = await _with_config(scene)
    await scene.stop_stub(replicas[-1])
    await scene.settle()
    await _delete(scene, topic)
    await scene.extend(topic, [replicas])
    await scene.settle()
    taken_out = list((await scene.json(topic_path(topic)))["partitions"]) == ["0"]
    await scene.depose()
    await scene.settle()
    await start_all_stubs(scene)
    leftovers = await _leftovers(scene, topic, {})
    done = taken_out and not leftovers
    success = "deletion completes; added partition is taken out of the topic znode (KAFKA-6612)"
    return {"result": success if done else f"taken out: {taken_out}; left: {leftovers}"}


async def deleted_after_extension(scene: Scene, inputs: Mapping[str, Any]) -> dict[str, Any]:
    topic, replicas = await _with_config(scene)
    await scene.extend(topic, [replicas])
    await _delete(scene, topic)
    leftovers = await _leftovers(scene, topic, {key: [0, 1] for key in replicas})
    return {"result": str(leftovers) if leftovers else "both partitions are deleted"}


async def extended_after_deletion(scene: Scene, inputs: Mapping[str, Any]) -> dict[str, Any]:
    topic, replicas = await _with_config(scene)
    await scene.stop_stub(replicas[-1])
    await scene.settle()
    await _delete(scene, topic)
    await scene.extend(topic, [replicas[:-1]])
    await scene.settle()
    tp = TopicPartition(topic, 1)
    hosted = [stub for stub in scene.stubs if tp in scene.stubs[stub].replicas]
    await start_all_stubs(scene)
    leftovers = await _leftovers(scene, topic, {})
    return {
        "result": f"{leftovers}, hosted by {hosted}" if leftovers or hosted else "topic gone, new partition has no log"
    }


async def recreated(scene: Scene, inputs: Mapping[str, Any]) -> dict[str, Any]:
    topic, replicas = await _with_config(scene)
    before = {stub: scene.stubs[stub].topic_ids[topic] for stub in replicas}
    await _delete(scene, topic)
    await create(scene, [replicas], topic)
    state, tp = await state_of(scene, topic), TopicPartition(topic, 0)
    fresh = all(
        scene.stubs[stub].topic_ids[topic] != before[stub] and scene.stubs[stub].replicas[tp].is_new
        for stub in replicas
    )
    correct = fresh and (state.leader_epoch, list(state.isr)) == (0, replicas)
    return {"result": "fresh logs on all replicas" if correct else str(state)}


async def missing_topic(scene: Scene, inputs: Mapping[str, Any]) -> dict[str, Any]:
    """Requests deletion of a topic that does not exist."""
    topic, _replicas = await _with_config(scene)
    state = await find_state(scene, topic)
    missing = TOPICS.new()
    await _delete(scene, missing)
    marked, now = await exists(scene, f"{DELETE_TOPICS}/{missing}"), await find_state(scene, topic)
    return {
        "error": await delete_by_request(scene, missing),
        "marker": "stays" if marked else "removed by the controller if it was written directly",
        "other_topics": "untouched" if state == now else str(now),
    }


async def marked_twice(scene: Scene, inputs: Mapping[str, Any]) -> dict[str, Any]:
    """Marks a topic for deletion repeatedly. A broker is down, so the first marker still exists."""
    topic, replicas = await _with_config(scene)
    await scene.stop_stub(replicas[-1])
    await scene.settle()
    error = None
    for _ in inputs["delete"]:
        try:
            await mark_deleted(scene.testbed.cluster.admin, topic)
        except UsageError as rejected:
            error = "TopicAlreadyMarkedForDeletion" if "being deleted already" in rejected.what else rejected.what
        await scene.settle()
    await start_all_stubs(scene)
    return {"error": error}


async def delete_by_request(scene: Scene, topic: str) -> str | None:
    """Sends DeleteTopics and returns the name of Kafka's exception for its error, if any."""
    request = DeleteTopicsRequest(topics=[DeleteTopicState(name=topic)], timeout_ms=10_000)
    response = await scene.request(request, version=6)
    await scene.settle()
    return error_name(response.responses[0].error_code, exception=True)


async def half_deleted(scene: Scene, inputs: Mapping[str, Any]) -> dict[str, Any]:
    topic, _ = await _with_config(scene)
    tp = TopicPartition(topic, 0)
    async with scene.without_controller():
        await scene.zk(Create(f"{DELETE_TOPICS}/{topic}"))
        await scene.zk(Delete(state_path(tp)))
        await scene.zk(Delete(state_parents(tp)[1]))
    await scene.settle()
    leftovers = await _leftovers(scene, topic, {})
    return {"result": str(leftovers) if leftovers else "new controller finishes the deletion"}


_SEQUENCES = {
    ("add partition 1", "delete topic"): deleted_after_extension,
    ("delete topic", "add partition 1"): extended_after_deletion,
    ("delete", "create same name"): recreated,
}
