"""Events for the output of a user's program. The harness writes them to the history of the program's node."""

from collections.abc import Mapping
from typing import Annotated, Any

from pytest_kcontroller.model.history.event import About, HistoryEvent, Rank, event
from pytest_kcontroller.model.history.fields import Node


@event
class ProgramSaid(HistoryEvent):
    """The node's program printed a JSON object. The event's time is that of the first poll that found the line."""

    kind = "program.said"
    rank = Rank.LEADERSHIP
    text = "the program of node {node} printed: {said}"
    node: Node
    said: Annotated[Mapping[str, Any], About("the object as it was printed")]
    since_us: Annotated[
        int, About("the earliest run time at which the line can have been printed", unit="microseconds")
    ]
    at_us: Annotated[
        int | None,
        About(
            "the object's `at_ns` as a run time; null if it is missing or outside the run",
            unit="microseconds",
        ),
    ] = None


@event
class ProgramEnded(HistoryEvent):
    """A process of the node's program exited."""

    kind = "program.ended"
    rank = Rank.HIDDEN
    text = "the program of node {node} exited; its last output: {last}"
    node: Node
    last: Annotated[list[str], About("the last lines on stderr or stdout, without stack traces")]
    alive_us: Annotated[
        int | None,
        About("the run time of the last poll that found the process running; null if none did", unit="microseconds"),
    ] = None
