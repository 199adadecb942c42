"""Decides each of the five parts of a verdict (docs/4-internals/verdicts.md). outcome.py combines them."""

from collections.abc import Callable, Sequence

from kcontroller_chaos.analysis.clients.applications.exited_consumers import exited_consumer
from kcontroller_chaos.analysis.clients.applications.unchecked import unchecked_application
from kcontroller_chaos.analysis.clients.programs.write_availability import stuck_clients
from kcontroller_chaos.analysis.faults import all_attempts
from kcontroller_chaos.checking import InvariantEntry, Outcome
from kcontroller_chaos.evaluation.coverage import (
    OK,
    Plan,
    choice_shortfall,
    fault_shortfall,
    operation_shortfall,
    overlap_shortfall,
)
from kcontroller_chaos.evaluation.documents import Operation, Part
from kcontroller_chaos.evaluation.host_trouble import Trouble, describe_troubles, unrelated_violations
from kcontroller_chaos.evaluation.outcome import invariants_verdict
from kcontroller_chaos.evaluation.recovery import SKIPPED, FaultRecord
from kcontroller_chaos.history.read import Event, History
from pytest_kcontroller.model.history import RunEnded, RunFailed


def injected_part(
    history: History, faults: Sequence[FaultRecord], plan: Plan | None, entries: Sequence[InvariantEntry]
) -> Part:
    """Whether the cluster ran, and the planned faults were applied."""
    requested = {fault.id for fault in faults}
    planned = () if plan is None else plan.faults
    unrequested = [name for name in planned if name not in requested]
    part = _fault_part(faults, faults, lambda fault: fault.applied_us, ("not-applied",), unrequested)
    if plan is not None:
        part["of"] = len(set(planned))

    failures = history.of(RunFailed)
    if failures and not _explained_read_failure(history, entries):
        part.update({"verdict": Outcome.ENVIRONMENT, "detail": f"the cluster failed: {_error_line(failures[-1])}"})
    elif part["verdict"] == Outcome.ENVIRONMENT:
        violated = _violated(entries)
        if violated and _only_unstarted_faults_failed(history, faults, unrequested):
            part["outranked_by"] = violated
    elif plan is not None:
        shortfall = fault_shortfall(faults, plan)
        if shortfall:
            part.update({"verdict": Outcome.UNKNOWN, "detail": shortfall})
    return part


def operations_part(
    history: History, admin: Sequence[Operation], plan: Plan | None, entries: Sequence[InvariantEntry]
) -> Part:
    """Whether enough admin operations succeeded, and the clients and the chosen selectors did their work."""
    detail = "" if plan is None else operation_shortfall(admin, plan)
    read_failure = _explained_read_failure(history, entries)
    if not detail and read_failure:  # so an `[[expected]]` violation does not pass either
        detail = f"no final read: {read_failure}"
    if not detail:
        detail = stuck_clients(history) or exited_consumer(history)
    if not detail and plan is not None and plan.on_brokers:
        detail = unchecked_application(history, plan.may_be_unused, is_drill=plan.is_drill)
    if not detail and plan is not None:
        detail = overlap_shortfall(history, plan) or choice_shortfall(history, plan)

    count = sum(operation["status"] == OK for operation in admin)
    total = len(admin if plan is None else plan.operations)
    return Part(verdict=Outcome.UNKNOWN if detail else Outcome.HELD, count=count, of=total, detail=detail)


def observed_part(
    faults: Sequence[FaultRecord], troubles: Sequence[Trouble], entries: Sequence[InvariantEntry]
) -> Part:
    """Whether each applied fault took effect, and the host added no trouble of its own."""
    part = _fault_part(faults, _applied(faults), lambda fault: fault.observed_us, ("not-observed", "not-lasting"))
    if not troubles:
        return part

    if part["verdict"] == Outcome.ENVIRONMENT:
        part["detail"] += f"; {describe_troubles(troubles)}"
    else:
        part.update({"verdict": Outcome.ENVIRONMENT, "detail": describe_troubles(troubles)})
        if unrelated := unrelated_violations(entries, troubles):
            part["outranked_by"] = unrelated
    return part


def invariants_part(
    entries: Sequence[InvariantEntry], transactions: int, shortfall: str, unexercised: Sequence[str]
) -> Part:
    """`shortfall` explains why too few invariants were exercised, and the notes in `unexercised` name the others."""
    verdict = invariants_verdict(entries, transactions)
    detail = ""
    if verdict != Outcome.HELD:
        detail = "; ".join(f"{entry['name']}: {entry['seen']}" for entry in entries if entry["verdict"] == verdict)
    elif shortfall:
        verdict = Outcome.UNKNOWN
        detail = "; ".join((shortfall, *unexercised))
    if verdict == Outcome.UNKNOWN and not detail:
        detail = "no invariant had anything to check" if transactions else "ZooKeeper's log has no transaction"

    exercised = sum(entry["verdict"] != Outcome.NEVER_EXERCISED for entry in entries)
    return Part(verdict=verdict, count=exercised, of=len(entries), detail=detail)


def healed_part(faults: Sequence[FaultRecord]) -> Part:
    """Whether each applied fault was healed."""
    return _fault_part(faults, _applied(faults), lambda fault: fault.healed_us, ("not-healed",))


def without_status(part: str, detail: str) -> str:
    """Removes the faults' status from the detail of a part where it only repeats the part's name."""
    status = "not-applied" if part == "injected" else f"not-{part}"
    return detail.replace(f"; {status}: ", ": ", 1).replace(f"{status}: ", "")


def _fault_part(
    faults: Sequence[FaultRecord],
    due: Sequence[FaultRecord],
    step_us: Callable[[FaultRecord], int | None],
    failures: tuple[str, ...],
    unrequested: Sequence[str] = (),
) -> Part:
    """Evaluates one step, such as injection, for the faults in `due`. `failures` are the step's failure statuses."""
    missing = [fault.id for fault in due if step_us(fault) is None and fault.status != SKIPPED]
    missing += unrequested
    kinds = {fault.id: f"{fault.kind}:{fault.mode}" if fault.mode else fault.kind for fault in faults}
    names = ", ".join(f"{name} ({kinds.get(name, 'never requested')})" for name in dict.fromkeys(missing))
    problems = [f"{step}: {why}" for fault in faults for step, why in fault.problems if step in failures]
    detail = "; ".join(filter(None, (names, *problems)))

    count = len({fault.id for fault in faults if step_us(fault) is not None})
    total = len({fault.id for fault in due})
    return Part(verdict=Outcome.ENVIRONMENT if detail else Outcome.HELD, count=count, of=total, detail=detail)


def _only_unstarted_faults_failed(history: History, faults: Sequence[FaultRecord], unrequested: Sequence[str]) -> bool:
    """Whether each fault that was not applied lacked its target or trigger, and so did nothing to the cluster."""
    idle = {
        attempt.fault
        for attempt in all_attempts(history)
        if attempt.declared and not (attempt.fired or attempt.nodes or attempt.effects)
    }
    failed = {fault.id for fault in faults if fault.applied_us is None and fault.status != SKIPPED}
    return failed.union(unrequested) <= idle


def _explained_read_failure(history: History, entries: Sequence[InvariantEntry]) -> str:
    """Returns the error of a failed final read if an invariant is violated: the system failed, not the environment.

    Any other failure of a workload aborts the run before `run.ended`.
    """
    failures = history.of(RunFailed)
    only_final_read = history.of(RunEnded) and len(failures) == 1 and failures[0]["of_workload"]
    return _error_line(failures[0]) if only_final_read and _violated(entries) else ""


def _error_line(failure: Event) -> str:
    return str(failure["error"]).partition("\n")[0]


def _applied(faults: Sequence[FaultRecord]) -> list[FaultRecord]:
    return [fault for fault in faults if fault.applied_us is not None]


def _violated(entries: Sequence[InvariantEntry]) -> list[str]:
    return [entry["name"] for entry in entries if entry["verdict"] == Outcome.VIOLATED]
