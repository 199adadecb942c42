"""Pairs the steps that a user's client prints into operations."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import Any

from kcontroller_chaos.history.operations import FOLLOWS, INFO, INVOKE, Operation

Thread = tuple[str, int]
"""A workload and one of its processes."""


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class Call:
    """One operation, which ran at some time from `start_us` to `end_us`.

    An operation that never completed has the outcome `info`, and ends at its start.
    """

    f: str
    workload: str
    node: int | None
    value: Any
    outcome: str
    start_us: int
    end_us: int
    error: str
    process: int = 0
    final: bool = False
    implied: bool = False
    """Whether the client printed only the completion of this write."""
    id: int = 0
    """Grows with the lines of a thread."""
    order: str = ""
    """The `order` of its steps. It is empty if they have none, or if its thread's operations ever overlap."""

    @property
    def thread(self) -> Thread:
        return self.workload, self.process

    def precedes(self, other: Call) -> bool:
        """Whether it certainly ended before the other began, by their times or by the lines of their thread."""
        if self.end_us <= other.start_us:
            return True
        return other.order == FOLLOWS and self.thread == other.thread and self.id < other.id


def calls(steps: Iterable[Operation]) -> Iterator[Call]:
    """Pairs steps into operations."""
    invoked: dict[int, Operation] = {}
    for step in steps:
        if step["type"] == INVOKE:
            invoked[step["id"]] = step
        elif step["id"] in invoked:
            yield _call(invoked.pop(step["id"]), step)
    for invoke in invoked.values():
        yield _call(invoke, {**invoke, "type": INFO})


def _call(invoke: Operation, completion: Operation) -> Call:
    reported = {name: value for name, value in completion.items() if value is not None}
    fields = {**invoke, **reported}
    return Call(
        f=fields["f"],
        workload=fields["workload"],
        node=fields["node"] if type(fields.get("node")) is int else None,
        value=fields.get("value"),
        outcome=completion["type"],
        start_us=invoke["t_us"],
        end_us=completion["t_us"],
        error=str(fields.get("error", "")),
        process=fields["process"],
        final=bool(fields.get("final")),
        implied=bool(fields.get("implied")),
        id=fields["id"],
        order=str(fields.get("order", "")),
    )
