"""A client connects to the embedded proxy just as the proxy is stopped."""

import asyncio
import random  # noqa: TID251 - a proxy takes a Random
import socket

import pytest

from pytest_kcontroller.infra.toxiproxy.proxy import Proxy
from pytest_kcontroller.runtime.timeouts import within

LIMIT_S = 60.0


@pytest.mark.parametrize("turns", range(12))
def test_connection_is_closed(turns: int) -> None:
    """The proxy stops `turns` event loop iterations after the kernel accepted the connection."""
    assert asyncio.run(_receive(turns)) == b""


async def _receive(turns: int) -> bytes:
    loop = asyncio.get_running_loop()
    with socket.create_server(("127.0.0.1", 0)) as upstream:
        host, port = upstream.getsockname()
        proxy = Proxy("p", "127.0.0.1:0", f"{host}:{port}", random.Random(0), strict=False)
        await proxy.start()
        with socket.create_connection(("127.0.0.1", int(proxy.listen.rpartition(":")[2]))) as client:
            client.setblocking(False)
            for _ in range(turns):
                await asyncio.sleep(0)
            await proxy.stop()
            try:
                async with within(LIMIT_S):
                    return await loop.sock_recv(client, 1)
            except ConnectionResetError:  # the proxy had not accepted it yet
                return b""
