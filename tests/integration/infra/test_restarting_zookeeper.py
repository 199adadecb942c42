"""A standalone server that has opened its port but not its database leaves connections open (ZOOKEEPER-5051)."""

import asyncio
import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest
from kazoo.protocol.serialization import Connect

from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.infra.zookeeper.access import frame
from pytest_kcontroller.infra.zookeeper.embedded import EmbeddedZooKeeper
from pytest_kcontroller.infra.zookeeper.relay import Relay
from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.runtime.timeouts import within
from tests.tools.waiting import wait_until_async

LIMIT_S = 20
NEW_SESSION = frame(bytes(Connect(0, 0, 10_000, 0, bytes(16), False).serialize()))

LOG_DATABASE_TO_PIPE = """\
appender.pipe.type = File
appender.pipe.name = pipe
appender.pipe.fileName = {pipe}
appender.pipe.createOnDemand = true
logger.database.name = org.apache.zookeeper.server.ZKDatabase
logger.database.additivity = false
logger.database.appenderRefs = first, second
logger.database.appenderRef.first.ref = out
logger.database.appenderRef.second.ref = pipe
"""


@asynccontextmanager
async def stalled_start(server: EmbeddedZooKeeper) -> AsyncIterator[None]:
    """Launches the server, whose database's constructor then blocks on logging to a pipe until the block ends."""
    pipe = server.directory / "pipe"
    os.mkfifo(pipe)
    with (server.directory / "log4j2.properties").open("a") as configuration:
        configuration.write(LOG_DATABASE_TO_PIPE.format(pipe=pipe))
    await server.launch()
    await wait_until_async(lambda: "ZKDatabase" in server.log.read_text(), "the database's first log line")
    yield
    with pipe.open("rb"):
        await server.wait_serving()


async def gets_session(address: Address) -> bool:
    """Whether a request for a session gets a response. Raises TimeoutError if it is neither answered nor rejected."""
    reader, writer = await asyncio.open_connection(address.host, address.port)
    try:
        writer.write(NEW_SESSION)
        async with within(scaled(LIMIT_S)):
            return bool(await reader.read(1))
    except ConnectionResetError:
        return False
    finally:
        writer.close()


@pytest.mark.exhaustive
def test_neither_a_relayed_client_nor_a_probe_hangs_on_a_starting_server(tmp_path: Path) -> None:
    async def main() -> None:
        server = EmbeddedZooKeeper(tmp_path / "zookeeper", log=tmp_path / "zookeeper.log")
        relay = Relay(server.address, standalone=True)
        address = await relay.start()
        try:
            assert not await gets_session(address)
            async with stalled_start(server):
                assert not await gets_session(address)
                assert "not currently serving" in await server.four_letter_word("srvr", LIMIT_S)
            assert await gets_session(address)
        finally:
            await relay.stop()
            await server.kill()
            server.close()

    asyncio.run(main())
