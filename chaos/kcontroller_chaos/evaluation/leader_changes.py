"""Finds the partition leader elections that repair a failure, each with the transaction that made it necessary."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass

from kcontroller_chaos.analysis.facts.changes import RegistrationChange, StateChange
from kcontroller_chaos.analysis.facts.replay import facts_of
from kcontroller_chaos.history.read import Event, History
from pytest_kcontroller.model.election import ElectionReason
from pytest_kcontroller.model.history import BrokerBecomeLeader, LeaderAnswered, LeaderElected

_PLANNED = ("new", ElectionReason.PREFERRED, ElectionReason.REASSIGNED)
"""The reasons of elections that no fault causes."""

_Partition = tuple[str, int]
_Step = tuple[int, int]
"""The run time and the leader epoch of an event."""


@dataclass(frozen=True, slots=True)
class LeaderChange:
    cause: Event
    """The transaction with which the partition lost its former leader."""
    returned_us: int | None
    """When the new leader registered, if the partition had to wait for that."""
    published_us: int
    answered_us: int | None
    """When this leader, or a later one that replaced it first, responded to LeaderAndIsr."""


@dataclass(frozen=True, slots=True)
class _LeaderWrite:
    txn: Event
    loss: Event
    """The transaction since which the partition had no live leader. It is `txn` if the former leader was still live."""
    returned_us: int | None


def leader_changes(history: History) -> Iterator[LeaderChange]:
    # A topic that is deleted and created again repeats its leader epochs, so times tell the two apart.
    writes = defaultdict[tuple[_Partition, int], list[_LeaderWrite]](list)
    for partition, epoch, write in _leader_writes(history):
        writes[partition, epoch].append(write)
    responses, takeovers = _steps(history.rows(LeaderAnswered)), _steps(history.rows(BrokerBecomeLeader))
    for row in history.rows(LeaderElected):
        partition, epoch, t_us = (row["topic"], row["partition"]), row["leader_epoch"], row["t_us"]
        if row["reason"] in _PLANNED or (partition, epoch) not in writes:
            continue
        write = min(writes[partition, epoch], key=lambda write: abs(write.txn["t_us"] - t_us))
        answered_us = _answered_us(_first(responses[partition], t_us, epoch), _first(takeovers[partition], t_us, epoch))
        if row["reason"] == ElectionReason.OFFLINE:
            yield LeaderChange(write.loss, write.returned_us, t_us, answered_us)
        else:
            yield LeaderChange(write.txn, None, t_us, answered_us)


def _steps(rows: Iterable[Event]) -> Mapping[_Partition, list[_Step]]:
    steps = defaultdict[_Partition, list[_Step]](list)
    for row in rows:
        steps[row["topic"], row["partition"]].append((row["t_us"], row["leader_epoch"]))
    return steps


def _first(steps: Sequence[_Step], from_us: int, from_epoch: int) -> _Step | None:
    return min(((t_us, epoch) for t_us, epoch in steps if t_us >= from_us and epoch >= from_epoch), default=None)


def _answered_us(response: _Step | None, takeover: _Step | None) -> int | None:
    """Prefers the response. If the controller stopped before receiving it, the broker's own record stands in."""
    if takeover is not None and (response is None or response[1] > takeover[1]):
        return takeover[0]
    return None if response is None else response[0]


def _leader_writes(history: History) -> Iterator[tuple[_Partition, int, _LeaderWrite]]:
    """Yields the first write of each leader epoch of each partition."""
    facts = facts_of(history)
    registrations: dict[int, Event] = {}
    leaders: dict[_Partition, tuple[int, int]] = {}
    lost: dict[_Partition, Event] = {}
    for change in facts.changes:
        txn = facts.txns[change.write.zxid]
        if isinstance(change, RegistrationChange) and change.created:
            registrations[change.broker] = txn
        elif isinstance(change, RegistrationChange) and change.deleted:
            registrations.pop(change.broker, None)
            lost |= {partition: txn for partition, (leader, _) in leaders.items() if leader == change.broker}
        elif isinstance(change, StateChange):
            if (state := change.state) is None:
                leaders.pop(change.tp, None)
                lost.pop(change.tp, None)
            elif leaders.get(change.tp) != (state.leader, state.leader_epoch):
                leaders[change.tp] = state.leader, state.leader_epoch
                loss, returned_us = lost.setdefault(change.tp, txn), None
                if (registration := registrations.get(state.leader)) is not None:
                    del lost[change.tp]
                    returned_us = registration["t_us"] if registration["zxid"] > loss["zxid"] else None
                yield change.tp, state.leader_epoch, _LeaderWrite(txn, loss, returned_us)
