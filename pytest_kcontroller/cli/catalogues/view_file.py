"""Reads the JSON file from which `kcontroller run-selector` builds a PartitionView.

- `topic` (default: `"topic"`): topic name.
- `partition` (default: 0): partition number.
- `assignment.replicas` (required): broker ids, preferred leader first.
- `assignment.adding`, `assignment.removing` (default: `[]`): replicas being reassigned.
- `leader` (default: -1): leader in the state znode; -1 for none.
- `previous_leader` (default: `leader`): last broker that led, if `leader` is -1.
- `isr` (required): broker ids.
- `leader_epoch`, `partition_epoch` (default: 0): as in the state znode.
- `controller_epoch` (default: 1): epoch of the calling controller.
- `unclean_allowed` (default: `false`): the leader may come from outside the ISR.
- `brokers` (required): known brokers; all others are dead.
- `brokers[].id` (required): broker id.
- `brokers[].rack` (default: none): rack.
- `brokers[].dead` (default: `false`): not registered; list it to give its last known rack.
- `brokers[].shutting_down` (default: `false`): in controlled shutdown, so it cannot become leader.
- `brokers[].leaders` (default: 0): number of partitions it leads.
- `brokers[].end_offset` (default: unknown): log end offset of its replica, for `log_ends`.
- `brokers[].last_epoch` (default: 0, or -1 if the log is empty): leader epoch of its replica's last record.
- `existing` (default: only this partition): the replicas of all partitions of the topic, by partition number.
- `config` (default: `{}`): the topic's configs, as strings.
- `controller` (default: the lowest registered broker): the controller's id.
- `out_of_sync` (default: those of this partition): the number of out-of-sync replicas, by broker id.
- `topics` (default: only this topic): `{"replicas": [1, 2], "leader": 1}` by topic and partition number.
- `omitted` (default: `[]`): `"config"` or `"topics"`, if the run could not record it; reading it then raises.

The selector gets the same view as in a controller. For `reassigned`, its assignment has only the target replicas.
`unclean_allowed` applies only to `offline`, when no ISR member is live.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from types import MappingProxyType
from typing import Annotated, Any

from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.model import lookalike_racks
from pytest_kcontroller.model.cluster import NO_LEADER, Assignment, LeaderAndIsr, TopicPartition
from pytest_kcontroller.model.cluster_view import Row
from pytest_kcontroller.model.config_input import Unavailable, config_input
from pytest_kcontroller.model.election import BrokerTable, BrokerView, ElectionReason, LogEnd, PartitionView
from pytest_kcontroller.model.given_cluster import given_cluster
from pytest_kcontroller.model.selection import partition_view, with_log_ends
from pytest_kcontroller.utils import file_kinds
from pytest_kcontroller.utils.shapes import (
    INTEGER,
    integer,
    list_of,
    record,
    shape_of,
)
from pytest_kcontroller.utils.text_files import parse_json, read_text

_HINT = "the source checkout's docs/3-reference/cli.md lists the keys of a view file"
_Count = Annotated[int, integer(0)]
_CountOrNone = Annotated[int, integer(-1)]
"""-1 stands for none."""
_Partition = Annotated[dict[str, Any], record({"replicas": list_of(INTEGER), "leader": integer(-1)}, closed=True)]


@dataclass(frozen=True, slots=True, kw_only=True)
class _Broker:
    id: _Count
    rack: str | None = None
    dead: bool = False
    shutting_down: bool = False
    leaders: _Count = 0
    end_offset: _Count | None = None
    last_epoch: _CountOrNone | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class _ViewFile:
    topic: str = "topic"
    partition: _Count = 0
    assignment: Assignment
    leader: _CountOrNone = NO_LEADER
    previous_leader: _CountOrNone = NO_LEADER
    isr: tuple[int, ...]
    leader_epoch: _Count = 0
    partition_epoch: _Count = 0
    controller_epoch: _Count = 1
    unclean_allowed: bool = False
    brokers: tuple[_Broker, ...]
    existing: dict[str, list[int]] | None = None
    config: dict[str, str] | None = None
    controller: _CountOrNone | None = None
    out_of_sync: dict[str, _Count] | None = None
    topics: dict[str, dict[str, _Partition]] | None = None
    omitted: tuple[str, ...] = ()


def load_view(path: Path, reason: ElectionReason = ElectionReason.OFFLINE) -> PartitionView:
    """Returns the view that a selector gets for a view file (docs/3-reference/cli.md).

    Raises UsageError naming the invalid key.
    """
    with file_kinds.expecting(path, "a view file (JSON)"):
        return parse_view(read_text(path), path, reason)


def parse_view(text: str, path: Path, reason: ElectionReason) -> PartitionView:
    """Like `load_view`, for the file's text. Errors name `path`."""
    shape = shape_of(_ViewFile, closed=True)
    file: _ViewFile = shape.read(parse_json(text, path), where=str(path), hint=_HINT)
    for key, what, hint in _conflicts(file):
        raise UsageError(what, where=f"{path}: `{key}`", hint=hint)
    existing = {int(number): tuple(replicas) for number, replicas in (file.existing or {}).items()}
    tp = TopicPartition(file.topic, file.partition)
    state = LeaderAndIsr(
        leader=file.leader,
        isr=file.isr,
        leader_epoch=file.leader_epoch,
        partition_epoch=file.partition_epoch,
        controller_epoch=file.controller_epoch,
    )
    table = _broker_table(file.brokers)
    counts = file.out_of_sync
    cluster = given_cluster(
        tp,
        file.assignment.replicas,
        state,
        table,
        existing,
        controller=file.controller,
        out_of_sync=None if counts is None else {int(broker): count for broker, count in counts.items()},
        rows=partial(_rows, file),
    )
    view = partition_view(
        tp,
        file.assignment,
        state,
        table,
        reason,
        controller_epoch=file.controller_epoch,
        unclean_allowed=file.unclean_allowed,
        previous_leader=file.previous_leader,
        existing=MappingProxyType(existing) if existing else None,
        config=_omitted("config") if "config" in file.omitted else config_input(file.config),
        cluster=cluster,
    )
    return with_log_ends(view, {broker.id: end for broker in file.brokers if (end := _log_end(broker)) is not None})


def _omitted(key: str) -> Unavailable:
    return Unavailable(f"the run could not record `{key}`; replay the run, or add the key and delete `omitted`")


def _rows(file: _ViewFile) -> Iterator[Row]:
    topics = _omitted("topics") if "topics" in file.omitted else file.topics or {}
    for topic, partitions in topics.items():
        for number, placed in partitions.items():
            yield topic, int(number), placed["replicas"], placed["leader"]


def _conflicts(file: _ViewFile) -> Iterator[tuple[str, str, str]]:
    """Yields the key, the message and the hint for each value that contradicts another."""
    if what := lookalike_racks.describe_lookalikes(broker.rack for broker in file.brokers if broker.rack):
        yield "brokers", what, lookalike_racks.HINT
    for number, broker in enumerate(file.brokers):
        at = f"brokers[{number}]"
        if any(other.id == broker.id for other in file.brokers[:number]):
            yield f"{at}.id", f"duplicate broker id {broker.id}", "list each broker once"
        if broker.dead and broker.shutting_down:
            yield f"{at}.dead", "a dead broker cannot be shutting down", "set only one of the two"
        if broker.end_offset is None and broker.last_epoch is not None:
            yield f"{at}.last_epoch", "it is set without `end_offset`", "add `end_offset`, or omit both"
    for key in file.existing or ():
        if not key.isdecimal():
            yield "existing", f"{key!r} is not a partition number", 'write it as {"0": [1, 2]}'
    for key in file.out_of_sync or ():
        if not key.isdecimal():
            yield "out_of_sync", f"{key!r} is not a broker id", 'write it as {"1": 20}'
    for partitions in (file.topics or {}).values():
        for key in partitions:
            if not key.isdecimal():
                yield "topics", f"{key!r} is not a partition number", 'write it as {"audit": {"0": {...}}}'
    for key in file.omitted:
        if key not in ("config", "topics"):
            yield "omitted", f"{key!r} cannot be omitted", 'list "config" or "topics"'
    if file.leader != NO_LEADER and file.previous_leader not in (NO_LEADER, file.leader):
        what = f"{file.previous_leader} is not the leader, {file.leader}"
        yield "previous_leader", what, "omit it unless `leader` is -1"


def _broker_table(brokers: Sequence[_Broker]) -> BrokerTable:
    live = [broker for broker in brokers if not broker.dead]
    return BrokerTable(
        MappingProxyType(
            {
                broker.id: BrokerView(id=broker.id, shutting_down=broker.shutting_down, rack=broker.rack)
                for broker in live
            }
        ),
        MappingProxyType({broker.id: broker.leaders for broker in brokers}),
        MappingProxyType({broker.id: broker.rack for broker in brokers}),
    )


def _log_end(broker: _Broker) -> LogEnd | None:
    if broker.end_offset is None:
        return None
    default_epoch = 0 if broker.end_offset else -1
    return LogEnd(default_epoch if broker.last_epoch is None else broker.last_epoch, broker.end_offset)
