"""What one copy of a `command` has shown of its work. The wait for producers and its verdict both use these rules."""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass, field
from typing import NamedTuple

from kcontroller_chaos.analysis.clients.records.commands import applications
from kcontroller_chaos.history.operations import CATCH_UP, CLIENT_PRODUCE, EXPECT, INVOKE, OK, STOPPED, Operation
from kcontroller_chaos.history.read import History

FIRST_SCHEMA = 21
"""Earlier runs record neither a client's crash nor the wait for producers."""


class Completion(NamedTuple):
    """The end of a send."""

    t_us: int
    invoked_us: int | None
    """None if the client printed no invoke."""
    topic: str
    error: str

    def shows_recovery(self, healed_us: int, since_us: int) -> bool:
        """Whether it shows the client's state after healing. A send from before that can end long after it."""
        return self.t_us > since_us and (self.invoked_us is None or self.invoked_us > healed_us)


@dataclass(slots=True)
class Activity:
    printed: set[str] = field(default_factory=set)
    """The `f` of its steps."""
    succeeded: set[str] = field(default_factory=set)
    """The `f` of its `ok` steps."""
    failures: list[Completion] = field(default_factory=list)
    """The sends that ended in `fail` or `info`."""
    _successes: defaultdict[str, list[Completion]] = field(default_factory=lambda: defaultdict(list))

    @property
    def is_producer(self) -> bool:
        return CLIENT_PRODUCE in self.printed or EXPECT in self.printed

    @property
    def has_worked(self) -> bool:
        """Whether an operation succeeded. Declaring a message is none."""
        return bool(self.succeeded - {EXPECT})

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
        completion = Completion(step["t_us"], printed_us, step["topic"], step.get("error", ""))
        completions = self._successes[f] if step["type"] == OK else self.failures
        completions.append(completion)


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
