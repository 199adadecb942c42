"""Events that are recorded only if the timed invariants are on (docs/3-reference/invariants.md)."""

from collections.abc import Mapping
from typing import Annotated, Any

from pytest_kcontroller.model.history.engine import EngineEvent
from pytest_kcontroller.model.history.event import NO_FOCUS, About, Batch, Focus, Rank, event
from pytest_kcontroller.model.history.fields import Columns, Epoch
from pytest_kcontroller.utils.text import format_value


@event
class RunTiming(EngineEvent):
    """The timed invariants are on. Their deadlines derive from these values."""

    kind = "run.timing"
    rank = Rank.HIDDEN
    text = "timed invariants are on, with a bound of {bound_us} microseconds"
    bound_us: Annotated[int, About("the time that a healthy cluster gets for one step", unit="microseconds")]
    scale: Annotated[float, About("KC_TIMEOUT_SCALE, which `bound_us` includes; 1 on `sim`")]
    session_timeout_ms: Annotated[int, About("the session timeout that the nodes request", unit="milliseconds")]
    config: Annotated[Mapping[str, Any], About("the nodes' static Kafka settings")]


@event
class BrokerMetadata(Batch):
    """The broker's metadata for the partitions of an UpdateMetadata request, after applying it. Leader -2: deleted."""

    kind = "broker.metadata"
    rank = Rank.HIDDEN
    columns = ("partition", "leader", "leader_epoch", "isr", "partition_epoch")
    epoch: Epoch
    controller: Annotated[int, About("the controller that the broker knows")]
    brokers: Annotated[list[int], About("the live brokers that the broker knows")]
    topics: Columns

    def describe(self, focus: Focus = NO_FOCUS) -> str:
        return f"has metadata from controller {format_value(self.controller)}: brokers {format_value(self.brokers)}"
