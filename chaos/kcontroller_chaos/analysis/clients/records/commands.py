"""What the `command` clients of a campaign reported about Kafka records, and what they may have left unreported."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from kcontroller_chaos.history.operations import (
    CATCH_UP,
    CLIENT_CONSUME,
    CLIENT_PRODUCE,
    COMMAND,
    EXPECT,
    INVOKE,
    PRODUCE,
    Operation,
)
from kcontroller_chaos.history.read import Event, History
from pytest_kcontroller.model.history import NodeRefusedRequest, WorkloadStarted
from pytest_kcontroller.utils.text import printable

MAX_COMMAND_CHARS = 80
_KAFKA_FLAG = "--backend kafka"


@dataclass(slots=True)
class Application:
    """One `command` workload, with all its copies."""

    consumes: tuple[str, ...]
    expect: Sequence[Mapping[str, Any]] = ()
    """An entry with a `command` has the name of its sink as its `topic`. `by_number` is added where it applies."""
    command: str = ""
    group: str = ""
    copies: int = 1
    catch_up_s: float = 30
    started_us: int = 0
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

    def describe(self, workload: str) -> str:
        return f"{workload} (`{printable(self.command, MAX_COMMAND_CHARS)}`)" if self.command else workload

    def add(self, step: Operation) -> None:
        if step["f"] == CLIENT_PRODUCE:
            if step["type"] == INVOKE:
                self.announces[step["topic"]] = self.announces.get(step["topic"], True) and not step.get("implied")
        elif step["f"] not in (CLIENT_CONSUME, CATCH_UP, EXPECT):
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
    started = history.of(WorkloadStarted)
    commands = {}
    for event in started:
        if event["name"] == COMMAND:
            name = event["workload"]
            arguments = event["arguments"]
            entries = enumerate(arguments.get("expect", ()))
            commands[name] = Application(
                consumes=tuple(arguments.get("consumes", ())),
                expect=[{"topic": f"{name}-sink-{index}", **entry} for index, entry in entries],
                command=arguments.get("command", ""),
                group=arguments.get("group", ""),
                copies=arguments.get("processes", 1),
                catch_up_s=arguments.get("catch_up_s", 30),
                started_us=event["t_us"],
            )
    for entry in _entries_with_numbers(commands, started):
        entry["by_number"] = True
    return commands


def _entries_with_numbers(commands: Mapping[str, Application], started: Iterable[Event]) -> list[Any]:
    """Returns the entries without an identity whose source gets `{n}`: from `produce`, or through such an entry."""
    entries = [entry for command in commands.values() for entry in command.expect if "source" in entry]
    outputs = {topic for command in commands.values() for topic in command.outputs}
    topics = []
    for arguments in (event["arguments"] for event in started if event["name"] == PRODUCE):
        if "{n}" in arguments.get("value", "") or "{n}" in arguments.get("key", ""):
            by_default = [entry["source"] for entry in entries if entry["source"] not in outputs]
            topics += [arguments["topic"]] if arguments["topic"] else by_default

    found: list[Any] = []
    for topic in topics:  # the list grows
        for entry in entries:
            is_new = all(entry is not other for other in found)  # two commands can have equal entries
            if entry["source"] == topic and is_new and not any(key.endswith("identity") for key in entry):
                found.append(entry)
                topics += [entry["topic"], *entry.get("alternatives", ())]
    return found
