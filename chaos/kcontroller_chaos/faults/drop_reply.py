"""The `drop_reply` fault, which makes a node handle requests without responding.

Evidence: the node records a lost response.
"""

from __future__ import annotations

from dataclasses import dataclass
from random import Random  # noqa: TID251 - the type only; streams come from the runtime
from typing import Self

from kcontroller_chaos.faults import parameter
from kcontroller_chaos.faults._counted import MAX_COUNT, CountedFault
from kcontroller_chaos.faults._hold_points import WORKLOAD
from pytest_kcontroller.runtime.holds import PRODUCE, REPLY, REQUESTS


@dataclass(frozen=True, slots=True, kw_only=True)
class DropReply(CountedFault):
    """The node handles the next requests of one API, then closes their connections without responding."""

    kind = "drop_reply"
    example = f"""\
[[faults]]
kind = "drop_reply"
request = "UpdateMetadata"  # every broker gets it
target = "controller"
at_s = 1
duration_s = 2
{WORKLOAD}"""

    request: str = parameter(REQUESTS[0], "the API of the requests", choices=(*REQUESTS, PRODUCE))
    count: int = parameter(
        1,
        "maximum number of responses to drop (on Produce, all by default if duration_s or until is set)",
        least=1,
        most=MAX_COUNT,
    )

    @property
    def on_produce(self) -> bool:
        return self.request == PRODUCE

    @property
    def hold_point(self) -> str:
        return f"{REPLY}:{self.request}"

    @classmethod
    def generate_random(cls, draw: Random) -> Self:
        return cls(request=draw.choice(REQUESTS), count=draw.randint(1, 3))
