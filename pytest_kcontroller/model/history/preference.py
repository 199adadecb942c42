"""Events about the leaders that a `preferred` selector wants, where these need not be the first replicas."""

from collections.abc import Mapping
from typing import Annotated

from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.model.history.engine import EngineEvent
from pytest_kcontroller.model.history.event import About, Batch, Rank, by_topic, event
from pytest_kcontroller.model.history.fields import Columns, Epoch


@event
class SelectorDefinesPreferred(EngineEvent):
    """The cluster's `preferred` selector sets `defines_preferred_leader`."""

    kind = "selector.defines-preferred"
    rank = Rank.HIDDEN
    text = "the selector {plugin} defines the preferred leaders"
    plugin: Annotated[str, About("the name of the selector")]


@event
class SelectorPreferred(Batch):
    """The choices of a selector that defines the preferred leaders, or of one that kept a leader. -1 means none."""

    kind = "selector.preferred"
    rank = Rank.HIDDEN
    columns = ("partition", "leader")
    one = "the selector prefers leader {leader} for {tp}"
    text = "the selector chose the preferred leaders of {count} partitions"
    each = "{leader} for {tp}"
    epoch: Epoch
    topics: Columns

    @classmethod
    def of_leaders(cls, leaders: Mapping[TopicPartition, int], *, epoch: int) -> SelectorPreferred:
        """Creates the event from each partition's chosen leader."""
        values = ((tp.topic, (tp.partition, leader)) for tp, leader in leaders.items())
        return cls(epoch=epoch, topics=by_topic(cls.columns, values))
