"""The argument parser of all commands, which decides what a repeated option means (docs/cli.md, "Repeated options")."""

from __future__ import annotations

import argparse
from typing import Any

from pytest_kcontroller.errors import UsageError

COMMA_LISTS = frozenset({"--brokers", "--noop-fault", "--seeds"})
"""Options whose values are joined with commas."""
OVERRIDABLE = frozenset(
    {"--out", "--output", "--keep", "--directory", "--host", "--port"}
    | {"--backend", "--executor", "--master", "--jobs", "--zookeeper", "--zookeeper-image"}
    | {"--limit-s", "--max-runs", "--max-seconds", "--shrink-seconds", "--times", "--tries"}
    | {"--seed", "--from-seed", "--log-dirs", "--session-timeout-ms"}
    | {"--conf", "--config"}  # for each key, as in the tools of Spark and Kafka
)
"""Options whose last value wins. They set where or how a command runs, not what it reads or tests."""


class Parser(argparse.ArgumentParser):
    """An option that is neither a list nor `OVERRIDABLE` takes one value. Parsing raises UsageError for a second one."""

    def __init__(self, **kwargs: Any) -> None:
        super().__init__(**kwargs)
        self.register("action", None, _Store)
        self.register("action", "append", _Append)


class _Store(argparse.Action):
    def __call__(self, parser: object, namespace: argparse.Namespace, value: Any, flag: str | None = None) -> None:
        given = vars(namespace).setdefault("given_options", set())  # a given value may equal the default
        earlier, names = getattr(namespace, self.dest), {*self.option_strings}
        if self.dest in given and names & COMMA_LISTS:
            value = f"{earlier},{value}"
        elif self.dest in given and value != earlier and not names & OVERRIDABLE:
            raise UsageError("is given twice, with different values", where=str(flag), hint="give it once")
        given.add(self.dest)
        setattr(namespace, self.dest, value)


class _Append(argparse.Action):
    """Collects the values. In a list of KEY=VALUE that is not `OVERRIDABLE`, a key has one value."""

    def __call__(self, parser: object, namespace: argparse.Namespace, value: Any, flag: str | None = None) -> None:
        values = getattr(namespace, self.dest) or []
        if str(self.metavar).endswith("=VALUE") and "=" in value and flag not in OVERRIDABLE:
            key = value.partition("=")[0].strip()
            if any(other != value and other.partition("=")[0].strip() == key for other in values):
                raise UsageError(
                    f"{key} is set twice, with different values", where=str(flag), hint="give each key once"
                )
        setattr(namespace, self.dest, [*values, value])
