"""A Kafka `command` that produces gets another record acknowledged at the end, at least 5 s after the last healing.

Each copy has `catch_up_s` for that. It is violated if the copy's sends still fail. A silent copy may only be idle, so it is
unknown. So is one that exits with status 0 and had no acknowledgement since a fault, unless it has `expect`. If the fault
hit the leader of partitions that it was writing, only those count. A client with `consumes` or expected input is checked by
its records instead. Without `expect`, it is unknown if all its sends after the last healing failed. Only runs with a
`command` list this invariant.
"""

from __future__ import annotations

from dataclasses import replace

from kcontroller_chaos.analysis.clients.analysis import analyse
from kcontroller_chaos.analysis.clients.applications.activity import FIRST_SCHEMA, Activity, Completion, activities
from kcontroller_chaos.analysis.clients.records.commands import applications, missing_feature
from kcontroller_chaos.analysis.faults import FaultPeriod, all_fault_periods, describe_faults
from kcontroller_chaos.analysis.intervals import FOREVER, seconds
from kcontroller_chaos.analysis.tolerances import IN_FLIGHT_US
from kcontroller_chaos.checking import LIVENESS, Outcome, Verdict
from kcontroller_chaos.effects import Exit
from kcontroller_chaos.history.read import History
from kcontroller_chaos.history.typed import WorkloadAwaitedLine, WorkloadExitedLine
from kcontroller_chaos.invariants import Invariant
from pytest_kcontroller.model.history import ProcessExited, WorkloadAwaited, WorkloadExited
from pytest_kcontroller.model.workload_target import targets_of_copy
from pytest_kcontroller.utils.text import printable
from pytest_kcontroller.utils.wording import abridge, pluralize

_IDLE_HINT = (
    "if it is only slow, increase `catch_up_s`; an idle service passes if it exits when it has finished, "
    "if it sends a record regularly, or if `consumes` or `expect` declares its input"
)


class ProducersRecover(Invariant):
    name = "producers-recover"
    kind = LIVENESS
    expected = "your producer's sends succeed again after the faults"
    source = "this project: a Kafka client is the system under test"
    needs_commands = True

    def check(self, history: History) -> Verdict:
        if history.schema < FIRST_SCHEMA:
            return Verdict.of(0, "the run did not wait for producers")
        commands = applications(history)
        waits = {(event["workload"], event["copy"]): event for event in history.of(WorkloadAwaited)}
        exits = {(event["workload"], event["copy"]): event for event in history.of(WorkloadExited)}

        verdicts = []
        for (name, copy), activity in activities(history).items():
            if not activity.is_producer:
                continue
            who = f"copy {copy} of the producer {name}"
            if commands[name].has_input:
                if not commands[name].expect:
                    verdicts.append(_check_relay(history, who, activity))
            elif (name, copy) in waits:
                verdicts.append(_check_running(history, who, activity, waits[name, copy]))
            elif (name, copy) in exits and not commands[name].expect:
                verdicts.append(_check_exited(history, who, activity, exits[name, copy]))
        return _combine(verdicts)


def _combine(verdicts: list[Verdict]) -> Verdict:
    checks = sum(verdict.checks for verdict in verdicts)
    unchecked = [note for verdict in verdicts for note in verdict.unchecked]
    for outcome in (Outcome.VIOLATED, Outcome.UNKNOWN):
        if found := [verdict for verdict in verdicts if verdict.verdict == outcome]:
            more = f" (and {len(found) - 1} more)" if len(found) > 1 else ""
            return replace(found[0], checks=checks, seen=found[0].seen + more).except_for(unchecked)
    return Verdict.of(checks, "no `command` without declared input produced during a fault").except_for(unchecked)


def _check_running(history: History, who: str, activity: Activity, wait: WorkloadAwaitedLine) -> Verdict:
    healed_us = wait["healed_us"]
    until_us = wait["t_us"]

    def is_in_wait(send: Completion) -> bool:
        return send.t_us <= until_us and send.shows_recovery(healed_us, wait["since_us"])

    if any(map(is_in_wait, activity.acknowledgements)):
        return Verdict.of(1)
    if not activity.has_worked and not activity.acknowledgements and (why := missing_feature(history)):
        return Verdict.unknown(f"{who} did no work, and {why}")

    last_us = max((ack.t_us for ack in activity.acknowledgements if ack.t_us <= until_us), default=None)
    last = "it had no acknowledgement" if last_us is None else f"its last acknowledgement was at {seconds(last_us)}"
    period = f"from {seconds(wait['since_us'])} to {seconds(until_us)}, {describe_faults(history, until_us, until_us)}"
    failures = list(filter(is_in_wait, activity.failures))
    if not failures:
        return Verdict.unknown(f"{who} completed no new send {period}, and {last}; {_IDLE_HINT}")

    error = printable(failures[-1].error)
    seen = f"{pluralize(len(failures), 'send')} of {who} failed {period}, and {last}"
    seen += f"; the last error: {error}" if error else ""
    topics = sorted({failure.topic for failure in failures})
    if not any(_accepts_writes(history, topic) for topic in topics):
        return Verdict.unknown(f"{seen}; but in the end {abridge(topics)} did not exist, or lacked a leader")
    witness = {"t_us": failures[-1].t_us, "workload": wait["workload"], "copy": wait["copy"], "last_ack_us": last_us}
    return Verdict.violated(1, seen=seen, where="after healing", witness=witness)


def _accepts_writes(history: History, topic: str) -> bool:
    partitions = [] if history.tree is None else history.tree["partitions"]
    leaders = [partition["leader"] for partition in partitions if partition["topic"] == topic]
    return bool(leaders) and all(leader is not None and leader >= 0 for leader in leaders)


def _check_relay(history: History, who: str, activity: Activity) -> Verdict:
    """`consumes` checks only the input. Nothing waits for such a client, so its failures may still have been passing."""
    healed_us = max((fault.to_us for fault in all_fault_periods(history)), default=FOREVER)
    failures = [send for send in activity.failures if send.shows_recovery(healed_us, healed_us)]
    if not failures or any(ack.t_us > healed_us for ack in activity.acknowledgements):
        return Verdict.of(0)
    seen = f"{pluralize(len(failures), 'send')} of {who} failed after the last healing, and none succeeded"
    return Verdict.unknown(f"{seen}; to require its output, add `expect`")


def _check_exited(history: History, who: str, activity: Activity, exited: WorkloadExitedLine) -> Verdict:
    exited_us = exited["t_us"]
    own = targets_of_copy(exited["workload"], exited["copy"])
    faults = [fault for fault in all_fault_periods(history) if not fault.on_workload or fault.target in own]
    begun = [fault for fault in faults if fault.asked_us <= exited_us]
    if not begun:
        return Verdict.of(0).except_for([f"{who}, which exited before the first fault"] if faults else [])

    last_us = max((ack.t_us for ack in activity.acknowledgements), default=-FOREVER)
    topics = {ack.topic for ack in activity.acknowledgements}
    for fault in begun:
        since_us = _effect_us(history, fault, exited_us) + IN_FLIGHT_US
        written = analyse(history).writes_at_faults.get(fault.fault, {})
        hit = {str(tp): ack_us for tp, ack_us in written.items() if tp.topic in topics}
        if last_us <= since_us:
            lacking = f"since {fault}"
        elif hit and max(hit.values()) <= since_us:
            lacking = f"in {abridge(sorted(hit))} since {fault}"
        else:
            continue
        what = f"{who} exited with status 0 at {seconds(exited_us)}, and had no acknowledgement {lacking}"
        return Verdict.unknown(f"{what}; if it had finished, list its messages with `expect`")
    return Verdict.of(1)


def _effect_us(history: History, fault: FaultPeriod, until_us: int) -> int:
    """Returns when a client that ran until `until_us` last met the fault. A broker that shuts down still responds."""
    if not fault.has(Exit):
        return fault.applied_us
    exits = (event for event in history.of(ProcessExited) if event["node"] in fault.nodes)
    exits_us = [event["t_us"] for event in exits if fault.asked_us <= event["t_us"] <= fault.to_us]
    first_us = min(exits_us, default=fault.applied_us)
    return max((t_us for t_us in exits_us if t_us <= until_us), default=first_us)
