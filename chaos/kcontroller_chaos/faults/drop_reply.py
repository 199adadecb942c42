"""The `drop_reply` fault, which makes a node handle requests without responding.

Evidence: the node records a lost response.
"""

from __future__ import annotations

from dataclasses import dataclass
from random import Random  # noqa: TID251 - the type only; streams come from the runtime
from typing import Self

from kcontroller_chaos.faults import parameter
from kcontroller_chaos.faults._hold_points import WORKLOAD, HoldPointFault, is_point_event, point_evidence
from kcontroller_chaos.injection import Evidence, Injection
from pytest_kcontroller.cluster.capabilities import HOLDS
from pytest_kcontroller.model.history import AnswerLost
from pytest_kcontroller.runtime.holds import REPLY, REQUESTS


@dataclass(frozen=True, slots=True, kw_only=True)
class DropReply(HoldPointFault):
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

    request: str = parameter(REQUESTS[0], "the API of the requests", choices=REQUESTS)
    count: int = parameter(1, "maximum number of responses to drop", least=1, most=1000)

    @property
    def hold_point(self) -> str:
        return f"{REPLY}:{self.request}"

    async def inject(self, on: Injection) -> None:
        await on.cluster.capability(HOLDS, on.node).lose(on.node, self.hold_point, self.count)

    async def observe(self, on: Injection) -> Evidence:
        """Waits for the node's event that it dropped a response."""
        return point_evidence(
            await on.feed.wait(lambda e: is_point_event(e, AnswerLost.kind, self.hold_point, on.node), since=on.since)
        )

    async def verify_active(self, on: Injection) -> None:
        """Checks nothing: the fault ends by itself after `count` responses."""

    @classmethod
    def generate_random(cls, draw: Random) -> Self:
        return cls(request=draw.choice(REQUESTS), count=draw.randint(1, 3))
