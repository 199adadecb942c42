"""The coverage of a hunt: which controller events, state transitions and active faults occurred together.

A worker reduces each run to a `RunCoverage`, which travels in its `RunSummary`. The hunt adds them up in a `Coverage`.
"""

from bisect import bisect_left
from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from importlib import import_module
from operator import itemgetter
from pkgutil import iter_modules
from typing import NamedTuple, TypedDict

from kcontroller_chaos.analysis.faults import applied_faults
from kcontroller_chaos.campaign.file import Campaign
from kcontroller_chaos.history.read import History
from pytest_kcontroller.controller import events
from pytest_kcontroller.controller.events.event import Event
from pytest_kcontroller.controller.probe import Step, transition_name
from pytest_kcontroller.controller.transitions import PARTITION_FROM, REPLICA_FROM, PartitionState, ReplicaState
from pytest_kcontroller.model.history import AdminOk

NOT_SIMULATED = {"AllocateProducerIds"}
"""The events that no campaign can reach, because only Apache Kafka's brokers trigger them."""


class Combination(NamedTuple):
    """A controller event, a transition that it attempted, and a fault that was active on any node at that time."""

    event: str
    transition: str
    """Such as `NewPartition->OnlinePartition`, or "" for the event itself."""
    fault: str
    """KIND or KIND:MODE, or "" if no fault was active."""


class RunCoverage(TypedDict):
    """What one run reached, as JSON values."""

    combinations: list[list[str]]
    faults: dict[str, bool]
    """Whether each fault of the campaign was applied."""
    admin_actions: dict[str, bool]
    """Whether each admin action of the campaign succeeded."""


@dataclass(slots=True)
class Coverage:
    """What the runs of a hunt reached. Each counter holds numbers of runs."""

    combinations: Counter[Combination] = field(default_factory=Counter)
    """The runs that reached each (event, transition, fault). An absent transition or fault is ""."""
    faults: Counter[str] = field(default_factory=Counter)
    """The runs that applied each fault of the campaign."""
    admin_actions: Counter[str] = field(default_factory=Counter)
    """The runs in which each admin action of the campaign succeeded."""

    def add(self, run: RunCoverage) -> None:
        """Counts one run."""
        self.combinations.update(map(Combination._make, run["combinations"]))
        self.faults.update({name: int(applied) for name, applied in run["faults"].items()})
        self.admin_actions.update({name: int(applied) for name, applied in run["admin_actions"].items()})

    @property
    def never_reached(self) -> dict[str, list[str]]:
        """Sorted names under `events`, `partition_transitions`, `replica_transitions`, `faults`, `admin_actions`."""
        transitions = {combination.transition for combination in self.combinations}
        return {
            "events": sorted(_event_names() - {combination.event for combination in self.combinations}),
            "partition_transitions": sorted(_transition_names(PARTITION_FROM) - transitions),
            "replica_transitions": sorted(_transition_names(REPLICA_FROM) - transitions),
            "faults": sorted(name for name, runs in self.faults.items() if not runs),
            "admin_actions": sorted(name for name, runs in self.admin_actions.items() if not runs),
        }


def run_coverage(campaign: Campaign, history: History, steps: Sequence[Step]) -> RunCoverage:
    """Combines the controllers' steps with the faults that were active: from `fault.applied` to `fault.healed`."""
    applied = [(fault.kind, fault.applied_us, fault.end_us) for fault in applied_faults(history)]
    combinations: set[tuple[str, str, str]] = set()
    without_fault = set(range(len(steps)))
    for fault, start_us, end_us in applied:
        first, end = (bisect_left(steps, t_us, key=itemgetter(0)) for t_us in (start_us, end_us))
        combinations.update((event, transition, fault) for _, event, transition in steps[first:end])
        without_fault.difference_update(range(first, end))
    combinations.update((steps[index][1], steps[index][2], "") for index in sorted(without_fault))
    faults = {fault for fault, _, _ in applied}
    succeeded = {event["action"] for event in history.of(AdminOk)}
    return {
        "combinations": [list(combination) for combination in sorted(combinations)],
        "faults": {name: name in faults for name in _fault_names(campaign)},
        "admin_actions": {name: name in succeeded for name in _admin_names(campaign)},
    }


def _fault_names(campaign: Campaign) -> list[str]:
    generated = map(campaign.catalogue.named, campaign.generator.faults if campaign.generator else ())
    return [_name(fault.kind, fault.mode) for fault in (*generated, *(type(spec.fault) for spec in campaign.faults))]


def _admin_names(campaign: Campaign) -> list[str]:
    return [
        *(campaign.generator.admin if campaign.generator else ()),
        *(spec.admin_action.kind for spec in campaign.workload),
    ]


def _name(kind: str, mode: str | None) -> str:
    return f"{kind}:{mode}" if mode else kind


def _transition_names(
    table: Mapping[PartitionState, Collection[str]] | Mapping[ReplicaState, Collection[str]],
) -> set[str]:
    return {transition_name(before, after) for after, origins in table.items() for before in sorted(origins)}


def _event_names() -> set[str]:
    modules = [import_module(module.name) for module in iter_modules(events.__path__, f"{events.__name__}.")]
    classes = (value for module in modules for value in vars(module).values() if isinstance(value, type))
    return {
        event_class.name for event_class in classes if issubclass(event_class, Event) and hasattr(event_class, "name")
    } - NOT_SIMULATED
