"""Plugins that are configured with the names of a production cluster. Each has a correct and a faulty version."""

from dataclasses import replace

from kcontroller_plugins.assignments.rack_aware import RackAwareStrategy
from kcontroller_plugins.selectors.offline import OfflineSelector
from kcontroller_plugins.selectors.preferred import PreferredSelector
from pytest_kcontroller.hookspecs import hookimpl
from pytest_kcontroller.model.assignment import AssignmentError
from pytest_kcontroller.model.election import LeaderChoice


def numbers(request):
    return range(request.first_partition, request.first_partition + request.partitions)


class Pinned:
    """Prefers leaders in one rack. The fault: it elects a replica that is out of sync."""

    name, reasons = "pinned", ("offline",)

    def __init__(self, rack="eu-west-1a", faulty=False):
        self.rack, self.faulty = rack, faulty

    def select(self, partition, reason):
        choice = OfflineSelector().select(partition, reason)
        for replica in filter(partition.brokers.live, partition.assignment.replicas):
            if partition.brokers.rack(replica) == self.rack and (self.faulty or replica in partition.isr):
                return LeaderChoice(replica, choice.isr if replica in partition.isr else (replica,))
        return choice


class Demoted:
    """Keeps some brokers from leading. The fault: it prefers an offline partition to such a leader."""

    name, reasons = "demoted", ("offline", "preferred")

    def __init__(self, brokers, faulty=False):
        self.brokers, self.faulty = {int(broker) for broker in str(brokers).split(",")}, faulty

    def select(self, partition, reason):
        if reason == "preferred":
            choice = PreferredSelector().select(partition, reason)
            return None if choice is None or choice.leader in self.brokers else choice
        choice = OfflineSelector().select(partition, reason)
        if others := [broker for broker in (choice.isr if choice else ()) if broker not in self.brokers]:
            return replace(choice, leader=others[0])
        return None if self.faulty else choice


class PerRack:
    """Places a fixed number of replicas in each rack, and rejects other racks. The fault: it repeats a broker."""

    name = "per-rack"

    def __init__(self, counts, mode="strict", max_bytes=10**9, faulty=False):
        self.counts, self.faulty = counts, faulty

    def assign(self, request, draw):
        pools = {rack: [broker.id for broker in request.brokers if broker.rack == rack] for rack in self.counts}
        fits = all(len(pools[rack]) >= count for rack, count in self.counts.items())
        known = all(broker.rack in pools for broker in request.brokers)
        if not fits or not known or sum(self.counts.values()) != request.replication_factor:
            raise AssignmentError("the racks cannot hold this topic")
        slots = [
            (pools[rack], 0 if self.faulty else index) for rack, count in self.counts.items() for index in range(count)
        ]
        return {n: [pool[(n + index) % len(pool)] for pool, index in slots] for n in numbers(request)}


class Cordon:
    """Keeps replicas off some brokers. The fault: it does so even if too few brokers remain."""

    name = "cordon"

    def __init__(self, brokers=(1003,), faulty=False):
        self.brokers, self.faulty = brokers, faulty

    def assign(self, request, draw):
        ids = [broker.id for broker in request.brokers if broker.id not in self.brokers]
        if len(ids) < request.replication_factor and not self.faulty:
            ids = [broker.id for broker in request.brokers]
        return {
            n: (ids * 2)[n % max(len(ids), 1) :][: min(request.replication_factor, len(ids))] for n in numbers(request)
        }


class OneSite(RackAwareStrategy):
    """Needs a rack that is not in its configuration, so the contract cannot find it."""

    name = "one-site"

    def assign(self, request, draw):
        if any(broker.rack != "fra-1" for broker in request.brokers):
            raise AssignmentError("all brokers must be in fra-1")
        return super().assign(request, draw)


class KeepsReplicas(RackAwareStrategy):
    """The fault: it leaves replicas on a drained broker."""

    name = "keeps-replicas"

    def assign(self, request, draw):
        return {n: request.existing.get(n, new) for n, new in super().assign(request, draw).items()}


class Notifies:
    name = "notifies"

    def __init__(self, recipients):
        self.recipients = recipients

    def select(self, partition, reason):
        return None if self.recipients is None else LeaderChoice(1, (1, 2), self.recipients)


@hookimpl
def kcontroller_leader_selectors():
    return [Pinned, Demoted, Notifies]


@hookimpl
def kcontroller_assignment_strategies():
    return [PerRack, Cordon, OneSite, KeepsReplicas]
