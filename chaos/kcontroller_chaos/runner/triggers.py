"""Waits in the feed for the triggers that a campaign's `when` and `until` can name.

observed:ID    the fault has been observed
healed:ID      the fault has been healed
converged:ID   the same; the engine then waits until the cluster has converged
recovering:ID  a node of the fault has started again, or the fault has been healed
answered:ID    after a controller epoch change, ZooKeeper has processed the write that the `hold` or `latency` fault ID
               delayed: its log has a state write, or a multi that failed the epoch check (-103)
epoch.changed  /controller_epoch has been written
leader.elected a node reports a new partition leader
znode.*:PATH   a znode has been created, deleted or changed (znode_triggers.py)
"""

from kcontroller_chaos.catalogue.placement import CONVERGED, RECOVERING, ZNODE_EVENTS
from kcontroller_chaos.feed import Event, Feed
from kcontroller_chaos.history.transactions import ZkTxn
from kcontroller_chaos.runner.znode_triggers import wait_for_znode
from pytest_kcontroller.model.history import (
    FaultApplied,
    FaultAsked,
    FaultHealed,
    FaultNotApplied,
    FaultNotHealed,
    FaultNotObserved,
    FaultObserved,
    FaultSkipped,
    LeaderElected,
    NodeStarted,
)
from pytest_kcontroller.zookeeper.session import BadVersionError
from pytest_kcontroller.zookeeper.znodes import CONTROLLER_EPOCH, parse_state_path

WRITES = ("create", "create2", "set")
STEPS = {
    "observed": (FaultObserved.kind, FaultNotObserved.kind),
    "healed": (FaultHealed.kind,),
    CONVERGED: (FaultHealed.kind,),
}
"""Maps a step to its event kind, followed by the kinds that report a failure of only that step."""
FINAL_EVENTS = (FaultNotApplied.kind, FaultSkipped.kind, FaultNotHealed.kind)
"""A fault has no further events after one of these."""


async def wait_for(trigger: str, feed: Feed, *, since: int) -> bool:
    """Waits for the trigger and returns True, or returns False once it can no longer fire.

    Cluster events count from the feed position `since`. Raises ValueError for an unknown trigger.
    """
    name, _, fault = trigger.partition(":")
    if name in STEPS:
        return await _step(feed, fault, *STEPS[name]) is not None
    if name == RECOVERING:
        return await _recovering(feed, fault)
    if name == "answered":
        return await _answered(feed, fault)
    if name in ZNODE_EVENTS:
        await wait_for_znode(trigger, feed, since=since)
    elif name == "epoch.changed":
        await feed.wait(changes_epoch, since=since)
    elif name == LeaderElected.kind:
        await feed.wait(lambda event: event["kind"] == name, since=since)
    else:
        raise ValueError(f"unknown trigger {trigger!r}")
    return True


async def _step(feed: Feed, fault: str, done: str, *failed: str) -> Event | None:
    """Waits for one step of a fault, recorded as the event kind `done`, past or future. None if it can no longer occur."""
    event = await feed.wait(lambda event: event["kind"] in (done, *failed, *FINAL_EVENTS) and event["fault"] == fault)
    return event if event["kind"] == done else None


async def _recovering(feed: Feed, fault: str) -> bool:
    if (asked := await _step(feed, fault, FaultAsked.kind)) is None:
        return False

    def ends_wait(event: Event) -> bool:
        if event["kind"] == NodeStarted.kind:
            return event["node"] in asked["nodes"]
        return event["kind"] in (FaultHealed.kind, *FINAL_EVENTS) and event["fault"] == fault

    event = await feed.wait(ends_wait, since=feed.events.index(asked))
    return event["kind"] not in FINAL_EVENTS


async def _answered(feed: Feed, fault: str) -> bool:
    if (applied := await _step(feed, fault, FaultApplied.kind)) is None:
        return False
    session = applied["session"]
    after = feed.events.index(applied)
    changed = await feed.wait(lambda event: changes_epoch(event) and event["session"] != session, since=after)
    await feed.wait(lambda event: _is_write_result(event, session), since=feed.events.index(changed))
    return True


def changes_epoch(event: Event) -> bool:
    return event["kind"] == ZkTxn.kind and any(
        op["type"] in WRITES and op["path"] == CONTROLLER_EPOCH for op in event.get("ops", ())
    )


def _is_write_result(event: Event, session: str) -> bool:
    if event["kind"] != ZkTxn.kind or event["session"] != session:
        return False
    ops = event.get("ops") or []
    if ops and ops[0]["type"] == "error":
        return bool(ops[0]["code"] == BadVersionError.code)
    return any(op["type"] in WRITES and parse_state_path(op["path"]) is not None for op in ops)
