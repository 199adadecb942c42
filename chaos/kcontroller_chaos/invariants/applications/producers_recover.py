"""A Kafka `command` that produces works again at the end, at least 5 s after the last healing, and before a restart.

Each copy has `catch_up_s` for an acknowledgement, and for one in each partition where a send has failed since the healing.
Its steps show that, and so does the relay on Kafka's brokers. It is violated if the sends keep failing. It is unknown if
the copy may only be idle, if failures without `partition` go on beside acknowledgements, or if the producer met no fault.
So is a copy that exits with status 0 and had no acknowledgement since a fault, unless it has `expect`. If the fault
hit the leader of partitions that it was writing, only those count. A client with `consumes` or expected input is checked by
its records instead. Without `expect`, it is unknown if all its sends after the last healing failed. Only runs with a
`command` list this invariant.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from kcontroller_chaos.analysis.clients.analysis import analyse
from kcontroller_chaos.analysis.clients.applications.activity import (
    FIRST_SCHEMA,
    Activity,
    Completion,
    activities,
    relayed_activity,
)
from kcontroller_chaos.analysis.clients.applications.consumer_verdicts import combine
from kcontroller_chaos.analysis.clients.applications.recovery import Recovery
from kcontroller_chaos.analysis.clients.records.commands import applications, missing_feature
from kcontroller_chaos.analysis.faults import FaultPeriod, all_attempts, all_fault_periods
from kcontroller_chaos.analysis.intervals import FOREVER, seconds
from kcontroller_chaos.analysis.tolerances import AFTER_HEALING_US, IN_FLIGHT_US
from kcontroller_chaos.checking import LIVENESS, Verdict
from kcontroller_chaos.effects import Exit
from kcontroller_chaos.history.read import Event, History
from kcontroller_chaos.history.typed import WorkloadExitedLine
from kcontroller_chaos.invariants import Invariant
from pytest_kcontroller.model.history import (
    ProcessExited,
    TrafficProduced,
    WorkloadAwaited,
    WorkloadExited,
)
from pytest_kcontroller.model.history.relay import TrafficAwaited
from pytest_kcontroller.model.workload_target import targets_of_copy
from pytest_kcontroller.utils.text import printable
from pytest_kcontroller.utils.wording import abridge, pluralize

FOLLOWING_SCHEMA = 23
"""Earlier runs waited neither for a producer's start nor for each of its partitions."""
_IDLE_HINT = (
    "if it is only slow, increase `catch_up_s`; an idle service passes if it exits when it has finished, "
    "if it sends a record regularly, or if `consumes` or `expect` declares its input"
)
_LATE_HINT = "set its `ready` or increase its `ready_s`, so that the faults wait for it, and flush each step"


@dataclass(frozen=True, slots=True)
class _Producer:
    """A copy that prints its sends, or whoever wrote to some topics through the relay."""

    who: str
    logs: str
    activity: Activity
    catch_up_s: float
    witness: Mapping[str, Any]


class ProducersRecover(Invariant):
    name = "producers-recover"
    kind = LIVENESS
    expected = "your producer's sends succeed again after the faults"
    source = "this project: a Kafka client is the system under test"
    needs_commands = True

    def check(self, history: History) -> Verdict:
        if history.schema < FIRST_SCHEMA:
            return Verdict.of(0, "the run did not wait for producers")
        copies = {key: activity for key, activity in activities(history).items() if activity.is_producer}
        verdicts = [*_check_copies(history, copies), *_check_traffic(history)]
        if history.schema >= FOLLOWING_SCHEMA:
            verdicts = [*_check_early_exits(history, copies), *verdicts, *_check_starts(history, copies)]
        return combine(verdicts, "no `command` without declared input produced during a fault")


def _copy(history: History, workload: str, copy: int, activity: Activity) -> _Producer:
    command = applications(history)[workload]
    return _Producer(
        who=f"copy {copy} of the producer {command.describe(workload)}",
        logs=f"logs/{workload}-{copy}*.log",
        activity=activity,
        catch_up_s=command.catch_up_s,
        witness={"workload": workload, "copy": copy},
    )


def _check_copies(history: History, copies: Mapping[tuple[str, int], Activity]) -> Iterator[Verdict]:
    commands = applications(history)
    exits = {(event["workload"], event["copy"]): event for event in history.of(WorkloadExited)}
    last_fault_us = max((fault.asked_us for fault in all_fault_periods(history)), default=-FOREVER)
    for (name, copy), activity in copies.items():
        producer = _copy(history, name, copy, activity)
        if commands[name].has_input:
            if not commands[name].expect:
                yield _check_output(history, producer)
            continue
        waits = [wait for wait in history.of(WorkloadAwaited) if (wait["workload"], wait["copy"]) == (name, copy)]
        yield from (_check_wait(history, producer, wait) for wait in waits)
        ran_to_the_end = any(wait["t_us"] > last_fault_us for wait in waits)
        if (name, copy) in exits and not ran_to_the_end and not commands[name].expect:
            yield _check_exited(history, producer, exits[name, copy])


def _check_traffic(history: History) -> Iterator[Verdict]:
    """The relay cannot tell processes apart, so a message names each command that may have sent the requests."""
    commands = applications(history)
    for wait in history.of(TrafficAwaited):
        names = wait["workloads"]
        programs = " or ".join(commands[name].describe(name) for name in names)
        producer = _Producer(
            who=f"the client that writes to {abridge(wait['written'])}, presumably {programs},",
            logs=" and ".join(f"logs/{name}-*.log" for name in names),
            activity=relayed_activity(history.of(TrafficProduced), wait["written"]),
            catch_up_s=max(commands[name].catch_up_s for name in names),
            witness={"workloads": names},
        )
        yield _check_wait(history, producer, wait)
        yield _check_start(history, [producer])


def _check_starts(history: History, copies: Mapping[tuple[str, int], Activity]) -> Iterator[Verdict]:
    for name, command in applications(history).items():
        own = [_copy(history, *key, activity) for key, activity in copies.items() if key[0] == name]
        if own and not command.has_input:
            yield _check_start(history, own)


def _check_start(history: History, copies: Sequence[_Producer]) -> Verdict:
    """One copy that met a fault is enough, because the others may have been on standby."""
    healed_us = max((fault.to_us for fault in all_fault_periods(history)), default=FOREVER)
    sends = [send for copy in copies for send in (*copy.activity.acknowledgements, *copy.activity.failures)]
    if not sends or not all(send.t_us > healed_us and send.began_after(healed_us) for send in sends):
        return Verdict.of(0)
    late = f"{copies[0].who} showed no work until the last fault had healed at {seconds(healed_us)}, so it met no fault"
    return Verdict.unknown(f"{late}; {_LATE_HINT}; see {copies[0].logs}")


def _check_early_exits(history: History, copies: Mapping[tuple[str, int], Activity]) -> Iterator[Verdict]:
    """A job that only prepares the input or the setup of another application may exit at any time."""
    commands = applications(history)
    if any(command.input_topics for command in commands.values()) or history.of(TrafficAwaited):
        return
    jobs = [(name, copy) for name, command in commands.items() if command.expect for copy in range(command.copies)]
    jobs += copies
    first_us = min((fault.asked_us for fault in all_fault_periods(history)), default=-FOREVER)
    exits_us = {(event["workload"], event["copy"]): event["t_us"] for event in history.of(WorkloadExited)}
    if jobs and all(exits_us.get(job, FOREVER) < first_us for job in jobs):
        job = _copy(history, *jobs[0], Activity())
        early = f"{job.who} exited at {seconds(exits_us[jobs[0]])}, before the first fault at {seconds(first_us)}"
        yield Verdict.unknown(f"{early}; give it more work, or start the faults earlier; see {job.logs}")


def _check_wait(history: History, producer: _Producer, wait: Event) -> Verdict:
    recovery = Recovery(producer.activity, wait["healed_us"], wait["since_us"], wait["t_us"])
    if recovery.is_complete or (recovery.is_acknowledged and history.schema < FOLLOWING_SCHEMA):
        return Verdict.of(1)
    if fault := _fault_during(history, wait):
        return Verdict.of(0).except_for([f"{producer.who} before its restart, because of {fault}"])
    if recovery.is_acknowledged:
        return _check_partitions(history, producer, wait, recovery)

    activity = producer.activity
    if not activity.has_worked and not activity.acknowledgements and (why := missing_feature(history)):
        return Verdict.unknown(f"{producer.who} did no work, and {why}")
    failures = [send for send in recovery.failures if send.t_us > wait["since_us"]]
    if not failures:
        period = f"from {seconds(wait['since_us'])} to {seconds(wait['t_us'])}"
        last = _describe_last(history, producer, wait["t_us"])
        return Verdict.unknown(f"{producer.who} completed no new send {period}; {last}; {_IDLE_HINT}")

    places = sorted({send.place for send in failures})
    verdict = _stuck(history, producer, wait, failures)
    if any(_accepts_writes(history, place) for place in places):
        return verdict
    return Verdict.unknown(f"{verdict.seen}; but in the end {abridge(places)} did not exist, or lacked a leader")


def _fault_during(history: History, wait: Event) -> FaultPeriod | None:
    """Returns a fault that was active while a restart waited."""
    if not any(fault.asked_us >= wait["t_us"] for fault in all_attempts(history)):
        return None
    begun = (fault for fault in all_fault_periods(history) if fault.asked_us < wait["t_us"])
    return next((fault for fault in begun if fault.to_us > wait["healed_us"]), None)


def _check_partitions(history: History, producer: _Producer, wait: Event, recovery: Recovery) -> Verdict:
    """Checks a producer that works in some partition. It may write to another one only rarely, or no longer at all."""
    half_us = producer.catch_up_s * 1e6 / 2
    halfway_us: float = max(wait["since_us"], wait["t_us"] - half_us)

    def go_on(failures: Sequence[Completion]) -> bool:
        return failures[-1].t_us > max(halfway_us, failures[0].t_us)

    lasting_us = {}
    for place, failures in recovery.failing.items():
        if go_on(failures) and _accepts_writes(history, place):
            lasting_us[place] = failures[-1].t_us - failures[0].t_us
    if lasting_us:
        place = max(lasting_us, key=lasting_us.__getitem__)
        verdict = _stuck(history, producer, wait, recovery.failing[place], place)
        if lasting_us[place] >= min(half_us, AFTER_HEALING_US):
            return verdict
        return Verdict.unknown(f"{verdict.seen}; to see whether that lasts, increase `catch_up_s`")
    if recovery.has_recent_unplaced and go_on(recovery.unplaced):
        seen = _stuck(history, producer, wait, recovery.unplaced).seen
        return Verdict.unknown(f"{seen}; other sends succeeded, so print `partition` in each `produce` step")
    untried = abridge(list(recovery.failing))
    return Verdict.of(1).except_for([f"{untried}, where the last send of {producer.who} failed"] if untried else [])


def _stuck(
    history: History, producer: _Producer, wait: Event, failures: Sequence[Completion], place: str = ""
) -> Verdict:
    last = failures[-1]
    sends = pluralize(sum(send.records for send in failures), "send")
    where = f" in {place}" if place else ""
    seen = f"{sends} of {producer.who} failed{where} from {seconds(failures[0].t_us)} to {seconds(last.t_us)}"
    seen += f"; {_describe_last(history, producer, wait['t_us'], place)}"
    seen += f"; the last error: {printable(last.error)}" if last.error else ""
    witness = {"t_us": last.t_us, **producer.witness, "last_ack_us": _last_ack_us(producer, wait["t_us"], place)}
    return Verdict.violated(1, seen=seen, where="after healing", witness=witness)


def _last_ack_us(producer: _Producer, until_us: int, place: str) -> int | None:
    acknowledgements = (ack for ack in producer.activity.acknowledgements if place in ("", ack.topic, ack.place))
    return max((ack.t_us for ack in acknowledgements if ack.t_us <= until_us), default=None)


def _describe_last(history: History, producer: _Producer, until_us: int, place: str = "") -> str:
    """Names the last acknowledgement, the faults since, and the log."""
    last_us = _last_ack_us(producer, until_us, place)
    there = " there" if place else ""
    last = f"it had no acknowledgement{there}"
    if last_us is not None:
        last = f"its last acknowledgement{there} was at {seconds(last_us)}"
    begun = [fault for fault in all_fault_periods(history) if fault.asked_us <= until_us]
    since = [fault for fault in begun if fault.to_us >= (last_us or 0)]
    faults = f"faults since: {abridge(since, ' and ')}" if since else "no fault came since"
    return f"{last}; {faults}; see {producer.logs}"


def _accepts_writes(history: History, place: str) -> bool:
    """Whether the partition, or each one of the topic, had a leader in the end."""
    partitions = [] if history.tree is None else history.tree["partitions"]
    leaders = [row["leader"] for row in partitions if place in (row["topic"], f"{row['topic']}-{row['partition']}")]
    return bool(leaders) and all(leader is not None and leader >= 0 for leader in leaders)


def _check_output(history: History, producer: _Producer) -> Verdict:
    """`consumes` checks only the input. Nothing waits for such a client, so its failures may still have been passing."""
    healed_us = max((fault.to_us for fault in all_fault_periods(history)), default=FOREVER)
    failures = Recovery(producer.activity, healed_us, healed_us, FOREVER).failures
    if not failures or any(ack.t_us > healed_us for ack in producer.activity.acknowledgements):
        return Verdict.of(0)
    seen = f"{pluralize(len(failures), 'send')} of {producer.who} failed after the last healing, and none succeeded"
    return Verdict.unknown(f"{seen}; {_describe_last(history, producer, FOREVER)}; to require its output, add `expect`")


def _check_exited(history: History, producer: _Producer, exited: WorkloadExitedLine) -> Verdict:
    who = producer.who
    activity = producer.activity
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
        last = _describe_last(history, producer, exited_us)
        return Verdict.unknown(f"{what}; {last}; if it had finished, list its messages with `expect`")
    return Verdict.of(1)


def _effect_us(history: History, fault: FaultPeriod, until_us: int) -> int:
    """Returns when a client that ran until `until_us` last met the fault. A broker that shuts down still responds."""
    if not fault.has(Exit):
        return fault.applied_us
    exits = (event for event in history.of(ProcessExited) if event["node"] in fault.nodes)
    exits_us = [event["t_us"] for event in exits if fault.asked_us <= event["t_us"] <= fault.to_us]
    first_us = min(exits_us, default=fault.applied_us)
    return max((t_us for t_us in exits_us if t_us <= until_us), default=first_us)
