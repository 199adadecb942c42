"""The types of verdicts.json and timeline.json. docs/4-internals/formats.md describes the files.

A document that was read from a file holds plain strings in place of `Outcome` members, so compare verdicts with `==`.
Times are microseconds since the start of the run. A `to_us` of None means until the end of the run.
"""

from pathlib import Path
from typing import Any, Literal, NotRequired, TypedDict, cast

from kcontroller_chaos.analysis.clients.analysis import RecordCounts
from kcontroller_chaos.analysis.clients.records.availability import ClientSpan
from kcontroller_chaos.analysis.clients.records.fault_effects import ClientEffect
from kcontroller_chaos.analysis.clients.records.outages import OutageSummary
from kcontroller_chaos.analysis.ownership.failovers import Failover
from kcontroller_chaos.analysis.server_faults import ServerReach
from kcontroller_chaos.checking import InvariantEntry, Outcome
from kcontroller_chaos.history.rundir import read_document
from pytest_kcontroller.model.history.codes import NoteCode


class Part(TypedDict):
    verdict: Outcome
    count: int
    of: int
    detail: str
    outranked_by: NotRequired[list[str]]
    """With the verdict `environment`: the violated invariants that this failure cannot explain."""


class FaultSpan(TypedDict):
    id: str
    kind: str
    mode: str | None
    node: int | None
    status: str
    why: str
    asked_us: int | None
    applied_us: int | None
    observed_us: int | None
    healed_us: int | None


class TimelineFault(FaultSpan):
    workload: NotRequired[str]
    """The target of a fault on a workload."""


class FaultEntry(FaultSpan):
    target: str | None
    evidence: dict[str, Any] | None
    state: NotRequired[list[str] | None]
    parameters: NotRequired[list[str]]
    """`NAME=VALUE` for each parameter that says how strong or how narrow the fault is."""


class Operation(TypedDict):
    id: str
    action: str
    status: str
    why: str


class Election(TypedDict):
    epoch: int
    node: int
    session: str
    zxid: int
    elected_us: int
    failover_us: int | None


class Recovery(TypedDict):
    fault: str
    kind: str
    mode: str | None
    start_us: int | None
    effect_us: int
    controller_us: int | None
    published_us: int | None
    answered_us: int | None
    recovered: Literal["yes", "no", "nothing to recover"]
    recovery_us: int | None


class Respawn(TypedDict):
    """An exit after which the node was restarted. `fault` is None if no fault explains it."""

    node: int
    status: int
    exited_us: int
    fault: str | None


class PluginCalls(TypedDict):
    """How often a chosen plugin was called. `reason` is a selector's election reason.

    A run that did not record them lacks the optional keys.
    """

    kind: Literal["selector", "assignment"]
    name: str
    reason: str | None
    calls: int
    options: NotRequired[str]
    """The plugin's options as a JSON object; empty if it has none."""
    differed: NotRequired[int]
    """The number of a selector's choices whose leader the built-in selector would not have chosen.

    It is missing instead of 0 if a call failed or broke a rule, because that call did not agree with the built-in one.
    """
    situations: NotRequired[dict[str, int]]
    """The number of calls in each situation that can occur, zeros included."""
    noted: NotRequired[dict[str, int]]
    """Rule -> the number of breaches that only got a note."""
    with_choice: NotRequired[int]
    """The number of calls with two or more candidates. For a strategy: accepted, with more brokers than replicas."""
    situations_with_choice: NotRequired[dict[str, int]]
    """`situations` for those calls."""
    rejected: NotRequired[int]
    """The number of requests that a strategy rejected. Only a run in which it rejected one has this key and the next."""
    placed_by_default: NotRequired[int]
    """The number of those that the default strategy placed, because of `assignment_fallback`."""


class FigureDescription(TypedDict):
    """A plugin's figure, for readers that do not have the plugin."""

    name: str
    label: str
    unit: str
    lower_is_better: bool


class FinalBroker(TypedDict):
    """A broker at the end of a run. `preferred` counts the partitions whose first replica it is."""

    id: int
    rack: str | None
    live: bool
    drained: bool
    leaders: int
    preferred: int
    replicas: int


class Outages(TypedDict):
    """How often a partition was offline, and for how long in total."""

    count: int
    total_us: int


class Work(TypedDict):
    """What a run left behind. `clients` counts the successful operations of each `WORKLOAD: F`."""

    partitions: int
    unfinished: dict[str, int]
    clients: dict[str, int]
    balance_us: int
    """The time over which the imbalance is averaged."""
    outages: NotRequired[Outages]


class KnownFailure(TypedDict):
    """An `[[expected]]` entry of a campaign, as run.json stores it."""

    invariant: str
    faults: list[str]
    reason: str
    until: str


class Findings(TypedDict):
    """The keys of verdicts.json that explain a failure."""

    faults: list[FaultEntry]
    invariants: list[InvariantEntry]
    failovers: NotRequired[list[Failover]]


class CodedNote(TypedDict):
    code: str
    """A `NoteCode`."""
    names: list[str]
    text: str


class Verdicts(Findings):
    """The content of verdicts.json."""

    schema: int
    overall: Outcome
    ended: bool
    parts: dict[str, Part]
    transactions: int
    operations: list[Operation]
    elections: list[Election]
    recovery: list[Recovery]
    figures: dict[str, float | None]
    plugin_figures: list[FigureDescription]
    brokers: list[FinalBroker]
    work: Work | None
    plugin_calls: list[PluginCalls]
    overloaded: list[str]
    """The sessions that a stall of the host cost."""
    cut: list[str]
    """FILE:LINE of each history line that a killed writer truncated. Such lines are ignored."""
    notes: list[str]
    coded_notes: NotRequired[list[CodedNote]]
    """Those of the `notes` that have a code."""
    unexpected: Outcome
    expected: list[str]
    """The known failures that occurred, if nothing else is wrong with the run."""
    lapsed: list[str]
    """The same for the entries whose date has passed."""
    did_not_come: list[str]
    """The known failures whose faults were applied, but that did not occur under any name."""
    records: NotRequired[RecordCounts]
    outages: NotRequired[OutageSummary]
    client_effects: NotRequired[list[ClientEffect]]
    respawns: NotRequired[list[Respawn]]
    server_faults: NotRequired[list[ServerReach]]


class Span(TypedDict):
    from_us: int
    to_us: int | None


class NodeSpan(Span):
    view: Literal["zookeeper", "kraft", "node", "client", "program"]
    node: int | None
    session: str | None


class ControllerSpan(NodeSpan):
    epoch: int | None


class OwnerSpan(ControllerSpan):
    path: str


class SessionSpan(NodeSpan):
    state: str
    ended: Literal["closed", "expired"] | None


class LeaderSpan(Span):
    topic: str
    partition: int
    leader: int | None
    leader_epoch: int | None
    controller_epoch: int | None


class WindowEvent(TypedDict):
    t_us: int
    writer: str
    text: str
    witness: bool


class Window(TypedDict):
    at_us: int
    from_us: int
    to_us: int
    left_out: int
    events: list[WindowEvent]


class Cause(TypedDict):
    """What preceded the failure of an application: its last progress, and the ids of the faults from then on."""

    progress_us: int | None
    faults: list[str]


class FailureWindow(Window):
    about: Literal["invariant", "fault"]
    name: str
    partition: str | None
    nodes: list[int]
    application: NotRequired[Cause]


class ProcessSpan(Span):
    copy: int
    status: int | None
    logs: dict[str, list[str]]
    """The last lines of each of its files."""


class AssignmentSpan(Span):
    copy: int | None
    """None if the member may belong to several copies."""
    partitions: list[str]


class MessageEntry(TypedDict):
    """A message that an application mishandled. One that it only declared has no partition."""

    state: Literal["lost", "skipped", "not handled", "repeated"]
    value: str
    partition: str | None
    offset: int | None
    when: str


class ApplicationEntry(TypedDict):
    """A `command` workload on Kafka."""

    workload: str
    command: str
    copies: int
    processes: list[ProcessSpan]
    assignments: list[AssignmentSpan]
    lags: list[tuple[int, int]]
    """The time and the new value of each change. It is empty without input."""
    progress_us: int | None
    messages: list[MessageEntry]
    """The first ones in each state."""
    counts: dict[str, int]
    """The number of messages in each state."""


class Timeline(TypedDict):
    """The content of timeline.json."""

    schema: int
    started_us: int | None
    ended_us: int | None
    last_us: int
    controllers: list[ControllerSpan]
    owners: list[OwnerSpan]
    leaders: list[LeaderSpan]
    sessions: list[SessionSpan]
    faults: list[TimelineFault]
    windows: list[FailureWindow]
    clients: NotRequired[list[ClientSpan]]
    applications: NotRequired[list[ApplicationEntry]]


def notes_with(verdicts: Verdicts | None, *codes: NoteCode) -> list[CodedNote]:
    """Returns the notes that have one of the codes."""
    coded = verdicts.get("coded_notes", ()) if verdicts else ()
    return [note for note in coded if note["code"] in codes]


def notes_without(verdicts: Verdicts | None, *codes: NoteCode) -> list[str]:
    """Returns the texts of all other notes."""
    omitted = {note["text"] for note in notes_with(verdicts, *codes)}
    notes = verdicts.get("notes", ()) if verdicts else ()
    return [note for note in notes if note not in omitted]


def read_verdicts(path: Path) -> Verdicts:
    """Reads a verdicts.json in the current format, without validating its keys. Raises UsageError."""
    return cast(Verdicts, read_document(path))
