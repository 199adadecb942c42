"""Compares a controller's log with a recording, step by step, allowing for the deliberate differences.

A deliberate difference excuses a partition only at a step where its cause is present. If the two controllers then really
differ, the partition has diverged, and must do what the built-in controller does from there on. The same goes for what
follows from it.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace

from kcontroller_chaos.conformance.causes import SETTLING, Moment
from kcontroller_chaos.conformance.deliberate import DELIBERATE, Deliberate
from kcontroller_chaos.conformance.differences import Aspect, Difference, differences
from kcontroller_chaos.conformance.recordings import NO_RESPONSE, Entry, Recording
from kcontroller_chaos.conformance.situation import ELECTION, PLAN, Situation, partitions_of, topic_of
from pytest_kcontroller.zookeeper.znodes import topic_path


@dataclass(frozen=True, slots=True)
class Divergence:
    cause: Deliberate
    step: int


@dataclass(slots=True)
class Comparison:
    steps: int = 0
    """The number of steps that were compared."""
    differences: list[Difference] = field(default_factory=list)
    """Those of the first step that has any, except deliberate ones."""
    excused: dict[str, Divergence] = field(default_factory=dict)
    """The first deliberate difference of each scope (see `causes`)."""
    third_behaviour: bool = False
    """Whether `differences` are from the built-in controller, in a scope that has diverged from the recording."""
    unanswered: list[int] = field(default_factory=list)
    """The steps with a request to which neither controller responded."""
    situations: tuple[Situation, Situation, Situation] = field(default=(Situation(),) * 3, repr=False, compare=False)
    """After the last step: those of the recording, of the controller and of the built-in controller."""
    lasting: dict[str, Deliberate] = field(default_factory=dict, repr=False, compare=False)
    """The causes that stay present, by scope."""


def compare(
    recording: Recording, log: Sequence[Entry], builtin: Sequence[Entry] | None = None, start: Comparison | None = None
) -> Comparison:
    """`builtin` is the built-in controller's log of the scenario. Without it, a diverged scope is not compared.

    `start` is the result for the first steps of `log`. It must have no differences, and is not modified.
    """
    start = start or Comparison()
    result = replace(start, differences=[], excused=start.excused.copy(), unanswered=start.unanswered.copy())
    for number in range(start.steps, min(len(recording.scenario.steps), len(recording.log), len(log))):
        step = recording.scenario.steps[number]
        recorded = recording.log[number]
        actual = log[number]
        before = result.situations[:2]
        builtin_before = result.situations[2]
        after = (before[0].after(step, recorded), before[1].after(step, actual))
        moment = Moment(step, (recorded, actual), before, after)
        present = {scope: cause for cause in reversed(DELIBERATE) for scope in cause.scopes(moment)}
        result.lasting = {scope: cause for scope, cause in present.items() if cause.lasting} | result.lasting
        causes = {scope: excuse.cause for scope, excuse in result.excused.items() if scope not in (ELECTION, PLAN)}
        causes = _strongest(causes, result.lasting, present)
        causes = _strongest(causes, dict(_consequences(moment, causes, result)))
        found = differences(number, recorded, actual, before)
        for difference in found:
            if (scope := _excusing(difference, moment, causes)) is None:
                result.differences.append(difference)
            elif scope not in result.excused or result.excused[scope].cause is not causes[scope]:
                result.excused[scope] = Divergence(causes[scope], number)
        if builtin is not None and not result.differences and not actual.get("restless"):
            other = builtin[min(number, len(builtin) - 1)]  # it is shorter if it never settled
            if result.excused:
                from_builtin = differences(number, other, actual, (builtin_before, before[1]))
                result.differences = _within_excuses(from_builtin, found, moment, result)
                result.third_behaviour = bool(result.differences)
            builtin_before = builtin_before.after(step, other)
        if recorded["ans"] == actual["ans"] == NO_RESPONSE:
            result.unanswered.append(number)
        result.steps = number + 1
        result.situations = (*after, builtin_before)
        if result.differences:
            break
    return result


def _within_excuses(
    from_builtin: list[Difference], excused: list[Difference], moment: Moment, result: Comparison
) -> list[Difference]:
    """Returns the differences from the built-in controller in the results that the recording cannot check."""
    if any(difference.aspect is Aspect.SETTLING for difference in (*excused, *from_builtin)):
        return from_builtin
    subjects = {difference.what for difference in excused}
    diverged = {
        scope: excuse.cause
        for scope, excuse in result.excused.items()
        if excuse.cause.only is None and scope not in (ELECTION, PLAN)
    }
    return [
        difference
        for difference in from_builtin
        if difference.what in subjects or _excusing(difference, moment, diverged)
    ]


def _strongest(*tables: dict[str, Deliberate]) -> dict[str, Deliberate]:
    """Merges tables of causes. The first cause of a scope stays, unless it excuses only some differences."""
    merged: dict[str, Deliberate] = {}
    for scope, cause in (pair for table in tables for pair in table.items()):
        if scope not in merged or (merged[scope].only is not None and cause.only is None):
            merged[scope] = cause
    return merged


def _consequences(
    moment: Moment, causes: dict[str, Deliberate], result: Comparison
) -> Iterator[tuple[str, Deliberate]]:
    """Yields the scopes that the step affects through a scope that has diverged or may diverge."""
    kind = moment.step[0]
    whole = {scope: cause for scope, cause in causes.items() if cause.only is None}
    for name in (name for side in (*moment.before, *moment.after) for name in side.requests.get(PLAN, ())):
        if cause := whole.get(name) or whole.get(topic_path(topic_of(name))):
            yield PLAN, cause
    request = {"elect": ELECTION, "reassign": PLAN}.get(kind)
    if request in result.excused and (request in moment.before[0].requests) != (request in moment.before[1].requests):
        for scope in (request, *partitions_of(moment.step)):  # only one controller gets this request
            yield scope, result.excused[request].cause
    for name, cause in whole.items():
        if name in result.excused and any(topic_of(name) in side.deleting for side in moment.after):
            yield topic_path(topic_of(name)), cause
        elif kind == "delete" and name in result.excused and topic_of(name) == moment.step[1]:
            yield topic_path(moment.step[1]), cause


def _excusing(difference: Difference, moment: Moment, causes: dict[str, Deliberate]) -> str | None:
    """Returns the scope that excuses a difference, if any."""
    scopes = [topic_path(difference.topic) if difference.topic else "", difference.partition, difference.path]
    if difference.aspect is Aspect.SETTLING:
        killed = 1 if moment.step[0] == "kill" else 0  # it is restarted only once there is a new controller
        crashed = len(moment.entries[1].get("exited", ())) > killed
        scopes = [] if difference.recorded or crashed else [SETTLING]
    elif difference.aspect is Aspect.RESPONSE:
        scopes = _scopes_of_response(difference, moment)
    elif difference.aspect is Aspect.REWRITES:
        scopes += [name for name in moment.after[0].assignments if topic_of(name) == difference.topic]
    for scope in scopes:
        if (cause := causes.get(scope)) is not None and (cause.only is None or cause.only(difference)):
            return scope
    return None


def _scopes_of_response(difference: Difference, moment: Moment) -> list[str]:
    step = moment.step
    if step[0] in ("elect", "reassign"):
        blocked = "NodeExistsError" in (difference.recorded, difference.actual)
        return [ELECTION if step[0] == "elect" else PLAN] if blocked else []
    if step[0] in ("isr", "alter"):
        return [*partitions_of(step), topic_path(step[1])]
    return [topic_path(step[1])] if step[0] in ("create", "extend", "delete") else []
