"""The embedded proxy does not delay small writes, like the real server's Go sockets."""

import asyncio
import random  # noqa: TID251 - a proxy takes a Random
import socket

from pytest_kcontroller.infra.toxiproxy.proxy import Proxy
from pytest_kcontroller.runtime.timeouts import within

LIMIT_S = 60.0


def test_nagles_algorithm_is_off_on_both_sides() -> None:
    """With it, a client with two requests in flight gets the second response 40 ms late."""
    assert asyncio.run(_without_delay()) == [True, True]


async def _without_delay() -> list[bool]:
    loop = asyncio.get_running_loop()
    with socket.create_server(("127.0.0.1", 0)) as upstream:
        upstream.setblocking(False)
        proxy = Proxy("p", "127.0.0.1:0", f"127.0.0.1:{upstream.getsockname()[1]}", random.Random(0), strict=False)
        await proxy.start()
        with socket.create_connection(("127.0.0.1", int(proxy.listen.rpartition(":")[2]))) as client:
            client.sendall(b"x")
            async with within(LIMIT_S):
                with (await loop.sock_accept(upstream))[0] as far:
                    await loop.sock_recv(far, 1)
                    (connection,) = proxy._connections
                    sockets = [end.transport.get_extra_info("socket") for end in connection._open]
                    found = [bool(one.getsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY)) for one in sockets]
        await proxy.stop()
        return found
