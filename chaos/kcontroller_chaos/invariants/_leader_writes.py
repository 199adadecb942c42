"""Finds the state writes of partition leaders, which change the ISR in ZooKeeper themselves before Kafka 2.7 (KIP-497)."""

from collections.abc import Iterable

from kcontroller_chaos.analysis.facts.changes import Change, RegistrationChange, StateChange
from kcontroller_chaos.analysis.facts.replay import facts_of
from kcontroller_chaos.history.memo import memo_of
from kcontroller_chaos.history.read import History

OLD_REGISTRATIONS = (1, 2, 3, 4)
"""The versions of a broker's registration znode before Kafka 2.7."""


def leader_writes(history: History) -> set[tuple[int, str]]:
    """Returns the zxid and path of each write by such a leader's session that keeps the leader and the leader epoch.

    A controller of those releases increments the leader epoch whenever it changes a state.
    """
    return memo_of(history).fold(_LeaderWrites, facts_of(history).changes, _LeaderWrites, _LeaderWrites.extend).found


class _LeaderWrites:
    def __init__(self) -> None:
        self.found: set[tuple[int, str]] = set()
        self._old_brokers: set[tuple[str, int]] = set()

    def extend(self, changes: Iterable[Change]) -> None:
        for change in changes:
            self._apply(change)

    def _apply(self, change: Change) -> None:
        write = change.write
        if isinstance(change, RegistrationChange):
            registration = write.json
            if isinstance(registration, dict) and registration.get("version") in OLD_REGISTRATIONS:
                self._old_brokers.add((write.session, change.broker))
        elif self._old_brokers and isinstance(change, StateChange) and change.state and change.before:
            now = change.state
            before = change.before
            is_kept = (now.leader, now.leader_epoch) == (before.leader, before.leader_epoch)
            if write.type == "set" and is_kept and (write.session, now.leader) in self._old_brokers:
                self.found.add((write.zxid, write.path))
