"""Validates the `produce`, `consume` and `expect` steps of a Kafka client (docs/2-other-uses/service-workloads.md)."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from typing import Any

from kcontroller_chaos.history.operations import CONSUME, FAIL, INFO, OK
from pytest_kcontroller.cluster.records import ACKS_ALL
from pytest_kcontroller.model.text import int_or_none


def record_fields(
    printed: Mapping[str, Any], consumes: Collection[str], invalid: Callable[[str, str], ValueError]
) -> dict[str, Any]:
    """Returns the fields to record. Raises the result of `invalid(field, expected)`."""
    topic = printed.get("topic")
    value = printed.get("value")
    if not isinstance(topic, str) or not topic:
        raise invalid("topic", "the name of the record's topic")
    if printed["f"] == CONSUME and topic not in consumes:
        raise invalid("topic", "one of the topics in the workload's key `consumes`")
    if not isinstance(value, str | None) or ("value" not in printed and printed["f"] != CONSUME):
        raise invalid("value", "the record's value as a string, or null for a tombstone")
    fields: dict[str, Any] = {"topic": topic, "value": value}
    if printed["f"] == CONSUME:
        return fields
    if "acks" in printed:
        if (acks := ACKS_ALL if printed["acks"] == "all" else _integer(printed["acks"])) not in (1, ACKS_ALL):
            raise invalid("acks", '1 or "all"; with acks=0, print `info`')
        fields["acks"] = acks
    for name in ("partition", "offset") if printed["type"] == OK else ():
        if (number := _integer(printed.get(name, -1))) is None:
            raise invalid(name, "an integer")
        if number >= 0:  # clients use negative numbers for what they do not know
            fields[name] = number
    if printed["type"] in (FAIL, INFO):  # only outages use this partition, so an invalid one is no error
        partition = _integer(printed.get("partition", -1))
        if partition is not None and partition >= 0:
            fields["partition"] = partition
    if "offset" in fields and "partition" not in fields:
        raise invalid("partition", "an integer, because the step has an `offset`")
    return fields


def expect_fields(
    printed: Mapping[str, Any], topics: Collection[str], invalid: Callable[[str, str], ValueError]
) -> dict[str, Any]:
    """Like `record_fields`, for a step that declares a message of one of the `topics`."""
    if printed["type"] != OK:
        raise invalid("type", "ok")
    if printed.get("topic") not in topics:
        raise invalid("topic", "a topic whose entry in the workload's `expect` has neither `source` nor `messages`")
    if type(printed.get("value")) not in (str, int):
        raise invalid("value", "the message's identity, as a string or an integer")
    return {"topic": printed["topic"], "value": str(printed["value"])}


def _integer(value: object) -> int | None:
    return value if type(value) is int else int_or_none(value)
