"""Finds the state writes of partition leaders, which change the ISR in ZooKeeper themselves before Kafka 2.7 (KIP-497)."""

from __future__ import annotations

from kcontroller_chaos.analysis.facts.changes import RegistrationChange, StateChange
from kcontroller_chaos.analysis.facts.replay import facts_of
from kcontroller_chaos.history.read import History

OLD_REGISTRATIONS = (1, 2, 3, 4)
"""The versions of a broker's registration znode before Kafka 2.7."""


def leader_writes(history: History) -> set[tuple[int, str]]:
    """Returns the zxid and path of each write by such a leader's session that keeps the leader and the leader epoch.

    A controller of those releases increments the leader epoch whenever it changes a state.
    """
    old_brokers: set[tuple[str, int]] = set()
    found: set[tuple[int, str]] = set()
    for change in facts_of(history).changes:
        write = change.write
        if isinstance(change, RegistrationChange):
            registration = write.json
            if isinstance(registration, dict) and registration.get("version") in OLD_REGISTRATIONS:
                old_brokers.add((write.session, change.broker))
        elif old_brokers and isinstance(change, StateChange) and change.state and change.before:
            now = change.state
            before = change.before
            is_kept = (now.leader, now.leader_epoch) == (before.leader, before.leader_epoch)
            if write.type == "set" and is_kept and (write.session, now.leader) in old_brokers:
                found.add((write.zxid, write.path))
    return found
