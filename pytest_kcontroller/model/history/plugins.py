"""Events that judge the calls of a chosen selector or strategy. The defaults have none."""

from collections.abc import Mapping
from dataclasses import field
from typing import Annotated

from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.model.history.event import About, Batch, HistoryEvent, Rank, by_topic, event
from pytest_kcontroller.model.history.fields import (
    Columns,
    Epoch,
    PluginInput,
    PluginTimeout,
    PluginTraceback,
    Topic,
    Why,
)

Plugin = Annotated[str, About("the name of the selector or strategy")]
Reason = Annotated[str | None, About("the election reason of a selector; null for a strategy")]


@event
class PluginJudged(HistoryEvent):
    """A batch of a plugin's calls was checked against the rules for a single result."""

    kind = "plugin.judged"
    rank = Rank.HIDDEN
    text = "checked the results of {plugin}"
    plugin: Plugin
    reason: Reason
    situations: Annotated[Mapping[str, int], About("situation -> the number of calls in it")]
    with_choice: Annotated[int, About("the calls with two or more candidates, or accepted with spare brokers")] = 0
    situations_with_choice: Annotated[Mapping[str, int], About("`situations` for those calls")] = field(
        default_factory=dict
    )


@event
class PluginBreach(HistoryEvent):
    """A result breaks a rule that the plugin does not waive. The cluster obeys the result."""

    kind = "plugin.breach"
    rank = Rank.LEADERSHIP
    text = "{plugin} broke the rule {rule} in the topic {topic}: {why}"
    plugin: Plugin
    reason: Reason
    rule: Annotated[str, About("the name of a rule of the contract")]
    topic: Topic
    partition: Annotated[int | None, About("the number of the partition; null for a strategy")]
    why: Why
    result: Annotated[str, About("the plugin's result, as text")]
    traceback: PluginTraceback = ""
    input: PluginInput = ""
    timeout_s: PluginTimeout = 0.0


@event
class PluginRuleFailed(HistoryEvent):
    """The plugin's `kcontroller_check` gave no verdict on a result, because it raised or timed out."""

    kind = "plugin.rule-failed"
    text = "the own rule of {plugin} gave no verdict in the topic {topic}: {why}"
    plugin: Plugin
    reason: Reason
    topic: Topic
    why: Why
    traceback: PluginTraceback = ""
    input: PluginInput = ""
    timeout_s: PluginTimeout = 0.0


@event
class SelectorDiffered(Batch):
    """The choices whose leader the built-in selector would not have chosen. -1 means that the selector declined."""

    kind = "selector.differed"
    rank = Rank.HIDDEN
    columns = ("partition", "leader")
    one = "the selector {plugin} chose the leader {leader} for {tp}, unlike the built-in one"
    text = "the selector {plugin} differed from the built-in one for {count} partitions"
    each = "{leader} for {tp}"
    plugin: Plugin
    reason: Annotated[str, About("the election reason")]
    epoch: Epoch
    topics: Columns

    @classmethod
    def of_leaders(
        cls, leaders: Mapping[TopicPartition, int], *, plugin: str, reason: str, epoch: int
    ) -> SelectorDiffered:
        """Creates the event from each partition's chosen leader."""
        values = ((tp.topic, (tp.partition, leader)) for tp, leader in leaders.items())
        return cls(plugin=plugin, reason=reason, epoch=epoch, topics=by_topic(cls.columns, values))


@event
class SelectorReadUndeclared(HistoryEvent):
    """A selector has read an input that is empty, because it lacks the declaration. Only runs up to 1.3.0 have it."""

    kind = "selector.read-undeclared"
    text = "the selector {plugin} reads `{input}`, which is always empty unless its class sets `needs_{input} = True`"
    plugin: Plugin
    input: Annotated[str, About("the attribute of the partition view")]


@event
class SelectorWaiting(HistoryEvent):
    """The controller requests log ends for a selector. It handles no other event until `selector.waited`."""

    kind = "selector.waiting"
    rank = Rank.HIDDEN
    text = "waits for the log ends of the brokers {brokers}"
    epoch: Epoch
    brokers: Annotated[list[int], About("the brokers that get a request")]


@event
class SelectorWaited(HistoryEvent):
    """Each broker has reported its log ends, or the wait for them has timed out."""

    kind = "selector.waited"
    rank = Rank.HIDDEN
    text = "stopped waiting for log ends"
    epoch: Epoch
