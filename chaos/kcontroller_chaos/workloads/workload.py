"""The base class of all workloads."""

from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, fields
from typing import Any, ClassVar

from kcontroller_chaos.injection import KeyProblem
from kcontroller_chaos.workloads.process import Process
from pytest_kcontroller.cluster.capabilities import Capability
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.utils.secret_values import hide_secrets

STOP_S = 10.0
KEY = "key"
"""The field metadata that names a key, if the field cannot have that name because a method has it."""


@dataclass(frozen=True, kw_only=True)
class Workload(ABC):
    """Base class of all workloads. Its dataclass fields are the keys of its `[[workload]]` entry (see `parameter`).

    The engine calls `run` once for each process, concurrently. Instances are shared by runs, so keep state in `run`.
    """

    kind: ClassVar[str]
    """The workload's name in campaign files: lowercase letters, digits and underscores."""
    needs: ClassVar[tuple[Capability[object], ...]] = ()
    """The optional backend capabilities that the workload requires (`cluster.capabilities`)."""

    @classmethod
    def implied_keys(cls, given: Mapping[str, Any]) -> Mapping[str, Any]:
        """Returns the defaults that depend on the `given` keys. They replace those of the fields."""
        return {}

    def check(self, topics: Mapping[str, int]) -> KeyProblem | None:
        """Returns (key, error message, hint) if the keys are invalid. `topics` has the sizes of the `[[topics]]`."""
        return None

    def partitions(self, topics: Mapping[str, int]) -> Sequence[TopicPartition]:
        """Returns the partitions that the workload uses. A campaign that deletes their topic is rejected."""
        return ()

    def processes(self, partitions: Sequence[TopicPartition]) -> int:
        """Returns the number of concurrent calls of `run`."""
        return 1

    def stop_s(self) -> float:
        """Returns how long `run` may continue once `on.running` is false. After that it is cancelled."""
        return STOP_S

    @abstractmethod
    async def run(self, on: Process) -> None:
        """Performs operations until `on.running` is false. An exception gives the run the verdict `environment`."""

    async def final_read(self, on: Process) -> None:  # noqa: B027 - optional
        """Reads the final state. Called once, after all workloads have stopped and the cluster has converged.

        Its operations get `final: true`. An exception gives the run the verdict `environment`.
        """


def field_names(declared: type[Workload]) -> dict[str, str]:
    """Maps each key of a workload to its field."""
    return {parameter.metadata.get(KEY, parameter.name): parameter.name for parameter in fields(declared)}


def recorded_keys(workload: Workload) -> dict[str, Any]:
    """Returns the keys for plans and histories. Of a table, such as `env`, only the names: values may be secrets."""
    values = {key: getattr(workload, name) for key, name in field_names(type(workload)).items()}
    return {key: _without_secrets(value) for key, value in values.items()}


def _without_secrets(value: object) -> object:
    if isinstance(value, Mapping):
        return sorted(value)
    if isinstance(value, tuple):
        return tuple(map(_with_hidden_command, value))
    return hide_secrets(value) if isinstance(value, str) else value


def _with_hidden_command(entry: object) -> object:
    """Hides the secrets in the `command` of a listed table, such as an entry of `expect`."""
    if isinstance(entry, Mapping) and isinstance(command := entry.get("command"), str):
        return {**entry, "command": hide_secrets(command)}
    return entry
