"""Reads a run's timeline.json (docs/4-internals/formats.md) for plotting.

Invalid content gives a message, never an exception.

Only the runs that the page shows are read. No figure in a report depends on this file.
"""

import json
import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from kcontroller_chaos.catalogue.limits import LIMITS
from kcontroller_chaos.history.upgrade import NewerSchemaError, upgrade_document
from kcontroller_chaos.invariants.applications.expected_messages_arrive import ExpectedMessagesArrive
from kcontroller_reports.spark.filesystem import Location
from pytest_kcontroller.errors import UsageError

#: The most spans of each kind. A plot with more is unreadable.
MAX_SPANS = 2_000
#: A run writes at most this many intervals of produce requests.
_MAX_INTERVALS = 200
_MAX_BYTES = 32 * 1024 * 1024
_STATE_PATH = re.compile(r"/brokers/topics/([^/]+)/partitions/(\d+)/state")
_MAX_APPLICATIONS = 4
_MAX_LINES = 50
#: A violation of one of these has no time, unless its witness gives one.
TOTALS = {ExpectedMessagesArrive.name, *(limit.name for limit in LIMITS)}
_TIMED_LIMITS = {"max_recovery_ms", "max_failover_ms", "max_leaderless_partition_s"}
_NO_FILE = "there is no timeline.json: the run was killed before it was evaluated, or predates timelines"


@dataclass(frozen=True, slots=True)
class Span:
    from_us: int
    to_us: int


@dataclass(frozen=True, slots=True)
class Controller(Span):
    view: str  # zookeeper, node
    node: int | None
    epoch: int | None
    session: str


@dataclass(frozen=True, slots=True)
class Owner(Span):
    """The owner of a user's znode."""

    view: str  # zookeeper, program
    path: str
    node: int | None
    epoch: int | None
    session: str


@dataclass(frozen=True, slots=True)
class Leader(Span):
    partition: str
    leader: int | None
    leader_epoch: int | None
    controller_epoch: int | None


@dataclass(frozen=True, slots=True)
class Session(Span):
    view: str  # zookeeper, kraft, client
    node: int | None
    session: str
    state: str
    ended: str


@dataclass(frozen=True, slots=True)
class Fault(Span):
    """A fault from the time it was applied (or else requested) until it was healed."""

    id: str
    kind: str
    mode: str
    node: int | None
    status: str
    observed_us: int | None
    workload: str = ""


@dataclass(frozen=True, slots=True)
class Requests(Span):
    """The produce requests of one interval. The latencies are None if no request was acknowledged."""

    ok: int
    errors: int
    p50_ms: float | None
    max_ms: float | None
    rejected: int = 0  # by a fault on Produce


@dataclass(frozen=True, slots=True)
class Process(Span):
    copy: int
    status: int | None
    logs: tuple[tuple[str, tuple[str, ...]], ...]  # each file with its last lines


@dataclass(frozen=True, slots=True)
class Assignment(Span):
    copy: int | None
    partitions: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class Message:
    state: str
    value: str
    partition: str
    offset: int | None
    when: str


@dataclass(frozen=True, slots=True)
class Application:
    workload: str
    command: str
    processes: tuple[Process, ...]
    assignments: tuple[Assignment, ...]
    lags: tuple[tuple[int, int], ...]  # the time and the new value of each change
    progress_us: int | None
    messages: tuple[Message, ...]
    counts: Mapping[str, int]  # of the messages in each state


@dataclass(frozen=True, slots=True)
class Cause:
    """What preceded the failure of an application."""

    progress_us: int | None
    faults: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class WindowEvent:
    t_us: int
    writer: str
    text: str
    witness: bool


@dataclass(frozen=True, slots=True)
class Window(Span):
    about: str
    name: str
    at_us: int
    left_out: int
    events: tuple[WindowEvent, ...]
    partition: str  # the witness's partition, or empty
    nodes: tuple[int, ...]
    cause: Cause | None = None


@dataclass(frozen=True, slots=True)
class Timeline:
    from_us: int
    to_us: int
    ended: bool
    controllers: tuple[Controller, ...]
    owners: tuple[Owner, ...]
    leaders: tuple[Leader, ...]
    sessions: tuple[Session, ...]
    faults: tuple[Fault, ...]
    windows: tuple[Window, ...]
    cut: Mapping[str, int]  # for each kind, the number of spans beyond MAX_SPANS
    partitions: int
    clients: tuple[Requests, ...] = ()
    applications: tuple[Application, ...] = ()

    @property
    def nodes(self) -> list[int]:
        """The nodes that have a bar in any plot of the run."""
        nodes = [span.leader for span in self.leaders]
        nodes += [span.node for spans in (self.controllers, self.owners, self.sessions) for span in spans]
        return sorted({node for node in nodes if node is not None})

    @property
    def failed_partitions(self) -> list[str]:
        return list(dict.fromkeys(window.partition for window in self.windows if window.partition))

    @property
    def marks_us(self) -> list[int]:
        """When each violation began. A limit on a total has no such time."""
        violations = [window for window in self.windows if window.about == "invariant"]
        return [window.at_us for window in violations if window.partition or window.name not in TOTALS - _TIMED_LIMITS]

    def window(self, about: str, name: str) -> Window | None:
        return next((window for window in self.windows if (window.about, window.name) == (about, name)), None)


def read_timeline(run: Location | Path | str) -> Timeline | str:
    """Returns the timeline of the run in this directory, or a message that explains why there is none."""
    try:
        directory = Location.of(run)
        file = directory / "timeline.json"
        if not file.exists():
            return _NO_FILE if directory.exists() else "the run's directory is gone"
        if file.local and file.local.stat().st_size > _MAX_BYTES:
            return "timeline.json is larger than 32 MiB"
        return _timeline(upgrade_document(json.loads(file.read_bytes()), Path(file.text)))
    except NewerSchemaError as newer:
        return f"timeline.json {newer.what}: {newer.hint}"
    except UsageError as error:
        return f"timeline.json: {error.what}"
    except OSError, ValueError, TypeError, KeyError, AttributeError, RecursionError:
        return "timeline.json is damaged"


def _timeline(value: Mapping[str, Any]) -> Timeline:
    last = _int(value["ended_us"] if value["ended_us"] is not None else value["last_us"])
    windows = tuple(_window(row) for row in value["windows"])
    partitions = _by_partition(value["leaders"], {window.partition for window in windows})
    lists = {**value, "leaders": [row for spans in partitions for row in spans]}
    cut: dict[str, int] = {}

    def rows(name: str, make: Callable[[Any, int], Any]) -> tuple[Any, ...]:
        cut[name] = max(0, len(lists[name]) - MAX_SPANS)
        return tuple(make(row, last) for row in lists[name][:MAX_SPANS])

    controllers = rows("controllers", _controller)
    leaders = rows("leaders", _leader)
    owners = rows("owners", _owner)
    sessions = rows("sessions", _session)
    faults = rows("faults", _fault)
    started = value["started_us"]
    begins: list[int] = [span.from_us for span in (*controllers, *owners, *leaders, *sessions)]
    if started is not None:
        begins.append(_int(started))
    return Timeline(
        from_us=min([last, *begins]),
        to_us=last,
        ended=value["ended_us"] is not None,
        controllers=controllers,
        owners=owners,
        leaders=leaders,
        sessions=sessions,
        faults=tuple(fault for fault in faults if fault is not None),
        windows=windows,
        cut=cut,
        partitions=len(partitions),
        clients=tuple(_requests(row, last) for row in value.get("clients", ())[:_MAX_INTERVALS]),
        applications=tuple(_application(row, last) for row in value.get("applications", ())[:_MAX_APPLICATIONS]),
    )


def _by_partition(leaders: list[Any], affected: set[str]) -> list[list[Any]]:
    """Groups leader spans as the plot prefers them: the partitions of failures first, then those with most changes."""
    groups: dict[str, list[Any]] = {}
    for row in leaders:
        groups.setdefault(f"{row['topic']}-{row['partition']}", []).append(row)

    def rank(name: str) -> tuple[bool, int, int]:
        return name not in affected, -len({row["leader"] for row in groups[name]}), -len(groups[name])

    return [groups[name] for name in sorted(groups, key=rank)]


def _span(row: Mapping[str, Any], last: int) -> tuple[int, int]:
    begin = _int(row["from_us"])
    end = last if row["to_us"] is None else _int(row["to_us"])
    return begin, max(begin, end)


def _controller(row: Mapping[str, Any], last: int) -> Controller:
    return Controller(
        *_span(row, last),
        _text(row["view"]),
        _optional_int(row["node"]),
        _optional_int(row["epoch"]),
        _text(row["session"]),
    )


def _owner(row: Mapping[str, Any], last: int) -> Owner:
    strings = _text(row["view"]), _text(row["path"])
    return Owner(
        *_span(row, last), *strings, _optional_int(row["node"]), _optional_int(row["epoch"]), _text(row["session"])
    )


def _leader(row: Mapping[str, Any], last: int) -> Leader:
    name = f"{_text(row['topic'])}-{_int(row['partition'])}"
    epochs = _optional_int(row["leader_epoch"]), _optional_int(row["controller_epoch"])
    return Leader(*_span(row, last), name, _optional_int(row["leader"]), *epochs)


def _session(row: Mapping[str, Any], last: int) -> Session:
    strings = _text(row["session"]), _text(row["state"]), _text(row["ended"])
    return Session(*_span(row, last), _text(row["view"]), _optional_int(row["node"]), *strings)


def _fault(row: Mapping[str, Any], last: int) -> Fault | None:
    """Parses the span of a fault. Returns None if the fault was never requested."""
    begin = _optional_int(row["asked_us"] if row["applied_us"] is None else row["applied_us"])
    if begin is None:
        return None
    healed = _optional_int(row["healed_us"])
    end = healed if healed is not None else begin if row["applied_us"] is None else last
    strings = _text(row["id"]), _text(row["kind"]), _text(row["mode"])
    return Fault(
        begin,
        max(begin, end),
        *strings,
        _optional_int(row["node"]),
        _text(row["status"]),
        _optional_int(row["observed_us"]),
        _text(row.get("workload")),
    )


def _requests(row: Mapping[str, Any], last: int) -> Requests:
    p50_ms, max_ms = (None if row[name] is None else _number(row[name]) for name in ("p50_ms", "max_ms"))
    return Requests(
        *_span(row, last), _int(row["ok"]), _int(row["errors"]), p50_ms, max_ms, _int(row.get("rejected", 0))
    )


def _application(row: Mapping[str, Any], last: int) -> Application:
    return Application(
        workload=_text(row["workload"]),
        command=_text(row["command"]),
        processes=tuple(_process(span, last) for span in row["processes"][:MAX_SPANS]),
        assignments=tuple(_assignment(span, last) for span in row["assignments"][:MAX_SPANS]),
        lags=tuple((_int(t_us), _int(lag)) for t_us, lag in row["lags"][:MAX_SPANS]),
        progress_us=_optional_int(row["progress_us"]),
        messages=tuple(_message(entry) for entry in row["messages"][:_MAX_LINES]),
        counts={_text(state): _int(count) for state, count in row["counts"].items()},
    )


def _process(row: Mapping[str, Any], last: int) -> Process:
    logs = tuple((_text(path), tuple(map(_text, lines[-_MAX_LINES:]))) for path, lines in row["logs"].items())
    return Process(*_span(row, last), _int(row["copy"]), _optional_int(row["status"]), logs[:2])


def _assignment(row: Mapping[str, Any], last: int) -> Assignment:
    return Assignment(*_span(row, last), _optional_int(row["copy"]), tuple(map(_text, row["partitions"])))


def _message(row: Mapping[str, Any]) -> Message:
    texts = _text(row["state"]), _text(row["value"]), _text(row["partition"])
    return Message(*texts, _optional_int(row["offset"]), _text(row["when"]))


def _cause(row: Mapping[str, Any]) -> Cause:
    return Cause(_optional_int(row["progress_us"]), tuple(map(_text, row["faults"])))


def _window(row: Mapping[str, Any]) -> Window:
    events = tuple(
        WindowEvent(_int(event["t_us"]), _text(event["writer"]), _text(event["text"]), _is_witness(event, row))
        for event in row["events"]
    )
    return Window(
        from_us=_int(row["from_us"]),
        to_us=_int(row["to_us"]),
        about=_text(row["about"]),
        name=_text(row["name"]),
        at_us=_int(row["at_us"]),
        left_out=_int(row["left_out"]),
        events=events,
        partition=_text(row["partition"]),
        nodes=tuple(_int(node) for node in row["nodes"]),
        cause=_cause(row["application"]) if "application" in row else None,
    )


def _is_witness(event: Mapping[str, Any], window: Mapping[str, Any]) -> bool:
    """Earlier releases also marked a write to another partition, if its zxid dated the violation."""
    written = {"-".join(match) for match in _STATE_PATH.findall(_text(event["text"]))}
    elsewhere = (
        event["writer"] == "zookeeper" and window["partition"] and written and window["partition"] not in written
    )
    return event["witness"] is True and not elsewhere


def _int(value: Any) -> int:
    if isinstance(value, bool) or not isinstance(value, int) or abs(value) > 10**15:
        raise ValueError(f"not an integer: {value!r:.40}")
    return value


def _number(value: Any) -> float:
    if isinstance(value, bool) or not 0 <= value <= 10**9:
        raise ValueError(f"not a duration: {value!r:.40}")
    return float(value)


def _optional_int(value: Any) -> int | None:
    return None if value is None else _int(value)


def _text(value: Any) -> str:
    return "" if value is None else str(value)
