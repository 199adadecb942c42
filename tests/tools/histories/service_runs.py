"""Builds the history of a `[system]` run: 20 s, three nodes with 1 s sessions, and node 0 as the first leader."""

from __future__ import annotations

from typing import Any, Self

from kcontroller_chaos.evaluation.documents import Verdicts
from kcontroller_chaos.evaluation.verdict import evaluate_history
from kcontroller_chaos.history.read import History, build_history
from kcontroller_chaos.search import RunSpec, RunSummary
from tests.tools.histories.cluster_zxids import ended, engine, made

CAMPAIGN = """\
[campaign]
name = "service"
duration_s = 20
[system]
command = "true"
env = { ZK = "{zk}" }
respawn = true
"""
LEADER = "/leader"


class Service:
    def __init__(self) -> None:
        self._events: list[tuple[float, dict[str, Any]]] = [(0, engine("run.started")), (20, engine("run.ended"))]
        self._events += [(0.01, engine("session.granted", node=n, session=f"0x{n}", timeout_ms=1000)) for n in range(3)]
        self._steps: list[dict[str, Any]] = []
        self.owns(0, 0)

    def owns(self, at_s: float, node: int) -> Self:
        txn = made(0, f"0x{node}", LEADER)
        txn["ops"][0]["ephemeral"] = True
        self._events.append((at_s, txn))
        return self

    def loses(self, at_s: float, node: int) -> Self:
        self._events.append((at_s, ended(0, f"0x{node}", LEADER)))
        return self

    def claims(self, at_s: float, node: int) -> Self:
        t_us = round(at_s * 1e6)
        self._events.append(
            (at_s, engine("program.said", node=node, said={"leads": LEADER}, since_us=t_us, at_us=t_us))
        )
        return self

    def fault(
        self,
        from_s: int,
        to_s: float,
        kind: str,
        *,
        node: int | None,
        takes_s: float = 0,
        target: str = f"owner-of:{LEADER}",
    ) -> Self:
        fields = {"fault": f"{kind}-{from_s}", "fault_kind": kind, "mode": None, "target": target, "node": node}
        self._events += [
            (from_s, engine("fault.asked", nodes=[node], sessions=[f"0x{node}"], **fields)),
            (from_s + takes_s, engine("fault.applied", **fields)),
            (from_s + takes_s, engine("fault.observed", evidence={}, **fields)),
            (to_s, engine("fault.healed", **fields)),
        ]
        return self

    def exits(self, at_s: float, node: int, status: int, *, respawned: bool = True) -> Self:
        self._events.append((at_s, engine("process.exited", node=node, status=status)))
        self._events += [(at_s + 0.5, engine("node.respawned", node=node))] * respawned
        return self

    def write(self, at_s: float, node: int, outcome: str, *, takes_s: float = 0.01) -> Self:
        """The values are 0, 1, 2 and so on."""
        return self._operation(at_s, takes_s, outcome, f="write", node=node, value=len(self._steps) // 2)

    def final_read(self, values: list[int]) -> Self:
        return self._operation(19.5, 0.1, "ok", f="read", final=True, value=values)

    def _operation(self, at_s: float, takes_s: float, outcome: str, **fields: Any) -> Self:
        common = {"id": len(self._steps), "workload": "command-0", "process": 0, **fields}
        for kind, t_s in (("invoke", at_s), (outcome, at_s + takes_s)):
            self._steps.append({**common, "type": kind, "t_us": round(t_s * 1e6)})
        return self

    def history(self) -> History:
        timed = enumerate(sorted(self._events, key=lambda pair: pair[0]), 1)
        events = [event | {"t_us": round(at_s * 1e6), "seq": order, "zxid": order} for order, (at_s, event) in timed]
        return build_history(events, operations=list(self._steps))

    def verdicts(self, invariants: Any = (), **thresholds: float) -> Verdicts:
        run = {
            "system": {"command": ["true", "{peers}"], "respawn": True},
            "invariants": invariants,
            "thresholds": thresholds,
        }
        return evaluate_history(self.history(), invariants=(), run=run)


def limit(verdicts, name):
    (entry,) = (one for one in verdicts["invariants"] if one["name"] == name)
    return entry


def summary(verdicts, spec=None):
    return RunSummary(spec=spec or RunSpec(campaign=CAMPAIGN), verdict=verdicts["overall"], details=verdicts)
