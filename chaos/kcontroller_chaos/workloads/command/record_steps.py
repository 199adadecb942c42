"""Validates the `produce`, `consume` and `expect` steps of a Kafka client (docs/3-reference/applications.md)."""

import base64
from collections.abc import Callable, Collection, Mapping
from typing import Any

from kcontroller_chaos.analysis.clients.records.values import BASE64, as_data, as_short_text
from kcontroller_chaos.history.operations import CONSUME, FAIL, INFO, OK
from pytest_kcontroller.cluster.records import ACKS_ALL
from pytest_kcontroller.utils.text import int_or_none


def record_fields(
    printed: Mapping[str, Any], consumes: Collection[str], invalid: Callable[[str, str], ValueError]
) -> dict[str, Any]:
    """Returns the fields to record. Raises the result of `invalid(field, expected)`."""
    topic = printed.get("topic")
    if not isinstance(topic, str) or not topic:
        raise invalid("topic", "the name of the record's topic")
    if printed["f"] == CONSUME and topic not in consumes:
        raise invalid("topic", "one of the topics in the workload's key `consumes`")
    value = _value(printed, invalid)
    is_missing = "value" not in printed and BASE64 not in printed and printed["f"] != CONSUME
    if not isinstance(value, str | None) or is_missing:
        raise invalid("value", f"the record's value as a string, or null for a tombstone; print bytes as `{BASE64}`")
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
    value = _value(printed, invalid)
    if type(value) not in (str, int):
        raise invalid("value", f"the message's identity, as a string or an integer; print bytes as `{BASE64}`")
    return {"topic": printed["topic"], "value": str(value)}


def _value(printed: Mapping[str, Any], invalid: Callable[[str, str], ValueError]) -> object:
    """Returns the step's value. Equal bytes give the same text, in whichever field they were printed."""
    if printed.get(BASE64) is None:
        value = printed.get("value")
        return as_short_text(as_data(value)) if isinstance(value, str) else value
    try:
        return as_short_text(base64.b64decode(printed[BASE64], validate=True))
    except TypeError, ValueError:
        raise invalid(BASE64, "the record's bytes in standard base64, with padding and no line breaks") from None


def _integer(value: object) -> int | None:
    return value if type(value) is int else int_or_none(value)
