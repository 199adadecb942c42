"""What a log says about its cluster after the steps so far."""

from dataclasses import dataclass, field
from typing import Any

from kcontroller_chaos.conformance.recordings import Entry, Step
from pytest_kcontroller.model.cluster import Assignment
from pytest_kcontroller.zookeeper.znodes import DELETE_TOPICS, TOPICS, parse_state_path

ELECTION = "/admin/preferred_replica_election"
PLAN = "/admin/reassign_partitions"


def topic_of(partition: str) -> str:
    return partition.rpartition("-")[0]


def partitions_of(step: Step) -> list[str]:
    """Returns the partitions that a step names, such as `t0-1`."""
    if step[0] in ("elect", "reassign", "move", "cancel"):
        return [f"{topic}-{partition}" for topic, partition, *_ in step[1]]
    return [f"{step[1]}-{step[2]}"] if step[0] in ("isr", "alter") else []


def assignments_in(topic: str, value: Any) -> dict[str, Assignment]:
    """Decodes a logged value of a topic znode. An invalid one has no partitions."""
    try:
        adding = value.get("adding_replicas", {})
        removing = value.get("removing_replicas", {})
        return {
            f"{topic}-{number}": Assignment(tuple(ids), tuple(adding.get(number, ())), tuple(removing.get(number, ())))
            for number, ids in value["partitions"].items()
        }
    except AttributeError, KeyError, TypeError:
        return {}


@dataclass(frozen=True, slots=True)
class Situation:
    assignments: dict[str, Assignment] = field(default_factory=dict)
    states: dict[str, dict[str, Any]] = field(default_factory=dict)
    """The state znode of each partition that has one."""
    unavailable: frozenset[int] = frozenset()
    """The stubs that are stopped or shutting down."""
    stopped: frozenset[int] = frozenset()
    requests: dict[str, list[str]] = field(default_factory=dict)
    """The partitions for which ELECTION and PLAN were created, while these znodes exist."""
    election_failed: bool = False
    """Whether the latest election named a partition that never had a leader."""
    deleting: tuple[str, ...] = ()
    """The topics that are marked for deletion."""

    def after(self, step: Step, entry: Entry) -> Situation:
        kind = step[0]
        succeeded = not isinstance(entry["ans"], str)
        assignments = dict(self.assignments)
        states = dict(self.states)
        requests = dict(self.requests)
        if kind == "create" and succeeded:
            assignments |= {f"{step[1]}-{number}": Assignment(tuple(ids)) for number, ids in enumerate(step[2])}
        if kind in ("elect", "reassign") and succeeded:
            requests[ELECTION if kind == "elect" else PLAN] = partitions_of(step)
        for path, values in entry["znodes"].items():
            if (tp := parse_state_path(path)) is None:
                assignments |= assignments_in(path.rpartition("/")[2], values[-1])
            elif isinstance(values[-1], dict) and isinstance(values[-1].get("isr"), list):
                states[str(tp)] = values[-1]
            else:
                states.pop(str(tp), None)
        topics = entry["nodes"].get(TOPICS, ())
        admin = entry["nodes"].get("/admin", ())
        stopped = set(self.stopped)
        unavailable = set(self.unavailable)
        if kind in ("start", "bounce", "rack"):
            stopped = stopped - {step[1]}
            unavailable = unavailable - {step[1]}
        elif kind in ("stop", "shutdown"):
            stopped = stopped | ({step[1]} if kind == "stop" else set())
            unavailable = unavailable | {step[1]}
        elif kind in ("depose", "kill"):  # only the controller's memory has the controlled shutdowns
            unavailable = stopped
        return Situation(
            {name: assignment for name, assignment in assignments.items() if topic_of(name) in topics},
            states,
            frozenset(unavailable),
            frozenset(stopped),
            {path: names for path, names in requests.items() if path.rpartition("/")[2] in admin},
            any(name in assignments and name not in states for name in partitions_of(step))
            if kind == "elect" and succeeded
            else self.election_failed,
            tuple(entry["nodes"].get(DELETE_TOPICS, ())),
        )
