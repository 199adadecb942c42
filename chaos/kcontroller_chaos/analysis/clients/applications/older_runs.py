"""Gives a run from before schema 23 what the rule of progress needs, as far as its operations show that.

Such a run has no fetches, and only timestamps for its outputs. So all records are due, and a consumer never stalls.
"""

from collections.abc import Collection
from typing import Any

from kcontroller_chaos.analysis.clients.applications.logs import Log
from kcontroller_chaos.analysis.clients.applications.progress import Progress
from kcontroller_chaos.analysis.clients.records.values import as_data
from kcontroller_chaos.history.operations import CLIENT_PRODUCE, FINAL_READ, OK, PRODUCE, TOPIC_READ, Operation
from kcontroller_chaos.history.read import History
from pytest_kcontroller.cluster.records import ConsumedRecord


def date_logs(history: History, logs: dict[str, dict[int, Log]], inputs: Collection[str]) -> None:
    """Adds the inputs that only the final reads have. Gives each record the time at which it counts as seen."""
    steps = [step for step in history.operations() if step["type"] == OK]
    for step in (step for step in steps if step["f"] == TOPIC_READ):
        due_ends = dict(step.get("due_ends", ()))
        for partition, log in logs[step["topic"]].items():
            if step["topic"] in inputs:
                log.seen_us = [0 if one.offset < due_ends.get(partition, 0) else step["t_us"] for one in log.records]
            else:
                log.seen_us = [min(_stamped_us(history, record), step["t_us"]) for record in log.records]

    sends = [step for step in reversed(steps) if step["f"] in (PRODUCE, CLIENT_PRODUCE)]
    acknowledged_us = {(step["topic"], step["value"]): step["t_us"] for step in sends}
    unread = [topic for topic in inputs if topic not in logs]
    for step in (step for step in steps if step["f"] == FINAL_READ and step["topic"] in unread):
        log = logs.setdefault(step["topic"], {}).setdefault(step["partition"], Log())
        log.doubt = "" if step.get("last") else f"the final read of {step['topic']!r} is incomplete"
        for offset, _, value in step["records"]:
            if value is not None and offset not in step.get("uncommitted", ()):
                log.records.append(_record(step, offset, value))
                log.seen_us.append(acknowledged_us.get((step["topic"], value)) or step["t_us"])


def _stamped_us(history: History, record: ConsumedRecord) -> int:
    """Converts a timestamp with a transaction, which has both clocks. One that a service copied is only too early."""
    txn = history.txns[-1] if history.txns else None
    return 0 if txn is None else max(0, txn["t_us"] + (record.timestamp_ms - txn["time_ms"]) * 1000)


def _record(step: Operation, offset: int, value: str) -> ConsumedRecord:
    place: dict[str, Any] = {"topic": step["topic"], "partition": step["partition"], "offset": offset}
    return ConsumedRecord(**place, key=None, value=as_data(value), leader_epoch=0, timestamp_ms=0)


def conclude(consumer: Progress, healed_us: int | None, ended_us: int) -> None:
    """A record that it went past is lost, unless it may still have been waiting for its group after a restart."""
    consumer.had_its_time = not consumer.restarts or consumer.last_us > (healed_us or 0)
    consumer.first_us = None if consumer.first_us is None else 0
    consumer.stopped_us = min(consumer.stopped_us, ended_us)
    for _, lane in consumer.lanes():
        lane.position.starts = [0]
        lane.stall = None
