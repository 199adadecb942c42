"""Which other events change what a power failure of node 1, from 30 s to 40 s, can have destroyed."""

import pytest

from kcontroller_chaos.analysis.clients.records.damage import disk_losses
from kcontroller_chaos.effects import DataLoss, Exit, Halt, LinkCut, Pause
from tests.tools.histories.events import S, at, exits, fault, history


def loss_with(*events):
    power_failure = fault(30, 40, Exit(), DataLoss(scope="unflushed"), name="power")
    (loss,) = disk_losses(history(*events, *power_failure, at(60, "run.ended")))
    return loss


@pytest.mark.parametrize(
    ("node", "effect", "stopped"),
    [(1, Pause(), [(10 * S, 20 * S)]), (2, Pause(), []), (1, LinkCut(link="data"), [])],
)
def test_only_a_fault_that_stops_the_broker_excuses_a_late_flush(node, effect, stopped):
    assert list(loss_with(*fault(10, 20, effect, node=node)).stopped) == stopped


@pytest.mark.parametrize(("node", "exit_s", "until_s"), [(1, 31, 31), (2, 31, 40), (1, 29, 40), (1, 41, 40)])
def test_the_loss_ends_with_the_exit_that_the_fault_caused(node, exit_s, until_s):
    assert loss_with(exits(exit_s, node)).until_us == until_s * S


SHUTDOWNS = {
    "broken disk": (fault(10, 20, Halt()), False),
    "broken disk of another node": (fault(10, 20, Halt(), node=2), True),
    "disk that was repaired before": (fault(10, 14, Halt()), True),
    "disk that breaks later": (fault(16, 20, Halt()), True),
    "cut": (fault(10, 20, LinkCut(link="data")), True),
}


@pytest.mark.parametrize(("events", "flushed"), SHUTDOWNS.values(), ids=SHUTDOWNS)
def test_a_clean_shutdown_flushes_unless_the_disk_is_broken(events, flushed):
    loss = loss_with(*events, at(15, "process.exited", node=1, status=0))
    assert (loss.flushed_us == 15 * S) == flushed
