"""Turns the failed calls in a history into a contract's violations, with the builders' arguments for each input."""

import json
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from kcontroller_chaos.analysis.breaches import subject_of
from pytest_kcontroller.model.history import PluginBreach, SelectorBadAnswer, StrategyBadAnswer
from pytest_kcontroller.testing.rules import TIME, Case, Violation, compact

INVALID_RESULT = "invalid-result"
"""Stands for an exception and for a result that the controller rejects, which a run records alike."""
FAILURE_KINDS = (PluginBreach.kind, SelectorBadAnswer.kind, StrategyBadAnswer.kind)

Json = Mapping[str, Any]


def violations_in(events: Iterable[Json]) -> Iterator[Violation]:
    for event in events:
        if event["kind"] not in FAILURE_KINDS or not event.get("input"):
            continue
        if "rule" not in event and event["timeout_s"]:
            yield Violation(TIME, event["why"], "")
            continue
        subject = subject_of({"partition": None, **event})
        given = json.loads(event["input"])
        case = _view_case(given, event["reason"]) if event.get("reason") else _request_case(given)
        yield Violation(event.get("rule", INVALID_RESULT), event["why"], subject, event.get("result", ""), case)


def _view_case(view: Json, reason: str) -> Case:
    brokers = view["brokers"]
    replicas = view["assignment"]["replicas"]
    registered = {broker["id"] for broker in brokers if not broker.get("dead")}
    out_of_sync = _by_number(view.get("out_of_sync"))
    known = {*replicas, *view["isr"], *out_of_sync, *(broker["id"] for broker in brokers)}
    known.add(view.get("controller", replicas[0]))
    with_log = [broker for broker in brokers if "end_offset" in broker]
    unchanged = ("leader", "isr", "topic", "partition", "unclean_allowed", "previous_leader", "config", "controller")
    epochs = ("leader_epoch", "partition_epoch", "controller_epoch")
    return compact(
        reason=reason,
        **view["assignment"],
        **{key: view.get(key) for key in (*unchanged, *epochs)},
        other_brokers=sorted(known.difference(replicas)),
        dead=sorted(known - registered),
        shutting_down=list(_by_broker(brokers, "shutting_down")),
        racks=_by_broker(brokers, "rack"),
        leaders=_by_broker(brokers, "leaders"),
        log_ends={broker["id"]: (broker["last_epoch"], broker["end_offset"]) for broker in with_log},
        existing=_by_number(view.get("existing")),
        out_of_sync=out_of_sync,
        topics=_topics(view),
    )


def _request_case(request: Json) -> Case:
    brokers = request["brokers"]
    racks = _by_broker(brokers, "rack")
    unchanged = ("topic", "partitions", "replication_factor", "first_partition", "start_index", "config")
    return compact(
        brokers=[broker["id"] for broker in brokers],
        **{key: request.get(key) for key in unchanged},
        racks=racks,
        partial_racks=0 < len(racks) < len(brokers),
        replicas=_by_broker(brokers, "replicas"),
        leaders=_by_broker(brokers, "leaders"),
        existing=_by_number(request["existing"]),
        topics=_topics(request),
    )


def _by_broker(brokers: Iterable[Json], key: str) -> dict[int, Any]:
    return {broker["id"]: broker[key] for broker in brokers if broker.get(key)}


def _by_number(table: Json | None) -> dict[int, Any]:
    return {int(key): value for key, value in (table or {}).items()}


def _topics(given: Json) -> dict[str, object]:
    topics: dict[str, object] = {}
    for name, partitions in (given.get("topics") or {}).items():
        topics[name] = {int(number): (placed["replicas"], placed["leader"]) for number, placed in partitions.items()}
    return topics
