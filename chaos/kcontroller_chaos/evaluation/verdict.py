"""Computes the five-part verdict of a run (docs/verdicts.md). The run directory is enough, even that of a killed run."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from kcontroller_chaos.analysis.clients.analysis import analyse, has_records
from kcontroller_chaos.analysis.clients.write_availability import stuck_clients
from kcontroller_chaos.analysis.faults import applied_faults, attempts
from kcontroller_chaos.catalogue import load_catalogue
from kcontroller_chaos.catalogue.invariants import from_entries
from kcontroller_chaos.catalogue.limits import LIMITS
from kcontroller_chaos.checking import LIVENESS, InvariantEntry, Outcome
from kcontroller_chaos.compat.plain_names import matching_name, plain_name
from kcontroller_chaos.effects import LinkCut
from kcontroller_chaos.evaluation.cluster_states import fault_states
from kcontroller_chaos.evaluation.coverage import (
    OK,
    Plan,
    fault_shortfall,
    invariant_shortfall,
    operation_shortfall,
    operations,
    unchecked_notes,
    unexercised_notes,
)
from kcontroller_chaos.evaluation.documents import Operation, Part, Verdicts
from kcontroller_chaos.evaluation.figures import declared_figures, figures, record_figures, unmeasured
from kcontroller_chaos.evaluation.final_balance import final_brokers
from kcontroller_chaos.evaluation.host_trouble import Trouble, describe_troubles, host_trouble, unrelated_violations
from kcontroller_chaos.evaluation.known_failures import mark_known
from kcontroller_chaos.evaluation.limits import Measurements, check_limits
from kcontroller_chaos.evaluation.measuring import describe_figure, measure_plugin_figures
from kcontroller_chaos.evaluation.outcome import invariants_verdict, overall_verdict
from kcontroller_chaos.evaluation.plugin_calls import plugin_calls
from kcontroller_chaos.evaluation.recovery import SKIPPED, FaultRecord, elections, fault_records, recoveries
from kcontroller_chaos.evaluation.refusals import refusal_notes
from kcontroller_chaos.evaluation.respawns import respawn_notes, respawns
from kcontroller_chaos.evaluation.service_figures import (
    failover_figures,
    leader_failovers,
    respawn_figures,
    write_figures,
    write_notes,
)
from kcontroller_chaos.evaluation.timeline import timeline
from kcontroller_chaos.evaluation.windows import violation_start_us
from kcontroller_chaos.evaluation.work import completed_work
from kcontroller_chaos.figures import Figure
from kcontroller_chaos.history.operations import COMMAND
from kcontroller_chaos.history.read import History, import_txn_log, read_history
from kcontroller_chaos.history.rundir import RunDirectory, write_json
from kcontroller_chaos.history.schedule_file import SCHEDULE_HINT, read_actions
from kcontroller_chaos.history.transactions import ZOOKEEPER
from kcontroller_chaos.history.upgrade import SCHEMA
from kcontroller_chaos.invariants import Invariant, check_all, for_run, kcontroller_invariants
from kcontroller_chaos.znode_invariants.claimants import OneClaimant
from kcontroller_chaos.znode_invariants.failover import FailoverWithin
from kcontroller_chaos.znode_invariants.persistence import EphemeralBackWithin
from pytest_kcontroller.errors import KControllerError, UsageError
from pytest_kcontroller.model.history import (
    ClockStepped,
    LinkNote,
    RunAudited,
    RunEnded,
    RunFailed,
    RunStarted,
    RunTiming,
    WorkloadStarted,
)
from pytest_kcontroller.model.history.engine import describe_clock_step
from pytest_kcontroller.model.wording import inflect


def evaluate_run(
    run: Path, invariants: Sequence[Invariant] | None = None, plugin_figures: Sequence[Figure] = ()
) -> Verdicts:
    """Imports ZooKeeper's log, checks the invariants, and writes verdicts.json and timeline.json.

    `invariants` defaults to those that the run recorded (see `select_recorded`), and the figures are then those of the
    run's plugins. Raises UsageError if `run` is not a run directory, has a newer schema, or has an invalid line in its
    history or schedule.
    """
    directory = RunDirectory.open(run)
    log_error = None
    try:  # a simulated ZooKeeper writes its history itself and has no log to import
        if not (directory.history / f"{ZOOKEEPER}.jsonl").exists() or any(directory.zookeeper.rglob("log.*")):
            import_txn_log(run, directory.start)
    except (KControllerError, OSError, KeyError, ValueError) as error:
        log_error = str(error)
    history = read_history(directory.history, log_error=log_error)
    run_json = directory.read_run()
    if invariants is None:
        catalogue = load_catalogue(run_json.get("plugins", ()))
        available, plugin_figures = catalogue.invariants, plugin_figures or catalogue.figures
        invariants = select_recorded(directory, (*available, *from_entries(run_json.get("invariants", ()))))
    invariants = for_run(invariants, program=bool(run_json.get("system")))
    plan = Plan.of(_read_schedule(directory.schedule), run_json)
    verdicts = evaluate_history(history, plan, invariants, run=run_json, plugin_figures=plugin_figures)
    with noting_write_error(verdicts, run / "verdicts.json"):
        write_json(run / "verdicts.json", verdicts)
    with noting_write_error(verdicts, run / "timeline.json"):
        write_json(run / "timeline.json", timeline(history, verdicts))
    return verdicts


@contextmanager
def noting_write_error(verdicts: Verdicts, file: Path) -> Iterator[None]:
    """Turns an OSError into a note, because a file that cannot be written must not replace the verdict."""
    try:
        yield
    except OSError as error:
        verdicts["notes"].append(f"{file} could not be written: {error.strerror}")


def select_recorded(directory: RunDirectory, available: Sequence[Invariant]) -> tuple[Invariant, ...]:
    """Returns the invariants that the run was checked with, or all of `available` if it was never checked.

    An invariant that was added later may need events that the run did not record. Raises UsageError if a recorded
    invariant is missing, because a check without it could turn a violation into `held`.
    """
    recorded = directory.recorded_invariants()
    if recorded is None:
        return tuple(available)
    names = {one.name for one in available}
    # A plugin may have replaced a recorded invariant under its other name.
    recorded = tuple(name if name in names else matching_name(name, names.difference(recorded)) for name in recorded)
    if missing := sorted(set(recorded) - names - {limit.name for limit in LIMITS}):
        message = f"the run was checked with invariants that are not available: {', '.join(map(plain_name, missing))}"
        hint = "install the plugin that provides them, or remove verdicts.json to use the available ones"
        raise UsageError(message, where=str(directory.path / "verdicts.json"), hint=hint)
    return tuple(invariant for invariant in available if invariant.name in recorded)


def _read_schedule(path: Path) -> list[dict[str, Any]]:
    actions = list(read_actions(path)) if path.exists() else []
    for where, action in actions:
        if invalid := [name for name in ("id", "what") if not isinstance(action.get(name), str)]:
            raise UsageError(f"`{invalid[0]}` must be a string", where=where, hint=SCHEDULE_HINT)
    return [action for _, action in actions]


def evaluate_history(
    history: History,
    plan: Plan | None = None,
    invariants: Sequence[Invariant] | None = None,
    *,
    run: Mapping[str, Any] | None = None,
    plugin_figures: Sequence[Figure] = (),
) -> Verdicts:
    """Returns the content of verdicts.json.

    Without a `plan`, no fault or operation counts as missing. `invariants` defaults to the built-in ones. `run` is run.json,
    which has the campaign's `[[expected]]`, `[[invariants]]` and `[thresholds]`.
    """
    run, faults, admin, elected = run or {}, fault_records(history), operations(history), elections(history)
    errors = [str(event["error"]) for event in history.of(RunFailed)]
    unstarted = bool(errors) and not history.of(RunStarted)  # then the events so far prove nothing
    invariants = [cls() for cls in kcontroller_invariants()] if invariants is None else invariants
    entries = check_all(History(()) if unstarted else history, invariants)
    for entry in entries:
        if unstarted:
            entry.update({"verdict": Outcome.NEVER_EXERCISED, "seen": "the system did not start"})
    if unstarted:
        entries = _with_start_failures(entries, history, invariants)
    ended = bool(history.of(RunEnded) or errors) or history.tree is not None
    liveness = [e["verdict"] for e in entries if e["kind"] == LIVENESS and e["verdict"] != Outcome.NEVER_EXERCISED]
    converged = ended and set(liveness) == {Outcome.HELD}
    # The harness cannot tell when a user's program has recovered. Such a run has failovers instead.
    recovery = [] if run.get("system") else recoveries(history, faults, elected, converged=converged)
    measured = unmeasured() if run.get("system") else figures(history, recovery)
    measured |= declared_figures(history, program=bool(run.get("system")))
    records = analyse(history).counts if history.log_error is None and has_records(history) else None
    if records is None or any(event["name"] == COMMAND for event in history.of(WorkloadStarted)):
        measured |= write_figures(history)  # it reads all operations again
    measured |= {} if records is None else record_figures(records)
    failovers = leader_failovers(history, run) if run.get("system") and history.log_error is None else []
    respawned = respawns(history, run.get("system") or {})
    measured |= failover_figures(failovers)
    if (run.get("system") or {}).get("respawn") and history.of(RunStarted):
        measured |= respawn_figures(respawned)
    limits = check_limits(run, Measurements(history, measured, recovery, records, failovers))
    entries = sorted((*entries, *limits), key=lambda entry: entry["name"])
    for entry in entries:
        entry["began_us"] = violation_start_us(history, entry)
    requested = [] if unstarted else _requested_invariants(run)
    idle = unexercised_notes(entries, {name for names in requested for name in names})
    idle += [] if unstarted else unexercised_notes(limits, [entry["name"] for entry in limits])
    shortfall = "" if plan is None else invariant_shortfall(entries, requested, plan)
    applied = [fault for fault in faults if fault.applied_us is not None]
    unread = _explained_read_failure(history, errors, entries)
    troubles = host_trouble(history, entries)
    parts = {
        "injected": _injected_part(faults, plan, [] if unread else errors),
        "operations": _operations_part(admin, plan),
        "observed": _observed_part(faults, applied, troubles, entries),
        "invariants": _invariants_part(entries, len(history.txns), "; ".join((shortfall, *idle)) if shortfall else ""),
        "healed": _fault_part(faults, applied, lambda fault: fault.healed_us, ("not-healed",)),
    }
    if _only_unstarted_faults_failed(history, plan, faults, [] if unread else errors):
        _outrank(parts["injected"], [entry["name"] for entry in entries if entry["verdict"] == Outcome.VIOLATED])
    if unread and parts["operations"]["verdict"] == Outcome.HELD:  # so an `[[expected]]` violation does not pass either
        parts["operations"].update({"verdict": Outcome.UNKNOWN, "detail": f"no final read: {unread}"})
    if parts["operations"]["verdict"] == Outcome.HELD and (stuck := stuck_clients(history)):
        parts["operations"].update({"verdict": Outcome.UNKNOWN, "detail": stuck})
    states = fault_states(history, faults, elected, program=bool(run.get("system")))
    added, unmeasured_notes = measure_plugin_figures(history, plugin_figures)
    verdicts = Verdicts(
        schema=SCHEMA,
        overall=Outcome.UNKNOWN,
        ended=ended,
        parts=parts,
        transactions=len(history.txns),
        faults=[fault.entry(states.get((fault.id, fault.node))) for fault in faults],
        operations=admin,
        invariants=entries,
        elections=elected,
        recovery=recovery,
        figures=measured | added,  # the limits have used the built-in values, even if a plugin takes a name
        plugin_figures=[describe_figure(figure) for figure in plugin_figures],
        brokers=[] if run.get("system") else list(final_brokers(history)),
        work=completed_work(history),
        plugin_calls=plugin_calls(history),
        overloaded=[trouble.session for trouble in troubles if trouble.session],
        cut=list(history.cut),
        notes=[
            *(run.get("campaign") or {}).get("notes", ()),
            *refusal_notes(history),
            *respawn_notes(respawned),
            *write_notes(history, measured),
            *unmeasured_notes,
            *_clock_notes(history),
            *(() if records is None else analyse(history).notes),
            *_suspension_notes(history, invariants),
            *(_overrun_notes(history, plan) if plan is not None and run.get("system") else ()),
            *unchecked_notes(entries),
            *_link_notes(history),
            *(note for note in idle if note not in parts["invariants"]["detail"]),
        ],
        unexpected=Outcome.UNKNOWN,
        expected=[],
        lapsed=[],
        did_not_come=[],
    )
    if records is not None:
        verdicts["records"] = records
    if run.get("system"):
        verdicts["failovers"] = failovers
        verdicts["respawns"] = respawned
    verdicts["overall"] = overall_verdict(verdicts)
    mark_known(verdicts, run, shortfall, history, invariants)
    return verdicts


def _with_start_failures(
    entries: Sequence[InvariantEntry], history: History, invariants: Sequence[Invariant]
) -> list[InvariantEntry]:
    """Adds the violations which show that a bug of a node kept a simulated cluster from starting."""
    chosen = [one for one in invariants if one.name in ("no-internal-errors", "no-livelock") and history.of(RunAudited)]
    found = {entry["name"]: entry for entry in check_all(history, chosen) if entry["verdict"] == Outcome.VIOLATED}
    return list(({entry["name"]: entry for entry in entries} | found).values())


def _explained_read_failure(history: History, errors: Sequence[str], entries: Sequence[InvariantEntry]) -> str:
    """Returns the error of a failed final read if an invariant is violated: the system failed, not the environment.

    Any other failure of a workload aborts the run before `run.ended`.
    """
    only_final_read = bool(history.of(RunEnded)) and [event["of_workload"] for event in history.of(RunFailed)] == [True]
    violated = any(entry["verdict"] == Outcome.VIOLATED for entry in entries)
    return errors[0].partition("\n")[0] if only_final_read and violated else ""


def _requested_invariants(run: Mapping[str, Any]) -> list[list[str]]:
    """Returns the invariant names of each `[[invariants]]` entry. Only a user's program prints leadership claims."""
    return [
        [one.name for one in from_entries([entry]) if run.get("system") or not isinstance(one, OneClaimant)]
        for entry in run.get("invariants", ())
    ]


def _link_notes(history: History) -> list[str]:
    """Returns each note on links once, with the faults that it concerns."""
    faults_by_note: dict[str, list[str]] = {}
    for event in history.of(LinkNote):
        faults = faults_by_note.setdefault(event["why"], [])
        if event["fault"] not in faults:
            faults.append(event["fault"])
    return [f"{inflect(len(faults), 'fault')} {', '.join(faults)}: {note}" for note, faults in faults_by_note.items()]


def _clock_notes(history: History) -> list[str]:
    return [
        f"{describe_clock_step(event['step_us'])}, {event['since_us'] / 1e6:.3f} to "
        f"{event['until_us'] / 1e6:.3f} s into the run; no verdict or duration depends on it"
        for event in history.of(ClockStepped)
    ]


def _suspension_notes(history: History, invariants: Sequence[Invariant]) -> list[str]:
    """Names the checks that each fault without declared effects has suspended."""
    timed = [one for one in invariants if one.timed and history.of(RunTiming)]  # otherwise they did not run
    deadlines = [one for one in invariants if isinstance(one, FailoverWithin | EphemeralBackWithin)]
    names = sorted({one.name for one in (*timed, *deadlines)})
    kinds = dict.fromkeys(fault.kind for fault in applied_faults(history) if names and not fault.declared)
    return [
        f"the fault {kind} declares no effects, so it suspended {', '.join(names)} while it lasted; "
        "define its `declared_effects` to keep them running"
        for kind in kinds
    ]


def _overrun_notes(history: History, plan: Plan) -> list[str]:
    """Names the cuts that lasted much longer than planned. A service may rightly react to the longer one."""
    return [
        f"{fault} lasted longer than its `duration_s` of {planned_us / 1e6:g} s, because it was observed late"
        for fault in applied_faults(history)
        if fault.has(LinkCut)
        and (planned_us := plan.durations_us.get(fault.fault or "")) is not None
        and fault.evidence is not None
        and fault.to_us - fault.applied_us > 2 * planned_us + 1_000_000
    ]


def _injected_part(faults: Sequence[FaultRecord], plan: Plan | None, errors: Sequence[str]) -> Part:
    unrequested = [] if plan is None else [name for name in plan.faults if all(name != fault.id for fault in faults)]
    part = _fault_part(faults, faults, lambda fault: fault.applied_us, ("not-applied",), unrequested)
    if plan is not None:
        part["of"] = len(set(plan.faults))
    if errors:
        part.update({"verdict": Outcome.ENVIRONMENT, "detail": "the cluster failed: " + errors[-1].partition("\n")[0]})
    elif part["verdict"] == Outcome.HELD and plan is not None and (shortfall := fault_shortfall(faults, plan)):
        part.update({"verdict": Outcome.UNKNOWN, "detail": shortfall})
    return part


def _operations_part(entries: Sequence[Operation], plan: Plan | None) -> Part:
    shortfall = "" if plan is None else operation_shortfall(entries, plan)
    count = sum(entry["status"] == OK for entry in entries)
    total = len(entries if plan is None else plan.operations)
    return Part(verdict=Outcome.UNKNOWN if shortfall else Outcome.HELD, count=count, of=total, detail=shortfall)


def _only_unstarted_faults_failed(
    history: History, plan: Plan | None, faults: Sequence[FaultRecord], errors: Sequence[str]
) -> bool:
    """Whether each fault that was not applied lacked its target or trigger, and so did nothing to the cluster."""
    idle = {one.fault for one in attempts(history) if one.declared and not (one.fired or one.nodes or one.effects)}
    failed = {fault.id for fault in faults if fault.applied_us is None and fault.status != SKIPPED}
    unrequested = set(() if plan is None else plan.faults) - {fault.id for fault in faults}
    return not errors and failed | unrequested <= idle


def _outrank(part: Part, violated: list[str]) -> None:
    if part["verdict"] == Outcome.ENVIRONMENT and violated:
        part["outranked_by"] = violated


def _observed_part(
    faults: Sequence[FaultRecord],
    applied: Sequence[FaultRecord],
    troubles: Sequence[Trouble],
    entries: Sequence[InvariantEntry],
) -> Part:
    part = _fault_part(faults, applied, lambda fault: fault.observed_us, ("not-observed", "not-lasting"))
    if troubles:
        unobserved = part["detail"]
        detail = "; ".join(filter(None, (unobserved, describe_troubles(troubles))))
        part.update({"verdict": Outcome.ENVIRONMENT, "detail": detail})
        _outrank(part, [] if unobserved else unrelated_violations(entries, troubles))
    return part


def _fault_part(
    faults: Sequence[FaultRecord],
    due: Sequence[FaultRecord],
    step_us: Callable[[FaultRecord], int | None],
    failures: tuple[str, ...],
    unrequested: Sequence[str] = (),
) -> Part:
    """Evaluates one step, such as injection, for the faults in `due`. `failures` are the step's failure statuses."""
    missing = [*(fault.id for fault in due if step_us(fault) is None and fault.status != SKIPPED), *unrequested]
    kinds = {fault.id: f"{fault.kind}:{fault.mode}" if fault.mode else fault.kind for fault in faults}
    names = ", ".join(f"{name} ({kinds.get(name, 'never requested')})" for name in dict.fromkeys(missing))
    problems = [f"{step}: {why}" for fault in faults for step, why in fault.problems if step in failures]
    detail = "; ".join(filter(None, (names, *problems)))
    count = len({fault.id for fault in faults if step_us(fault) is not None})
    total = len({fault.id for fault in due})
    return Part(verdict=Outcome.ENVIRONMENT if detail else Outcome.HELD, count=count, of=total, detail=detail)


def _invariants_part(entries: Sequence[InvariantEntry], transactions: int, shortfall: str) -> Part:
    verdict = invariants_verdict(entries, transactions)
    detail = "; ".join(f"{e['name']}: {e['seen']}" for e in entries if e["verdict"] == verdict != Outcome.HELD)
    if verdict == Outcome.HELD and shortfall:
        verdict = Outcome.UNKNOWN
        detail = shortfall
    elif verdict == Outcome.UNKNOWN and not detail:
        detail = "no invariant had anything to check" if transactions else "ZooKeeper's log has no transaction"
    exercised = sum(entry["verdict"] != Outcome.NEVER_EXERCISED for entry in entries)
    return Part(verdict=verdict, count=exercised, of=len(entries), detail=detail)
