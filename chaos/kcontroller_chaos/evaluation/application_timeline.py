"""The applications in timeline.json: their processes, assignments and lag, and the messages that they mishandled."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from itertools import batched

from kcontroller_chaos.analysis.clients.applications.consumer_verdicts import consumer_verdicts
from kcontroller_chaos.analysis.clients.applications.consumers import Consumers
from kcontroller_chaos.analysis.clients.applications.mishandled import Mishandled, mishandled
from kcontroller_chaos.analysis.clients.records.commands import applications
from kcontroller_chaos.analysis.faults import describe_faults
from kcontroller_chaos.analysis.intervals import FOREVER, seconds
from kcontroller_chaos.evaluation.documents import ApplicationEntry, AssignmentSpan, MessageEntry, ProcessSpan
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.history import TrafficAssigned, WorkloadProcessEnded, WorkloadProcessStarted
from pytest_kcontroller.utils.text import printable

MAX_LAGS = 600
MAX_MESSAGES = 5
MAX_VALUE_CHARS = 120

_Process = tuple[str, ProcessSpan]
"""With its workload."""


def application_entries(history: History) -> list[ApplicationEntry]:
    consumers = consumer_verdicts(history).consumers
    processes = _processes(history)
    assignments = _assignments(history, consumers, processes)
    entries = []
    for name, application in applications(history).items():
        consumer = consumers.all.get(name)
        messages = list(mishandled(history, name))
        entry = ApplicationEntry(
            workload=name,
            command=application.command,
            copies=application.copies,
            processes=[span for workload, span in processes if workload == name],
            assignments=assignments[name],
            lags=_thinned(consumer.lags) if consumer else [],
            progress_us=(consumer.last_us or None) if consumer else None,
            messages=list(_first_messages(history, messages)),
            counts=dict(Counter(message.state for message in messages)),
        )
        entries.append(entry)
    return entries


def _processes(history: History) -> list[_Process]:
    processes = []
    latest: dict[tuple[str, int], ProcessSpan] = {}
    for event in history.of(WorkloadProcessStarted, WorkloadProcessEnded):
        key = event["workload"], event["copy"]
        if event["kind"] == WorkloadProcessStarted.kind:
            latest[key] = ProcessSpan(copy=event["copy"], from_us=event["t_us"], to_us=None, status=None, logs={})
            processes.append((event["workload"], latest[key]))
        else:
            latest[key].update({"to_us": event["t_us"], "status": event["status"], "logs": event["logs"]})
    return processes


def _assignments(
    history: History, consumers: Consumers, processes: Sequence[_Process]
) -> Mapping[str, list[AssignmentSpan]]:
    """Returns each workload's assignments. One ends with its process, or when the next one supersedes it.

    A request does not show which process sent it. A new member belongs to the only running process that has none yet.
    """
    by_workload = defaultdict[str, list[AssignmentSpan]](list)
    owners: dict[str, list[_Process]] = {}
    latest: dict[tuple[str, str], AssignmentSpan] = {}
    for event in history.of(TrafficAssigned):
        member = event["member"]
        keys = [(event["group"], name) for name in (member, *event["partitions"])]
        for earlier in (latest.pop(key) for key in keys if key in latest):
            earlier["to_us"] = min(event["t_us"], earlier["to_us"] or FOREVER)
        if member not in owners:
            readers = {name for name, one in consumers.all.items() if event["group"] in consumers.groups_of(one)}
            running = [process for process in processes if process[0] in readers and _runs(process, event["t_us"])]
            owners[member] = [process for process in running if [process] not in owners.values()] or running
        if len({workload for workload, _ in owners[member]}) != 1:
            continue

        workload, process = max(owners[member], key=lambda process: process[1]["to_us"] or FOREVER)
        copy = process["copy"] if len(owners[member]) == 1 else None
        span = AssignmentSpan(copy=copy, from_us=event["t_us"], to_us=process["to_us"], partitions=event["partitions"])
        latest |= dict.fromkeys(keys, span)
        by_workload[workload].append(span)
    return by_workload


def _runs(process: _Process, t_us: int) -> bool:
    _, span = process
    return span["from_us"] <= t_us <= (span["to_us"] or FOREVER)


def _thinned(lags: Sequence[tuple[int, int]]) -> list[tuple[int, int]]:
    """Keeps the peak and the last change of each stretch, so that a plot shows both a backlog and its end."""
    if len(lags) <= MAX_LAGS:
        return list(lags)
    stretches = batched(lags, 2 * len(lags) // MAX_LAGS + 1, strict=False)
    return sorted({change for one in stretches for change in (max(one, key=lambda change: change[1]), one[-1])})


def _first_messages(history: History, messages: Sequence[Mishandled]) -> Iterator[MessageEntry]:
    listed = Counter[str]()
    for message in sorted(messages, key=lambda message: (message.state == "repeated", message.times_us[-1:])):
        listed[message.state] += 1
        if listed[message.state] <= MAX_MESSAGES:
            yield MessageEntry(
                state=message.state,
                value=printable(message.value, MAX_VALUE_CHARS),
                partition=message.partition,
                offset=message.offset,
                when=_describe_times(history, message),
            )


def _describe_times(history: History, message: Mishandled) -> str:
    if not message.times_us:
        return ""
    times = " and ".join(map(seconds, message.times_us))
    return f"{message.verb} {times}, {describe_faults(history, message.times_us[0], message.times_us[-1])}"
