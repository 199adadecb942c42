"""Converts a topic's logs to and from the field `logs` of a `topic-read` operation (history/operations.py)."""

from collections.abc import Mapping, Sequence
from typing import Any

from kcontroller_chaos.analysis.clients.applications.logs import Log
from kcontroller_chaos.analysis.clients.records.values import LongValue, as_data, as_text
from kcontroller_chaos.history.operations import Operation
from pytest_kcontroller.cluster.records import ConsumedRecord


def dump_logs(logs: Mapping[int, Log]) -> list[dict[str, Any]]:
    return [
        {
            "partition": partition,
            "start": log.start,
            "end": log.end,
            "records": [_row(record) for record in log.records],
            "aborted": [_row(record) for record in log.aborted],
            "markers": log.markers,
            "doubt": log.doubt,
            "seen_us": log.seen_us,
        }
        for partition, log in logs.items()
    ]


def load_logs(step: Operation) -> dict[int, Log]:
    return {stored["partition"]: _log(step["topic"], stored) for stored in step["logs"]}


def _log(topic: str, stored: Mapping[str, Any]) -> Log:
    return Log(
        start=stored["start"],
        end=stored["end"],
        records=[_record(topic, stored["partition"], row) for row in stored["records"]],
        aborted=[_record(topic, stored["partition"], row) for row in stored["aborted"]],
        markers=stored["markers"],
        doubt=stored["doubt"],
        seen_us=stored.get("seen_us", []),
    )


def _row(record: ConsumedRecord) -> list[object]:
    headers = [[name, _text(value)] for name, value in record.headers]
    return [record.offset, record.leader_epoch, record.timestamp_ms, _text(record.key), _dump(record.value), headers]


def _record(topic: str, partition: int, row: Sequence[Any]) -> ConsumedRecord:
    offset, leader_epoch, timestamp_ms, key, value, headers = row
    return ConsumedRecord(
        topic=topic,
        partition=partition,
        offset=offset,
        leader_epoch=leader_epoch,
        timestamp_ms=timestamp_ms,
        key=_data(key),
        value=_load(value),
        headers=tuple((name, _data(text)) for name, text in headers),
    )


def _dump(value: bytes | None) -> object:
    if not isinstance(value, LongValue):
        return _text(value)
    return {"short": as_text(value), "identities": {name: _text(data) for name, data in value.identities.items()}}


def _load(value: str | dict[str, Any] | None) -> bytes | None:
    if not isinstance(value, dict):
        return _data(value)
    return LongValue(as_data(value["short"]), {name: _data(text) for name, text in value["identities"].items()})


def _text(data: bytes | None) -> str | None:
    return None if data is None else as_text(data)


def _data(text: str | None) -> bytes | None:
    return None if text is None else as_data(text)
