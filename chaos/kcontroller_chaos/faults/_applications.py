"""The base class of the faults that only a workload can have. runner/application_faults.py has their steps."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import ClassVar

from kcontroller_chaos.effects import Effect
from kcontroller_chaos.faults import Fault
from kcontroller_chaos.injection import Evidence, Injection
from pytest_kcontroller.cluster.capabilities import CLIENT_RELAY
from pytest_kcontroller.errors import EnvironmentFailure


@dataclass(frozen=True, slots=True, kw_only=True)
class ApplicationFault(Fault):
    needs = (CLIENT_RELAY,)
    workload_kind: ClassVar[str] = "command"
    """The kind of workload that it targets, by default the first of them."""

    def declared_effects(self) -> Sequence[Effect]:
        return ()

    async def inject(self, on: Injection) -> None:
        raise EnvironmentFailure(f"{self.kind} needs a campaign's workload as its target")

    async def observe(self, on: Injection) -> Evidence:
        raise EnvironmentFailure(f"{self.kind} needs a campaign's workload as its target")
