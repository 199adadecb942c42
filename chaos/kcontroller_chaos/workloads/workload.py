"""The base class of all workloads."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import ClassVar

from kcontroller_chaos.injection import KeyProblem
from kcontroller_chaos.workloads.process import Process
from pytest_kcontroller.cluster.capabilities import Capability
from pytest_kcontroller.model.cluster import TopicPartition

STOP_S = 10.0


@dataclass(frozen=True, kw_only=True)
class Workload(ABC):
    """Base class of all workloads. Its dataclass fields are the keys of its `[[workload]]` entry (see `parameter`).

    The engine calls `run` once for each process, concurrently. Instances are shared by runs, so keep state in `run`.
    """

    kind: ClassVar[str]
    """The workload's name in campaign files: lowercase letters, digits and underscores."""
    needs: ClassVar[tuple[Capability[object], ...]] = ()
    """The optional backend capabilities that the workload requires (`cluster.capabilities`)."""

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
