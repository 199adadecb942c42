"""Tells when a fault had ZooKeeper down. No session ends during that time, and each timeout starts anew after it."""

from kcontroller_chaos.effects import ZooKeeperDown, ZooKeeperIsolation
from kcontroller_chaos.feed import Feed
from pytest_kcontroller.model.history import FaultApplied, FaultAsked, FaultHealed, FaultNotHealed, FaultSkipped

_EFFECTS = (ZooKeeperDown.name, ZooKeeperIsolation.name)
_ENDS = (FaultHealed.kind, FaultNotHealed.kind, FaultSkipped.kind)


def zookeeper_was_down(feed: Feed, *, since: int) -> bool:
    """Whether a fault had a ZooKeeper server down or isolated at any time since that position in the feed."""
    feed.poll()
    outages = {
        asked["fault"]
        for asked in feed.of(FaultAsked.kind)
        if any(effect["effect"] in _EFFECTS for effect in asked.get("effects") or ())
    }
    applied = [event["fault"] for event in feed.of(FaultApplied.kind) if event["fault"] in outages]
    if not applied:
        return False
    ended_before = {event["fault"] for event in feed.events[:since] if event["kind"] in _ENDS}
    return not ended_before.issuperset(applied)
