"""Kafka releases before 2.2 have no data links, and a campaign that needs them is rejected before it starts."""

import pytest

from kcontroller_chaos import backends
from pytest_kcontroller.cluster.capabilities import DATA_LINKS, PEERS
from pytest_kcontroller.cluster.support import of_kafka_release
from pytest_kcontroller.errors import NotOnThisBackend
from pytest_kcontroller.infra.kafka import RELEASE_VARIABLE


@pytest.mark.parametrize(
    ("version", "separate"), [("0.10.2.2", False), ("2.1.1", False), ("2.2.0", True), ("3.9.1", True)]
)
def test_data_links_need_the_control_plane_listener(version: str, separate: bool) -> None:
    assert (DATA_LINKS in of_kafka_release(version)) is separate


def test_backend_rejects_data_links_on_an_old_release(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(RELEASE_VARIABLE, "2.1.1")
    backends.backend("kafka").check_has({PEERS: "a fault"})
    backends.backend("process").check_has({DATA_LINKS: "a fault"})
    with pytest.raises(NotOnThisBackend, match=r"Kafka 2\.1\.1 have no data links"):
        backends.backend("kafka").check_has({PEERS: "a fault", DATA_LINKS: "a fault"})
