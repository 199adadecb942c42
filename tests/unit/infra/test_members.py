"""Requests to all servers of an ensemble do not wait for paused or silent ones."""

import asyncio

from pytest_kcontroller.infra.zookeeper.members import GRACE_S, Members
from pytest_kcontroller.infra.zookeeper.server import any_responds, find_serving
from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.runtime.timeouts import within
from tests.unit.infra.virtual_time import run_in_virtual_time

A, B = Address("127.0.0.1", 1), Address("127.0.0.1", 2)
NEVER_S = 3600


def query(servers, behaviour):
    """Runs a query in virtual time. `behaviour` has the delay and the response of each server."""

    async def request(server):
        delay_s, response = behaviour[server]
        if delay_s:
            await asyncio.sleep(delay_s)
        return response

    return run_in_virtual_time(servers.query(request))


def test_a_paused_server_is_not_asked():
    assert query(Members([A, B], lambda: [B]), {A: (0, "a")}) == {A: "a"}
    assert query(Members([A], lambda: [A]), {}) == {}


def test_a_silent_server_is_waited_for_once_and_its_return_is_noticed():
    servers = Members([A, B])
    assert query(servers, {A: (0, "a"), B: (5 * GRACE_S, None)}) == {A: "a"}
    assert query(servers, {A: (0, "a"), B: (NEVER_S, None)}) == {A: "a"}
    assert query(servers, {A: (0, "a"), B: (0, "b")}) == {A: "a", B: "b"}
    assert query(servers, {A: (0, "a"), B: (5 * GRACE_S, "slow")}) == {A: "a", B: "slow"}


def test_a_silent_server_gets_its_full_timeout_if_no_other_responds():
    servers = Members([A, B])
    query(servers, {A: (0, "a"), B: (5 * GRACE_S, None)})
    assert query(servers, {A: (0, None), B: (5 * GRACE_S, "b")}) == {B: "b"}


def test_finding_one_server_does_not_wait_for_a_silent_one():
    async def respond(reader, writer):
        await reader.readexactly(4)
        writer.write(b"Mode: follower\n")
        writer.close()

    async def ignore(reader, writer):
        try:
            await reader.read()
        finally:
            writer.close()

    async def run():
        async with (
            await asyncio.start_server(ignore, "127.0.0.1", 0) as silent,
            await asyncio.start_server(respond, "127.0.0.1", 0) as healthy,
            within(60),
        ):
            servers = [Address(*server.sockets[0].getsockname()) for server in (silent, healthy)]
            assert await find_serving(servers, NEVER_S) == servers[1]
            assert await any_responds(servers, NEVER_S)

    asyncio.run(run())
