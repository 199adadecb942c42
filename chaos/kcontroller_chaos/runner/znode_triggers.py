"""Finds the transactions in ZooKeeper's log that fire `znode.created:PATH`, `znode.deleted:PATH` or `znode.changed:PATH`."""

from kcontroller_chaos.analysis.ownership.znodes import Pattern
from kcontroller_chaos.checking import accepted
from kcontroller_chaos.feed import Event, Feed
from kcontroller_chaos.history.transactions import WIPE, ZkTxn

CREATED = "znode.created"
DELETED = "znode.deleted"
CHANGED = "znode.changed"


class _Matcher:
    """Receives every event of a feed once, in order, because the end of a session does not name the znodes it deletes."""

    def __init__(self, trigger: str, since: int) -> None:
        self._name, _, path = trigger.partition(":")
        self._pattern = Pattern(path)
        self._to_skip = since
        self._existing: dict[str, str | None] = {}
        """The matching znodes, with the owning session of an ephemeral one."""

    def fires(self, event: Event) -> bool:
        self._to_skip -= 1
        if event["kind"] != ZkTxn.kind:
            return False
        fired = self._fired_by(event)  # a skipped transaction changes the existing znodes too
        return self._name in fired and self._to_skip < 0

    def _fired_by(self, txn: Event) -> set[str]:
        """Updates the existing znodes, and returns the names of the triggers that the transaction fires."""
        if txn["type"] in ("close-session", WIPE):
            gone = [path for path, owner in self._existing.items() if txn["type"] == WIPE or owner == txn["session"]]
            for path in gone:
                del self._existing[path]
            return {DELETED} if gone else set()
        fired: set[str] = set()
        for op in accepted(txn):
            if not op.get("path") or not self._pattern.matches(op["path"]):
                continue
            if op["type"].startswith("create"):
                self._existing[op["path"]] = txn["session"] if op.get("ephemeral") else None
                fired.add(CREATED)
            elif op["type"] == "delete":
                self._existing.pop(op["path"], None)
                fired.add(DELETED)
            elif op["type"] == "set":
                fired.add(CHANGED)
        return fired


async def wait_for_znode(trigger: str, feed: Feed, *, since: int) -> Event:
    """Waits for the first transaction at or after the feed position `since` that fires the trigger."""
    return await feed.wait(_Matcher(trigger, since).fires)


def explain_missed(trigger: str, feed: Feed, *, since: int) -> str:
    """Returns a message suffix if the znode trigger would have fired before the feed position `since`, or else ""."""
    matcher = _Matcher(trigger, 0)
    earlier = [event for event in feed.events[:since] if matcher.fires(event)]
    if not earlier:
        return ""
    return f"; it last happened {earlier[-1]['t_us'] / 1e6:.3f} s into the run, before the trigger was armed"
