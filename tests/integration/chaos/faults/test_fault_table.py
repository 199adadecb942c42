"""Backs the fault times in benchmarks/README.md: every fault is injected, observed and healed on one cluster.

Also pins the faults that each backend lacks. test_every_fault.py and test_every_fault_for_real.py have the no-op checks.
"""

import json
from pathlib import Path

import pytest

from kcontroller_chaos import backends
from pytest_kcontroller.infra.timing import scaled
from tests.tools import fault_table

BYTES = ("bandwidth", "limit_data", "slicer", "slow_close", "timeout")
CONTAINER_ONLY = ("disconnect", "memory_limit")
SERVERS = ("zookeeper_kill_leader", "zookeeper_lose_quorum", "zookeeper_pause", "zookeeper_restart")
POWER_FAILURES = ("power_failure:lost", "power_failure:torn")
BETWEEN_SERVERS = ("lagging_follower", "zookeeper_isolate_server")
SIM_ONLY = ("late_ephemerals", *POWER_FAILURES)
SIZED = ("disk_full",)
BUILTIN_ONLY = ("clock_jump", "drop_reply", "hold", "hold_request", "produce_error", "session_expiry:client")
STALLS = ("stall:controller-events", "stall:sender")
INPUTS = tuple(f"input:{mode}" for mode in ("burst", "aborted", "repeated", "tombstone", "malformed"))
NOWHERE = ("request_error", "zookeeper_wipe", "evict", "scale_out", *INPUTS)
"""These need a user's client or service."""
UNSUPPORTED = {
    "sim": (*(f"{kind}:zookeeper" for kind in BYTES), *CONTAINER_ONLY, *SERVERS, "zookeeper_isolate_server"),
    "process": (*CONTAINER_ONLY, *SIZED, *SIM_ONLY),
    "kafka": (*CONTAINER_ONLY, *SIZED, *SIM_ONLY, *BUILTIN_ONLY, *STALLS, *BETWEEN_SERVERS),
    "docker": (*SIM_ONLY, *BETWEEN_SERVERS),
}
RUNS = [
    pytest.param("sim", (), id="sim", marks=pytest.mark.simulated),
    pytest.param("process", (), id="process", marks=pytest.mark.slow),
    pytest.param("docker", (*CONTAINER_ONLY, *SIZED), id="docker-only", marks=pytest.mark.exhaustive),
    pytest.param("docker", (), id="docker", marks=pytest.mark.exhaustive),
]
"""A backend and its faults, by default all. Kafka takes minutes on many cores, so only its stored times are checked."""


@pytest.mark.timeout(scaled(600))
@pytest.mark.fixed_times("an armed fault needs an admin action, which has no trigger but waits until it is armed")
@pytest.mark.parametrize(("name", "only"), RUNS)
def test_every_fault_is_observed_and_healed_on_one_cluster(
    request: pytest.FixtureRequest, tmp_path: Path, name: str, only: tuple[str, ...]
) -> None:
    backend = backends.backend(name)
    image = request.getfixturevalue("in_containers") if backend.containers else None
    results = fault_table.run_faults(tmp_path, backend, image=image, only=only)
    details = fault_table.format_results(results)
    assert sorted(fault_table.observation_times(results)) == sorted(only or fault_table.supported(backend)), details
    assert {result.verdict for result in results} == {"held"}, details


@pytest.mark.parametrize("name", backends.NAMES)
def test_unsupported_faults_per_backend(name: str) -> None:
    assert sorted(fault_table.unsupported(backends.backend(name))) == sorted((*UNSUPPORTED[name], *NOWHERE))


def test_stored_times_cover_all_supported_faults() -> None:
    times = json.loads(fault_table.TIMES.read_text())
    for name in backends.NAMES:
        assert sorted(times[name]) == sorted(fault_table.supported(backends.backend(name))), (
            "tests/tools/fault_table.py --write"
        )
