"""Shared code of the faults on requests. On Kafka's brokers, the client relay applies them instead of a node."""

from abc import abstractmethod
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass
from random import Random  # noqa: TID251 - the type only; streams come from the runtime
from typing import Any, ClassVar, Self, TypeGuard

from kcontroller_chaos import effects
from kcontroller_chaos.faults import Fault, parameter
from kcontroller_chaos.injection import TASKS, Injection, KeyProblem, Placement
from pytest_kcontroller.cluster.capabilities import BROKERS, CLIENT_RELAY, HOLDS, REPORTS, Capability
from pytest_kcontroller.model.request_faults import (
    CLIENT_REQUESTS,
    FATAL,
    TRUE_ERRORS,
    WITH_GROUP,
    WITH_TOPICS,
    Treatment,
)

REQUEST_WAIT_S = 30.0
"""How long a fault without a duration waits for the requests of clients, before KC_TIMEOUT_SCALE."""
NODE_WAIT_S = 5.0
MAX_COUNT = 1_000_000_000
"""More requests than a run can send."""
OF_NODES: tuple[Capability[object], ...] = (HOLDS, REPORTS)
"""What a fault needs if built-in nodes apply it."""
_FILTERS = ("topic", "group", "client_id")
_RECURRING: Mapping[str, int] = {
    "Produce": 4,
    "Fetch": 4,
    "OffsetCommit": 4,
    "Heartbeat": 3,
    "ConsumerGroupHeartbeat": 1,
    "TxnOffsetCommit": 1,
    "EndTxn": 1,
}
"""The requests that a working client keeps sending, with their weights in the generator."""


@dataclass(frozen=True, slots=True, kw_only=True)
class RequestFault(Fault):
    """Hits the requests of one API."""

    claims = (TASKS,)
    may_miss = True
    needs_workload = True
    needs: ClassVar[tuple[Capability[object], ...]] = (BROKERS,)
    """What any such fault needs. `needs_of_fault` knows what one with given parameters needs."""

    topic: str = parameter("", "on Kafka: only the requests for this topic")
    group: str = parameter("", "on Kafka: only the requests of this consumer group")
    client_id: str = parameter("", "on Kafka: only the clients with this `client.id`")

    @property
    @abstractmethod
    def api(self) -> str:
        """The name of the requests' API."""

    @property
    @abstractmethod
    def treatment(self) -> Treatment:
        """What the relay does with a request. Only a fault without an `untrue_error` has one."""

    @classmethod
    @abstractmethod
    def generate_for_kafka(cls, draw: Random) -> Self:
        """Like `generate_random`, for the clients of Kafka's brokers. A correct program survives the result."""

    @property
    def on_clients(self) -> bool:
        """Whether the requests are those of clients, and not those between nodes."""
        return self.api in CLIENT_REQUESTS

    @property
    def needs_relay(self) -> bool:
        """Built-in nodes can fail or drop only the Produce requests of all clients."""
        is_filtered = any(getattr(self, key) for key in _FILTERS)
        return self.on_clients and (is_filtered or self.api != "Produce")

    @property
    def injected_error(self) -> str:
        return getattr(self, "error", "")

    def untrue_error(self) -> KeyProblem | None:
        """Returns the problem if Kafka never gives the fault's error to a correct client's request."""
        if not self.injected_error or self.injected_error in TRUE_ERRORS[self.api]:
            return None
        what = f"Kafka does not answer a correct client's {self.api} request with {self.injected_error}"
        return "error", what, f"use one of {', '.join(sorted(TRUE_ERRORS[self.api]))}"

    def check_placement(self, at: Placement) -> KeyProblem | None:
        for key in (*_FILTERS, "delay_ms"):
            if getattr(self, key, None) and not self.on_clients:
                what = f"`{key}` applies only to the requests of clients, and no client sends {self.api}"
                return key, what, 'set `request`, such as request = "Produce"'
        for key, requests in {"topic": WITH_TOPICS, "group": WITH_GROUP}.items():
            if getattr(self, key) and self.api not in requests:
                return key, f"a {self.api} request names no {key}", "select the client with `client_id`"
        return self.untrue_error() if self.needs_relay else None

    def declared_effects(self) -> Sequence[effects.Effect]:
        """The history shows which requests were hit or held, so nothing else is excused."""
        return (effects.ProduceFailure(),) if self.on_clients else ()

    def within_s(self, on: Injection) -> float:
        if not self.on_clients:
            return NODE_WAIT_S
        return REQUEST_WAIT_S if on.duration_s is None else max(NODE_WAIT_S, on.duration_s)

    @property
    def parameters(self) -> dict[str, Any]:
        """Leaves out the relay's own parameters unless they are set."""
        return {name: value for name, value in asdict(self).items() if value or name not in (*_FILTERS, "delay_ms")}


def is_on_clients(fault: object) -> TypeGuard[RequestFault]:
    """Whether the fault hits the requests of clients. Without a duration or `until`, it lasts until they are hit."""
    return isinstance(fault, RequestFault) and fault.on_clients


def needs_of_fault(fault: Fault | type[Fault]) -> tuple[Capability[object], ...]:
    """Returns the capabilities that the fault needs with its parameters."""
    if not isinstance(fault, RequestFault):
        return fault.needs
    if not fault.on_clients:
        return OF_NODES
    return (CLIENT_RELAY,) if fault.needs_relay else fault.needs


def named_partition(on: Injection) -> str | None:
    """Returns the partition of the target `leader-of:TOPIC-N`, without any leading zeros."""
    name, _, partition = on.target.partition(":")
    topic, _, number = partition.rpartition("-")
    return f"{topic}-{int(number)}" if name == "leader-of" else None


def draw_request(draw: Random, *, but: str = "") -> str:
    requests = [request for request in _RECURRING if request != but]
    (request,) = draw.choices(requests, [_RECURRING[request] for request in requests])
    return request


def draw_error(draw: Random, request: str) -> str:
    return draw.choice([error for error in TRUE_ERRORS[request] if error not in FATAL])
