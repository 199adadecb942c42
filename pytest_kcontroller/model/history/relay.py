"""The events of the relay between a user's clients and Kafka's brokers.

A `traffic.*` event sums up a quarter of a second. None has a record's key or value.
"""

from collections.abc import Mapping
from typing import Annotated

from pytest_kcontroller.model.history.event import About, HistoryEvent, Rank, Writer, event
from pytest_kcontroller.model.history.fields import Fault, Node

ClientId = Annotated[str, About("the client's `client.id`")]
Group = Annotated[str, About("the group's id")]


@event
class RequestDisturbed(HistoryEvent):
    """A fault hit a request of a user's client."""

    kind = "request.disturbed"
    writer = Writer.RELAY
    rank = Rank.RESPONSE
    text = "{fault} hits a {request} request of {client_id} to node {node} ({treatment}, {error})"
    fault: Fault
    node: Node
    request: Annotated[str, About("the request's API")]
    version: Annotated[int, About("the request's version")]
    client_id: ClientId
    partitions: Annotated[list[str], About("the partitions that the fault selected, such as `orders-0`")]
    treatment: Annotated[str, About("what happened to the request, such as `refuse`, `evict`, `drop` or `hold`")]
    error: Annotated[str | None, About("the error in the response; null if the request was held or unanswered")]


class TrafficEvent(HistoryEvent):
    __slots__ = ()
    writer = Writer.RELAY
    rank = Rank.HIDDEN


@event
class TrafficRequests(TrafficEvent):
    """The requests that the clients with one id sent."""

    kind = "traffic.requests"
    text = "{client_id} sends requests"
    client_id: ClientId
    requests: Annotated[Mapping[str, int], About("API -> number; a version without a schema reads `Fetch v99`")]


@event
class TrafficProduced(TrafficEvent):
    """The records that the producers with one id and equal settings sent."""

    kind = "traffic.produced"
    text = "{client_id} produces"
    client_id: ClientId
    acks: Annotated[int, About("the producer's `acks`; -1 means all")]
    idempotent: Annotated[bool, About("whether the batches have a producer id")]
    transactional: Annotated[bool, About("whether they are part of a transaction")]
    sent: Annotated[Mapping[str, int], About("partition -> the records in answered requests, including retries")]
    acknowledged: Annotated[
        Mapping[str, int], About("partition -> the records for which the relay passed on a success")
    ]
    ends: Annotated[Mapping[str, int], About("partition -> the offset after the last of those")]


@event
class TrafficAwaited(HistoryEvent):
    """The engine's wait for a producer has ended. It has followed the `traffic.produced` events of these topics."""

    kind = "traffic.awaited"
    writer = Writer.ENGINE
    rank = Rank.HIDDEN
    text = "the wait for an acknowledgement in {written} ends"
    workloads: Annotated[list[str], About("the ids of the commands that may be the producer")]
    written: Annotated[list[str], About("the topics that the producer writes to")]
    healed_us: Annotated[int, About("when the last fault had healed", unit="microseconds")]
    since_us: Annotated[int, About("when the wait began", unit="microseconds")]


@event
class TrafficFetchBegan(TrafficEvent):
    """A connection fetched from partitions for the first time. Built-in nodes record this too."""

    kind = "traffic.fetch-began"
    text = "{client_id} begins to fetch"
    client_id: ClientId
    offsets: Annotated[Mapping[str, int], About("partition -> the offset of that fetch")]


@event
class TrafficFetched(TrafficEvent):
    """The offsets from which the consumers with one id fetched. A partition appears only if its offset has changed."""

    kind = "traffic.fetched"
    text = "{client_id} fetches"
    client_id: ClientId
    first: Annotated[Mapping[str, int], About("partition -> the first offset")]
    last: Annotated[Mapping[str, int], About("partition -> the last offset")]


@event
class TrafficCommitted(TrafficEvent):
    """The offsets that a broker stored for a group. Those of a transaction count once it has committed."""

    kind = "traffic.committed"
    text = "the group {group} commits"
    group: Group
    offsets: Annotated[Mapping[str, int], About("partition -> the last offset")]


@event
class TrafficJoined(TrafficEvent):
    """A member joined its group, or a new generation of it."""

    kind = "traffic.joined"
    text = "{client_id} joins the group {group}"
    group: Group
    client_id: ClientId
    generation: Annotated[int, About("the group's generation, or the member's epoch")]
    session_timeout_ms: Annotated[
        int | None,
        About(
            "the timeout that the member asked for, or else the brokers'; may be null before format 23", "milliseconds"
        ),
    ]


@event
class TrafficAssigned(TrafficEvent):
    """A consumer received its assignment."""

    kind = "traffic.assigned"
    text = "{client_id} of the group {group} gets {partitions}"
    group: Group
    client_id: ClientId
    member: Annotated[str, About("the member's id")]
    partitions: Annotated[list[str], About("all its partitions")]
