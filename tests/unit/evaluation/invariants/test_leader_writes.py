"""Before Kafka 2.7, a partition leader writes its ISR to ZooKeeper. That is not a controller's write."""

import pytest

from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants.no_stale_epoch_write import NoStaleEpochWrite
from kcontroller_chaos.invariants.one_writer_per_epoch import OneWriterPerEpoch
from tests.tools.histories.cluster_zxids import STATE, elect, made, state, write


@pytest.mark.parametrize(
    ("broker", "registration", "leader_epoch", "verdict"),
    [(1, 4, 0, "held"), (1, 5, 0, "violated"), (2, 4, 0, "violated"), (1, 4, 1, "violated")],
    ids=["old leader", "leader with AlterPartition", "follower", "new leader epoch"],
)
def test_former_controller_changes_an_isr(broker: int, registration: int, leader_epoch: int, verdict: str) -> None:
    shrunk = {"controller_epoch": 2, "leader": 1, "isr": [1], "leader_epoch": leader_epoch}
    registered = made(1, "0xa", f"/brokers/ids/{broker}", version=registration)
    elections = (elect(2, "0xa", 1), elect(3, "0xb", 2))
    history = History((registered, *elections, state(4, "0xb", 2), write(5, "0xa", ops={STATE: shrunk})))
    assert [one.check(history).verdict for one in (NoStaleEpochWrite(), OneWriterPerEpoch())] == [verdict] * 2
