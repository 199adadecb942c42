"""Takes the `acks` of a user's producer from the relay's log, where the producer did not report it."""

from collections import defaultdict
from collections.abc import Iterator

from kcontroller_chaos.history.operations import CLIENT_PRODUCE, Operation
from kcontroller_chaos.history.read import Event, History
from pytest_kcontroller.model.history import TrafficProduced


def topics_of(produced: Event) -> list[str]:
    """Returns the topic of each partition in a `traffic.produced` event."""
    return [partition.rpartition("-")[0] for partition in produced["sent"]]


def relayed_acks(history: History) -> dict[str, int]:
    """Returns the `acks` of each topic whose producers all used the same. The relay cannot tell processes apart."""
    settings = defaultdict[str, set[int]](set)
    for event in history.of(TrafficProduced):
        for topic in topics_of(event):
            settings[topic].add(event["acks"])
    return {topic: min(acks) for topic, acks in settings.items() if len(acks) == 1}


def operations_with_acks(history: History) -> Iterator[Operation]:
    """Yields the run's operations, and adds `acks` to the sends of commands that lack it."""
    acks = relayed_acks(history)
    for step in history.operations():
        is_known = step["f"] == CLIENT_PRODUCE and step["topic"] in acks
        yield {"acks": acks[step["topic"]], **step} if is_known else step
