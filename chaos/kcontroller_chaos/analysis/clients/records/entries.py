"""The entries of the ledger: what is known of one record, one log and one partition."""

from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import NamedTuple

from kcontroller_chaos.analysis.clients.records.values import quote_value
from kcontroller_chaos.history.operations import (
    FAIL,
    INFO,
    INVOKE,
    OK,
    STOPPED,
    Operation,
)

ACKS_ALL = -1
MARKER_EPOCH = -2
"""The leader epoch of the entry that stands for a transaction marker or an aborted record."""


class Record(NamedTuple):
    offset: int
    leader_epoch: int
    value: str | None


def describe_record(record: Record | None) -> str:
    if record is None:
        return "has no record there"
    if record.leader_epoch == MARKER_EPOCH:
        return "has a transaction marker or an aborted record there"
    return f"has {quote_value(record.value)} of leader epoch {record.leader_epoch}"


@dataclass(frozen=True, slots=True, kw_only=True)
class Sighting:
    """A broker's statement that a record is in the log: an acknowledgement, or a response to a consumer."""

    t_us: int
    node: int | None
    offset: int
    leader_epoch: int
    """At most the epoch in which the broker made the statement; -1 if it is not known."""
    sent_us: int
    """When the record was produced."""
    committed: bool = True
    """False for an acknowledgement with acks=1, which promises nothing about the followers."""
    is_explicit: bool = False
    """Whether a command printed both `acks` and the invoke, so that neither `committed` nor `sent_us` is assumed."""
    known_acks: int | None = None
    """The `acks` that a command printed, or that the relay saw."""


class Read(NamedTuple):
    """When a consumer received a record, and from which broker."""

    record: Record
    t_us: int
    node: int | None


@dataclass(slots=True)
class Produced:
    """One produce operation. `outcome` is the type of its last step, and `t_us` the time of that step."""

    sent_us: int
    acks: int
    idempotent: bool
    outcome: str = INVOKE
    t_us: int = 0
    offset: int = -1
    node: int | None = None
    leader_epoch: int = -1
    invocations: int = 0
    resends: int | None = None
    """How often it was sent again after an attempt that may have appended it. None if the producer does not record it."""
    by_command: bool = False
    """Whether a user's client reported it, which names neither the broker nor the leader epoch."""
    anywhere: bool = False
    """Whether its partition is unknown. The first partition of the topic then has this entry."""
    failures: int = 0
    abandoned: bool = False
    """Whether a command's last send ended in an error, and none was acknowledged."""
    resent_us: int | None = None
    """When the send began that `acknowledgement` describes, if a command reported it."""
    is_explicit: bool = False
    """See `Sighting`. False after a second `ok`, which may have been paired with another send's invoke."""
    known_acks: int | None = None
    """See `Sighting`."""
    oks: list[tuple[Sighting, int | None]] = field(default_factory=list)
    """Each acknowledgement that a command reported, with its partition."""
    error: str | None = None
    """Why the send of a built-in workload was not acknowledged."""

    def add_send(self, step: Operation, invoked_us: int) -> None:
        """Adds a step of a command. The latest `ok` becomes the `acknowledgement`."""
        if step["type"] == INVOKE:
            self.invocations += 1
        elif step["type"] == FAIL:
            self.failures += 1

        was_acknowledged = self.outcome == OK
        self.abandoned = not was_acknowledged and step["type"] in (FAIL, INFO) and step.get("error") != STOPPED
        if step["type"] == OK:
            self.outcome = OK
            self.acks = step.get("acks", ACKS_ALL if was_acknowledged else self.acks)
            self.known_acks = step.get("acks", None if was_acknowledged else self.known_acks)
            self.t_us = step["t_us"]
            self.offset = step.get("offset", -1)
            self.resent_us = invoked_us
            self.is_explicit = "acks" in step and not step.get("implied") and not was_acknowledged
            self.oks.append((self.acknowledgement, step.get("partition")))
        elif not was_acknowledged:
            self.outcome = FAIL if self.failures >= self.invocations else INFO
            self.acks = step.get("acks", self.acks)
            self.known_acks = step.get("acks", self.known_acks)
            self.t_us = step["t_us"]

    @property
    def max_copies(self) -> int:
        """How many requests may have appended it, as far as that is recorded."""
        return max(self.invocations, 1) + (self.resends or 0)

    @property
    def acknowledgement(self) -> Sighting:
        return Sighting(
            t_us=self.t_us,
            node=self.node,
            offset=self.offset,
            leader_epoch=self.leader_epoch,
            sent_us=self.resent_us or self.sent_us,
            committed=self.acks == ACKS_ALL,
            is_explicit=self.is_explicit,
            known_acks=self.known_acks,
        )


@dataclass(slots=True)
class LogRead:
    """A whole log, read after healing. It is `complete` once chunks without a gap have reached the last one."""

    records: list[Record] = field(default_factory=list)
    complete: bool = False
    node: int | None = None
    log_end: int = 0
    t_us: int = 0
    error: str | None = None
    """Why the read failed."""


@dataclass(slots=True)
class PartitionLedger:
    produced: dict[str, Produced] = field(default_factory=dict)
    reads: dict[tuple[int, str | None], Read] = field(default_factory=dict)
    """The first read of each offset and value."""
    positions: dict[tuple[str, int], Read] = field(default_factory=dict)
    """The last record that each consumer received since its last reset."""
    resets: list[tuple[Read, Operation]] = field(default_factory=list)
    """Each step in which a consumer found its position truncated, with the last record that it had received."""
    final: LogRead = field(default_factory=LogRead)
    replicas: dict[int, LogRead] = field(default_factory=dict)
    stray_values: set[str | None] = field(default_factory=set)
    """The values that a user's client produced to another partition, and that its retries also wrote to this one."""
    has_gaps: bool = False
    """Whether a read lacked offsets that a correct broker may have removed."""
    uncommitted: frozenset[int] = frozenset()
    """The offsets in the final log that a consumer with `read_committed` does not receive."""
    stable_offset: int | None = None
    """Where a transaction that is still open begins, if the log has markers."""

    def committed_log(self) -> list[Record] | None:
        """Like `final_log`, with markers for aborted records. None if an open transaction hides an acknowledged one."""
        log = self.final_log()
        if log is None or not self.uncommitted:
            return log

        stable_offset = self.stable_offset or 0
        visible = {record.value for record in log[:stable_offset] if record.offset not in self.uncommitted}
        for record in log[stable_offset:]:
            if record.value is None or record.value in visible:
                continue
            hidden = self.produced.get(record.value)
            if hidden is not None and hidden.outcome == OK:
                return None

        return [
            Record(record.offset, MARKER_EPOCH, None) if record.offset in self.uncommitted else record for record in log
        ]

    def committed_values(self) -> set[str | None]:
        """Returns the values of the final read that a consumer with `read_committed` receives."""
        return {record.value for record in self.final.records if record.offset not in self.uncommitted}

    def values_read(self) -> set[str | None]:
        """Returns every value that was read from the partition."""
        values = {value for _, value in self.reads}
        for log in (self.final, *self.replicas.values()):
            values |= {record.value for record in log.records if record.leader_epoch != MARKER_EPOCH}
        return values

    def acknowledgements(self) -> Iterator[Sighting]:
        return (produced.acknowledgement for produced in self.produced.values() if produced.outcome == OK)

    def sighting(self, read: Read) -> Sighting:
        offset, leader_epoch, value = read.record
        produced = self.produced.get(value or "")
        sent_us = 0 if produced is None else produced.sent_us
        return Sighting(t_us=read.t_us, node=read.node, offset=offset, leader_epoch=leader_epoch, sent_us=sent_us)

    def final_log(self) -> list[Record] | None:
        """Returns the leader's log after healing, or None if it was not read to its end.

        A consumer's read stops at the high watermark. The leader's replica supplies the records above it.
        """
        final = self.final
        if not final.complete or self.has_gaps:
            return None
        log = final.records
        replica = self.replicas.get(-1 if final.node is None else final.node)
        if replica is not None and replica.complete and replica.records[: len(log)] == log:
            log = replica.records
        return log if len(log) >= final.log_end else None
