"""What a failure's card says about each application of its example run."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import PurePosixPath

from kcontroller_reports.aggregates.grouping import grouped
from kcontroller_reports.formatting import run_time
from kcontroller_reports.output.applications.names import with_named_faults, with_names
from kcontroller_reports.output.failure_fields import Field
from kcontroller_reports.output.gantt import fault_label
from kcontroller_reports.output.table import Column, Table, shown
from kcontroller_reports.output.timelines import Application, Process, Timeline, Window
from pytest_kcontroller.utils.wording import abridge

_SHOWN_COPIES = 3
_SHOWN_FAULTS = 4


@dataclass(frozen=True, slots=True)
class Log:
    path: str
    about: str
    lines: Sequence[str]


@dataclass(frozen=True, slots=True)
class ApplicationEvidence:
    command: str
    fields: Sequence[Field]
    messages: Table
    logs: Sequence[Log]


def cause_fields(timeline: Timeline, window: Window) -> list[Field]:
    """Returns the faults before an application's failure, and its last progress. Other windows have none."""
    if window.cause is None:
        return []
    faults = (fault for fault in with_named_faults(timeline) if fault.id in window.cause.faults)
    texts = [f"{fault_label(fault)}, {run_time(fault.from_us)} to {run_time(fault.to_us)}" for fault in faults]
    fields = [Field("fault before it", abridge(texts, "; ", limit=_SHOWN_FAULTS) or "none")]
    if (progress_us := window.cause.progress_us) is not None:
        quiet_s = (window.at_us - progress_us) / 1e6
        fields.append(Field("last progress", f"at {run_time(progress_us)}, {quiet_s:.1f} s before the failure"))
    return fields


def application_evidence(timeline: Timeline, window: Window | None, directory: str) -> Iterator[ApplicationEvidence]:
    is_timed = window is not None and window.cause is not None
    at_us = window.at_us if window is not None and is_timed else timeline.to_us
    for application in timeline.applications:
        counts = ", ".join(f"{count:,} {state}" for state, count in application.counts.items())
        fields = [Field("messages", counts)] if counts else []
        if application.progress_us is not None and not is_timed:
            fields.append(Field("last progress", f"at {run_time(application.progress_us)}"))
        logs = [log for process in _processes_at(application, at_us) for log in _logs(process, directory)]
        yield ApplicationEvidence(application.command, fields, _messages(application, timeline), logs)


def _messages(application: Application, timeline: Timeline) -> Table:
    columns = [
        shown("message", lambda message: message.value, "first"),
        Column("state", "state"),
        shown("record", lambda message: message.partition and f"{message.partition}, offset {message.offset}"),
        shown("when", lambda message: with_names(message.when, timeline.applications), "soft wide"),
    ]
    omitted = sum(application.counts.values()) - len(application.messages)
    return Table("", columns, application.messages, source="", omitted=max(0, omitted))


def _processes_at(application: Application, at_us: int) -> Iterator[Process]:
    """Yields the latest process of each copy that had started by then."""
    by_copy = grouped(application.processes, lambda process: process.copy)
    for copy in sorted(by_copy)[:_SHOWN_COPIES]:
        yield from [process for process in by_copy[copy] if process.from_us <= at_us][-1:]


def _logs(process: Process, directory: str) -> Iterator[Log]:
    ran = f"copy {process.copy}, from {run_time(process.from_us)} to {run_time(process.to_us)}"
    for (path, lines), stream in zip(process.logs, ("stderr", "stdout"), strict=False):
        yield Log(str(PurePosixPath(directory, path)), f"{stream} of {ran}", lines)
