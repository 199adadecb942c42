"""Builds acknowledgements, and losses of data on broker 1."""

from __future__ import annotations

from dataclasses import replace

from kcontroller_chaos.analysis.clients.records.damage import Damage, disk_losses
from kcontroller_chaos.analysis.clients.records.entries import Sighting
from kcontroller_chaos.analysis.clients.records.settings import Settings
from tests.tools.histories.events import S
from tests.tools.histories.record_runs import Run


def ack(at_s=10, **changed):
    """Broker 1 acknowledges offset 5 in leader epoch 1, one second after the record was sent."""
    t_us = round(at_s * S)
    return replace(Sighting(t_us=t_us, sent_us=t_us - S, node=1, offset=5, leader_epoch=1), **changed)


def damage(kind, topic=None, *, joined_us=0, newest=None, **loss_fields):
    """The fault strikes at 50 s, when ten records have been written."""
    run = Run(topic=topic)
    run.now = 49
    run.fault(kind, 1)
    history = run.history()
    (loss,) = disk_losses(history)
    loss = replace(loss, until_us=50 * S, **loss_fields)
    return Damage(loss=loss, topic="t", settings=Settings(history), joined_us=joined_us, newest=newest, written=10)
