"""Restates the batches of a KRaft controller's metadata log as the transactions that ZooKeeper would have logged.

The faults' observers and the analysis then read both kinds of cluster alike. A history stores only `kraft.batch`, and is
restated whenever it is read. The zxids are the batch's offsets, dealt out in order, because Kafka writes a broker's
fence after the elections that it causes.
"""

import json
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

from kcontroller_chaos.history.clocks import WallClockConverter, read_clock_steps
from kcontroller_chaos.history.transactions import txn_event
from pytest_kcontroller.infra.kafka.metadata_image import BROKER_RESOURCE, TOPIC_RESOURCE, MetadataImage, Record
from pytest_kcontroller.infra.kafka.metadata_log import CONTROLLER_ID, DIRECTORY, MetadataLog
from pytest_kcontroller.infra.kafka.metadata_records import UNKNOWN
from pytest_kcontroller.model.cluster import TopicPartition, TopicState
from pytest_kcontroller.model.history import KraftBatch, KraftTree, ZkTree, encoded, line_of
from pytest_kcontroller.model.history.event import Writer
from pytest_kcontroller.runtime.real import RunStart
from pytest_kcontroller.zookeeper import znodes
from pytest_kcontroller.zookeeper.config_znodes import (
    BROKER_CONFIGS,
    DEFAULT,
    TOPIC_CONFIGS,
    config_path,
    encode_config,
)
from pytest_kcontroller.zookeeper.txn import Op, Txn

KRAFT = Writer.KRAFT.value

_CONTROLLER_SESSION = 1 << 40
"""Above every offset, and so above the id of every broker's session."""
_CONFIG_KINDS = {TOPIC_RESOURCE: TOPIC_CONFIGS, BROKER_RESOURCE: BROKER_CONFIGS}
_ASSIGNMENT = frozenset(("replicas", "adding", "removing"))


class Restatement:
    """Takes the batches of one log, in order."""

    def __init__(self) -> None:
        self._image = MetadataImage()
        self._written = set[str]()
        """The paths of the topics and states that exist."""
        self._has_begun = False

    def apply(self, time_ms: int, records: Sequence[Record]) -> list[Txn]:
        """Returns a transaction for each change of a broker's session, and then one for all other changes."""
        zxids = (record["offset"] for record in records)
        txns = [] if self._has_begun else [_election(time_ms)]
        self._has_begun = True
        ops: list[Op] = []
        for record in records:
            if "broker" in record:
                txns += self._apply_to_broker(record, time_ms, zxids)
                continue
            if record["type"] == "RemoveTopic":
                ops += self._removal(record["topic_id"])
            self._image.apply(record)
        ops += self._changes(records)
        if ops:
            txns.append(_txn(next(zxids), _CONTROLLER_SESSION, time_ms, "multi", *ops))
        return txns

    def _apply_to_broker(self, record: Record, time_ms: int, zxids: Iterator[int]) -> Iterator[Txn]:
        node = record["broker"]
        before = self._image.brokers.get(node)
        was_asked = node in self._image.shutting_down or "shutting_down" in record
        self._image.apply(record)
        after = self._image.brokers.get(node)
        if before is not None and after is None:  # as in ZooKeeper, cxid tells a close from an expiry
            yield _txn(next(zxids), before.epoch, time_ms, "close-session", cxid=int(was_asked))
        elif before is None and after is not None:
            data = znodes.encode_broker(after, time_ms)
            create = Op(type="create", path=znodes.broker_path(node), data=data, ephemeral=True)
            yield _txn(next(zxids), after.epoch, time_ms, "create-session", create)

    def _changes(self, records: Sequence[Record]) -> Iterator[Op]:
        """Yields the configs, assignments and states that the records have changed, as they are now."""
        topics = self._image.topics
        resources = [(record["resource_type"], record["resource"]) for record in records if "resource" in record]
        for kind, name in dict.fromkeys(resources):
            if kind in _CONFIG_KINDS:
                data = encode_config(self._image.configs[kind, name])
                yield Op(type="set", path=config_path(_CONFIG_KINDS[kind], name or DEFAULT), data=data)

        changes = [record for record in records if "partition" in record and record["topic_id"] in topics]
        for topic_id in dict.fromkeys(record["topic_id"] for record in changes if _ASSIGNMENT & record.keys()):
            topic = topics[topic_id]
            assignments = {number: partition.assignment for number, partition in topic.partitions.items()}
            state = TopicState(name=topic.name, topic_id=topic_id, partitions=assignments)
            yield self._write(znodes.topic_path(topic.name), znodes.encode_topic(state))

        for topic_id, number in dict.fromkeys((record["topic_id"], record["partition"]) for record in changes):
            partition = topics[topic_id].partitions[number]
            path = znodes.state_path(TopicPartition(topics[topic_id].name, number))
            fields = znodes.json_object(znodes.encode_state(partition.state), path)
            fields |= {"elr": partition.elr, "last_known_elr": partition.last_known_elr}
            yield self._write(path, znodes.json_bytes(fields), partition.partition_epoch)

    def _write(self, path: str, data: bytes, version: int | None = None) -> Op:
        kind = "set" if path in self._written else "create"
        self._written.add(path)
        return Op(type=kind, path=path, data=data, version=version)

    def _removal(self, topic_id: str) -> list[Op]:
        topic = self._image.topics[topic_id]
        marker = znodes.delete_topic_path(topic.name)
        paths = [znodes.state_path(TopicPartition(topic.name, number)) for number in topic.partitions]
        paths += [znodes.topic_path(topic.name), config_path(TOPIC_CONFIGS, topic.name), marker]
        self._written.difference_update(paths)
        return [Op(type="create", path=marker), *(Op(type="delete", path=path) for path in paths)]


def eligible_replicas(state: str | None) -> tuple[int, ...]:
    """Returns the replicas outside the ISR of a restated state that Kafka elects even if unclean elections are off."""
    fields = json.loads(state or "{}")
    return tuple(fields.get("elr") or fields.get("last_known_elr", ()))


def _election(time_ms: int) -> Txn:
    """The analysis ignores the writes of a session that was never elected. Offset 0 is Kafka's own election."""
    data = znodes.encode_controller(CONTROLLER_ID, time_ms)
    controller = Op(type="create", path=znodes.CONTROLLER, data=data, ephemeral=True)
    epoch = Op(type="set", path=znodes.CONTROLLER_EPOCH, data=b"1")
    return _txn(0, _CONTROLLER_SESSION, time_ms, "multi", controller, epoch)


def _txn(zxid: int, session: int, time_ms: int, kind: str, *ops: Op, cxid: int = 0) -> Txn:
    return Txn(zxid=zxid, session=session, cxid=cxid, time_ms=time_ms, type=kind, ops=ops)


class RestatedLog:
    """Follows a growing metadata log, as `committed.LogReader` follows ZooKeeper's."""

    def __init__(self, run: Path) -> None:
        self._log = MetadataLog(run / DIRECTORY)
        self._restatement = Restatement()

    def poll(self) -> list[Txn]:
        return [txn for batch in self._log.poll() for txn in self._restatement.apply(*batch)]

    def waited_for_majority(self, zxid: int) -> bool:
        return False


def import_metadata_log(run: Path, start: RunStart) -> None:
    """Converts the run's segments to history/kraft.jsonl. Raises EnvironmentFailure."""
    times = WallClockConverter(start, read_clock_steps(run / "history"))
    lines = []
    for seq, (time_ms, records) in enumerate(MetadataLog(run / DIRECTORY).poll()):
        t_us = times.of_txn(records[0]["offset"], time_ms)
        lines.append(encoded(line_of(KraftBatch(time_ms=time_ms, records=records), KRAFT, seq, t_us)))
    (run / "history" / f"{KRAFT}.jsonl").write_text("".join(lines), encoding="utf-8", newline="\n")


def restate(events: Iterable[dict[str, Any]]) -> tuple[list[dict[str, Any]], str | None]:
    """Returns the stored events of a KRaft cluster as the analysis reads them, and why they cannot be trusted, if so."""
    stored = [{**line, "kind": ZkTree.kind} if line["kind"] == KraftTree.kind else line for line in events]
    added, error = _transactions(stored)
    return [*stored, *added], error


def _transactions(events: Iterable[Mapping[str, Any]]) -> tuple[list[dict[str, Any]], str | None]:
    restatement = Restatement()
    added: list[dict[str, Any]] = []
    error = None
    for line in events:
        if line["kind"] == KraftBatch.kind:
            try:
                txns = restatement.apply(line["time_ms"], line["records"])
                error = error or _describe_unknown(line["records"])
            except (LookupError, TypeError, StopIteration) as problem:
                return added, f"batch {line['seq']} of the metadata log does not fit the earlier ones: {problem!r}"
            for txn in txns:
                added.append(txn_event(txn, len(added), line["t_us"]) | {"writer": KRAFT, "restated": True})
    return added, error if added else "the metadata log has no record"


def _describe_unknown(records: Sequence[Record]) -> str | None:
    for record in records:
        if record["type"] == UNKNOWN:
            what = f"a record of type {record['api_key']} in version {record['version']} at offset {record['offset']}"
            return f"the metadata log has {what}, which this release does not understand"
    return None
