"""A broker's cache of topic configs, against the simulated ZooKeeper."""

import asyncio
from functools import partial
from pathlib import Path

import pytest

from pytest_kcontroller.broker.topic_configs import LogConfig, TopicConfigs
from pytest_kcontroller.cluster.admin.configs import configure
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.model.kafka_config import MAX_LONG
from pytest_kcontroller.runtime.scheduler import SimLoop
from pytest_kcontroller.runtime.timeouts import within
from pytest_kcontroller.zookeeper.config_znodes import encode_config
from pytest_kcontroller.zookeeper.session import Create, SetData
from pytest_kcontroller.zookeeper.store import Store
from tests.tools.client_world import ClientWorld, run_script

pytestmark = pytest.mark.simulated

MIN_ISR = "min.insync.replicas"


async def new_session(world: ClientWorld, configs: TopicConfigs) -> Store:
    loop = asyncio.get_running_loop()
    assert isinstance(loop, SimLoop)
    runtime = world.world.runtime(loop, "cache", session_timeout_ms=4000)
    store = await Store.open(runtime.zookeeper, lambda _, event: configs.on_zookeeper_event(event))
    configs.set_store(store)
    return store


async def after_change(world: ClientWorld, configs: TopicConfigs, entity: str, value: str) -> int:
    """Sets min.insync.replicas of a topic or broker, and returns the cached value of the topic `t` a moment later."""
    kind, name = entity.split("/")
    await world.cluster.write("changed", partial(configure, kind=kind, name=name, setting=MIN_ISR, value=value))
    await world.world.clock.sleep_us(200_000)
    return (await configs.get("t")).min_insync_replicas


def test_follows_changes_in_order_of_precedence(tmp_path: Path) -> None:
    async def script(world: ClientWorld) -> None:
        await world.cluster.create_topic("t", config={"max.message.bytes": 100, "flush.ms": 0})
        configs, changed = TopicConfigs(7, {MIN_ISR: 2}), list[str]()
        configs.on_change = changed.append
        await new_session(world, configs)
        expected = LogConfig(min_insync_replicas=2, max_message_bytes=100, flush_messages=MAX_LONG, flush_ms=0)
        assert await configs.get("t") == expected
        for entity, value, effective in (
            ("brokers/<default>", "3", 3),
            ("brokers/8", "9", 3),
            ("topics/t", "5", 5),
            ("brokers/7", "4", 5),
            ("topics/t", "", 4),
        ):
            assert await after_change(world, configs, entity, value) == effective
        assert changed == ["t"] * 4

    run_script(tmp_path, script)


def test_keeps_its_values_without_a_session_but_guesses_none(tmp_path: Path) -> None:
    async def script(world: ClientWorld) -> None:
        await world.cluster.create_topic("t", config={MIN_ISR: 2})
        configs = TopicConfigs(7, {})
        store = await new_session(world, configs)
        await configs.get("t")
        await store.session.close()
        configs.set_store(None)
        assert await after_change(world, configs, "topics/t", "3") == 2
        with pytest.raises(TimeoutError):
            async with within(1):
                await configs.get("other")
        await new_session(world, configs)
        assert (await configs.get("other")).min_insync_replicas == 1
        await world.cluster.admin.submit(SetData("/config/topics/t", b"{"))
        assert await after_change(world, configs, "brokers/7", "4") == 3, "a corrupt znode keeps its last values"

    run_script(tmp_path, script)


def test_a_new_topic_replaces_only_a_leftover_config(tmp_path: Path) -> None:
    async def script(world: ClientWorld) -> None:
        await world.cluster.admin.submit(Create("/config/topics/t", encode_config({"retention.ms": "1"})))
        await world.cluster.create_topic("t", config={MIN_ISR: 2})
        with pytest.raises(UsageError, match="already exists"):
            await world.cluster.create_topic("t", config={MIN_ISR: 3})
        assert await world.data("/config/topics/t") == encode_config({MIN_ISR: "2"})
        with pytest.raises(UsageError, match="unknown topic config"):
            await world.cluster.create_topic("u", config={"no.such": 1})
        assert not await world.exists("/brokers/topics/u")

    run_script(tmp_path, script)
