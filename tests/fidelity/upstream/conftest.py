"""Scenarios of Apache Kafka 3.9's integration tests. They run on `sim`, unless --kc-backend names another backend."""

from contextlib import suppress

import pytest

from pytest_kcontroller.errors import NotOnThisBackend

SESSION_TIMEOUT_MS = 18_000
"""Kafka's default. No scenario waits for a session to expire, and an expiry would change the expected epochs."""


def pytest_itemcollected(item):
    backend = item.config.getoption("--kc-backend") or "sim"
    item.add_marker(pytest.mark.kcontroller(backend=backend, session_timeout_ms=SESSION_TIMEOUT_MS))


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


@pytest.fixture
def stop_after_handover(kcluster):
    """Stops a broker, and asserts that it left partition 0 of a topic while it was still registered.

    The final state cannot show that, because the controller also replaces a broker whose registration has ended.
    """

    def stop(node, topic):
        kcluster.stop(node)
        partition = kcluster.describe_partition(topic)
        assert node != partition["leader"]
        assert node not in partition["isr"]
        kcluster.wait_until(lambda: node not in kcluster.describe()["brokers"])
        changed_zxid = kcluster.zk.exists(f"/brokers/topics/{topic}/partitions/0/state").mzxid
        unregistered_zxid = kcluster.zk.exists("/brokers/ids").pzxid
        assert changed_zxid < unregistered_zxid

    return stop


@pytest.fixture
def wait_for_metric(kcluster):
    """Waits until a metric of the controller meets a condition. Only built-in nodes report metrics."""

    def wait(name, condition):
        with suppress(NotOnThisBackend):
            kcluster.wait_until(lambda: condition(kcluster.metrics(kcluster.controller)[name]), description=name)

    return wait
