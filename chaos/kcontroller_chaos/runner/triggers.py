"""What `when` and `until` of a campaign wait for, read from the feed.

observed:ID    the fault has been observed
healed:ID      it has been healed
answered:ID    after the controller epoch has moved on, ZooKeeper's log has the answer to a state write in the session that
               the hold ID holds: the write itself, or a multi that was refused because of its epoch (-103)
epoch.changed  /controller_epoch has been written
leader.elected a node says that a partition has a new leader
"""

from __future__ import annotations

from kcontroller_chaos.feed import Event, Feed
from kcontroller_chaos.history.transactions import ZkTxn
from pytest_kcontroller.model.history import (
    FaultApplied,
    FaultHealed,
    FaultNotApplied,
    FaultNotHealed,
    FaultNotObserved,
    FaultObserved,
    FaultSkipped,
    LeaderElected,
)
from pytest_kcontroller.zookeeper.session import BadVersionError
from pytest_kcontroller.zookeeper.znodes import CONTROLLER_EPOCH, parse_state_path

WRITES = ("create", "create2", "set")
STEPS = {"observed": (FaultObserved.kind, FaultNotObserved.kind), "healed": (FaultHealed.kind,)}
"""Step -> the event of it, and any that says that just this has failed."""
LAST_WORDS = (FaultNotApplied.kind, FaultSkipped.kind, FaultNotHealed.kind)
"""After these a fault takes no step."""


async def wait_for(trigger: str, feed: Feed, *, since: int) -> bool:
    """True when it has happened at or after the feed's position `since`; False when it is a step of a fault that never will.

    Raises ValueError for an unknown name."""
    name, _, fault = trigger.partition(":")
    if name in STEPS:
        return await _step(feed, fault, *STEPS[name]) is not None
    if name == "answered":
        return await _answered(feed, fault)
    if name == "epoch.changed":
        await feed.wait(changes_epoch, since=since)
    elif name == LeaderElected.kind:
        await feed.wait(lambda e: e["kind"] == name, since=since)
    else:
        raise ValueError(f"no trigger {trigger!r}")
    return True


async def _step(feed: Feed, fault: str, done: str, *failed: str) -> Event | None:
    """The event `done` of it, whenever that was; None: it never will be."""
    event = await feed.wait(lambda e: e["kind"] in (done, *failed, *LAST_WORDS) and e["fault"] == fault)
    return event if event["kind"] == done else None


async def _answered(feed: Feed, fault: str) -> bool:
    if (asked := await _step(feed, fault, FaultApplied.kind)) is None:
        return False
    session = asked["session"]
    after = feed.events.index(asked)
    changed = await feed.wait(lambda e: changes_epoch(e) and e["session"] != session, since=after)
    await feed.wait(lambda e: _answers(e, session), since=feed.events.index(changed))
    return True


def changes_epoch(event: Event) -> bool:
    return event["kind"] == ZkTxn.kind and any(
        op["type"] in WRITES and op["path"] == CONTROLLER_EPOCH for op in event.get("ops", ())
    )


def _answers(event: Event, session: str) -> bool:
    if event["kind"] != ZkTxn.kind or event["session"] != session:
        return False
    ops = event.get("ops") or [{"type": ""}]
    if ops[0]["type"] == "error":
        return bool(ops[0]["code"] == BadVersionError.code)
    return any(op["type"] in WRITES and parse_state_path(op["path"]) is not None for op in ops)
