"""What the `command` clients of a campaign reported about Kafka records, and what they may have left unreported."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from kcontroller_chaos.history.operations import (
    CATCH_UP,
    CLIENT_CONSUME,
    CLIENT_PRODUCE,
    COMMAND,
    EXPECT,
    INVOKE,
    OK,
    Operation,
)
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.history import NodeRefusedRequest, WorkloadStarted

_KAFKA_FLAG = "--backend kafka"


@dataclass(slots=True)
class Application:
    """One `command` workload, with all its copies."""

    consumes: tuple[str, ...]
    expect: Sequence[Mapping[str, Any]] = ()
    has_ready: bool = False
    copies: int = 1
    catch_up_s: float = 30
    processed: defaultdict[tuple[str, str | None], list[int]] = field(default_factory=lambda: defaultdict(list))
    """When it processed each topic and value."""
    catch_up: list[Operation] = field(default_factory=list)
    """The steps of the wait for it, after the other workloads had stopped."""
    announces: dict[str, bool] = field(default_factory=dict)
    """For each topic that it produced to, whether it printed an `invoke` for every record."""
    has_other_steps: bool = False

    @property
    def input_topics(self) -> set[str]:
        return {*self.consumes, *(entry["source"] for entry in self.expect if entry.get("source"))}

    @property
    def has_input(self) -> bool:
        """Whether its work is given, so that its records show whether it has done it."""
        return bool(self.input_topics) or any(entry.get("messages") for entry in self.expect)

    @property
    def outputs(self) -> list[str]:
        return [topic for entry in self.expect for topic in (entry["topic"], *entry.get("alternatives", ()))]

    def add(self, step: Operation) -> None:
        if step["f"] == CLIENT_PRODUCE:
            if step["type"] == INVOKE:
                self.announces[step["topic"]] = self.announces.get(step["topic"], True) and not step.get("implied")
        elif step["f"] == CLIENT_CONSUME:
            if step["type"] == OK:
                self.processed[step["topic"], step.get("value")].append(step["t_us"])
        elif step["f"] == CATCH_UP:
            self.catch_up.append(step)
        elif step["f"] != EXPECT:
            self.has_other_steps = True

    def may_have_written(self, topic: str) -> bool:
        """Whether it may have written a record to the topic that it did not print."""
        return self.has_other_steps or not self.announces.get(topic, topic in self.consumes)


def missing_feature(history: History, *, has_consumed: bool = False) -> str:
    """Returns why built-in nodes first rejected a request that needs Kafka, with the remedy. Empty if they did not.

    Some clients work despite a rejection, so it explains only an application that delivered nothing. A rejected
    group does not explain one that `has_consumed`.
    """
    for event in history.of(NodeRefusedRequest):
        why: str = event["why"]
        if event.get("needs_kafka") and not (has_consumed and event["of_group"]):
            return why if _KAFKA_FLAG in why else f"{why}, or use {_KAFKA_FLAG}"
    return ""


def applications(history: History) -> dict[str, Application]:
    """Returns an entry without steps for each `command` workload."""
    commands = {}
    for event in history.of(WorkloadStarted):
        if event["name"] == COMMAND:
            arguments = event["arguments"]
            commands[event["workload"]] = Application(
                tuple(arguments.get("consumes", ())),
                arguments.get("expect", ()),
                bool(arguments.get("ready")),
                arguments.get("processes", 1),
                arguments.get("catch_up_s", 30),
            )
    return commands
