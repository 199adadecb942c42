"""What a producer has shown of its work: in the steps of one copy of a `command`, or in the relay's log."""

from collections import defaultdict
from collections.abc import Collection, Iterable
from dataclasses import dataclass, field
from typing import NamedTuple

from kcontroller_chaos.analysis.clients.records.commands import applications
from kcontroller_chaos.history.operations import CATCH_UP, CLIENT_PRODUCE, EXPECT, INFO, INVOKE, OK, STOPPED, Operation
from kcontroller_chaos.history.read import Event, History

FIRST_SCHEMA = 21
"""Earlier runs record neither a client's crash nor the wait for producers."""


class Completion(NamedTuple):
    """The end of a send."""

    t_us: int
    invoked_us: int | None
    """None if the client printed no invoke."""
    topic: str
    partition: int | None
    error: str = ""
    is_unconfirmed: bool = False
    """Whether it is an `info` without an error."""
    records: int = 1
    """The relay reports several sends at once."""

    @property
    def place(self) -> str:
        """Its partition, such as `orders-0`, or else its topic."""
        return self.topic if self.partition is None else f"{self.topic}-{self.partition}"

    def began_after(self, t_us: int) -> bool:
        """False only if the invoke shows it. A send from before a healing can end long after it."""
        return self.invoked_us is None or self.invoked_us > t_us


@dataclass(slots=True)
class Activity:
    printed: set[str] = field(default_factory=set)
    """The `f` of its steps."""
    succeeded: set[str] = field(default_factory=set)
    """The `f` of its `ok` steps."""
    failures: list[Completion] = field(default_factory=list)
    """The sends that ended in `fail` or `info`."""
    named_topics: set[str] = field(default_factory=set)
    """The topics of its completed sends."""
    acknowledged_topics: set[str] = field(default_factory=set)
    _successes: defaultdict[str, list[Completion]] = field(default_factory=lambda: defaultdict(list))

    @property
    def is_producer(self) -> bool:
        return CLIENT_PRODUCE in self.printed or EXPECT in self.printed

    @property
    def has_worked(self) -> bool:
        """Whether an operation succeeded. Declaring a message is none."""
        return bool(self.succeeded - {EXPECT})

    @property
    def has_started(self) -> bool:
        """Whether it has done what the faults wait for."""
        return self.has_worked or bool(self.acknowledgements) or any(map(self.lacks_acks, self.failures[-1:]))

    def lacks_acks(self, failure: Completion) -> bool:
        """Whether the send may have had acks=0, for which a client always prints `info`."""
        return failure.is_unconfirmed and failure.topic not in self.acknowledged_topics

    @property
    def acknowledgements(self) -> list[Completion]:
        """Without `produce` steps, a declared message stands for one, because the run checks that it arrives."""
        return self._successes[CLIENT_PRODUCE if CLIENT_PRODUCE in self.printed else EXPECT]

    def add(self, step: Operation, invoked_us: int) -> None:
        """Adds the completion of an operation."""
        f = step["f"]
        if step["type"] == OK:
            self.succeeded.add(f)
        if f not in (CLIENT_PRODUCE, EXPECT) or step.get("error") == STOPPED:
            return
        printed_us = None if step.get("implied") else invoked_us
        error = step.get("error", "")
        is_unconfirmed = step["type"] == INFO and not error
        send = Completion(step["t_us"], printed_us, step["topic"], step.get("partition"), error, is_unconfirmed)
        self.add_send(send, f, is_ok=step["type"] == OK)

    def add_send(self, send: Completion, f: str, *, is_ok: bool) -> None:
        self.named_topics.add(send.topic)
        if is_ok:
            self.acknowledged_topics.add(send.topic)
            self._successes[f].append(send)
        else:
            self.failures.append(send)


def relayed_activity(produced: Iterable[Event], topics: Collection[str] | None = None) -> Activity:
    """Returns the sends in `traffic.produced` events. With acks=0, a send that reached the broker has succeeded."""
    activity = Activity(printed={CLIENT_PRODUCE})
    for event in produced:
        for name, count in event["sent"].items():
            topic, _, number = name.rpartition("-")
            if topics is None or topic in topics:
                send = Completion(event["t_us"], None, topic, int(number), records=count)
                activity.add_send(send, CLIENT_PRODUCE, is_ok=name in event["acknowledged"] or event["acks"] == 0)
    return activity


def activities(history: History) -> dict[tuple[str, int], Activity]:
    """Returns the activity of each copy, by its workload and number."""
    commands = applications(history)
    found = {(name, copy): Activity() for name, command in commands.items() for copy in range(command.copies)}
    invoked_us: dict[int, int] = {}
    for step in history.operations():
        command = commands.get(step["workload"])
        if command is None or step["f"] == CATCH_UP or step.get("final"):
            continue
        activity = found[step["workload"], step["process"] % command.copies]
        activity.printed.add(step["f"])
        if step["type"] == INVOKE:
            invoked_us[step["id"]] = step["t_us"]
        else:
            activity.add(step, invoked_us.pop(step["id"], step["t_us"]))
    return found
