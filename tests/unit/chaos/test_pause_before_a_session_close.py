"""A node that is paused for longer than its session timeout may have no session left to close."""

import pytest

from kcontroller_chaos.faults.session_expiry import Client, Server
from kcontroller_chaos.injection import Placement


@pytest.mark.parametrize(
    ("fault", "pause_ms", "noted"), [(Client(), 1001, True), (Client(), 500, False), (Server(), 1001, False)]
)
def test_only_a_close_by_the_paused_node_is_noted(fault: Client | Server, pause_ms: int, noted: bool) -> None:
    at = Placement(nodes=3, session_timeout_ms=1000, pause_ms=pause_ms)
    assert (fault.check_placement(at) is not None) == noted
