"""Checks that a Kafka release runs on this machine: fetches it and waits for one broker to become the controller."""

import asyncio
from pathlib import Path

from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.jvm.java import find_java
from pytest_kcontroller.infra.kafka.broker import BrokerSettings, KafkaBroker
from pytest_kcontroller.infra.kafka.jars import KafkaJarPaths, release_jars
from pytest_kcontroller.infra.supervision.directories import session_directory
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.infra.zookeeper.embedded import EmbeddedZooKeeper
from pytest_kcontroller.runtime.timeouts import within
from pytest_kcontroller.zookeeper.kazoo_session import KazooConnector
from pytest_kcontroller.zookeeper.store import Store
from pytest_kcontroller.zookeeper.znodes import CONTROLLER

ELECTION_TIMEOUT_S = 30.0
POLL_S = 0.05


async def try_release(version: str) -> tuple[float, Path]:
    """Returns the seconds until the broker is controller, and the jar directory. Raises UsageError or EnvironmentFailure."""
    java = find_java()
    jars = await release_jars(version, KafkaJarPaths.of())
    with session_directory() as directory:
        zookeeper = await EmbeddedZooKeeper.start(directory / "zookeeper", log=directory / "zookeeper.log")
        try:
            settings = BrokerSettings(
                id=0,
                version=version,
                java=java,
                classpath=f"{jars}/*",
                zookeeper=str(zookeeper.address),
                directory=directory / "broker-0",
            )
            broker = KafkaBroker(settings, directory / "broker-0.log")
            began = asyncio.get_running_loop().time()
            try:
                await broker.start()
                await _until_controller(str(zookeeper.address))
                elapsed_s = asyncio.get_running_loop().time() - began
                await settings.classes.archive_if_listed()
                return elapsed_s, jars
            finally:
                await broker.kill()
        finally:
            await zookeeper.stop()


async def _until_controller(zookeeper: str) -> None:
    store = await Store.open(KazooConnector(zookeeper, timeout_ms=10_000), lambda store, event: None)
    try:
        async with within(scaled(ELECTION_TIMEOUT_S)):
            while await store.exists(CONTROLLER) is None:
                await asyncio.tasks.sleep(POLL_S)
    except TimeoutError:
        raise EnvironmentFailure(f"the broker did not become the controller within {ELECTION_TIMEOUT_S:g} s") from None
    finally:
        await store.session.close()
