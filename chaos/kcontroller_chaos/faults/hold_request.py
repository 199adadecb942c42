"""The `hold_request` fault, which delays requests: those of a controller, or those of a user's clients on Kafka.

Evidence: the node or the relay records a waiting request.
"""

from dataclasses import dataclass
from random import Random  # noqa: TID251 - the type only; streams come from the runtime
from typing import Self

from kcontroller_chaos.faults import parameter
from kcontroller_chaos.faults._hold_points import WORKLOAD, HoldPointFault
from kcontroller_chaos.faults._requests import RequestFault, draw_request
from pytest_kcontroller.model.request_faults import CLIENT_REQUESTS, Treatment
from pytest_kcontroller.runtime.holds import REQUEST, REQUESTS


@dataclass(frozen=True, slots=True, kw_only=True)
class HoldRequest(RequestFault, HoldPointFault):
    """Blocks incoming requests of one API before the node handles them, even across a controller change."""

    kind = "hold_request"
    example = f"""\
[[faults]]
kind = "hold_request"
request = "UpdateMetadata"  # every broker gets it
target = "controller"
at_s = 1
duration_s = 2
{WORKLOAD}"""

    request: str = parameter(
        REQUESTS[0], "the API of the requests; required on Kafka", choices=(*REQUESTS, *CLIENT_REQUESTS)
    )
    delay_ms: int = parameter(
        0, "on Kafka: how long each request waits; 0 means until the healing", unit="ms", least=0, most=3_600_000
    )

    @property
    def api(self) -> str:
        return self.request

    @property
    def treatment(self) -> Treatment:
        return Treatment.HOLD

    @property
    def needs_relay(self) -> bool:
        return self.on_clients

    @property
    def hold_point(self) -> str:
        return f"{REQUEST}:{self.request}"

    @classmethod
    def generate_random(cls, draw: Random) -> Self:
        return cls(request=draw.choice(REQUESTS))

    @classmethod
    def generate_for_kafka(cls, draw: Random) -> Self:
        return cls(request=draw_request(draw))
