"""Events that a node records as the controller or as a candidate."""

from collections.abc import Mapping
from dataclasses import field
from typing import Annotated

from pytest_kcontroller.model.cluster import Assignment, LeaderAndIsr, TopicPartition
from pytest_kcontroller.model.history.event import NO_FOCUS, About, Batch, Focus, HistoryEvent, Rank, by_topic, event
from pytest_kcontroller.model.history.fields import (
    Broker,
    BrokerEpoch,
    Columns,
    Epoch,
    Error,
    Partition,
    PluginInput,
    PluginTimeout,
    PluginTraceback,
    Session,
    Topic,
    Why,
)
from pytest_kcontroller.utils.text import format_value


@event
class ControllerElected(HistoryEvent):
    """The node became the controller: it wrote `/controller` and the new epoch."""

    kind = "controller.elected"
    text = "became the controller, epoch {epoch} (session {session})"
    epoch: Epoch
    epoch_version: Annotated[int, About("the version of `/controller_epoch`, which fences the controller's writes")]
    session: Session


@event
class ControllerFailover(HistoryEvent):
    """The controller has loaded its context and started its state machines."""

    kind = "controller.failover"
    text = "failover done: {partitions} partitions loaded, epoch {epoch}"
    epoch: Epoch
    partitions: Annotated[int, About("the number of partitions")]
    duration_us: Annotated[int, About("the time since the election", unit="microseconds")]
    zxid: Annotated[int, About("the last transaction that the controller's session had seen")]


@event
class ControllerResigned(HistoryEvent):
    """The node stopped being the controller."""

    kind = "controller.resigned"
    text = "resigned as controller of epoch {epoch}: {reason}"
    epoch: Epoch
    reason: Why
    failover_error: Annotated[str | None, About("the error that ended the failover; empty for another reason")] = None


@event
class ControllerFenced(HistoryEvent):
    """ZooKeeper rejected a write of partition states because the controller epoch had changed."""

    kind = "controller.fenced"
    text = "a write with the stale controller epoch {epoch} was fenced ({count} operations)"
    epoch: Epoch
    paths: Annotated[list[str], About("the znodes of the first 10 operations")]
    count: Annotated[int, About("the number of operations")]


@event
class ControllerControlledShutdown(HistoryEvent):
    """The controller moved leadership away from a broker and answered its ControlledShutdown request."""

    kind = "controller.controlled-shutdown"
    broker: Broker
    broker_epoch: BrokerEpoch
    epoch: Epoch
    relieved: Annotated[Mapping[str, int], About("partition -> partition epoch, where the broker is no longer needed")]
    remaining: Annotated[list[str], About("the partitions (TOPIC-NUMBER) that the broker still leads")]
    zxid: Annotated[int, About("the last transaction that the controller's session had seen")]

    def describe(self, focus: Focus = NO_FOCUS) -> str:
        return f"broker {self.broker} is shutting down and still leads {format_value(self.remaining)}"


@event
class ControllerEventFailed(HistoryEvent):
    """A controller event handler raised an error. The controller continues with the next event."""

    kind = "controller.event-failed"
    text = "the controller's event {event} failed: {error}"
    event: Annotated[str, About("the name of the controller's event")]
    error: Error
    exception: Annotated[str | None, About("the class of the exception; empty for a skipped znode")] = None


@event
class ControllerStateChangeFailed(HistoryEvent):
    """Some state changes in a batch of the partition or replica state machine failed. The others succeeded."""

    kind = "controller.state-change-failed"
    text = "{count} {machine} state changes to {target} failed ({cause}): {failed}"
    epoch: Epoch
    machine: Annotated[str, About("partition or replica")]
    target: Annotated[str, About("the target state")]
    cause: Annotated[str, About("the controller event that requested the change")]
    count: Annotated[int, About("the number of failed changes")]
    failed: Annotated[Mapping[str, str], About("the first 10 failures, with their reasons")]


@event
class LeaderElected(Batch):
    """The controller elected leaders and wrote the partition states. One event covers the states written together."""

    kind = "leader.elected"
    rank = Rank.LEADERSHIP
    columns = ("partition", "leader", "leader_epoch", "isr")
    one = "elected leader {leader} for {tp} (leader epoch {leader_epoch}, controller epoch {epoch}, {reason})"
    text = "elected leaders for {count} partitions (controller epoch {epoch}, {reason})"
    each = "{leader} for {tp}"
    epoch: Epoch
    reason: Annotated[str, About("the election reason: new, offline, controlled-shutdown ...")]
    topics: Columns

    @classmethod
    def of_states(cls, states: Mapping[TopicPartition, LeaderAndIsr], *, epoch: int, reason: str) -> LeaderElected:
        """Creates the event from the partition states that were written."""
        values = ((tp.topic, (tp.partition, s.leader, s.leader_epoch, s.isr)) for tp, s in states.items())
        return cls(epoch=epoch, reason=reason, topics=by_topic(cls.columns, values))


@event
class LeaderAnswered(Batch):
    """A leader acknowledged a LeaderAndIsr request without an error for these partitions."""

    kind = "leader.answered"
    rank = Rank.RESPONSE
    columns = ("partition", "leader_epoch")
    one = "leader {leader} of {tp} answered LeaderAndIsr (leader epoch {leader_epoch})"
    text = "leader {leader} of {count} partitions answered LeaderAndIsr"
    leader: Broker
    epoch: Epoch
    topics: Columns


@event
class ReplicasDeleted(Batch):
    """A broker confirmed in its StopReplica response that it deleted these replicas."""

    kind = "replicas.deleted"
    rank = Rank.RESPONSE
    columns = ("partition",)
    one = "broker {broker} confirmed the deletion of its replica of {tp}"
    text = "broker {broker} confirmed the deletion of {count} replicas"
    broker: Broker
    epoch: Epoch
    topics: Columns


@event
class ReplicasReassigned(HistoryEvent):
    """The controller wrote new replicas: a reassignment started, or it completed if none are adding or removing."""

    kind = "replicas.reassigned"
    topic: Topic
    partition: Partition
    epoch: Epoch
    replicas: Annotated[list[int], About("all replicas, both old and new")]
    adding: Annotated[list[int], About("the replicas being added")]
    removing: Annotated[list[int], About("the replicas being removed")]

    @classmethod
    def to(cls, tp: TopicPartition, assignment: Assignment, *, epoch: int) -> ReplicasReassigned:
        replicas, adding, removing = map(list, (assignment.replicas, assignment.adding, assignment.removing))
        return cls(
            topic=tp.topic, partition=tp.partition, epoch=epoch, replicas=replicas, adding=adding, removing=removing
        )

    def describe(self, focus: Focus = NO_FOCUS) -> str:
        if not self.adding and not self.removing:
            return f"reassignment of {self.topic}-{self.partition} completed: replicas {self.replicas}"
        changes = f"adding {self.adding}, removing {self.removing}"
        return f"reassignment of {self.topic}-{self.partition} in progress: replicas {self.replicas}, {changes}"


@event
class ReassignmentRequested(HistoryEvent):
    """The controller accepted a request to reassign a partition."""

    kind = "reassignment.requested"
    text = "reassignment of {topic}-{partition} to {target} requested"
    topic: Topic
    partition: Partition
    target: Annotated[list[int], About("the target replicas")]


@event
class ReassignmentFailed(HistoryEvent):
    """The controller rejected or postponed the reassignment of a partition, and continues with its other work."""

    kind = "reassignment.failed"
    text = "the reassignment of {topic}-{partition} to {target} failed: {why}"
    topic: Topic
    partition: Partition
    target: Annotated[list[int], About("the target replicas")]
    why: Why


@event
class TopicDeletionComplete(HistoryEvent):
    """All replicas of these topics are deleted, so the controller deletes their znodes and deletion markers."""

    kind = "topic-deletion.complete"
    rank = Rank.WRITE
    text = "all replicas of {topics} are deleted; deleting the znodes (controller epoch {epoch})"
    epoch: Epoch
    topics: Annotated[list[str], About("the topic names")]
    replicas: Annotated[
        Mapping[str, list[int]], About("partition (TOPIC-NUMBER) -> the brokers that had a replica of it")
    ]


@event
class SelectorBadAnswer(HistoryEvent):
    """A leader selector failed or returned an invalid result, so the controller used the built-in selector."""

    kind = "selector.bad-answer"
    text = "the selector {plugin} failed for {topic}-{partition}: {why}"
    plugin: Annotated[str, About("the name of the selector")]
    topic: Topic
    partition: Partition
    why: Why
    reason: Annotated[str, About("the election reason")] = ""
    traceback: PluginTraceback = ""
    input: PluginInput = ""
    timeout_s: PluginTimeout = 0.0


@event
class SelectorCalled(HistoryEvent):
    """The controller called a leader selector for a batch of partitions. Calls of the fallback are not counted."""

    kind = "selector.called"
    rank = Rank.HIDDEN
    text = "called the selector {plugin} ({reason}); calls: {calls}"
    plugin: Annotated[str, About("the name of the selector")]
    reason: Annotated[str, About("the election reason")]
    calls: Annotated[int, About("the number of calls, one per partition")]


@event
class SelectorNoLeader(HistoryEvent):
    """The `offline` selector left partitions without a leader although they had a live in-sync replica."""

    kind = "selector.no-leader"
    text = "the selector {plugin} chose no leader for {topic}-{partition}, although broker {candidate} could lead"
    plugin: Annotated[str, About("the name of the selector")]
    topic: Topic
    partition: Partition
    candidate: Annotated[int, About("the broker that the built-in selector would have elected")]
    affected: Annotated[int, About("the number of such partitions in this batch; the event names the first")]
    partitions: Annotated[list[str], About("each such partition, as TOPIC-NUMBER")] = field(default_factory=list)
