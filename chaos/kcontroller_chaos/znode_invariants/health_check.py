"""The invariant on a user's own health check. `runner.health_checks` runs the command and records its results."""

import re
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field, replace
from itertools import count
from typing import Any

from kcontroller_chaos.analysis.faults import all_fault_periods
from kcontroller_chaos.analysis.intervals import seconds
from kcontroller_chaos.checking import LIVENESS, Verdict
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants import Invariant
from kcontroller_chaos.znode_invariants.invariant import ZnodeInvariant, parameter
from pytest_kcontroller.cluster.program.command import separator_problem
from pytest_kcontroller.model.history import HealthChecked
from pytest_kcontroller.utils.secret_values import hide_secrets

WITHIN_S = 30.0
_ID = re.compile(r"[A-Za-z0-9_-]{0,100}")


@dataclass(kw_only=True, eq=False)
class HealthyAfterHealing(ZnodeInvariant):
    """Your command exits with status 0 before the first fault, after the last healing, and at the end."""

    rule = "healthy-after-healing"
    kind = LIVENESS
    expected = "the health check passes again after all faults are healed"
    source = "the exit status of your command"
    command: str = parameter(..., "the health check's command line, split as by a shell but not run in one")
    within_s: float = parameter(WITHIN_S, "how long the command is retried", unit="s", least=0.1)
    env: Mapping[str, str] = field(
        default_factory=dict, repr=False, metadata={"help": "additional environment variables"}
    )
    directory: str = parameter("", "working directory; empty means that of `[system]`, or else the current one")
    id: str = parameter("", "tells several checks apart, as in healthy-after-healing(ID); by default a number from 2")

    def __post_init__(self) -> None:
        self.name = f"{self.rule}({self.id})" if self.id else self.rule

    @property
    def parameters(self) -> dict[str, Any]:
        """Omits `env`, which may have secrets."""
        command = hide_secrets(self.command)
        return {"command": command, "within_s": self.within_s, "directory": self.directory, "id": self.id}

    def parameter_error(self) -> tuple[str, str, str] | None:
        if not isinstance(self.command, str):
            return "command", f"{self.command!r} is not a string", "write the command line as one string"
        if problem := separator_problem(self.command):  # the check would hold without its later commands
            return "command", *problem
        if not isinstance(self.id, str) or not _ID.fullmatch(self.id):
            return "id", f"{self.id!r} is not a valid id", "use up to 100 letters, digits and hyphens"
        return None

    def check(self, history: History) -> Verdict:
        results = [event for event in history.of(HealthChecked) if event["invariant"] == self.name]
        if not results or not results[-1]["after_healing"]:
            return Verdict.unknown("the run ended before the health check after healing had a result")

        result = results[-1]  # a test may check several times
        if result.get("provisional"):
            return Verdict.unknown("the health check passed after healing, but the run ended before it ran again")
        for period in all_fault_periods(history):
            if period.fault is not None and period.end_us > result["since_us"]:
                return Verdict.unknown(f"the fault {period.fault} was not healed before the health check")
        if result["status"] == 0:
            return Verdict.of(1)
        witness = {"t_us": result["t_us"], "status": result["status"], "log": result["log"]}
        where = "after healing"
        if len(results) > 1 and results[-2].get("provisional"):
            where = f"at the end, although it had passed after healing, at {seconds(results[-2]['t_us'])}"
        return Verdict.violated(1, seen=result["problem"], where=where, witness=witness)


def health_checks_in(invariants: Iterable[Invariant]) -> tuple[HealthyAfterHealing, ...]:
    return tuple(invariant for invariant in invariants if isinstance(invariant, HealthyAfterHealing))


def named_apart[T: Invariant](invariant: T, names: Collection[str]) -> T:
    """Gives a health check without an `id` a number, if its name is among `names`. Other invariants stay as they are."""
    if not isinstance(invariant, HealthyAfterHealing) or invariant.id or invariant.name not in names:
        return invariant
    numbered = (replace(invariant, id=str(number)) for number in count(2))
    return next(check for check in numbered if check.name not in names)
