"""The event of a KRaft controller's metadata log."""

from typing import Annotated, Any

from pytest_kcontroller.model.history.event import About, HistoryEvent, Rank, Writer, event


@event
class KraftBatch(HistoryEvent):
    """An atomic change in the KRaft controller's own log, which serves as independent evidence."""

    kind = "kraft.batch"
    writer = Writer.KRAFT
    rank = Rank.HIDDEN
    text = "the controller logs a change"
    time_ms: Annotated[int, About("the controller's wall-clock time", unit="milliseconds since 1970")]
    records: Annotated[
        list[dict[str, Any]],
        About("those about brokers, topics and configs, each with its `offset`, its `type` in Kafka, and its fields"),
    ]
