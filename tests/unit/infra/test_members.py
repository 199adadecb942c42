"""Requests to all servers of an ensemble do not wait for paused or silent ones."""

import asyncio

import pytest

from pytest_kcontroller.infra.zookeeper import members
from pytest_kcontroller.infra.zookeeper.members import Members
from pytest_kcontroller.infra.zookeeper.server import any_responds, find_serving
from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.runtime.timeouts import within

A, B = Address("127.0.0.1", 1), Address("127.0.0.1", 2)
GRACE_S = 0.01
NEVER_S = 3600


@pytest.fixture(autouse=True)
def short_grace(monkeypatch):
    monkeypatch.setattr(members, "GRACE_S", GRACE_S)


def ask(servers, behaviour):
    """`behaviour`: the delay and the response of each server."""

    async def request(server):
        delay_s, response = behaviour[server]
        if delay_s:
            await asyncio.sleep(delay_s)
        return response

    async def run():
        async with within(60):
            return await servers.query(request)

    return asyncio.run(run())


def test_a_paused_server_is_not_asked():
    assert ask(Members([A, B], lambda: [B]), {A: (0, "a")}) == {A: "a"}
    assert ask(Members([A], lambda: [A]), {}) == {}


def test_a_silent_server_is_waited_for_once_and_its_return_is_noticed():
    servers = Members([A, B])
    assert ask(servers, {A: (0, "a"), B: (5 * GRACE_S, None)}) == {A: "a"}
    assert ask(servers, {A: (0, "a"), B: (NEVER_S, None)}) == {A: "a"}
    assert ask(servers, {A: (0, "a"), B: (0, "b")}) == {A: "a", B: "b"}
    assert ask(servers, {A: (0, "a"), B: (5 * GRACE_S, "slow")}) == {A: "a", B: "slow"}


def test_a_silent_server_gets_its_full_timeout_if_no_other_responds():
    servers = Members([A, B])
    ask(servers, {A: (0, "a"), B: (5 * GRACE_S, None)})
    assert ask(servers, {A: (0, None), B: (5 * GRACE_S, "b")}) == {B: "b"}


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
