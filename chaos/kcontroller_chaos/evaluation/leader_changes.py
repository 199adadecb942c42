"""Finds the partition leader elections that repair a failure, each with the transaction that made it necessary."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from kcontroller_chaos.analysis.facts.changes import RegistrationChange, StateChange
from kcontroller_chaos.analysis.facts.replay import facts_of
from kcontroller_chaos.analysis.intervals import FOREVER, Span
from kcontroller_chaos.evaluation.recovery_waits import Waits
from kcontroller_chaos.history.read import Event, History
from pytest_kcontroller.model.election import ElectionReason
from pytest_kcontroller.model.history import BrokerBecomeLeader, LeaderAnswered, LeaderElected

_PLANNED = ("new", ElectionReason.PREFERRED, ElectionReason.REASSIGNED)
"""The reasons of elections that no fault causes."""

_Partition = tuple[str, int]


class _Step(NamedTuple):
    t_us: int
    leader_epoch: int


@dataclass(frozen=True, slots=True)
class LeaderChange:
    cause: Event
    """The transaction with which the partition lost its former leader."""
    returned_us: int | None
    """When the new leader registered, if the partition had to wait for that."""
    published_us: int
    answered_us: int | None
    """When this leader, or a later one that replaced it first, responded to LeaderAndIsr."""
    waits: Sequence[Span]
    """When the partition waited for a leader that was down, for a later election, or for a healing to stop its leader."""


@dataclass(frozen=True, slots=True)
class _LeaderWrite:
    txn: Event
    epoch: int
    leader: int
    loss: Event
    """The transaction since which the partition had no live leader. It is `txn` if the former leader was still live."""
    returned_us: int | None


def leader_changes(history: History, waits: Waits) -> Iterator[LeaderChange]:
    writes = defaultdict[_Partition, list[_LeaderWrite]](list)
    for partition, write in _leader_writes(history):
        writes[partition].append(write)
    responses = _steps(history.rows(LeaderAnswered))
    takeovers = _steps(history.rows(BrokerBecomeLeader))

    for row in history.rows(LeaderElected):
        if row["reason"] in _PLANNED:
            continue
        partition = (row["topic"], row["partition"])
        epoch = row["leader_epoch"]
        t_us = row["t_us"]
        index = _nearest_write(writes[partition], epoch, t_us)
        if index is None:
            continue
        write, *later = writes[partition][index:]

        response = _first(responses[partition], t_us, epoch)
        takeover = _first(takeovers[partition], t_us, epoch)
        answered_us = _answered_us(response, takeover)

        waited = list(_leader_waits(write, later, waits, answered_us or t_us))
        if row["reason"] == ElectionReason.CONTROLLED_SHUTDOWN and index > 0:
            former_leader = writes[partition][index - 1].leader
            waited += waits.for_shutdown(former_leader, write.txn["t_us"])

        if row["reason"] == ElectionReason.OFFLINE:
            yield LeaderChange(write.loss, write.returned_us, t_us, answered_us, waited)
        else:
            yield LeaderChange(write.txn, None, t_us, answered_us, waited)


def _nearest_write(writes: Sequence[_LeaderWrite], epoch: int, t_us: int) -> int | None:
    """Returns the index of the write of this leader epoch. A recreated topic repeats its epochs, so the time decides."""
    indexes = [index for index, write in enumerate(writes) if write.epoch == epoch]
    return min(indexes, key=lambda index: abs(writes[index].txn["t_us"] - t_us), default=None)


def _leader_waits(write: _LeaderWrite, later: Sequence[_LeaderWrite], waits: Waits, until_us: int) -> Iterator[Span]:
    """Yields when the leader of this write or a later one was unreachable, or had yet to register or be elected."""
    for successor in later:
        if successor.txn["t_us"] <= until_us:
            yield from waits.for_controller(successor.loss["t_us"], successor.txn["t_us"])

    ends_us = [successor.txn["t_us"] for successor in later] + [FOREVER]
    for term, end_us in zip((write, *later), ends_us, strict=True):
        if term.returned_us is not None:
            yield term.loss["t_us"], term.returned_us
        if term.txn["t_us"] < until_us:
            yield from waits.for_leader(term.leader, term.txn["t_us"], min(end_us, until_us))


def _steps(rows: Iterable[Event]) -> Mapping[_Partition, list[_Step]]:
    steps = defaultdict[_Partition, list[_Step]](list)
    for row in rows:
        steps[row["topic"], row["partition"]].append(_Step(row["t_us"], row["leader_epoch"]))
    return steps


def _first(steps: Sequence[_Step], from_us: int, from_epoch: int) -> _Step | None:
    return min((step for step in steps if step.t_us >= from_us and step.leader_epoch >= from_epoch), default=None)


def _answered_us(response: _Step | None, takeover: _Step | None) -> int | None:
    """Prefers the response. If the controller stopped before receiving it, the broker's own record stands in."""
    if takeover is not None and (response is None or response.leader_epoch > takeover.leader_epoch):
        return takeover.t_us
    return None if response is None else response.t_us


def _leader_writes(history: History) -> Iterator[tuple[_Partition, _LeaderWrite]]:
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
            state = change.state
            if state is None:
                leaders.pop(change.tp, None)
                lost.pop(change.tp, None)
            elif leaders.get(change.tp) != (state.leader, state.leader_epoch):
                leaders[change.tp] = state.leader, state.leader_epoch
                loss = lost.setdefault(change.tp, txn)
                returned_us = None
                registration = registrations.get(state.leader)
                if registration is not None:  # the new leader is live
                    del lost[change.tp]
                    returned_us = registration["t_us"] if registration["zxid"] > loss["zxid"] else None
                yield change.tp, _LeaderWrite(txn, state.leader_epoch, state.leader, loss, returned_us)
