"""Waits for what a fault does to a node's session.

A broker reacts in a known way, which is part of the evidence. A user's program may react in any way, so a fault only gives
it the time to do so.
"""

from collections.abc import Awaitable
from contextlib import suppress

from kcontroller_chaos.faults._links import RETRY_US
from kcontroller_chaos.faults._outages import zookeeper_was_down
from kcontroller_chaos.injection import Evidence, Injection
from pytest_kcontroller.cluster.capabilities import BROKERS, ZNODES
from pytest_kcontroller.cluster.contract import NodeSession
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.runtime.timeouts import within

EXPIRY_TIMEOUTS = 2
"""ZooKeeper expires an unrenewed session within this many session timeouts."""


def expiry_s(on: Injection) -> float:
    """Returns the maximum time until the session of a silent node expires, before KC_TIMEOUT_SCALE."""
    return EXPIRY_TIMEOUTS * on.session_timeout_ms / 1000


async def wait_reaction(on: Injection, reaction: Awaitable[Evidence], timeout_s: float) -> Evidence:
    """Returns the evidence of a reaction. It is empty if a user's program does not react so within `timeout_s`."""
    if on.cluster.has(BROKERS):
        return await reaction
    with suppress(TimeoutError):
        async with within(scaled(timeout_s)):
            return await reaction
    return {}


async def wait_session_end(on: Injection, *, by_client: bool) -> Evidence:
    """Waits until a broker's session is closed (`by_client`) or expires. A program's may end in any way, or go on.

    A broker cannot close its session while ZooKeeper is down, so an expiry then stands for the close. So it does on Kafka 4,
    whose log shows no difference for a broker that leads no partition.
    """
    if not on.cluster.has(BROKERS):
        return await wait_reaction(on, wait_session_outcome(on), expiry_s(on))
    if by_client:
        await on.feed.wait(lambda e: on.is_close(e, by_client=True) or on.is_close(e, by_client=False), since=on.since)
        must_close = on.cluster.has(ZNODES) and not zookeeper_was_down(on.feed, since=on.since)
        by_client = must_close or on.closed(by_client=True) is not None
    return await on.wait_closed(by_client=by_client)


async def wait_session_outcome(on: Injection) -> Evidence:
    """Waits until the session has ended, or has been resumed on a new connection."""
    while on.granted is not None and on.wiped() is None:
        if has_session_ended(on):
            return await on.wait_closed(by_client=on.closed(by_client=True) is not None)
        if (session := session_now(on, on.node)) is not None and session.connection > on.granted.connection:
            return {"connection": session.connection, "before": on.granted.connection, "t_us": on.clock.now_us()}
        await on.clock.sleep_us(RETRY_US)
    return {}


def has_session_ended(on: Injection) -> bool:
    on.feed.poll()
    return hex(on.session) in on.feed.ended_sessions


def session_now(on: Injection, node: int) -> NodeSession | None:
    """Returns the current state of the injection's session, which belongs to `node`."""
    return next((session for session in on.cluster.sessions(node) if session.session_id == on.session), None)
