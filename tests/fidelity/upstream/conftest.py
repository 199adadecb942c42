"""Scenarios of Apache Kafka 3.9's integration tests. They run on `sim`, unless --kc-backend names another backend."""

import pytest

SESSION_TIMEOUT_MS = 18_000
"""Kafka's default. No scenario waits for a session to expire, and an expiry would change the expected epochs."""


def pytest_itemcollected(item):
    backend = item.config.getoption("--kc-backend") or "sim"
    item.add_marker(pytest.mark.kcontroller(backend=backend, session_timeout_ms=SESSION_TIMEOUT_MS))
    if backend != "sim":
        item.add_marker(pytest.mark.slow)


@pytest.fixture
def record_checks():
    """The arguments of the final check. Tests that produce records override them."""
    return {}


@pytest.fixture(autouse=True)
def check_invariants(kcluster, record_checks):
    yield
    kcluster.wait_until_converged()
    kcluster.check(**record_checks)


@pytest.fixture
def controller_first(kcluster):
    """The ids of all nodes, starting with the controller's."""
    controller = kcluster.wait_for_controller()
    return [controller, *(node for node in kcluster.nodes if node != controller)]
