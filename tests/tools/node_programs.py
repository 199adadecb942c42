"""The programs talk.py and elect.py, and the checks that apply to them both as processes and in containers."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from kcontroller_chaos.catalogue import load_catalogue
from kcontroller_chaos.history.read import History
from pytest_kcontroller import KSystem
from pytest_kcontroller.cluster.capabilities import PEERS
from pytest_kcontroller.model.history import ProgramSaid
from tests.tools.noop_faults import observed_without_injection

ELECT = Path(__file__).parents[1] / "data" / "programs" / "elect.py"
TALK = Path(__file__).parents[1] / "data" / "programs" / "talk.py"
BUILTIN = [one for kind in load_catalogue(installed=False).kinds.values() for one in kind.classes]
ON_LINKS = {one.kind: one for one in reversed(BUILTIN) if PEERS in one.needs}
"""The first mode of each fault kind, which affects all links of the node."""
TOGETHER: Sequence[Sequence[tuple[str, int, Mapping[str, Any]]]] = (
    (
        ("bandwidth", 0, {"peer": 1}),
        ("slicer", 1, {"peer": 2, "direction": "from-node"}),
        ("limit_data", 2, {"peer": 0, "direction": "to-node"}),
    ),
    (
        ("timeout", 0, {"peer": 1, "direction": "from-node"}),
        ("slow_close", 1, {"peer": 2, "direction": "to-node"}),
        ("latency", 2, {"peer": 0, "delay_ms": 800, "jitter_ms": 100}),
    ),
    (
        ("partition", 0, {"peer": 1, "direction": "to-node", "reset": False}),
        ("flap", 1, {"peer": 2, "direction": "from-node", "reset": False}),
        ("reset", 2, {"mode": "control", "peer": 0}),
    ),
    (("partition", 0, {"mode": "majority"}),),
    (("partition", 1, {"mode": "all", "reset": False}),),
)
"""The faults in each group use different node pairs, so they can run together."""


def assert_link_faults_are_observed(system: KSystem) -> None:
    """On three nodes of talk.py, no-op faults are not observed, and every kind of link fault is."""
    for node in system.nodes:
        for other in {*system.nodes} - {node}:
            system.wait_for_message(node, hears=other)
    assert observed_without_injection(system.backend, [*ON_LINKS.values()]) == []
    for faults in TOGETHER:
        injected = [system.chaos.inject(kind, target=f"node:{node}", **given) for kind, node, given in faults]
        for fault in injected:
            assert fault.observed(), fault.name
        for fault in injected:
            fault.heal()


def dual_leadership_us(history: History, frozen: int) -> int:
    """Returns the time from the other node's leadership claim until the paused node withdrew its own."""
    messages: list[dict[str, Any]] = [dict(event) for event in history.of(ProgramSaid)]
    other = next(event for event in messages if event["node"] != frozen and "leads" in event["said"])
    gave_up = next(event for event in messages if event["node"] == frozen and "follows" in event["said"])
    return int(gave_up["at_us"]) - int(other["at_us"])
