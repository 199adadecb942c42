"""Recognises the causes of the deliberate differences. Each function yields the scopes that may differ at a step.

A scope is a partition such as `t0-1`, the path of a topic or of a request's znode, or SETTLING. Either side may be Kafka.
"""

from collections.abc import Iterator
from dataclasses import dataclass

from kcontroller_chaos.conformance.differences import Aspect, Difference
from kcontroller_chaos.conformance.recordings import Entry, Step
from kcontroller_chaos.conformance.situation import ELECTION, Situation, partitions_of, topic_of
from pytest_kcontroller.zookeeper.znodes import topic_path

SETTLING = "settling"
"""The scope of whether a controller settles."""
FAILOVERS = ("depose", "kill")
REQUESTS = ("reassign", "move", "cancel")


@dataclass(frozen=True, slots=True)
class Moment:
    """One step. Each pair has the recorded side first."""

    step: Step
    entries: tuple[Entry, Entry]
    before: tuple[Situation, Situation]
    after: tuple[Situation, Situation]

    @property
    def sides(self) -> Iterator[tuple[Situation, Situation]]:
        """The situation of each side before and after the step."""
        return zip(self.before, self.after, strict=True)


def election_without_state(moment: Moment) -> Iterator[str]:
    for before, after in moment.sides:
        if any(ELECTION in side.requests and side.election_failed for side in (before, after)):
            yield ELECTION
        if moment.step[0] in FAILOVERS and before.election_failed:  # the new controller repeats the election
            pending = before.requests.get(ELECTION, ())
            yield from pending
            if any(name in before.assignments and name not in after.states for name in pending):
                yield SETTLING


def deleted_while_moved(moment: Moment) -> Iterator[str]:
    if moment.step[0] == "delete":
        for side in moment.before:
            if any(
                topic_of(name) == moment.step[1] and assignment.reassigning
                for name, assignment in side.assignments.items()
            ):
                yield topic_path(moment.step[1])


def moved_without_state(moment: Moment) -> Iterator[str]:
    for before, after in moment.sides:
        for name in partitions_of(moment.step) if moment.step[0] in REQUESTS else ():
            if name not in before.states and after.assignments.get(name) != before.assignments.get(name):
                yield name


def failover_with_such_a_move(moment: Moment) -> Iterator[str]:
    for before in moment.before:
        stuck = any(
            assignment.reassigning and name not in before.states for name, assignment in before.assignments.items()
        )
        if stuck and moment.step[0] in FAILOVERS:
            yield SETTLING


def plan_with_duplicates(moment: Moment) -> Iterator[str]:
    if moment.step[0] == "reassign":
        yield from (f"{t}-{p}" for t, p, replicas in moment.step[1] if len(set(replicas)) < len(replicas))


def leader_dropped(moment: Moment) -> Iterator[str]:
    for name, before, dropped in _dropped_additions(moment):
        if before.states[name].get("leader") in dropped:
            yield name


def in_sync_replicas_dropped(moment: Moment) -> Iterator[str]:
    for name, before, dropped in _dropped_additions(moment):
        isr = before.states[name]["isr"]
        if all(replica in dropped for replica in [member for member in isr if member not in before.unavailable] or isr):
            yield name


def _dropped_additions(moment: Moment) -> Iterator[tuple[str, Situation, list[int]]]:
    """Yields the replicas that a reassignment was adding, and that the step's request has removed on one side."""
    for before, after in moment.sides:
        for name in partitions_of(moment.step) if moment.step[0] in REQUESTS else ():
            if name in before.states and name in before.assignments and name in after.assignments:
                replicas = after.assignments[name].replicas
                yield name, before, [replica for replica in before.assignments[name].adding if replica not in replicas]


def target_elected(moment: Moment) -> Iterator[str]:
    """One side has an unfinished reassignment, although an unclean election has just put its target into the ISR."""
    for before, after in moment.sides:
        for name, assignment in after.assignments.items():
            old, new = before.states.get(name), after.states.get(name)
            unclean = old and new and new.get("leader") not in (*old["isr"], -1)
            if new and unclean and assignment.reassigning and set(assignment.target) <= set(new["isr"]):
                yield name


def target_cannot_lead(moment: Moment) -> Iterator[str]:
    """One side has kept its leader, because the whole target is in sync but unavailable."""
    for after in moment.after:
        for name, assignment in after.assignments.items():
            state = after.states.get(name, {"isr": ()})
            waits = assignment.reassigning and state.get("leader") in assignment.removing
            if waits and set(assignment.target) <= after.unavailable.intersection(state["isr"]):
                yield name


def rejected_alter_partition(moment: Moment) -> Iterator[str]:
    match moment.entries[0]["ans"]:
        case ["alter", _, [[_, [[_, error, *_]]]]] if error:
            yield from partitions_of(moment.step)


def only_offline_replicas(difference: Difference) -> bool:
    recorded = difference.recorded
    actual = difference.actual
    if difference.aspect is not Aspect.METADATA or not (recorded and actual):
        return False
    return bool(recorded | {"offline": None} == actual | {"offline": None})
