"""Link and session faults over real proxies are observed when injected, and not otherwise."""

from collections.abc import Mapping, Sequence
from typing import Any

import pytest

from kcontroller_chaos import backends
from kcontroller_chaos.catalogue import load_catalogue
from pytest_kcontroller import Chaos, KCluster
from tests.tools.noop_faults import observed_without_injection

REAL = backends.BACKENDS[0]
pytestmark = pytest.mark.kcontroller(nodes=3, session_timeout_ms=6000, backends=[REAL.name])
BUILTIN = [one for kind in load_catalogue(installed=False).kinds.values() for one in kind.classes]
SUPPORTED = [one for one in BUILTIN if not set(one.needs) & set(REAL.lacks) and not one.on_zookeeper]

TOGETHER: Sequence[Sequence[tuple[str, int, Mapping[str, Any]]]] = (
    (
        ("bandwidth", 0, {"peer": 1}),
        ("slicer", 1, {"peer": 2, "direction": "from-node", "size_variation": 16}),
        ("limit_data", 2, {"peer": 0, "direction": "to-node"}),
        ("bandwidth", 0, {"mode": "zookeeper", "rate_kb_s": 1}),
        ("slicer", 1, {"mode": "zookeeper", "delay_us": 50_000}),
        ("limit_data", 2, {"mode": "zookeeper", "bytes": 2000}),
    ),
    (
        ("timeout", 0, {"peer": 1, "direction": "from-node"}),
        ("slow_close", 1, {"peer": 2, "direction": "to-node"}),
        ("latency", 2, {"peer": 0, "jitter_ms": 100, "direction": "from-node"}),
        ("timeout", 0, {"mode": "zookeeper", "direction": "to-node"}),
        ("slow_close", 1, {"mode": "zookeeper"}),
        ("latency", 2, {"mode": "zookeeper", "direction": "to-node"}),
    ),
    (
        ("partition", 0, {"peer": 1, "direction": "to-node"}),
        ("flap", 1, {"peer": 2, "direction": "from-node", "reset": False}),
        ("partition", 0, {"mode": "zookeeper", "direction": "to-node", "reset": False}),
        ("flap", 1, {"mode": "zookeeper"}),
        ("session_expiry", 2, {"mode": "client"}),
    ),
    (
        ("session_flap", 0, {"up_share": 0.5}),
        ("zombie_session", 1, {}),
        ("expiry_storm", 2, {}),
    ),
)
"""Each group's faults are on separate links."""


@pytest.mark.exhaustive
@pytest.mark.parametrize("faults", TOGETHER, ids=lambda faults: faults[0][0])
def test_concurrent_link_faults_are_observed(
    kcluster_module: KCluster, chaos: Chaos, faults: Sequence[tuple[str, int, Mapping[str, Any]]]
) -> None:
    injected = [chaos.inject(kind, target=f"node:{node}", **given) for kind, node, given in faults]
    for fault in injected:
        assert fault.observed(), fault.name
    for fault in injected:
        fault.heal()
    kcluster_module.wait_until_converged()


@pytest.mark.exhaustive
def test_no_fault_is_observed_without_injection(kcluster_module: KCluster) -> None:
    """test_every_fault.py checks the resulting verdict on the simulator."""
    assert observed_without_injection(kcluster_module.backend, SUPPORTED) == []
