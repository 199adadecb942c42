"""Finds a consumer that exited by itself during a fault. It may lack no record merely because none followed."""

from collections.abc import Collection, Mapping

from kcontroller_chaos.analysis.clients.records.commands import Application, applications
from kcontroller_chaos.analysis.faults import FaultPeriod, all_fault_periods
from kcontroller_chaos.analysis.health.model import step_us
from kcontroller_chaos.analysis.intervals import FOREVER, seconds
from kcontroller_chaos.analysis.tolerances import IN_FLIGHT_US
from kcontroller_chaos.history.operations import CLIENT_CONSUME, CLIENT_PRODUCE, INVOKE, OK, PRODUCE, Operation
from kcontroller_chaos.history.read import History
from kcontroller_chaos.history.typed import WorkloadExitedLine
from pytest_kcontroller.model.history import WorkloadExited
from pytest_kcontroller.model.workload_target import targets_of_copy


def exited_consumer(history: History) -> str:
    """Describes the first such consumer whose producers still ran, unless it had finished. Empty if there is none."""
    commands = applications(history)
    for exited in history.of(WorkloadExited):
        name = exited["workload"]
        topics = commands[name].input_topics if name in commands else set()
        fault = _active_fault(history, exited)
        if not topics or fault is None:
            continue

        sends = _sends(history, topics)
        has_other_copy = _finished_us(history, commands, name) == FOREVER
        if has_other_copy and _has_later_record(sends, exited["t_us"]):
            continue  # the invariants show whether the other copies took over

        if _has_finished(history, commands, exited, fault, sends):
            continue

        producers = {send["workload"] for send in sends}
        producers.update(other for other, command in commands.items() if topics.intersection(command.outputs))
        # A producer that has finished may take longer to exit than the consumer of its last record.
        limit_us = exited["t_us"] + step_us(history)
        if any(_finished_us(history, commands, producer) > limit_us for producer in producers - {name}):
            what = f"copy {exited['copy']} of the consumer {name} exited by itself at {seconds(exited['t_us'])}"
            hint = "keep it running until SIGTERM, or let its producers exit when they have finished"
            return f"{what} while its producers still ran, during {fault}; {hint}"
    return ""


def _active_fault(history: History, exited: WorkloadExitedLine) -> FaultPeriod | None:
    """Returns the fault that began last, among those that were active at the exit."""
    own = targets_of_copy(exited["workload"], exited["copy"])
    for fault in sorted(all_fault_periods(history), key=lambda period: -period.asked_us):
        if fault.asked_us <= exited["t_us"] <= fault.to_us and (not fault.on_workload or fault.target in own):
            return fault
    return None


def _has_finished(
    history: History,
    commands: Mapping[str, Application],
    exited: WorkloadExitedLine,
    fault: FaultPeriod,
    sends: Collection[Operation],
) -> bool:
    """Whether the copy worked during the fault, everything was processed, and nobody tried to send more."""
    name = exited["workload"]
    consumer = commands[name]
    work = _work(history, name, consumer, sends)
    own_us = [step["t_us"] for step in work if step["process"] % consumer.copies == exited["copy"]]
    last_us = max(own_us, default=0)
    if last_us <= fault.applied_us + IN_FLIGHT_US:
        return False

    processed = {(step["topic"], step.get("value")) for step in work}
    unprocessed = [send for send in sends if (send["topic"], send.get("value")) not in processed]
    if any(send["type"] == OK or send["t_us"] > last_us for send in unprocessed):
        return False
    if not any(command.expect for command in commands.values()):
        return True
    from kcontroller_chaos.analysis.clients.applications.arrivals import (
        arrivals,  # most campaigns do not need the checker
    )

    return arrivals(history).lost == 0


def _work(history: History, name: str, consumer: Application, sends: Collection[Operation]) -> list[Operation]:
    """Returns a step for each processed record, at or before the time of its processing.

    A relay need not print steps. If its output is complete, it processed each acknowledged record after its invoke.
    """
    steps = [step for step in history.operations() if step["workload"] == name]
    work = [step for step in steps if step["f"] == CLIENT_CONSUME and step["type"] == OK]
    if consumer.copies > 1:  # an invoke does not show which copy got the record
        return work
    relayed = {send["id"] for send in sends if send["type"] == OK and send["topic"] not in consumer.consumes}
    return work + [send for send in sends if send["type"] == INVOKE and send["id"] in relayed]


def _sends(history: History, topics: Collection[str]) -> list[Operation]:
    return [step for step in history.operations() if step["f"] in (PRODUCE, CLIENT_PRODUCE) and step["topic"] in topics]


def _has_later_record(sends: Collection[Operation], t_us: int) -> bool:
    """Whether an acknowledged record may have been sent after `t_us`.

    An implied invoke does not show when its record was sent.
    """
    earlier = {send["id"] for send in sends if send["type"] == INVOKE and send["t_us"] <= t_us}
    acks = [send for send in sends if send["type"] == OK and send["t_us"] > t_us]
    return any(ack.get("implied") or ack["id"] not in earlier for ack in acks)


def _finished_us(history: History, commands: Mapping[str, Application], workload: str) -> int:
    """Returns when the workload's last copy exited by itself, or FOREVER if one ran until the harness stopped it."""
    exits_us: list[int] = [event["t_us"] for event in history.of(WorkloadExited) if event["workload"] == workload]
    return max(exits_us) if workload in commands and len(exits_us) == commands[workload].copies else FOREVER
