"""Checks that enough of a run's plan happened. A run that tested nothing gets the verdict `unknown`, not `held`."""

from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from kcontroller_chaos.audit.auditors import controller_responses
from kcontroller_chaos.checking import InvariantEntry, Outcome
from kcontroller_chaos.evaluation.documents import Operation, Verdicts
from kcontroller_chaos.evaluation.plan_duration import EXECUTE_PLAN
from kcontroller_chaos.evaluation.recovery import SKIPPED, FaultRecord, fault_records
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.history import AdminFail, AdminInfo, AdminInvoke, AdminOk, PluginChosen, SelectorDiffered
from pytest_kcontroller.model.history.codes import Note, NoteCode
from pytest_kcontroller.zookeeper.znodes import REASSIGN_PARTITIONS

# An operation's statuses, named as in Jepsen.
OK = "ok"
"""It succeeded."""
FAIL = "fail"
"""It was rejected without effect."""
INFO = "info"
"""Its outcome is unknown."""
INVOKE = "invoke"
"""It is still pending."""
_STATUSES = {AdminInvoke.kind: INVOKE, AdminOk.kind: OK, AdminFail.kind: FAIL, AdminInfo.kind: INFO}
_LABELS = {FAIL: "rejected", INFO: "without a response", INVOKE: "still pending"}
MAX_REASONS = 5
_MAX_UNCHECKED = 3


@dataclass(frozen=True, slots=True, kw_only=True)
class Plan:
    """The action ids of a run's schedule, and its `[thresholds]`. `no_fault_reason` is why no fault could be generated."""

    faults: tuple[str, ...] = ()
    operations: tuple[str, ...] = ()
    no_fault_reason: str = ""
    faults_applied: int = 1
    operations_ok: int = 1
    invariants_exercised: int = 1
    choices_differed: int = 0
    fault_during_plan: bool = False
    """Whether a fault must be active during each `execute_plan`."""
    on_brokers: bool = False
    """Whether the nodes are brokers, so that the commands are under test."""
    may_be_unused: Collection[str] = ()
    is_drill: bool = False
    durations_us: Mapping[str, int] = field(default_factory=dict)
    """The `duration_s` of each fault that has one."""

    @classmethod
    def of(cls, actions: Iterable[Mapping[str, Any]], run: Mapping[str, Any]) -> Plan:
        """Builds the plan from the lines of schedule.jsonl and from run.json, which may be that of an older release."""
        listed = list(actions)
        thresholds = run.get("thresholds") or {}
        return cls(
            faults=tuple(action["id"] for action in listed if action["what"] == "fault"),
            operations=tuple(action["id"] for action in listed if action["what"] == "admin"),
            no_fault_reason=(run.get("schedule") or {}).get("no_room") or "",
            faults_applied=int(thresholds.get("faults_applied", 1)),
            operations_ok=int(thresholds.get("operations_ok", 1)),
            invariants_exercised=int(thresholds.get("invariants_exercised", 1)),
            choices_differed=int(thresholds.get("choices_differed", 0)),
            fault_during_plan=bool((run.get("defaults") or {}).get("fault_during_plan")),
            on_brokers=not run.get("system"),
            may_be_unused=(run.get("campaign") or {}).get("may_be_unused", ()),
            is_drill="drill" in (run.get("campaign") or {}),
            durations_us={
                action["id"]: action["duration_us"] for action in listed if type(action.get("duration_us")) is int
            },
        )


def operations(history: History) -> list[Operation]:
    """Returns one entry per admin action, in order of invocation."""
    by_id: dict[str, Operation] = {}
    for event in history.of(AdminInvoke, AdminOk, AdminFail, AdminInfo):
        why = str(event.get("error", "")).partition("\n")[0]
        by_id[event["op"]] = Operation(id=event["op"], action=event["action"], status=_STATUSES[event["kind"]], why=why)
    return list(by_id.values())


def fault_shortfall(faults: Sequence[FaultRecord], plan: Plan) -> str:
    """Explains why too few faults were applied. Returns an empty string if there were enough."""
    nothing_planned = not (plan.faults or plan.operations or plan.no_fault_reason)
    if nothing_planned and (plan.faults_applied > 0 or plan.operations_ok > 0):
        return "the campaign has no faults and no operations, so nothing was tested"
    if not plan.faults:
        return plan.no_fault_reason if plan.faults_applied > 0 else ""

    applied = len({fault.id for fault in faults if fault.applied_us is not None})
    if applied >= plan.faults_applied:
        return ""
    skipped = [_skip_reason(fault) for fault in faults if fault.status == SKIPPED]
    count = f"{applied} of {len(plan.faults)} faults were applied{_threshold_note(plan.faults_applied)}"
    return f"{count}: {_format_reasons('skipped', skipped)}" if skipped else count


def operation_shortfall(entries: Sequence[Operation], plan: Plan) -> str:
    """Explains why too few operations succeeded. Returns an empty string if there were enough."""
    unfinished = [entry for entry in entries if entry["action"] == EXECUTE_PLAN and entry["status"] != OK]
    if unfinished:
        return "; ".join(
            f"the plan of {entry['id']} did not finish: {entry['why'] or _LABELS[INVOKE]}" for entry in unfinished
        )

    succeeded = sum(entry["status"] == OK for entry in entries)
    if not plan.operations or succeeded >= plan.operations_ok:
        return ""
    count = f"{succeeded} of {len(plan.operations)} operations succeeded{_threshold_note(plan.operations_ok)}"
    return "; ".join((count, *describe_unsuccessful(entries)))


def overlap_shortfall(history: History, plan: Plan) -> str:
    """Names an `execute_plan` that finished without meeting a fault. Returns an empty string if there is none."""
    if not (plan.fault_during_plan and plan.faults and plan.faults_applied):
        return ""
    starts_us = {event["op"]: event["t_us"] for event in history.of(AdminInvoke) if event["action"] == EXECUTE_PLAN}
    for event in history.of(AdminOk):
        if event["op"] not in starts_us:
            continue
        start_us = starts_us[event["op"]]
        end_us = event["t_us"]
        if not any(_was_active(fault, start_us, end_us) for fault in fault_records(history)):
            return (
                f"no fault was active during the plan of {event['op']}, which took {(end_us - start_us) / 1e6:.2f} s; "
                f'start a fault with `when = "znode.created:{REASSIGN_PARTITIONS}"`, '
                "or set `fault_during_plan = false` in [campaign]"
            )
    return ""


def _was_active(fault: FaultRecord, start_us: int, end_us: int) -> bool:
    if fault.applied_us is None or fault.applied_us > end_us:
        return False
    return fault.healed_us is None or fault.healed_us >= start_us


def choice_shortfall(history: History, plan: Plan) -> str:
    """Explains why the chosen selectors had too little effect. Returns an empty string if they had enough."""
    if not plan.choices_differed:
        return ""
    chosen = {event["plugin"] for event in history.of(PluginChosen) if event["reason"] is not None}
    differed = sum(1 for _ in history.rows(SelectorDiffered))
    if not chosen or differed >= plan.choices_differed:
        return ""
    names = " and ".join(sorted(chosen))
    return (
        f"{differed} of the choices of {names} differed from the built-in rule's, and `thresholds.choices_differed` "
        f"requires {plan.choices_differed}; check the selector's options, and that the campaign causes its elections"
    )


def invariant_shortfall(entries: Sequence[InvariantEntry], requested: Sequence[Collection[str]], plan: Plan) -> str:
    """Explains why too few `[[invariants]]` were exercised. `requested` has the invariant names of each of them."""
    exercised = {entry["name"] for entry in entries if entry["verdict"] != Outcome.NEVER_EXERCISED}
    count = sum(not exercised.isdisjoint(names) for names in requested)
    if not requested or count >= plan.invariants_exercised:
        return ""
    note = _threshold_note(plan.invariants_exercised)
    return f"{count} of the campaign's {len(requested)} `[[invariants]]` had anything to check{note}"


def unexercised_notes(entries: Iterable[InvariantEntry], requested: Collection[str]) -> list[str]:
    """Returns a note if requested invariants had nothing to check, for example because of a misspelt path."""
    idle = [entry for entry in entries if entry["verdict"] == Outcome.NEVER_EXERCISED and entry["name"] in requested]
    if not idle:
        return []
    reasons = (f"{entry['name']} ({entry['seen'].removeprefix('nothing to check: ')})" for entry in idle)
    text = f"{Outcome.NEVER_EXERCISED}: {'; '.join(reasons)}"
    return [Note(NoteCode.NEVER_EXERCISED, text, [entry["name"] for entry in idle])]


def unchecked_notes(entries: Iterable[InvariantEntry]) -> list[str]:
    """Returns a note for each list of partitions, nodes or periods that invariants did not cover."""
    names: dict[tuple[str, ...], list[str]] = {}
    for entry in entries:
        if unchecked := tuple(entry.get("unchecked", ())):
            names.setdefault(unchecked, []).append(entry["name"])

    notes = []
    for unchecked, invariants in names.items():
        note = f"not checked by {', '.join(invariants)}: {'; '.join(unchecked[:_MAX_UNCHECKED])}"
        if len(unchecked) > _MAX_UNCHECKED:
            note += f"; and {len(unchecked) - _MAX_UNCHECKED:,} more"
        notes.append(Note(NoteCode.UNCHECKED_RESPONSES, note) if invariants == [controller_responses.NAME] else note)
    return notes


def untested_reason(verdicts: Verdicts) -> str:
    """Explains an `unknown` verdict whose only cause is that too little was tested. Otherwise returns an empty string."""
    undecided = any(entry["verdict"] == Outcome.UNKNOWN for entry in verdicts["invariants"]) or not verdicts["ended"]
    if verdicts["unexpected"] != Outcome.UNKNOWN or undecided:
        return ""
    return "; ".join(part["detail"] for part in verdicts["parts"].values() if part["verdict"] == Outcome.UNKNOWN)


def describe_unsuccessful(entries: Sequence[Operation]) -> list[str]:
    """Returns one line per unsuccessful status, such as `2 rejected: 2 x too few brokers`."""
    lines = []
    for status, label in _LABELS.items():
        reasons = [entry["why"] or "no reason was given" for entry in entries if entry["status"] == status]
        if reasons:
            lines.append(_format_reasons(label, reasons))
    return lines


def _skip_reason(fault: FaultRecord) -> str:
    return next((why for step, why in fault.problems if step == SKIPPED), SKIPPED)


def _threshold_note(minimum: int) -> str:
    return f" (`[thresholds]` requires {minimum})" if minimum > 1 else ""


def _format_reasons(label: str, reasons: Sequence[str]) -> str:
    counts = Counter(reasons).most_common()
    shown = [f"{count} x {text}" if len(reasons) > 1 else text for text, count in counts[:MAX_REASONS]]
    more = [f"and {len(counts) - MAX_REASONS} more reasons"] if len(counts) > MAX_REASONS else []
    return f"{len(reasons)} {label}: {'; '.join((*shown, *more))}"
