"""Events that a node records in its role as a broker."""

from collections.abc import Mapping
from typing import Annotated, Any

from pytest_kcontroller.model.history.event import NO_FOCUS, About, Batch, Focus, HistoryEvent, Rank, event
from pytest_kcontroller.model.history.fields import (
    Broker,
    BrokerEpoch,
    Columns,
    Epoch,
    ErrorName,
    LeaderEpoch,
    Partition,
    Topic,
    Why,
)
from pytest_kcontroller.utils.text import format_value


@event
class BrokerBecomeLeader(Batch):
    """A LeaderAndIsr request, addressed to the registration `broker_epoch`, made the broker leader of these partitions."""

    kind = "broker.become-leader"
    rank = Rank.HIDDEN
    columns = ("partition", "leader", "leader_epoch")
    one = "became leader of {tp} (leader epoch {leader_epoch}, controller epoch {epoch})"
    text = "became leader of {count} partitions (controller epoch {epoch})"
    epoch: Epoch
    broker_epoch: BrokerEpoch
    topics: Columns


@event
class BrokerBecomeFollower(Batch):
    """A LeaderAndIsr request made the broker a follower of these partitions."""

    kind = "broker.become-follower"
    rank = Rank.HIDDEN
    columns = ("partition", "leader", "leader_epoch")
    one = "became follower of broker {leader} for {tp} (controller epoch {epoch})"
    text = "became follower of {count} partitions (controller epoch {epoch})"
    epoch: Epoch
    broker_epoch: BrokerEpoch
    topics: Columns


@event
class BrokerStopReplica(Batch):
    """A StopReplica request told the broker to stop, or also delete, these replicas. Rejected entries are unchanged."""

    kind = "broker.stop-replica"
    rank = Rank.HIDDEN
    columns = ("partition", "leader_epoch", "delete", "refused")
    one = "received StopReplica for {tp} (delete: {delete}, error {refused}, controller epoch {epoch})"
    text = "received StopReplica for {count} replicas (controller epoch {epoch})"
    epoch: Epoch
    broker_epoch: BrokerEpoch
    topics: Columns


@event
class BrokerIsrChanged(Batch):
    """The controller accepted these ISR changes from one AlterPartition request."""

    kind = "broker.isr-changed"
    columns = ("partition", "isr", "partition_epoch")
    one = "the ISR of {tp} became {isr}"
    text = "the ISR of {count} partitions has changed"
    each = "{tp} to {isr}"
    topics: Columns


@event
class BrokerLogTruncated(HistoryEvent):
    """A follower removed the records that its leader does not have."""

    kind = "broker.log-truncated"
    rank = Rank.LEADERSHIP
    text = "truncated {topic}-{partition} from offset {from_offset} to {to_offset} to follow broker {leader}"
    topic: Topic
    partition: Partition
    leader: Broker
    leader_epoch: LeaderEpoch
    from_offset: Annotated[int, About("the log end offset before the truncation")]
    to_offset: Annotated[int, About("the log end offset after the truncation")]
    high_watermark: Annotated[int, About("the follower's high watermark before the truncation")]

    def concerns(self, partition: str) -> bool:
        return partition == f"{self.topic}-{self.partition}"


@event
class BrokerAnsweredClient(HistoryEvent):
    """The broker answered a client request without an error, so the requested change must be in ZooKeeper."""

    kind = "broker.answered-client"
    text = "reported success of {api} to a client: {znode}"
    api: Annotated[str, About("the Kafka API of the request")]
    znode: Annotated[str, About("the path of the changed znode")]
    holds: Annotated[
        Mapping[str, Any],
        About("the expected JSON fields of the znode, with `partitions` as a count; empty if it only has to exist"),
    ]


@event
class BrokerControlledShutdown(HistoryEvent):
    """The broker is about to stop and has requested a controlled shutdown."""

    kind = "broker.controlled-shutdown"
    done: Annotated[bool, About("whether the controlled shutdown succeeded")]
    tries: Annotated[int, About("the number of attempts")]
    remaining: Annotated[list[str], About("the partitions (TOPIC-NUMBER) that the broker still leads")]
    why: Annotated[str | None, About("why the controlled shutdown failed; null if it succeeded")]

    def describe(self, focus: Focus = NO_FOCUS) -> str:
        if self.done is True:
            return "controlled shutdown succeeded: the broker leads no partition that another broker could lead"
        return f"controlled shutdown failed ({format_value(self.why)}); still leading {format_value(self.remaining)}"


@event
class BrokerLogDirFailed(HistoryEvent):
    """The broker cannot read or write its last log directory, so it halts."""

    kind = "broker.log-dir-failed"
    text = "the broker's last log directory failed: {why} ({file})"
    file: Annotated[str, About("the failed file, relative to the node's directory")]
    code: ErrorName
    why: Why


@event
class BrokerLogDirOffline(HistoryEvent):
    """The broker cannot read or write one log directory. It keeps running without the replicas in that directory."""

    kind = "broker.log-dir-offline"
    text = "log directory {directory} failed, taking the replicas of {partitions} offline: {why} ({file})"
    directory: Annotated[str, About("the log directory, relative to the node's directory")]
    partitions: Annotated[list[str], About("the partitions (TOPIC-NUMBER) whose replicas went offline")]
    file: Annotated[str, About("the failed file, relative to the node's directory")]
    code: ErrorName
    why: Why
