"""A node's own report of its ZooKeeper connection overrides the proxy's view."""

import pytest

from kcontroller_chaos.runner.admission import reports_disconnected


@pytest.mark.parametrize(
    ("reports", "disconnected"),
    [
        ([], False),  # it reports nothing
        ([("node-1", "connected", "0xa")], False),
        ([("node-1", "connected", "0xa"), ("node-1", "suspended", "0xa")], True),
        # the node has not received session 0xa yet
        ([("node-1", "suspended", "0x9"), ("node-1", "expired", "0x9")], True),
        ([("node-1", "connected", "0xb")], True),  # the proxy has not noticed that 0xa ended
        ([("node-1", "suspended", "0x9"), ("node-1.2", "connected", "0xa")], False),  # after a restart
        ([("node-1", "connected", "0xa"), ("node-2", "suspended", "0xa")], False),
    ],
)
def test_latest_report_of_the_node_decides(reports: list[tuple[str, str, str]], disconnected: bool) -> None:
    events = [{"kind": "zk.state", "writer": writer, "state": state, "session": id_} for writer, state, id_ in reports]
    assert reports_disconnected([*events, {"kind": "run.started", "writer": "engine"}], 1, 0xA) is disconnected
