"""The armed faults, the requests that they select, and the record of their hits."""

import asyncio
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

from pytest_kcontroller.infra.kafka_relay.calls import Call
from pytest_kcontroller.model.history import Record, RequestDisturbed
from pytest_kcontroller.model.request_faults import RequestRule, Treatment
from pytest_kcontroller.wire.errors import ErrorCode


@dataclass(slots=True)
class Armed:
    rule: RequestRule
    remaining: int
    healed: asyncio.Event = field(default_factory=asyncio.Event)


@dataclass(frozen=True, slots=True)
class Match:
    """A fault that can hit a request to `node`, with the partitions that it selects."""

    armed: Armed
    node: int
    call: Call
    partitions: list[str]

    @property
    def rule(self) -> RequestRule:
        return self.armed.rule

    @property
    def error(self) -> ErrorCode:
        return ErrorCode[self.rule.error]


class Rules:
    """The faults of all brokers. Each has one count, however many brokers it targets."""

    def __init__(self, record: Record) -> None:
        self._record = record
        self._armed: dict[str, Armed] = {}

    def arm(self, rule: RequestRule) -> None:
        self._armed[rule.fault] = Armed(rule, rule.count)

    def disarm(self, fault: str) -> None:
        if armed := self._armed.pop(fault, None):
            armed.remaining = 0
            armed.healed.set()

    def concern(self, call: Call) -> bool:
        """Whether any fault is armed for the request's API."""
        return any(armed.rule.request == call.name for armed in self._armed.values())

    def matching(self, node: int, call: Call, message: Any, *treatments: Treatment) -> Iterator[Match]:
        """Yields the matches, oldest fault first. `message` is the request or its response, which has the partitions."""
        for armed in list(self._armed.values()):
            rule = armed.rule
            if not (armed.remaining and rule.treatment in treatments and _selects(rule, node, call)):
                continue
            partitions = [name for name, _ in call.partitions(message) if _selects_partition(rule, name)]
            if partitions or not (rule.topic or rule.partition):
                yield Match(armed, node, call, partitions)

    def hit(self, match: Match, error: int = 0) -> None:
        match.armed.remaining -= 1
        self.record(match, error)

    def record(self, match: Match, error: int) -> None:
        name = ErrorCode(error).name if error in ErrorCode else f"error {error}"
        disturbed = RequestDisturbed(
            fault=match.rule.fault,
            node=match.node,
            request=match.call.name,
            version=match.call.version,
            client_id=match.call.client_id,
            partitions=match.partitions,
            treatment=match.rule.treatment.value,
            error=name if error else None,
        )
        self._record(disturbed)


def _selects(rule: RequestRule, node: int, call: Call) -> bool:
    if rule.request != call.name or (rule.nodes and node not in rule.nodes):
        return False
    if rule.client_id not in ("", call.client_id) or (rule.group and rule.group not in call.groups):
        return False
    return not rule.error or _can_get(call, rule.error)


def _selects_partition(rule: RequestRule, partition: str) -> bool:
    topic, _, _ = partition.rpartition("-")
    return rule.partition in ("", partition) and rule.topic in ("", topic)


def _can_get(call: Call, error: str) -> bool:
    """Whether a broker could give the error to this very request."""
    if call.request is None:
        return False
    if call.name == "ConsumerGroupHeartbeat" and error in ("UNKNOWN_MEMBER_ID", "FENCED_MEMBER_EPOCH"):
        return bool(call.request.member_epoch > 0)  # it is neither joining nor leaving
    if call.name == "InitProducerId" and error != "COORDINATOR_LOAD_IN_PROGRESS":
        return bool(call.transactional_id)  # a producer that is only idempotent has no coordinator
    return True
