"""A plugin's selector shares no object with the controller: it is shown copies, and a copy is taken of its answer."""

from __future__ import annotations

from dataclasses import replace

from pytest_kcontroller.hookspecs import LeaderSelector
from pytest_kcontroller.model.cluster import as_tuple
from pytest_kcontroller.model.election import BrokerTable, ElectionReason, LeaderChoice, PartitionView


class IsolatedSelector:
    """Nothing is so frozen in Python that it cannot be changed, and a list in an answer may be used for the next one. Behind
    this, an answer is checked against what is true, and what was checked is what is written."""

    def __init__(self, selector: LeaderSelector) -> None:
        self.name, self._selector = selector.name, selector
        self._ours = self._its = BrokerTable({})

    def select(self, partition: PartitionView, reason: ElectionReason) -> LeaderChoice | None:
        """Whatever the selector gives or raises: nothing is checked here."""
        if partition.brokers is not self._ours:  # most partitions of a batch have one table
            self._ours, self._its = partition.brokers, partition.brokers.copy()
        shown = replace(partition, assignment=replace(partition.assignment), brokers=self._its)
        choice = self._selector.select(shown, reason)
        if not isinstance(choice, LeaderChoice):
            return choice
        return LeaderChoice(choice.leader, as_tuple(choice.isr), as_tuple(choice.recipients))
