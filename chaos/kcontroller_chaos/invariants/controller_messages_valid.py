"""A controller sends only states that ZooKeeper has stored, and each of its responses is true when it is given.

Checks every LeaderAndIsr, AlterPartition, ControlledShutdown and ElectLeaders on `sim`: a success needs current epochs,
and an error needs its cause. InitProducerId must never return an id twice.
"""

from kcontroller_chaos.checking import SAFETY
from kcontroller_chaos.invariants._audited import AuditedInvariant


class ControllerMessagesValid(AuditedInvariant):
    name = "controller-messages-valid"
    kind = SAFETY
    expected = "the controller's requests and responses agree with ZooKeeper, and each error has a cause"
    source = "KIP-497, KIP-380, kafka.controller.KafkaController"
