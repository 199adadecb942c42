"""The role that each running broker has accepted for each of its replicas, derived from the history."""

from collections import defaultdict
from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

from kcontroller_chaos.audit.exchanges import node_of
from kcontroller_chaos.feed import Event
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.model.history import (
    BrokerBecomeFollower,
    BrokerBecomeLeader,
    BrokerLogDirOffline,
    BrokerStopReplica,
    ProcessExited,
)


class Role(NamedTuple):
    leader: int
    leader_epoch: int
    since_us: int
    stopped: bool = False
    """Whether StopReplica has stopped the replica without deleting it."""


def writer_node(event: Event) -> int | None:
    """Returns the node that recorded an event, or None."""
    return node_of(str(event["writer"]))


def rows(event: Event) -> Iterator[tuple[TopicPartition, Mapping[str, Any]]]:
    """Yields each partition of a batched event, with its columns."""
    for topic, columns in event["topics"].items():
        for values in zip(*columns.values(), strict=True):
            row = dict(zip(columns, values, strict=True))
            yield TopicPartition(topic, row["partition"]), row


class Roles:
    """A replica has no role before its first LeaderAndIsr in a process, or once it is deleted or offline."""

    KINDS = tuple(
        event_class.kind
        for event_class in (
            BrokerBecomeLeader,
            BrokerBecomeFollower,
            BrokerStopReplica,
            BrokerLogDirOffline,
            ProcessExited,
        )
    )

    def __init__(self) -> None:
        self._roles: defaultdict[int, dict[TopicPartition, Role]] = defaultdict(dict)

    def get(self, node: int, tp: TopicPartition) -> Role | None:
        return self._roles[node].get(tp)

    def apply(self, event: Event) -> None:
        """Applies an event of one of KINDS."""
        kind = event["kind"]
        if kind == ProcessExited.kind:
            self._roles.pop(event["node"], None)
        elif (node := writer_node(event)) is not None:
            roles = self._roles[node]
            if kind == BrokerLogDirOffline.kind:
                self._roles[node] = {tp: role for tp, role in roles.items() if str(tp) not in event["partitions"]}
                return
            for tp, row in rows(event):
                if kind != BrokerStopReplica.kind:
                    roles[tp] = Role(row["leader"], row["leader_epoch"], event["t_us"])
                elif tp in roles and not row["refused"]:
                    roles[tp] = roles[tp]._replace(stopped=True)
                    if row["delete"]:
                        del roles[tp]
