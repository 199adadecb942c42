"""Nodes in containers can have large ids and racks."""

import os

import pytest

from tests.integration.cluster.topology_scenario import FAILOVER

RECONNECT = """
    with chaos.fault("disconnect", target="node:1001") as fault:
        assert fault.observed()["session"]
    kcluster.wait_until_converged()
    assert kcluster.bootstrap_servers.startswith("127.0.0.1:")
"""


@pytest.mark.exhaustive
def test_ids_and_racks(pytester: pytest.Pytester, in_containers: str, monkeypatch: pytest.MonkeyPatch) -> None:
    for name in [name for name in os.environ if name.startswith(("PYTEST_ADDOPTS", "PYTEST_XDIST"))]:
        monkeypatch.delenv(name)
    pytester.makepyfile(FAILOVER + RECONNECT)
    options = ["--kc-backend=docker", f"--kc-zookeeper-image={in_containers}", "--kc-require=docker"]
    pytester.runpytest_subprocess(*options).assert_outcomes(passed=1)
