"""Events that a node records about its process, its ZooKeeper session and its hold points."""

from typing import Annotated

from pytest_kcontroller.model.history.event import NO_FOCUS, About, Focus, HistoryEvent, Rank, event
from pytest_kcontroller.model.history.fields import Counts, Error, Node, Point, Session, Why

Pid = Annotated[int, About("the process id")]


@event
class NodeStarted(HistoryEvent):
    """The node's process started."""

    kind = "node.started"
    text = "the process of node {node} starts (pid {pid})"
    node: Node
    pid: Pid


@event
class NodeStopping(HistoryEvent):
    """The node is shutting down, on request or because of an error."""

    kind = "node.stopping"
    text = "node {node} is stopping on request"
    node: Node
    pid: Pid
    error: Annotated[str, About("the error that stops the node; empty if it stops on request")] = ""

    def describe(self, focus: Focus = NO_FOCUS) -> str:
        if self.error:
            return f"node {self.node} is stopping because of an error: {self.error}"
        return HistoryEvent.describe(self, focus)


@event
class ZkState(HistoryEvent):
    """The state of the node's ZooKeeper client has changed."""

    kind = "zk.state"
    text = "the ZooKeeper client is {state} (session {session})"
    state: Annotated[str, About("connected, suspended, expired or closed")]
    session: Session


@event
class NodeRefusedRequest(HistoryEvent):
    """The node rejected a malformed, oversized or unsupported request."""

    kind = "node.refused-request"
    text = "rejected a request: {why}"
    why: Why
    needs_kafka: Annotated[bool, About("whether only Kafka supports it")] = False
    of_group: Annotated[bool, About("whether the request was for a consumer group")] = False


@event
class NodeInternalError(HistoryEvent):
    """The node's code raised an exception that only a bug can cause."""

    kind = "node.internal-error"
    text = "{doing} raised {error} in {raised_at}"
    doing: Annotated[str, About("the request handler, controller event or task that failed")]
    error: Error
    raised_at: Annotated[str, About("the module and function that raised the exception")]
    code: Annotated[
        str | None, About("`task`, `request-handler`, `reassignment` or the name of a controller event")
    ] = None


@event
class HoldReached(HistoryEvent):
    """A task waits at a hold point: a named place in the node's code at which a fault can block it."""

    kind = "hold.reached"
    text = "a task waits at {point}"
    point: Point


@event
class HoldReleased(HistoryEvent):
    """A task resumed from a hold point."""

    kind = "hold.released"
    text = "the task at {point} resumes"
    point: Point


@event
class AnswerLost(HistoryEvent):
    """The node handled a request, then closed the connection without sending the response."""

    kind = "answer.lost"
    text = "the response at {point} was dropped"
    point: Point


@event
class ProduceDisturbed(HistoryEvent):
    """A fault made the broker return an error for a Produce request, or drop the response to one."""

    kind = "produce.disturbed"
    text = "a Produce request for {partitions} failed at {point}"
    point: Point
    partitions: Annotated[list[str], About("the affected partitions of the request, such as `orders-0`")]
    error: Annotated[str | None, About("the name of the injected error; null if the response was dropped")]


@event
class MutantCounts(HistoryEvent):
    """How often a mutant's replacements ran. On the `sim` backend the engine records this event."""

    kind = "mutant.counts"
    rank = Rank.HIDDEN
    text = "code of the mutant {mutant} has run: {counts}"
    mutant: Annotated[str, About("the name of the mutant")]
    counts: Counts
